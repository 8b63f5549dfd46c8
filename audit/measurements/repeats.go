package measurements

// This file finds the summed measurements that were sent twice, by the rule of bills.

import (
	"cmp"
	"context"
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
)

func recordingOf(row *Row, counted bool) billing.Recording {
	return billing.Recording{
		Counter:   row.Counter,
		RawDigest: row.Measurement.Sample.RawDigest,
		From:      row.CapturedAtUnixNano,
		Until:     row.EndsAtUnixNano,
		Counted:   counted,
	}
}

// findRepeats sets t.SentTwice. The other sample may have been captured outside the period.
func (r *Reader) findRepeats(ctx context.Context, t *Totals) error {
	if len(t.recordings) == 0 {
		return nil
	}
	// A copy has as many values as its original, so one that overlaps it begins within its length.
	earliest := t.first.CapturedAtUnixNano
	var latest int64
	for _, recording := range t.recordings {
		length := recording.Until - recording.From
		earliest = min(earliest, recording.From-length)
		latest = max(latest, recording.Until)
	}
	before, err := r.uncounted(ctx, earliest, r.options.FromUnixNano)
	if err != nil {
		return err
	}
	after, err := r.uncounted(ctx, r.options.UntilUnixNano, latest)
	if err != nil {
		return err
	}

	all := slices.Concat(before, t.recordings, after)
	slices.SortFunc(all, func(a, b billing.Recording) int { return cmp.Compare(a.Counter, b.Counter) })
	var finder billing.RepeatFinder
	for _, recording := range all {
		for _, repeat := range finder.Add(recording) {
			t.SentTwice = t.SentTwice.With(Span{repeat.Counter, repeat.Counter})
		}
	}
	return nil
}

// uncounted returns the recordings that were captured in a time next to the period. If a bound is 0, the period is open
// on that side, and there are none.
func (r *Reader) uncounted(ctx context.Context, fromUnixNano, untilUnixNano int64) ([]billing.Recording, error) {
	if fromUnixNano == 0 || untilUnixNano == 0 || fromUnixNano >= untilUnixNano {
		return nil, nil
	}
	options := r.options
	options.FromUnixNano = fromUnixNano
	options.UntilUnixNano = untilUnixNano
	options.Have = nil
	options.Progress = nil

	var recordings []billing.Recording
	for row, err := range New(r.client, options).Rows(ctx) {
		if err != nil {
			return nil, err
		}
		recordings = append(recordings, recordingOf(row, false))
	}
	return recordings, nil
}
