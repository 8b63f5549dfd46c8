package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Measurement is a certified measurement with its decoded values.
type Measurement struct {
	Meter      string
	Counter    uint64    // the meter's own number; counters are certified out of order
	Index      uint64    // position in the log
	CapturedAt time.Time // by the meter's clock, in UTC

	// Reading has all measured values, even those that must not be used; Value returns the one to use. The Assessment
	// is as far as the ledger showed when the measurement was read. A later statement can contest the values.
	receipt.Reading
	// Record is the decoded leaf, with the digests of the raw vector and the evidence.
	Record *receipt.Measurement `json:"-"`

	// Cursor resumes after this measurement. Only Follow, FollowAll and CatchUp set it.
	Cursor Cursor
}

// ErrNoValue reports that a measurement has no value that may be used.
var ErrNoValue = errors.New("no value to use")

// Value returns the value to fine or bill by: the considered value or, if no national table applies, the first measured
// value. If there is none, the error matches ErrNoValue and gives the reason.
func (m *Measurement) Value() (receipt.Value, error) {
	if m.Assessment.Use != receipt.CertifiedValue || len(m.Measured) == 0 {
		return receipt.Value{}, fmt.Errorf("meter %s, counter %d has %w (%s)", m.Meter, m.Counter, ErrNoValue,
			cmp.Or(m.Assessment.WhyNoValue(), "its module returns no values"))
	}
	if considered, ok := m.Considered.Value(); ok {
		return considered, nil
	}
	return m.Measured[0].Value, nil
}

func newMeasurement(index uint64, m *receipt.Measurement, reading *receipt.Reading) *Measurement {
	return &Measurement{Meter: m.Sample.MeterID, Counter: m.Sample.Counter, Index: index,
		CapturedAt: time.Unix(0, m.Sample.CapturedAtUnixNano).UTC(), Reading: *reading, Record: m}
}

// Measurement returns a meter's measurement with a counter, with its current assessment. The reason is NOT_FOUND if no
// replica has it.
func (c *Client) Measurement(ctx context.Context, meter string, counter uint64) (*Measurement, error) {
	if counter == 0 || counter > maxCounter {
		return nil, reason.New(reason.Malformed, "the counter is %d, want 1 to %d", counter, uint64(maxCounter))
	}
	others := everyCounter.Without(measurements.Counters{{First: counter, Last: counter}})
	var found *Measurement
	err := c.read(ctx, c.present(), func(v *replicaView) error {
		if err := v.checkReadable(ctx, meter); err != nil {
			return err
		}
		options := measurements.Options{Trust: v.Trust, Meter: meter, Have: others, RequireSettled: true}
		for row, err := range measurements.New(v, options).Rows(ctx) {
			if err != nil {
				return err
			}
			found = newMeasurement(row.Record, row.Measurement, &row.Reading)
			return nil
		}
		return reason.New(reason.NotFound, "meter %.80q has no measurement with counter %d", meter, counter)
	})
	return found, err
}

// Measurements yields a meter's measurements that were captured from one time up to, and not including, another. A
// zero time means no bound. They are in counter order, except after a change of replica. An error ends the sequence.
//
// Use it to reassess measurements, not to find new ones: an earlier capture can be certified later, and the replica
// that answers can omit a measurement.
func (c *Client) Measurements(ctx context.Context, meter string,
	from, until time.Time) iter.Seq2[*Measurement, error] {
	return func(yield func(*Measurement, error) bool) {
		options := measurements.Options{Meter: meter, RequireSettled: true, FromUnixNano: bound(from),
			UntilUnixNano: bound(until)}
		var have measurements.Counters
		done := false
		readFrom := func(v *replicaView) error {
			options.Trust = v.Trust
			options.Have = have
			if err := v.checkReadable(ctx, meter); err != nil {
				return err
			}
			for row, err := range measurements.New(v, options).Rows(ctx) {
				if err != nil {
					return err
				}
				have = have.With(measurements.Span{First: row.Counter, Last: row.Counter})
				if !yield(newMeasurement(row.Record, row.Measurement, &row.Reading), nil) {
					break
				}
				if v.expired() { // the next view continues
					return nil
				}
			}
			done = true
			return nil
		}

		for !done {
			err := c.read(ctx, c.present(), func(v *replicaView) error {
				before := have.Count()
				err := readFrom(v)
				return c.unlessProgress(ctx, err, have.Count() > before)
			})
			if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// unlessProgress returns err, or logs it and returns nil if the attempt made progress. Progress restarts the timeout.
func (c *Client) unlessProgress(ctx context.Context, err error, progress bool) error {
	if !progress || c.ended(ctx) != nil {
		return err
	}
	c.warn(ctx, "a replica failed while it was read; continuing", err)
	return nil
}

// bound converts a time to a bound of measurements.Options, in which 0 means none. It clamps the times that Unix
// nanoseconds cannot represent.
func bound(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return max(1, int64(t.Sub(time.Unix(0, 0))))
}
