package measurements_test

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/internal/period/periodtest"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/measurements/measurementstest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/vector"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// hider is a replica whose bundles have no reveal. It proves the register with prover, or claims that there is
// none if prover is nil.
type hider struct {
	*measurementstest.Replica
	prover *periodtest.Replica
	proofs int // requests for the list of configurations, of which each proof makes one
}

func newHider(t *testing.T, version uint32) *hider {
	n := receipttest.FoundUnder(t, measurementstest.Mass(), version)
	n.Register("m-1")
	return &hider{Replica: &measurementstest.Replica{N: n}}
}

func (h *hider) GetBundle(ctx context.Context, request *ledgerv1.GetBundleRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetBundleResponse, error) {
	response, err := h.Replica.GetBundle(ctx, request)
	if err != nil {
		return nil, err
	}
	bundle, err := receipt.ParseBundle(response.GetBundle())
	if err != nil {
		return nil, err
	}
	bundle.Standing.Others = nil
	response.Bundle, err = receipt.BuildBundle(bundle)
	return response, err
}

func (h *hider) GetRegisterProof(ctx context.Context, request *ledgerv1.GetRegisterProofRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetRegisterProofResponse, error) {
	if h.prover == nil {
		return h.Replica.GetRegisterProof(ctx, request)
	}
	return h.prover.GetRegisterProof(ctx, request)
}

func (h *hider) ListConfigurations(ctx context.Context, request *ledgerv1.ListConfigurationsRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListConfigurationsResponse, error) {
	h.proofs++
	return periodtest.New(h.N.Network).ListConfigurations(ctx, request)
}

func (h *hider) ListStatements(ctx context.Context, request *ledgerv1.ListStatementsRequest,
	_ ...grpc.CallOption) (*ledgerv1.ListStatementsResponse, error) {
	return h.prover.ListStatements(ctx, request)
}

func (h *hider) measure() {
	h.N.Measure([]int{0, 1}, receipttest.Capture{Meter: "m-1", Samples: receipttest.Pulse(900, 5)})
}

// test commits to a test whose signal has the given counter and the raw vector of measure. It returns the function
// that reveals the test after the signal was measured.
func (h *hider) test(t *testing.T, counter uint64) (reveal func()) {
	raw, err := vector.Encode(recordv1.Encoding_ENCODING_INT16, receipttest.Pulse(900, 5))
	if err != nil {
		t.Fatal(err)
	}
	signal := &recordv1.CanaryVector{MeterId: "m-1", Counter: counter, RawDigest: sample.DigestRaw(raw).Bytes(),
		Result: statetest.Result(0, 1, 2, 3)}
	expectation := wire.MustEncode(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
		Vectors: []*recordv1.CanaryVector{signal}})
	n, subject := h.N, record.SubjectCanary("test")
	n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(subject), CanaryId: "test", NotifiedBody: "nb",
		Commitment: state.CanaryCommitment(expectation).Bytes()}, statetest.Body()))
	return func() {
		n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(subject), CanaryId: "test", NotifiedBody: "nb",
			Expectation: expectation, Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH}},
			statetest.Body()))
	}
}

func (h *hider) reader() *measurements.Reader {
	return measurements.New(h, measurements.Options{Trust: h.N.Trust(), Meter: "m-1"})
}

func TestS11_AReplicaCannotHideAReveal(t *testing.T) {
	for name, c := range map[string]struct {
		version uint32
		proves  bool
	}{
		"it proves the register":     {state.RegisterSince, true},
		"it denies the register":     {state.RegisterSince, false},
		"the ledger has no register": {state.RegisterSince - 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHider(t, c.version)
			follower := h.reader()
			next := func(r *measurements.Reader) *measurements.Row {
				t.Helper()
				if c.proves {
					h.prover = periodtest.New(h.N.Network)
				}
				rows, err := read(t, r)
				if err != nil {
					t.Fatal(err)
				}
				return rows[len(rows)-1]
			}
			h.measure()
			next(follower)
			h.measure()
			if a := next(follower).Assessment; a.Use != receipt.CertifiedValue || h.proofs != 1 {
				t.Errorf("a real measurement has the use %s after %d proofs, want certified after 1", a.Use, h.proofs)
			}

			reveal := h.test(t, 3)
			h.measure()
			before := next(h.reader())
			reveal()
			for _, r := range []*measurements.Reader{follower, h.reader()} {
				if a := next(r).Assessment; a.Outcome != receipt.OutcomeCanary || a.Use != receipt.NoValue {
					t.Errorf("the test signal is %s with the use %s", a.Outcome, a.Use)
				}
			}
			inFile := measurements.Place{Meter: "m-1", Counter: 3, Record: before.Record, CapturedAt: before.CapturedAt}
			var outcomes []receipt.Outcome
			for row, err := range h.reader().Recheck(t.Context(), []measurements.Place{inFile}) {
				if err != nil {
					t.Fatal(err)
				}
				outcomes = append(outcomes, row.Assessment.Outcome)
			}
			if len(outcomes) != 1 || outcomes[0] != receipt.OutcomeCanary {
				t.Errorf("a file's row is rechecked as %v, want a canary", outcomes)
			}
		})
	}
}

func TestS11_AListOfTestsMustBeAsNewAsTheBundle(t *testing.T) {
	h := newHider(t, state.RegisterSince)
	h.prover = periodtest.New(newHider(t, state.RegisterSince).N.Network) // the same ledger, before the test
	reveal := h.test(t, 1)
	h.measure()
	reveal()
	rows, err := read(t, h.reader())
	if e, ok := errors.AsType[*measurements.RowError](err); !ok || e.Verdict != receipt.Undecidable || len(rows) > 0 {
		t.Errorf("got %d rows and the error %v, want an undecidable row", len(rows), err)
	}
}
