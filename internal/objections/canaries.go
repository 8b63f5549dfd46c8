package objections

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// A Signal is one raw vector of a canary test.
type Signal struct {
	*recordv1.CanaryVector
	Recorded bool // the ledger had a measurement with its counter when it accepted the reveal
}

// SignalsOf returns the signals of a reveal. It returns nil for any other statement.
func SignalsOf(st receipt.Stated) (list []Signal, err error) {
	if st.Envelope.PayloadType != record.TypeCanaryReveal {
		return nil, nil
	}
	m := new(recordv1.CanaryReveal)
	if err := record.Decode(st.Envelope.Payload, record.MaxBytes, m); err != nil {
		return nil, err
	}
	expectation, err := state.ParseCanaryExpectation(m.GetExpectation())
	for i, v := range expectation.GetVectors() {
		list = append(list, Signal{v, i < len(m.GetVerdicts()) &&
			m.GetVerdicts()[i] != recordv1.CanaryVerdict_CANARY_VERDICT_MISSING})
	}
	return list, err
}

// Tested reports whether a reveal names a counter of a meter. The measurement with that counter may still be real.
func (x *Index) Tested(meter string, counter uint64) bool { return x.meter(meter).tested[counter] }

// TestedCounters returns the counters of a meter that reveals name, ascending.
func (x *Index) TestedCounters(meter string) []uint64 {
	return slices.Sorted(maps.Keys(x.meter(meter).tested))
}

// Reveals returns the reveals that name a meter. The caller must not modify the list.
func (x *Index) Reveals(meter string) []receipt.Stated { return x.meter(meter).reveals }

// Revealing returns the objections of the reveals that show a measurement to be a canary.
func (x *Index) Revealing(m *receipt.Measurement) ([]receipt.Objection, error) {
	id := m.Sample.MeterID
	if !x.Tested(id, m.Sample.Counter) {
		return nil, nil
	}
	set, err := receipt.NewObjectionSet(id, digest.Zero, &receipt.Lives{Reveals: x.Reveals(id)})
	if err != nil {
		return nil, err
	}
	return set.To(receipt.CaseOf(m, 0, nil)), nil
}

// Fetch returns the measurement with a signal's meter and counter, and its index. It proves them in the tree of the
// given block. The measurement is nil if that tree does not have it, according to the replica.
func (s Signal) Fetch(ctx context.Context, client ledgerv1.LedgerServiceClient,
	head state.BlockRef) (*receipt.Measurement, uint64, error) {
	page, err := client.ListMeasurements(ctx, &ledgerv1.ListMeasurementsRequest{MeterId: s.GetMeterId(),
		FromCounter: s.GetCounter(), PageSize: 1})
	if err != nil && reason.Of(err) != reason.NotFound {
		return nil, 0, err
	}
	for _, listed := range page.GetMeasurements() {
		if listed.GetIndex() >= head.Size {
			continue
		}
		leaf, _, err := blocks.At(client, head).Record(ctx, listed.GetIndex())
		if err != nil {
			return nil, 0, err
		}
		m, err := receipt.ParseMeasurement(leaf)
		if err == nil && m.Sample.MeterID == s.GetMeterId() && m.Sample.Counter == s.GetCounter() {
			return m, listed.GetIndex(), nil
		}
	}
	if s.Recorded {
		return nil, 0, fmt.Errorf("%w: it withholds counter %d of meter %s, which a canary test names", blocks.ErrRefuted,
			s.GetCounter(), s.GetMeterId())
	}
	return nil, 0, nil
}
