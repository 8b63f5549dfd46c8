package objections

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

const second = int64(time.Second)

// Kind holds the facts of a measurement that an assessment needs, apart from its meter and its receipt.Case.
type Kind struct {
	Module, Parameters digest.Digest
	Code               uint32
	Late               bool
	// Valueless is set if the measurement has no value to use even without an objection. The outcome does not depend
	// on it, so only a caller that counts such measurements sets it.
	Valueless bool
}

// KindOf returns the kind of a measurement.
func KindOf(m *receipt.Measurement) Kind {
	return Kind{Module: m.Claim.Algorithm, Parameters: m.Claim.Registration, Code: m.Result.Code,
		Late: m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE}
}

// assess returns the assessment of a genuine measurement with the given objections, which are complete up to a time.
func assess(objections []receipt.Objection, kind Kind, asOf int64) receipt.Assessment {
	facts := receipt.Facts{Verdict: receipt.Verified, Late: kind.Late, Objections: objections,
		AsOf: time.Unix(0, asOf).UTC().Format(time.RFC3339Nano)}
	if kind.Code != abi.CodeValid {
		facts.Refusal = fmt.Sprintf("code %d", kind.Code)
	}
	return receipt.Assess(facts)
}

// A group identifies measurements that no known statement distinguishes.
type group struct {
	Kind
	index uint64 // follows the last statement that was recorded before the measurements
	since int64  // among the times that statements name, the latest that is not after the captures
	// own is the most serious objection that follows from the measurements' periods, counters or raw vectors, if any.
	own receipt.ObjectionID
}

type captures struct {
	count       uint64
	first, last int64
}

// Tally counts measurements of one meter without storing them, so that memory grows only with the statements. The zero
// value is empty.
type Tally struct {
	groups  map[group]*captures
	known   uint64 // the statements before this index were known at the first Add
	periods bool   // a measurement has a period

	equivocations int // the number of the meter's that were known at the first Add

	set           *receipt.ObjectionSet // a cache, which is valid for one module and one number of statements
	setModule     digest.Digest
	setStatements int
}

// Add counts a measurement. x must have all statements before it.
func (t *Tally) Add(x *Index, meter string, kind Kind, c receipt.Case) (err error) {
	equivocations := x.Equivocations.list(meter)
	if t.groups == nil {
		t.groups, t.known = map[group]*captures{}, x.next()
		t.equivocations = len(equivocations)
	}
	g := group{Kind: kind}
	onMeter := x.meter(meter)
	onModule := x.module(kind.Module)
	for _, l := range [...]*timeline{onMeter, onModule} {
		if n := sort.Search(len(l.indexes), func(i int) bool { return l.indexes[i] >= c.Index }); n > 0 {
			g.index = max(g.index, l.indexes[n-1]+1)
		}
		if n := sort.Search(len(l.times), func(i int) bool { return l.times[i] > c.Captured }); n > 0 {
			g.since = max(g.since, l.times[n-1])
		}
	}
	if n, _ := x.Equivocations.search(meter, c.Index); n > 0 {
		g.index = max(g.index, equivocations[n-1].Index+1)
	}
	t.periods = t.periods || !c.Period.Empty()
	if !c.Period.Empty() || onMeter.tested[c.Counter] || len(equivocations) > 0 {
		statements := len(onMeter.indexes) + len(onMeter.reveals) + len(onModule.indexes) + len(equivocations)
		if t.setModule != kind.Module || t.setStatements != statements {
			if t.set, err = x.Set(meter, kind.Module); err != nil {
				return err
			}
			t.setModule, t.setStatements = kind.Module, statements
		}
		if own := Own(t.set, c); len(own) > 0 {
			g.own = own[0].ID
		}
	}
	counted := t.groups[g]
	if counted == nil {
		counted = &captures{first: c.Captured, last: c.Captured}
		t.groups[g] = counted
	}
	counted.count++
	counted.first, counted.last = min(counted.first, c.Captured), max(counted.last, c.Captured)
	return nil
}

