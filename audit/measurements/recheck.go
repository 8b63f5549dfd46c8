package measurements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Stale names rows that a file shows as usable although later statements object to them, or although they are
// invalid or too uncertain.
type Stale struct {
	Meter    string          `json:"meter"`
	Outcome  receipt.Outcome `json:"outcome"`
	Headline string          `json:"headline"`
	Counters Counters        `json:"counters"`
}

// String formats s as one line.
func (s Stale) String() string {
	return fmt.Sprintf("meter %s, %s (%d in all): %s", s.Meter,
		Span{s.Counters[0].First, s.Counters[len(s.Counters)-1].Last}, s.Counters.Count(), s.Headline)
}

// Recheck reassesses the rows that a file shows as usable, and returns those that no longer are. It fetches a few
// rows, to learn the parameters and statements, and those whose assessment depends on more than the file shows.
func (r *Reader) Recheck(ctx context.Context, places []Place) ([]Stale, error) {
	slices.SortFunc(places, func(a, b Place) int { return cmp.Compare(a.Counter, b.Counter) })
	whole := New(r.client, Options{Trust: r.options.Trust, Meter: r.options.Meter}) // the file may exceed the period
	if len(places) == 0 {
		return nil, nil
	}
	figures := r.newInterpreter()
	var stale []Stale
	for len(places) > 0 {
		first, n, err := whole.sameParameters(ctx, places, figures)
		if err != nil {
			return nil, err
		}
		if first.Assessment.Unsettled() {
			if r.options.Unconfirmed == nil {
				return nil, &RowError{first.Counter, receipt.Undecidable, blocks.Unconfirmed}
			}
			r.options.Unconfirmed(blocks.Unconfirmed)
		}
		assessments, err := whole.reassess(ctx, first, places[:n], figures)
		if err != nil {
			return nil, err
		}
		for _, p := range places[:n] {
			a, ok := assessments[p.Counter]
			if !ok {
				continue
			}
			headline := a.Headline
			switch {
			case slices.Contains(a.Caveats, receipt.CaveatTooUncertain):
				headline = receipt.CaveatTooUncertain.Text()
			case slices.Contains(a.Caveats, receipt.CaveatToleranceUnknown):
				headline = receipt.CaveatToleranceUnknown.Text()
			}
			at := slices.IndexFunc(stale, func(s Stale) bool { return s.Headline == headline })
			if at < 0 {
				at, stale = len(stale), append(stale, Stale{Meter: p.Meter, Outcome: a.Outcome, Headline: headline})
			}
			stale[at].Counters = stale[at].Counters.With(Span{p.Counter, p.Counter})
		}
		places = places[n:]
	}
	return stale, nil
}

// sameParameters returns the row for the first element of places, and the number of elements that were computed with
// the same parameters as that row. It uses binary search, because parameter versions ascend with the counters.
func (r *Reader) sameParameters(ctx context.Context, places []Place, figures *interpreter) (*Row, int, error) {
	first, err := r.one(ctx, places[0].Counter, figures)
	if err != nil {
		return nil, 0, err
	}
	same, other := 0, len(places)
	for probe := other - 1; other-same > 1; probe = (same + other) / 2 {
		row, err := r.one(ctx, places[probe].Counter, figures)
		switch {
		case err != nil:
			return nil, 0, err
		case row.Measurement.Claim.Registration == first.Measurement.Claim.Registration:
			same = probe
		default:
			other = probe
		}
	}
	return first, other, nil
}

// one returns the verified row of a counter.
func (r *Reader) one(ctx context.Context, counter uint64, figures *interpreter) (row *Row, err error) {
	r.span(ctx, Span{counter, counter}, counter, figures, func(found *Row, failed error) bool {
		row, err = found, failed
		return false
	})
	if row == nil && err == nil {
		err = notListed(counter)
	}
	return row, err
}

// reassess returns the assessments, by counter, of a file's rows that have a value and were computed with the same
// parameters as the given row. It omits those that are still usable.
func (r *Reader) reassess(ctx context.Context, like *Row, places []Place,
	figures *interpreter) (found map[uint64]receipt.Assessment, err error) {
	m := like.Measurement
	lives := cmp.Or(like.Lives, new(receipt.Lives))
	reveals, err := objections.Of(lives.Reveals)
	if err != nil {
		return nil, err
	}
	set, err := receipt.NewObjectionSet(m.Sample.MeterID, m.Claim.Algorithm, lives)
	if err != nil {
		return nil, err
	}
	found = map[uint64]receipt.Assessment{}
	note := func(counter uint64, a receipt.Assessment) {
		if a.Use == receipt.NoValue {
			found[counter] = a
		}
	}
	_, periods := receipt.PeriodOf(like.Fields, m.Result, like.CapturedAtUnixNano)
	namesTable := like.Considered.Table != nil || like.Considered.AbsentTable() != ""
	comparesUncertainty := namesTable && slices.ContainsFunc(like.Fields, approval.Field.MentionsUncertainty)
	allInvalid := (&approval.Schema{Values: like.Fields}).WhyPeriodUnreadable() != ""
	var again Counters // the file lacks their periods, their raw digests or their tables
	for _, p := range places {
		captured, err := time.Parse(time.RFC3339Nano, p.CapturedAt)
		switch {
		case err != nil:
			return nil, fmt.Errorf("counter %d in the file: %w", p.Counter, err)
		case allInvalid, p.invalid, p.lacksUncertainty && comparesUncertainty,
			periods, p.uncertain, p.unconsidered && namesTable, reveals.Tested(m.Sample.MeterID, p.Counter):
			again = again.With(Span{p.Counter, p.Counter})
		default:
			note(p.Counter, receipt.Assess(receipt.Facts{Verdict: receipt.Verified,
				Objections: set.To(receipt.Case{Index: p.Record, Captured: captured.UnixNano(), Counter: p.Counter})}))
		}
	}
	for _, span := range again {
		missing := Counters{span}
		r.span(ctx, span, span.Last, figures, func(row *Row, failed error) bool {
			if err = failed; err == nil {
				note(row.Counter, row.Assessment)
				missing = missing.Without(Counters{{row.Counter, row.Counter}})
			}
			return err == nil
		})
		if err == nil && len(missing) > 0 {
			err = notListed(missing[0].First)
		}
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

func notListed(counter uint64) error {
	return &RowError{counter, receipt.Undecidable, "the file has it, but this replica does not; ask another replica"}
}
