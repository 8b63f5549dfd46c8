package labtest

import (
	"cmp"
	"slices"

	"github.com/lacre-metrology/lacre/internal/notified/comparison"
)

// Status is the result of one criterion.
type Status string

const (
	pass         Status = "pass"
	fail         Status = "fail"
	inconclusive Status = "inconclusive"
	notTested    Status = "not_tested"
	notCompared  Status = "not_compared" // the machine has only the interpreter
)

// Criteria holds the results of a test's requirements.
type Criteria struct {
	Accuracy   Status `json:"accuracy"`
	Refusals   Status `json:"refusals,omitempty"` // empty unless a refusal is demanded
	Recordings Status `json:"recordings"`
	Schema     Status `json:"schema"`
	Extremes   Status `json:"extreme_inputs"`
	Engines    Status `json:"engines"`
}

// judge derives the criteria from the runs. The comparison of the engines cannot be derived, and is copied.
func (r *Report) judge() Criteria {
	return Criteria{Accuracy: r.judgeAccuracy(), Refusals: r.judgeRefusals(), Recordings: r.judgeRecordings(),
		Schema: r.judgeSchema(), Extremes: r.judgeExtremes(), Engines: r.Criteria.Engines}
}

func (c Criteria) verdict() Class {
	all := []Status{c.Accuracy, c.Refusals, c.Recordings, c.Schema, c.Extremes}
	switch {
	case slices.Contains(all, fail), c.Engines != pass && c.Engines != notCompared:
		return Failed
	case slices.Contains(all, inconclusive):
		return Inconclusive
	case c.Accuracy == notTested:
		return AccuracyNotTested
	}
	return Passed
}

func (r *Report) judgeAccuracy() Status {
	a := r.Accuracy
	if a == nil {
		return notTested
	}
	counts := map[comparison.Verdict]int{}
	for _, p := range a.Points {
		counts[p.Verdict]++
	}
	switch {
	case counts[comparison.Fail] > 0:
		return fail
	case len(a.Points) == 0, counts[comparison.Pass] < len(a.Points), len(a.NotJudged) > 0:
		return inconclusive
	}
	return pass
}

func (r *Report) judgeRefusals() Status {
	if len(r.Refusals) == 0 {
		return ""
	}
	return Status(comparison.JudgeDemands(r.Refusals))
}

func (r *Report) judgeRecordings() Status {
	runs := r.recorded()
	switch {
	case len(runs) == 0:
		return notTested
	case len(having(runs, measured, refused)) < len(runs):
		return fail
	case len(having(runs, measured)) == 0:
		return inconclusive
	}
	return pass
}

func (r *Report) judgeSchema() Status {
	switch runs := r.runs(); {
	case len(having(runs, outsideSchema)) > 0:
		return fail
	case r.Format == format3 && SchemaFault(&r.Schema) != "":
		return fail
	case len(having(runs, measured)) == 0:
		return inconclusive
	}
	return pass
}

// judgeExtremes accepts that fuel runs out only on inputs that are longer than the recordings. On other inputs,
// the length does not explain it, and the module may be in an endless loop.
func (r *Report) judgeExtremes() Status {
	if len(having(r.Extremes, trapped, invalidValue)) > 0 {
		return fail
	}
	if len(having(r.Extremes, measured)) == 0 {
		return inconclusive
	}
	ordinary := cmp.Or(longest(r.recorded()), longest(r.Extremes))
	for _, run := range having(r.Extremes, outOfFuel) {
		if run.Samples <= ordinary.Samples {
			return inconclusive
		}
	}
	return pass
}

// recorded returns the runs on the recordings.
func (r *Report) recorded() []Run {
	runs := make([]Run, len(r.Recordings))
	for i, recording := range r.Recordings {
		runs[i] = recording.Run
	}
	return runs
}

func (r *Report) runs() []Run { return append(r.recorded(), r.Extremes...) }

// having returns the runs that have one of the outcomes.
func having(runs []Run, outcomes ...string) []Run {
	return slices.DeleteFunc(slices.Clone(runs), func(r Run) bool { return !slices.Contains(outcomes, r.Outcome) })
}

// longest returns the longest run that gave a value, or nil. It ignores refusals, which may come before the work.
// Among runs of equal length, it returns the one that used the most fuel.
func longest(runs []Run) *Run {
	runs = having(runs, measured)
	if len(runs) == 0 {
		return nil
	}
	return new(slices.MaxFunc(runs, func(a, b Run) int {
		return cmp.Or(cmp.Compare(a.Samples, b.Samples), cmp.Compare(a.Fuel, b.Fuel))
	}))
}

// exhausted returns the shortest extreme input that ran out of fuel, or nil.
func (r *Report) exhausted() *Run {
	runs := having(r.Extremes, outOfFuel)
	if len(runs) == 0 {
		return nil
	}
	return &runs[0]
}

// costliest returns the completed run that used the most fuel, or nil.
func costliest(runs []Run) *Run {
	runs = having(runs, measured, refused)
	if len(runs) == 0 {
		return nil
	}
	return new(slices.MaxFunc(runs, func(a, b Run) int { return cmp.Compare(a.Fuel, b.Fuel) }))
}
