package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

const (
	maxPlanned = 1 << 17 // measurements in one round; planning holds at most twice as many, of 16 bytes each
	windowSize = 500     // measurements that are verified and held before they are delivered
	listedPage = 1000
)

var everyCounter = measurements.Counters{{First: 1, Last: maxCounter}}

// meterSource reads the measurements of one meter. A replica lists them in counter order, so each round first plans
// the ledger order from an unverified list. It then verifies one window of that plan at a time.
type meterSource struct {
	admin   digest.Digest // running digest of the statements when reveals was read
	reveals []receipt.Stated
}

// planned is a measurement as a replica lists it.
type planned struct{ index, counter uint64 }

func (m *meterSource) read(ctx context.Context, v *view, s *subscription) error {
	plan, err := v.plan(ctx, s.Meter, s.Counters)
	if err != nil || len(plan) == 0 {
		return err
	}
	if admin := v.ledger.Head.Admin; admin != m.admin {
		reveals, err := v.reveals(ctx)
		if err != nil {
			return err
		}
		m.reveals = reveals
		m.admin = admin
	}

	for window := range slices.Chunk(plan, windowSize) {
		rows, err := m.verify(ctx, v, s.Meter, window)
		if err != nil {
			return err
		}
		for _, row := range rows {
			if row.Record < s.Index {
				s.client.config.Logger.WarnContext(ctx, "a replica had omitted a measurement", "meter", s.Meter,
					"counter", row.Counter, "index", row.Record)
			}
			if err := s.deliver(ctx, v, newMeasurement(row.Record, row.Measurement, &row.Reading), 0); err != nil {
				return err
			}
		}
	}
	return nil
}

// verify returns the verified rows of a window, in its order.
func (m *meterSource) verify(ctx context.Context, v *view, meter string,
	window []planned) ([]*measurements.Row, error) {
	var wanted measurements.Counters
	for _, p := range window {
		wanted = wanted.With(measurements.Span{First: p.counter, Last: p.counter})
	}
	reader := measurements.New(v, measurements.Options{Trust: v.history.Trust, Meter: meter,
		Have: everyCounter.Without(wanted), Reveals: m.reveals, RequireSettled: true})
	var rows []*measurements.Row
	for row, err := range reader.Rows(ctx) {
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}

	slices.SortFunc(rows, func(a, b *measurements.Row) int { return cmp.Compare(a.Record, b.Record) })
	matches := func(row *measurements.Row, p planned) bool { return p == planned{row.Record, row.Counter} }
	if !slices.EqualFunc(rows, window, matches) {
		return nil, fmt.Errorf("%w: its receipts do not match its list of records %d to %d", blocks.ErrRefuted,
			window[0].index, window[len(window)-1].index)
	}
	return rows, nil
}

// plan returns the view's first measurements of a meter in ledger order, except those with the given counters.
func (v *view) plan(ctx context.Context, meter string, have measurements.Counters) ([]planned, error) {
	status, err := v.GetMeter(ctx, &ledgerv1.GetMeterRequest{MeterId: meter})
	if err != nil {
		return nil, err
	}
	wanted := everyCounter.Without(have) // it is open-ended, so every round checks the caller's permission
	for _, gap := range status.GetMissing() {
		wanted = wanted.Without(measurements.Counters{{First: gap.GetFirst(), Last: gap.GetLast()}})
	}

	var plan []planned
	trim := func() {
		slices.SortFunc(plan, func(a, b planned) int { return cmp.Compare(a.index, b.index) })
		plan = plan[:min(len(plan), maxPlanned)]
	}
	for _, span := range wanted {
		err := v.listSpan(ctx, meter, span, func(p planned) {
			if plan = append(plan, p); len(plan) == 2*maxPlanned {
				trim()
			}
		})
		if err != nil {
			return nil, err
		}
	}
	trim()
	return plan, nil
}

// listSpan calls visit for each measurement of the view whose counter is in a span.
func (v *view) listSpan(ctx context.Context, meter string, span measurements.Span, visit func(planned)) error {
	for listed := uint64(0); listed < v.ledger.Head.Size; { // a faulty replica could list without end
		page, err := v.ListMeasurements(ctx, &ledgerv1.ListMeasurementsRequest{MeterId: meter, FromCounter: span.First,
			PageSize: uint32(min(span.Last-span.First, listedPage-1) + 1)})
		if err != nil {
			return err
		}
		for _, entry := range page.GetMeasurements() {
			m, err := receipt.ParseMeasurement(entry.GetRecord())
			if err != nil || m.Sample.Counter < span.First {
				return fmt.Errorf("%w: record %d is not a measurement from counter %d on", blocks.ErrRefuted,
					entry.GetIndex(), span.First)
			}
			if m.Sample.Counter > span.Last {
				return nil
			}
			if entry.GetIndex() < v.ledger.Head.Size { // a later block may have appeared since the view was opened
				visit(planned{entry.GetIndex(), m.Sample.Counter})
			}
			span.First = m.Sample.Counter + 1
			listed++
		}
		if page.GetNextPageToken() == "" || len(page.GetMeasurements()) == 0 || span.First > span.Last {
			break
		}
	}
	return nil
}

// checkReadable returns the replica's refusal if the caller may not read a meter, even if it has no measurements.
func (v *view) checkReadable(ctx context.Context, meter string) error {
	_, err := v.ListMeasurements(ctx, &ledgerv1.ListMeasurementsRequest{MeterId: meter, PageSize: 1})
	return err
}
