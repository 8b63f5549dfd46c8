package ledgertest

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// ListMeters returns all meters on one page, without their sites and approvals.
func (r *Replica) ListMeters(_ context.Context, request *ledgerv1.ListMetersRequest) (*ledgerv1.ListMetersResponse,
	error) {
	l := r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	page := &ledgerv1.ListMetersResponse{CertifiedHeight: l.network.Store.Head().Height}
	for _, w := range l.network.Store.Writes() {
		id, ok := strings.CutPrefix(string(w.Key), state.PrefixMeter)
		if !ok {
			continue
		}
		meter, err := state.GetMeter(l.network.Store, id)
		if err != nil {
			return nil, err
		}
		chain, err := state.GetMeterChain(l.network.Store, id)
		if err != nil {
			return nil, err
		}
		pulse, err := state.GetMeterPulse(l.network.Store, id)
		if err != nil {
			return nil, err
		}
		page.Meters = append(page.Meters, &ledgerv1.ListedMeter{
			MeterId: id, Standing: string(state.MeterStandingAt(meter, request.GetAtUnixNano())),
			NewestCounter: chain.GetNewestCounter(), NewestCapturedAtUnixNano: chain.GetNewestCapturedAtUnixNano(),
			HeartbeatAtUnixNano: pulse.GetAtUnixNano(), HeartbeatCounter: pulse.GetNewestCounter(),
		})
	}
	return page, nil
}

// GetMeter returns a meter's newest counter and its gaps.
func (r *Replica) GetMeter(_ context.Context, request *ledgerv1.GetMeterRequest) (*ledgerv1.GetMeterResponse, error) {
	l := r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	chain, err := state.GetMeterChain(l.network.Store, request.GetMeterId())
	if err != nil {
		return nil, err
	}
	response := &ledgerv1.GetMeterResponse{NewestCounter: chain.GetNewestCounter()}
	for _, gap := range chain.GetMissing() {
		response.Missing = append(response.Missing, &ledgerv1.CounterRange{First: gap.GetFirst(), Last: gap.GetLast()})
	}
	return response, nil
}

// ListMeasurements returns a meter's measurements from a counter on, on one page. It ignores the other filters.
func (r *Replica) ListMeasurements(_ context.Context,
	request *ledgerv1.ListMeasurementsRequest) (*ledgerv1.ListMeasurementsResponse, error) {
	l := r.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	byCounter, page := map[uint64]*ledgerv1.ListedMeasurement{}, new(ledgerv1.ListMeasurementsResponse)
	for index, leaf := range l.network.Store.Leaves {
		m, err := receipt.ParseMeasurement(leaf)
		if err == nil && m.Sample.MeterID == request.GetMeterId() && m.Sample.Counter >= request.GetFromCounter() {
			byCounter[m.Sample.Counter] = &ledgerv1.ListedMeasurement{Index: uint64(index), Record: leaf}
		}
	}
	for _, counter := range slices.Sorted(maps.Keys(byCounter)) {
		page.Measurements = append(page.Measurements, byCounter[counter])
	}
	return page, nil
}
