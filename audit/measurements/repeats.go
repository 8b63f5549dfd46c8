package measurements

// This file finds the summed measurements that were sent twice, by the rule of bills.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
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
	// A copy has as many values as its original, but the original may have had a lower rate, and so have lasted longer.
	rate, err := slowestRate(t.newestRow)
	if err != nil {
		return err
	}
	longest := durationNano(&sample.Header{SamplesPerChannel: t.mostValues, SampleRateMillihertz: rate})
	earliest := max(r.options.FromUnixNano-longest, 1) // 0 would mean no bound
	var latest int64
	for _, recording := range t.recordings {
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

// slowestRate returns the lowest sample rate, in mHz, that the meter of a row has had or is scheduled to have.
func slowestRate(row *Row) (uint64, error) {
	rate := row.Measurement.Sample.SampleRateMillihertz
	if row.Lives == nil {
		return rate, nil // the row's outcome is unknown, and so is that of the sum
	}
	for _, stated := range row.Lives.Meter {
		statement, err := receipt.DecodeOnMeter(stated.Envelope)
		if err != nil {
			return 0, fmt.Errorf("record %d: %w", stated.Index, err)
		}
		if version, ok := statement.(interface{ GetSampleRateMillihertz() uint64 }); ok {
			rate = min(rate, version.GetSampleRateMillihertz())
		}
	}
	return rate, nil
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
