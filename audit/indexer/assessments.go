package indexer

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// assess lists a day's contested and corrected measurements and its canaries, by the statements up to the newest
// block. It also returns the file that an earlier release would have written. If both agree, they have version 1.
func (r *run) assess(d *day, head daily.Head) (a, released *daily.Assessments, err error) {
	head.Format = daily.AssessmentsFormat
	a = &daily.Assessments{Head: head, Ranges: []daily.AssessedRange{}}
	released = new(*a)
	asOf := r.chain.Newest().Head().BlockTimeUnixNano
	for _, id := range slices.Sorted(maps.Keys(d.meters)) {
		runs, err := d.meters[id].tally.Assess(r.known, id, asOf)
		if err != nil {
			return nil, nil, err
		}
		var parts, old []objections.Part
		for _, run := range runs {
			if run.Code != abi.CodeValid || run.Late { // these have no value, and would only interrupt a range
				continue
			}
			for _, p := range run.Parts {
				then, err := releasedPart(r.known, id, &run, p.Span)
				if err != nil {
					return nil, nil, err
				}
				parts, old = append(parts, p), append(old, then)
			}
		}
		if parts, err = r.withSingles(id, d.meters[id].singles, parts, asOf); err != nil {
			return nil, nil, err
		}
		a.Ranges, released.Ranges = append(a.Ranges, rangesOf(id, parts)...), append(released.Ranges, rangesOf(id, old)...)
	}
	if !reflect.DeepEqual(a.Ranges, released.Ranges) {
		a.Format = daily.AssessmentsFormat2
	}
	return a, released, nil
}

// A single is a measurement whose assessment may depend on more than its index and capture time: it has a period, or a
// canary test names its counter.
type single struct {
	receipt.Case
	module digest.Digest
}

// withSingles gives each single that has objections of its own a separate part, and cuts that out of the other parts.
func (r *run) withSingles(id string, singles []single, parts []objections.Part,
	asOf int64) ([]objections.Part, error) {
	sets := map[digest.Digest]*receipt.ObjectionSet{}
	var own []objections.Part
	for _, s := range slices.SortedFunc(slices.Values(singles), func(a, b single) int {
		return cmp.Or(cmp.Compare(a.Captured, b.Captured), cmp.Compare(a.Index, b.Index))
	}) {
		if sets[s.module] == nil {
			var err error
			if sets[s.module], err = r.known.Set(id, s.module); err != nil {
				return nil, err
			}
		}
		if len(objections.Own(sets[s.module], s.Case)) > 0 {
			own = append(own, objections.PartOf(sets[s.module], s.Case, asOf))
		}
	}
	all := slices.Clone(own)
	for _, p := range parts {
		for _, o := range own {
			if p.Contains(o.From) {
				all = append(all, objections.Part{Span: receipt.Span{From: p.From, Until: o.From}, Assessment: p.Assessment})
				p.From = o.Until
			}
		}
		all = append(all, p)
	}
	return slices.DeleteFunc(all, func(p objections.Part) bool { return p.Empty() }), nil
}

// fetchTested finds the measurements of the open days that the reveals in the next block name. They were counted
// without their raw digests, so it fetches them again.
func (r *run) fetchTested(ctx context.Context, b *block) error {
	for _, leaf := range b.leaves {
		if !blocks.IsStatement(leaf.Record) {
			continue
		}
		parsed, err := record.Parse(leaf.Record)
		if err != nil {
			return err
		}
		signals, err := objections.SignalsOf(receipt.Stated{Envelope: record.ToEnvelope(parsed.GetStatement())})
		if err != nil {
			return err
		}
		for _, s := range signals {
			for _, d := range r.days {
				counted := d.meters[s.GetMeterId()]
				if counted == nil || !counted.counters.has(s.GetCounter()) {
					continue
				}
				s.Recorded = true
				m, index, err := s.Fetch(ctx, r.source.today, r.chain.Newest().Head())
				if err != nil {
					return err
				}
				// Published files use the period of the result as it was certified, even if that result is invalid.
				fields := r.known.Values(m.Approval)
				c := receipt.CaseOf(m, index, fields)
				c.Period, _ = receipt.PeriodOf(fields, m.Result, c.Captured)
				counted.single(objections.KindOf(m), c)
			}
		}
	}
	return nil
}

// single keeps a measurement for a separate assessment, if it has a value.
func (m *meterDay) single(kind objections.Kind, c receipt.Case) {
	if kind.Code == abi.CodeValid && !kind.Late {
		m.singles = append(m.singles, single{c, kind.Module})
	}
}

// rangesOf returns the parts that are not unchallenged, and joins neighbours that agree.
func rangesOf(meter string, parts []objections.Part) (ranges []daily.AssessedRange) {
	slices.SortStableFunc(parts, func(a, b objections.Part) int { return cmp.Compare(a.From, b.From) })
	var until int64 // end of the last range; 0 once an unchallenged part follows it
	for _, p := range parts {
		if p.Outcome == receipt.OutcomeUnchallenged {
			until = 0
			continue
		}
		next := daily.AssessedRange{Meter: meter, From: notation.Moment(p.From), Outcome: string(p.Outcome)}
		for _, o := range p.Objections {
			next.Reasons = append(next.Reasons, daily.Reason{ID: string(o.ID), Record: o.Record})
		}
		if until == 0 || !slices.Equal(ranges[len(ranges)-1].Reasons, next.Reasons) {
			ranges, until = append(ranges, next), 0
		}
		until = max(until, p.Until)
		ranges[len(ranges)-1].Until = notation.Moment(until)
	}
	return ranges
}

// Unassessed lists the closed days that have no file of assessments, such as those that an earlier release wrote.
func (d *Directory) Unassessed() (days []string, err error) { return d.without(daily.AssessmentsPath) }
