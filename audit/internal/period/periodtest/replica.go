// Package periodtest serves a finished test network to code that uses package period.
package periodtest

import (
	"context"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks/blockstest"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// Replica adds the register, statements, configurations and counters to a blockstest.Replica.
type Replica struct {
	*blockstest.Replica
	// NoRegister makes the replica answer as below record version 5, so that readers replay the ledger.
	NoRegister bool
	// OnMeter may change the answer to GetMeter, and OnList the answer to ListMeasurements.
	OnMeter func(id string, answer *ledgerv1.GetMeterResponse)
	OnList  func(answer *ledgerv1.ListMeasurementsResponse)

	server *ledgertest.Replica
}

// New returns a Replica for n, which must get no more blocks.
func New(n *statetest.Network) *Replica {
	return &Replica{Replica: &blockstest.Replica{Network: n}, server: ledgertest.ReplicaOf(n)}
}

// GetRegisterProof proves ranges of the register.
func (r *Replica) GetRegisterProof(ctx context.Context, q *ledgerv1.GetRegisterProofRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRegisterProofResponse, error) {
	if r.NoRegister {
		return nil, reason.New(reason.UnsupportedVersion, "the block does not commit to the register")
	}
	return r.server.GetRegisterProof(ctx, q)
}

// ListStatements lists statements up to a height.
func (r *Replica) ListStatements(ctx context.Context, q *ledgerv1.ListStatementsRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListStatementsResponse, error) {
	return r.server.ListStatements(ctx, q)
}

// ListEvents lists events by their indices.
func (r *Replica) ListEvents(ctx context.Context, q *ledgerv1.ListEventsRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListEventsResponse, error) {
	return r.server.ListEvents(ctx, q)
}

// ListConfigurations proves every configuration.
func (r *Replica) ListConfigurations(ctx context.Context, q *ledgerv1.ListConfigurationsRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListConfigurationsResponse, error) {
	return r.server.ListConfigurations(ctx, q)
}

// GetMeter returns a meter's counters.
func (r *Replica) GetMeter(_ context.Context, q *ledgerv1.GetMeterRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetMeterResponse, error) {
	chain, err := state.GetMeterChain(r.Network.Store, q.GetMeterId())
	if err != nil {
		return nil, err
	}
	pulse, err := state.GetMeterPulse(r.Network.Store, q.GetMeterId())
	answer := &ledgerv1.GetMeterResponse{NewestCounter: chain.GetNewestCounter(), HeartbeatIndex: pulse.GetIndex()}
	for _, gap := range chain.GetMissing() {
		answer.Missing = append(answer.Missing, &ledgerv1.CounterRange{First: gap.GetFirst(), Last: gap.GetLast()})
	}
	if r.OnMeter != nil {
		r.OnMeter(q.GetMeterId(), answer)
	}
	return answer, err
}

// ListMeasurements returns a page of a meter's measurements.
func (r *Replica) ListMeasurements(_ context.Context, q *ledgerv1.ListMeasurementsRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMeasurementsResponse, error) {
	store := r.Network.Store
	answer := &ledgerv1.ListMeasurementsResponse{}
	chain, err := state.GetMeterChain(store, q.GetMeterId())
	if err != nil {
		return nil, err
	}
	for counter := q.GetFromCounter(); counter <= chain.GetNewestCounter(); counter++ {
		index, ok, err := state.IndexOf(store, q.GetMeterId(), counter)
		if err != nil {
			return nil, err
		}
		if !ok {
			continue
		}
		m, err := receipt.ParseMeasurement(store.Leaves[index])
		if err != nil {
			return nil, err
		}
		if !selectsTime(q, m.Sample.CapturedAtUnixNano) {
			continue
		}
		if len(answer.Measurements) == int(q.GetPageSize()) {
			answer.NextPageToken = "more"
			break
		}
		answer.Measurements = append(answer.Measurements, &ledgerv1.ListedMeasurement{Index: index,
			Record: store.Leaves[index]})
	}
	if r.OnList != nil {
		r.OnList(answer)
	}
	return answer, nil
}

// selectsTime reports whether q asks for a measurement with the given capture time.
func selectsTime(q *ledgerv1.ListMeasurementsRequest, capturedAtUnixNano int64) bool {
	if capturedAtUnixNano < q.GetFromCapturedAtUnixNano() {
		return false
	}
	until := q.GetUntilCapturedAtUnixNano()
	return until == 0 || capturedAtUnixNano < until
}