// Own returns the objections that a measurement has because of its period, its counter or its raw vector, with the
// reveals first. The other objections depend only on its index and capture time.
func Own(set *receipt.ObjectionSet, c receipt.Case) []receipt.Objection {
	shared := set.To(receipt.Case{Index: c.Index, Captured: c.Captured})
	return slices.DeleteFunc(set.To(c), func(o receipt.Objection) bool {
		return slices.ContainsFunc(shared, func(s receipt.Objection) bool { return s.Record == o.Record })
	})
}

// Run is a group of measurements of one kind.
type Run struct {
	Kind
	Index uint64 // stands for the index of each measurement: no statement is between the two
	Count uint64
	// Parts divides the time from the first capture to the last, in ascending order. There is more than one part only
	// if a statement that arrived after Add names a time in between.
	Parts []Part

	overtaken bool // an objection that arrived after Add may depend on the periods, counters or raw vectors
}

// Part is a span of capture times with one assessment.
type Part struct {
	receipt.Span
	receipt.Assessment
}

// PartOf returns the assessment of a single measurement that has a value, as of a time.
func PartOf(set *receipt.ObjectionSet, c receipt.Case, asOf int64) Part {
	return Part{receipt.Span{From: c.Captured, Until: c.Captured + 1}, assess(set.To(c), Kind{}, asOf)}
}

// Mixed reports whether the run's measurements may differ in outcome. To count them, add them to a new Tally.
func (r *Run) Mixed() bool {
	return r.overtaken || slices.ContainsFunc(r.Parts, func(p Part) bool { return p.Outcome != r.Parts[0].Outcome })
}

// Assess returns the runs, ascending by first capture. x must have all statements up to a block time.
func (t *Tally) Assess(x *Index, meter string, blockTime int64) ([]Run, error) {
	var runs []Run
	sets := map[digest.Digest]*receipt.ObjectionSet{}
	for _, g := range slices.SortedFunc(maps.Keys(t.groups), func(a, b group) int {
		return cmp.Or(cmp.Compare(t.groups[a].first, t.groups[b].first), cmp.Compare(a.index, b.index))
	}) {
		onMeter := x.meter(meter)
		onModule := x.module(g.Module)
		c := t.groups[g]
		if onMeter.chain == nil || onModule.chain == nil {
			return nil, fmt.Errorf("the statements on meter %s or module %s are missing", meter, g.Module.Short())
		}
		if sets[g.Module] == nil {
			var err error
			if sets[g.Module], err = x.Set(meter, g.Module); err != nil {
				return nil, err
			}
		}
		run := Run{Kind: g.Kind, Index: g.index, Count: c.count,
			overtaken: t.periods && max(slices.Max(onMeter.indexes), slices.Max(onModule.indexes)) >= t.known ||
				slices.ContainsFunc(onMeter.reveals, func(st receipt.Stated) bool { return st.Index >= t.known })}
		if len(x.Equivocations.list(meter)) > t.equivocations {
			run.overtaken = true
		}
		for _, span := range cut(receipt.Span{From: c.first, Until: c.last + 1}, onMeter.times, onModule.times) {
			objections := sets[g.Module].To(receipt.Case{Index: g.index, Captured: span.From})
			if g.own != "" {
				objections = append(objections, receipt.Objection{ID: g.own})
			}
			run.Parts = append(run.Parts, Part{span, assess(objections, g.Kind, blockTime)})
		}
		runs = append(runs, run)
	}
	return runs, nil
}

// cut divides a span at the given times.
func cut(whole receipt.Span, times ...[]int64) (parts []receipt.Span) {
	edges := append(slices.DeleteFunc(slices.Concat(times...), func(at int64) bool { return !whole.Contains(at) }),
		whole.From, whole.Until)
	slices.Sort(edges)
	edges = slices.Compact(edges)
	for i, from := range edges[:len(edges)-1] {
		parts = append(parts, receipt.Span{From: from, Until: edges[i+1]})
	}
	return parts
}
