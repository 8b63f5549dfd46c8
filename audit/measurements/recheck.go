package measurements

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Recheck yields today's rows for those rows of a file that may be out of date, each with Replaces set. To find them,
// it fetches a few rows for the parameters and the statements. Errors are as in Rows.
func (r *Reader) Recheck(ctx context.Context, places []Place) iter.Seq2[*Row, error] {
	return func(yield func(*Row, error) bool) {
		places = slices.DeleteFunc(slices.Clone(places), func(p Place) bool { return p.refused }) // that is final
		slices.SortFunc(places, func(a, b Place) int { return cmp.Compare(a.Counter, b.Counter) })
		whole := New(r.client, Options{Trust: r.options.Trust, Meter: r.options.Meter}) // the file may exceed the period
		figures := r.newInterpreter()
		for len(places) > 0 {
			first, n, err := whole.sameParameters(ctx, places, figures)
			if err == nil {
				err = r.checkSettled(first)
			}
			var outdated []Place
			if err == nil {
				outdated, err = mayBeOutdated(first, places[:n])
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !whole.reread(ctx, outdated, figures, yield) {
				return
			}
			places = places[n:]
		}
	}
}

// checkSettled reports a row of a source that ends under replaced keys, as Options.Unconfirmed describes.
func (r *Reader) checkSettled(row *Row) error {
	switch {
	case !row.Assessment.Unsettled():
	case r.options.Unconfirmed == nil:
		return &RowError{row.Counter, receipt.Undecidable, blocks.Unconfirmed}
	default:
		r.options.Unconfirmed(blocks.Unconfirmed)
	}
	return nil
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

// mayBeOutdated returns those rows of a file that must be read again. All were computed with the same parameters as
// the row like.
func mayBeOutdated(like *Row, places []Place) (outdated []Place, err error) {
	m := like.Measurement
	_, hasPeriods := receipt.PeriodOf(like.Fields, m.Result, like.CapturedAtUnixNano) // the file lacks them
	allInvalid := (&approval.Schema{Values: like.Fields}).WhyPeriodUnreadable() != ""
	if like.StandingUnknown || hasPeriods || allInvalid {
		return places, nil
	}
	reveals, err := objections.Of(like.Lives.Reveals)
	if err != nil {
		return nil, err
	}
	set, err := receipt.NewObjectionSet(m.Sample.MeterID, m.Claim.Algorithm, like.Lives)
	if err != nil {
		return nil, err
	}
	namesTable := like.Considered.Table != nil || like.Considered.AbsentTable() != ""
	comparesUncertainty := namesTable && slices.ContainsFunc(like.Fields, approval.Field.MentionsUncertainty)
	for _, p := range places {
		captured, err := time.Parse(time.RFC3339Nano, p.CapturedAt)
		if err != nil {
			return nil, fmt.Errorf("counter %d in the file: %w", p.Counter, err)
		}
		switch {
		case !p.isPlain(), p.invalid, p.uncertain,
			p.lacksUncertainty && comparesUncertainty,
			p.unconsidered && namesTable,
			reveals.Tested(m.Sample.MeterID, p.Counter),
			len(set.To(receipt.Case{Index: p.Record, Captured: captured.UnixNano(), Counter: p.Counter})) > 0:
			outdated = append(outdated, p)
		}
	}
	return outdated, nil
}

// reread yields today's row for each of places, which are in the order of their counters. It returns false if
// iteration must stop.
func (r *Reader) reread(ctx context.Context, places []Place, figures *interpreter, yield func(*Row, error) bool) bool {
	var wanted Counters
	for _, p := range places {
		wanted = wanted.With(Span{p.Counter, p.Counter})
	}
	replace := func(row *Row, err error) bool {
		if err != nil {
			yield(nil, err)
			return false
		}
		for len(places) > 0 && places[0].Counter == row.Counter { // a user may have copied a line
			replacement := *row
			replacement.Replaces = &places[0]
			places = places[1:]
			if !yield(&replacement, nil) {
				return false
			}
		}
		return true
	}
	for _, span := range wanted {
		if !r.span(ctx, span, span.Last, figures, replace) {
			return false
		}
		if len(places) > 0 && places[0].Counter <= span.Last {
			yield(nil, notListed(places[0].Counter))
			return false
		}
	}
	return true
}

func notListed(counter uint64) error {
	return &RowError{counter, receipt.Undecidable, "the file has it, but this replica does not; ask another replica"}
}
