// Package measurementstest provides a fake replica with two weighing scales, for testing code that reads measurements.
// Its receipts and bundles verify. The unverifiable fields of its responses are omitted or wrong.
package measurementstest

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks/blockstest"
)

// Mass returns the module of a scale. It sums the samples, and refuses totals
// below 1,000.
func Mass() receipttest.Algorithm {
	return receipttest.Algorithm{
		Module: []byte("a scale"), Parameters: []int64{7},
		Schema: approval.Schema{
			Parameters: []approval.Field{{Name: "offset", Unit: "g"}},
			Values: []approval.Field{{Name: "mass", Unit: "kg", Scale: -3}, {Name: "mass_expanded_uncertainty", Unit: "kg",
				Scale: -3}, {Name: "axles", Unit: "1"}},
			Refusals: []approval.Refusal{{Code: 8, Name: "TOO_LIGHT"}},
		},
		Run: func(input []byte, _ uint64) ([]byte, uint64) {
			in, err := abi.DecodeInput(input)
			if err != nil {
				panic(err)
			}
			total := in.Parameters[0]
			for _, channel := range in.Samples {
				for _, v := range channel {
					total += int64(v)
				}
			}
			out := abi.Output{Values: []int64{total, 20, 2}}
			if total < 1000 {
				out.Code = 8
			}
			b, err := abi.EncodeOutput(out)
			if err != nil {
				panic(err)
			}
			return b, uint64(len(input))
		},
	}
}

