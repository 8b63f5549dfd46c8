package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

const (
	maxPlanned = 1 << 17 // measurements in one plan; planning holds at most twice as many, of 16 bytes each
	windowSize = 500     // measurements that are verified and held before they are delivered
	listedPage = 1000
)

var everyCounter = measurements.Counters{{First: 1, Last: maxCounter}}

// meterSource reads the measurements of one meter. A replica lists them in counter order, so each round first plans
// the ledger order from an unverified list. It then verifies one window of that plan at a time.
type meterSource struct {
	statements statementIndex
}

// planned is a measurement as a replica lists it.
type planned struct{ index, counter uint64 }

func (m *meterSource) read(ctx context.Context, v *replicaView, s *subscription) error {
	for {
		plan, err := v.plan(ctx, s.Meter, s.Counters)
		if err != nil {
			return err
		}
		for window := range slices.Chunk(plan, windowSize) {
			if err := m.deliver(ctx, v, s, window); err != nil {
				return err
			}
		}
		if len(plan) < maxPlanned {
			return nil
		}
	}
}

// deliver verifies the measurements of a window, and delivers them in its order.
func (m *meterSource) deliver(ctx context.Context, v *replicaView, s *subscription, window []planned) error {
	receipts, err := v.receipts(ctx, s.Meter, window)
	if err != nil {
		return err
	}
	for _, r := range receipts {
		index := r.Proof.Index
		measurement, err := m.statements.assess(ctx, v, r.Measurement, index)
		if err != nil {
			return fmt.Errorf("record %d: %w", index, err)
		}
		if index < s.Index {
			s.client.config.Logger.WarnContext(ctx, "a replica had omitted a measurement", "meter", s.Meter,
				"counter", measurement.Counter, "index", index)
		}
		if err := s.deliver(ctx, v, measurement, 0); err != nil {
			return err
		}
	}
	return nil
}

// receipts returns the verified receipts of a window, in its order.
func (v *replicaView) receipts(ctx context.Context, meter string, window []planned) ([]*receipt.Receipt, error) {
	var wanted measurements.Counters
	for _, p := range window {
		wanted = wanted.With(measurements.Span{First: p.counter, Last: p.counter})
	}
	files := make(map[uint64][]byte) // by counter
	for _, span := range wanted {
		if err := v.fetchReceipts(ctx, meter, span, files); err != nil {
			return nil, err
		}
	}

	verifier := v.verifier()
	receipts := make([]*receipt.Receipt, len(window))
	for i, p := range window {
		r, report := verifier.Receipt(files[p.counter])
		if report.Verdict != receipt.Verified {
			return nil, fmt.Errorf("the receipt of counter %d is %s: %s", p.counter, report.Verdict, report.Conclusion)
		}
		if r.Sample.MeterID != meter || p != (planned{r.Proof.Index, r.Sample.Counter}) {
			return nil, fmt.Errorf("%w: it lists counter %d as record %d, but sent the receipt of record %d with "+
				"counter %d of meter %s", blocks.ErrRefuted, p.counter, p.index, r.Proof.Index, r.Sample.Counter,
				r.Sample.MeterID)
		}
		receipts[i] = r
	}
	return receipts, v.settle(ctx, receipts)
}

// fetchReceipts adds the unverified receipts of a span of counters to files.
func (v *replicaView) fetchReceipts(ctx context.Context, meter string, span measurements.Span,
	files map[uint64][]byte) error {
	request := &ledgerv1.ListMeasuredValuesRequest{MeterId: meter, FromCounter: span.First, UntilCounter: span.Last,
		PageSize: windowSize, WithReceipts: true}
	for range windowSize { // a faulty replica could send pages without end
		page, err := v.ListMeasuredValues(ctx, request)
		if err != nil {
			return err
		}
		for _, listed := range page.GetMeasurements() {
			if counter := listed.GetCounter(); counter >= span.First && counter <= span.Last {
				files[counter] = listed.GetReceipt()
			}
		}
		request.PageToken = page.GetNextPageToken()
		if request.GetPageToken() == "" {
			break
		}
	}
	return nil
}

// settle checks that the ledger begins with the tree of each receipt whose signers have been replaced (rule B6).
func (v *replicaView) settle(ctx context.Context, receipts []*receipt.Receipt) error {
	var trees []tlog.Checkpoint
	for _, r := range receipts {
		if v.Trust.Replaced(r.Proof.Certificate) {
			trees = append(trees, r.Proof.Certificate.Checkpoint)
		}
	}
	var settler blocks.Settler
	settler.Prepare(ctx, v, v.Trust, trees)
	for _, tree := range trees {
		if err := settler.Settle(ctx, v, v.Trust, tree); err != nil {
			return fmt.Errorf("a receipt under replaced keys: %w", err)
		}
	}
	return nil
}

// plan returns the view's first measurements of a meter in ledger order, except those with the given counters.
func (v *replicaView) plan(ctx context.Context, meter string, have measurements.Counters) ([]planned, error) {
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
func (v *replicaView) listSpan(ctx context.Context, meter string, span measurements.Span, visit func(planned)) error {
	for listed := uint64(0); listed < v.Ledger.Head.Size; { // a faulty replica could list without end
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
			if entry.GetIndex() < v.Ledger.Head.Size { // a later block may have appeared since the view was opened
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
func (v *replicaView) checkReadable(ctx context.Context, meter string) error {
	_, err := v.ListMeasurements(ctx, &ledgerv1.ListMeasurementsRequest{MeterId: meter, PageSize: 1})
	return err
}
