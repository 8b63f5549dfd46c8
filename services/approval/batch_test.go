package approval_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

func (b *bench) submitAll(dryRun bool, envelopes ...[]byte) (*approvalv1.SubmitStatementsResponse, error) {
	return b.client.SubmitStatements(b.ctx, &approvalv1.SubmitStatementsRequest{Envelopes: envelopes, DryRun: dryRun})
}

// registrations approves the module and returns the signed registrations of so many meters.
func (b *bench) registrations(count int) (envelopes [][]byte) {
	if _, err := b.submit(b.make(approve)); err != nil {
		b.t.Fatal(err)
	}
	for i := range count {
		envelopes = append(envelopes, b.make(meter(fmt.Sprintf("meter-%04d", i))))
	}
	return envelopes
}

func TestStatementsShareABlock(t *testing.T) {
	var calls atomic.Int32
	b := newBench(t, func(r *ledgertest.Replica) {
		r.OnSubmit = func(context.Context, *ledgerv1.SubmitRequest) error { calls.Add(1); return nil }
	})
	envelopes := b.registrations(20)
	envelopes[3] = []byte("{}")
	envelopes[7] = b.make(func(n *statetest.Network) []byte {
		return n.Sign(n.MeterRegistration("forged", statetest.Key("forged")), statetest.Key("stranger"))
	})
	refused := map[int]reason.Reason{3: reason.Malformed, 7: reason.NotAuthorised}
	var height, size uint64
	b.ledger.Do(func(n *statetest.Network) { height, size = n.Store.Head().Height, n.Store.Head().Size })
	calls.Store(0)
	for _, step := range []struct {
		name          string
		dryRun        bool
		blocks, calls int
	}{{"dry run", true, 0, 0}, {"submit", false, 1, 1}, {"repeat", false, 1, 2}, {"dry run after", true, 1, 2}} {
		response, err := b.submitAll(step.dryRun, envelopes...)
		if err != nil || len(response.GetOutcomes()) != len(envelopes) {
			t.Fatalf("%s: %v, %v", step.name, response, err)
		}
		next := size
		for i, o := range response.GetOutcomes() {
			if reason.Reason(o.GetReason()) != refused[i] || refused[i] == "" && o.GetIndex() != next {
				t.Errorf("%s: statement %d: %v, want reason %q or index %d", step.name, i, o, refused[i], next)
			}
			if refused[i] == "" {
				next++
			}
		}
		if blocks := int(b.ledger.Height() - height); blocks != step.blocks || int(calls.Load()) != step.calls {
			t.Errorf("%s: %d blocks and %d calls so far, want %d and %d", step.name, blocks, calls.Load(), step.blocks,
				step.calls)
		}
	}
}

// An overloaded replica records a batch, but answers neither the call nor the follower's probe.
func TestABatchSurvivesAStalledReplica(t *testing.T) {
	var stalled atomic.Bool
	resumed := make(chan struct{})
	b := newBench(t, func(r *ledgertest.Replica) {
		r.OnStatus = func(ctx context.Context) error {
			if stalled.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		}
		r.OnAnswer = func(response *ledgerv1.SubmitResponse) error {
			if o := response.GetOutcomes(); len(o) > 1 && o[0].GetAccepted() {
				stalled.Store(true)
				<-resumed
			} else {
				stalled.Store(false)
			}
			return nil
		}
	})
	defer close(resumed)
	envelopes := b.registrations(3)
	height := b.ledger.Height()
	response, err := b.submitAll(false, envelopes...)
	if err != nil || len(response.GetOutcomes()) != len(envelopes) || b.ledger.Height() != height+1 {
		t.Fatalf("%v, %v, %d blocks", response, err, b.ledger.Height()-height)
	}
	for i, o := range response.GetOutcomes() {
		if o.GetReason() != "" || o.GetIndex() == 0 {
			t.Errorf("statement %d: %v", i, o)
		}
	}
}

func TestADryRunFetchesItsMetersTogether(t *testing.T) {
	var proofs atomic.Int32
	var down atomic.Bool
	b := benchAt(t, state.RegisterSince, func(r *ledgertest.Replica) {
		r.OnRegisterProof = func(request *ledgerv1.GetRegisterProofRequest, _ *ledgerv1.GetRegisterProofResponse) error {
			if len(request.GetRanges()) == 0 { // the follower asks for the height
				return nil
			}
			if proofs.Add(1); down.Load() {
				return status.Error(codes.Unavailable, "down")
			}
			return nil
		}
	})
	envelopes := b.registrations(20)
	if _, err := b.submit(b.make(func(n *statetest.Network) []byte {
		return n.Sign(n.MeterRegistration("meter-0005", statetest.Key("another")), statetest.Body())
	})); err != nil {
		t.Fatal(err)
	}
	down.Store(true)
	if _, err := b.submitAll(true, envelopes...); reason.Of(err) != reason.NotReady {
		t.Errorf("without proofs: %v", err)
	}
	down.Store(false)
	proofs.Store(0)
	response, err := b.submitAll(true, envelopes...)
	if err != nil || proofs.Load() != 1 {
		t.Fatalf("%d proofs, %v", proofs.Load(), err)
	}
	for i, o := range response.GetOutcomes() {
		if (o.GetReason() == string(reason.OutOfSequence)) != (i == 5) || i != 5 && o.GetReason() != "" {
			t.Errorf("statement %d: %v", i, o)
		}
	}
}

func TestBadBatches(t *testing.T) {
	b := newBench(t)
	good := b.registrations(2)
	configuration := b.make(func(n *statetest.Network) []byte {
		return n.Sign(&recordv1.NetworkConfig{Header: n.Header(record.SubjectNetwork)}, statetest.Body())
	})
	height := b.ledger.Height()
	for name, envelopes := range map[string][][]byte{
		"none":                      nil,
		"too many":                  slices.Repeat([][]byte{[]byte("{}")}, 1001),
		"one subject twice":         {good[0], good[1], good[0]},
		"a configuration and other": {good[0], configuration},
	} {
		if _, err := b.submitAll(false, envelopes...); reason.Of(err) != reason.Malformed {
			t.Errorf("%s: %v", name, err)
		}
	}
	response, err := b.submitAll(false, []byte("{}"))
	if err != nil || response.GetOutcomes()[0].GetReason() != string(reason.Malformed) {
		t.Errorf("no statement at all: %v, %v", response, err)
	}
	if b.ledger.Height() != height {
		t.Errorf("%d blocks were made", b.ledger.Height()-height)
	}
}