// Replica serves a ledger. Tests can make it misbehave.
type Replica struct {
	ledgerv1.LedgerServiceClient // may be nil; serves the blocks and checkpoints

	N       *receipttest.Network
	Missing []*ledgerv1.CounterRange                                    // counters to withhold
	Lie     func([]*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues // changes a page; may be nil
}

// Index returns the index of a measurement, or false if it is missing or
// withheld.
func (r *Replica) Index(meter string, counter uint64) (uint64, bool) {
	index, ok, err := state.IndexOf(r.N.Store, meter, counter)
	if err != nil {
		r.N.TB.Fatal(err)
	}
	for _, m := range r.Missing {
		ok = ok && (counter < m.GetFirst() || counter > m.GetLast())
	}
	return index, ok
}

// GetMeter implements ledgerv1.LedgerServiceClient.
func (r *Replica) GetMeter(_ context.Context, request *ledgerv1.GetMeterRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetMeterResponse, error) {
	meter, err := state.GetMeter(r.N.Store, request.GetMeterId())
	if err != nil {
		return nil, err
	}
	if meter == nil {
		return nil, reason.New(reason.NotFound, "no such meter")
	}
	chain, err := state.GetMeterChain(r.N.Store, request.GetMeterId()) // nil before the first measurement
	if err != nil {
		return nil, err
	}
	pulse, err := state.GetMeterPulse(r.N.Store, request.GetMeterId())
	return &ledgerv1.GetMeterResponse{NewestCounter: chain.GetNewestCounter(), Missing: r.Missing,
		HeartbeatIndex: pulse.GetIndex()}, err
}

// ListMeters implements ledgerv1.LedgerServiceClient.
func (r *Replica) ListMeters(context.Context, *ledgerv1.ListMetersRequest,
	...grpc.CallOption) (*ledgerv1.ListMetersResponse, error) {
	return &ledgerv1.ListMetersResponse{Meters: []*ledgerv1.ListedMeter{{MeterId: "m-1"}, {MeterId: "m-2"}}}, nil
}

// ListMeasuredValues returns two rows per page. Of the unverifiable figures it sets only the table version,
// because readers must not use the others.
func (r *Replica) ListMeasuredValues(_ context.Context, request *ledgerv1.ListMeasuredValuesRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListMeasuredValuesResponse, error) {
	response := &ledgerv1.ListMeasuredValuesResponse{}
	next := max(request.GetFromCounter(), 1)
	if request.GetPageToken() != "" {
		next = uint64(request.GetPageToken()[0])
	}
	chain, err := state.GetMeterChain(r.N.Store, request.GetMeterId())
	if err != nil {
		return nil, err
	}
	last := chain.GetNewestCounter()
	if until := request.GetUntilCounter(); until > 0 {
		last = min(last, until)
	}
	for ; next <= last; next++ {
		index, ok := r.Index(request.GetMeterId(), next)
		if !ok {
			continue
		}
		m, err := receipt.ParseMeasurement(r.N.Store.Leaves[index])
		if err != nil {
			return nil, err
		}
		if at := m.Sample.CapturedAtUnixNano; at < request.GetFromCapturedAtUnixNano() ||
			request.GetUntilCapturedAtUnixNano() != 0 && at >= request.GetUntilCapturedAtUnixNano() {
			continue
		}
		if len(response.GetMeasurements()) == 2 {
			response.NextPageToken = string([]byte{byte(next)})
			break
		}
		table, err := state.GetTable(r.N.Store, "br")
		if err != nil {
			return nil, err
		}
		considered := &ledgerv1.ConsideredValue{}
		for i, version := range table.GetVersions() {
			if version.GetFromUnixNano() <= m.Sample.CapturedAtUnixNano {
				considered.TableVersion = uint32(i + 1)
			}
		}
		response.Measurements = append(response.Measurements, &ledgerv1.MeasuredValues{Counter: next, Index: index,
			Considered: considered, Receipt: r.N.Receipt(index)})
	}
	if r.Lie != nil {
		response.Measurements = r.Lie(response.GetMeasurements())
	}
	return response, nil
}

// GetReceipt implements ledgerv1.LedgerServiceClient.
func (r *Replica) GetReceipt(_ context.Context, request *ledgerv1.GetReceiptRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetReceiptResponse, error) {
	index, ok := r.Index(request.GetMeasurement().GetMeterId(), request.GetMeasurement().GetCounter())
	if !ok {
		return nil, reason.New(reason.NotFound, "no such counter")
	}
	return &ledgerv1.GetReceiptResponse{Receipt: r.N.Receipt(index)}, nil
}

// GetBundle implements ledgerv1.LedgerServiceClient.
func (r *Replica) GetBundle(_ context.Context, request *ledgerv1.GetBundleRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetBundleResponse, error) {
	index, _ := r.Index(request.GetMeasurement().GetMeterId(), request.GetMeasurement().GetCounter())
	b := r.N.BundleWithStanding(index)
	b.RawVector = nil
	encoded, err := receipt.BuildBundle(b)
	response := &ledgerv1.GetBundleResponse{Bundle: encoded}
	if request.GetWithRegisterProof() {
		response.RegisterProof = r.N.RegisterProof(b)
	}
	return response, err
}

// GetRecord implements ledgerv1.LedgerServiceClient.
func (r *Replica) GetRecord(_ context.Context, request *ledgerv1.GetRecordRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRecordResponse, error) {
	p := r.N.Prove(request.GetIndex())
	return &ledgerv1.GetRecordResponse{Record: p.GetRecord(), Proof: p.GetProof(),
		Certificate: r.N.Newest().Text()}, nil
}

// GetCheckpoint implements ledgerv1.LedgerServiceClient.
func (r *Replica) GetCheckpoint(ctx context.Context, request *ledgerv1.GetCheckpointRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetCheckpointResponse, error) {
	return r.blockServer().GetCheckpoint(ctx, request)
}

// GetConsistencyProof implements ledgerv1.LedgerServiceClient.
func (r *Replica) GetConsistencyProof(ctx context.Context, request *ledgerv1.GetConsistencyProofRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetConsistencyProofResponse, error) {
	return r.blockServer().GetConsistencyProof(ctx, request)
}

// StreamBlocks implements ledgerv1.LedgerServiceClient.
func (r *Replica) StreamBlocks(ctx context.Context, request *ledgerv1.StreamBlocksRequest,
	_ ...grpc.CallOption) (grpc.ServerStreamingClient[ledgerv1.StreamBlocksResponse], error) {
	return r.blockServer().StreamBlocks(ctx, request)
}

// blockServer returns the embedded client, or an honest server of the blocks if that is nil.
func (r *Replica) blockServer() ledgerv1.LedgerServiceClient {
	if r.LedgerServiceClient != nil {
		return r.LedgerServiceClient
	}
	return &blockstest.Replica{Network: r.N.Network}
}

// errUnimplemented is the answer to the calls that this replica lacks.
var errUnimplemented = status.Error(codes.Unimplemented, "unknown method")

// GetRegisterProof implements ledgerv1.LedgerServiceClient. It answers as below record version 5.
func (r *Replica) GetRegisterProof(context.Context, *ledgerv1.GetRegisterProofRequest,
	...grpc.CallOption) (*ledgerv1.GetRegisterProofResponse, error) {
	return nil, reason.New(reason.UnsupportedVersion, "the block does not commit to the register")
}

// ListConfigurations implements ledgerv1.LedgerServiceClient. It always fails.
func (r *Replica) ListConfigurations(context.Context, *ledgerv1.ListConfigurationsRequest,
	...grpc.CallOption) (*ledgerv1.ListConfigurationsResponse, error) {
	return nil, errUnimplemented
}

// ListEvents implements ledgerv1.LedgerServiceClient. It always fails.
func (r *Replica) ListEvents(context.Context, *ledgerv1.ListEventsRequest,
	...grpc.CallOption) (*ledgerv1.ListEventsResponse, error) {
	return nil, errUnimplemented
}

// Scales returns a replica with two scales under the table "br". m-1 has four measurements a minute apart, one of
// them refused as too light. m-2 has one.
func Scales(t testing.TB) *Replica {
	n := receipttest.FoundUnder(t, Mass(), 3)
	table := n.Table("br")
	table.Value = "mass"
	table.Unit = "kg"
	table.Scale = -3
	n.Accept(n.Sign(table, statetest.Body()))
	n.NowUnix += 60
	n.NationalTable = "br"
	n.Register("m-1")
	n.Register("m-2")
	for _, height := range []int16{900, 3, 700, 800} {
		n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(height, 5)})
		n.NowUnix += 60
	}
	n.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-2", Samples: receipttest.Pulse(900, 5)})
	return &Replica{N: n}
}
