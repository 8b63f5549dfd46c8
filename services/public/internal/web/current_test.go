package web

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// revealAsCanary records a canary test that names a capture's signal, and returns the index of its reveal.
func revealAsCanary(n *statetest.Network, c *statetest.Capture) uint64 {
	expectation, err := proto.Marshal(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
		Vectors: []*recordv1.CanaryVector{{MeterId: c.Sample.MeterID, Counter: c.Sample.Counter,
			RawDigest: c.Sample.RawDigest.Bytes(), Result: statetest.Result(0, 1)}}})
	if err != nil {
		n.TB.Fatal(err)
	}
	subject := record.SubjectCanary("test-1")
	n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(subject), CanaryId: "test-1", NotifiedBody: "nb",
		Commitment: state.CanaryCommitment(expectation).Bytes()}, statetest.Body()))
	return n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(subject), CanaryId: "test-1", NotifiedBody: "nb",
		Expectation: expectation, Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MISSING}},
		statetest.Body()))
}

// compare asks for a comparison once the site has caught up.
func (s *bench) compare(code notice.Code) (got comparison) {
	s.t.Helper()
	if _, err := s.Server.ledger.Wait(s.t.Context(), s.ledger.Height()); err != nil {
		s.t.Fatal(err)
	}
	response := s.ask("/api/current", func(r *http.Request) {
		r.Method = http.MethodPost
		r.Body = io.NopCloser(strings.NewReader(fmt.Sprintf(`{"sizes":[1],"code":%q}`, code)))
	})
	if err := json.NewDecoder(response.Body).Decode(&got); err != nil || len(got.Prefixes) != 1 {
		s.t.Fatalf("got %s with %d proofs (%v), want one proof", response.Status, len(got.Prefixes), err)
	}
	return got
}

func TestComparisonSkipsReplicasThatLagOrHideACanary(t *testing.T) {
	for _, version := range []uint32{4, state.RecordVersion} {
		var bundles [4]atomic.Pointer[recordv1.Bundle]
		s := siteOf(t, ledgerUnder(t, version), nil, func(i int, replica *ledgertest.Replica) {
			replica.OnBundle = func(*ledgerv1.GetBundleRequest) ([]byte, error) {
				return receipt.BuildBundle(bundles[i].Load())
			}
		})
		var meter *statetest.Meter
		var old, honest *recordv1.Bundle
		var code notice.Code
		s.ledger.Do(func(n *statetest.Network) { meter = n.Register("m-1") })
		s.compare(notice.Code{MeterID: "m-1", Counter: 1}) // the site reads the reveals before there is one
		s.ledger.Do(func(n *statetest.Network) {
			capture := meter.Capture()
			reveal := revealAsCanary(n, capture)
			index := n.AcceptCaptures(capture)
			code = notice.Code{MeterID: "m-1", Counter: 1, Check: notice.CheckOf(capture.Signature)}
			proofs := &receipttest.Network{Network: n}
			standing := &recordv1.BundleStanding{Others: []*recordv1.ProvenRecord{proofs.Prove(reveal)}}
			old = &recordv1.Bundle{Receipt: proofs.Receipt(index), Standing: standing}
			n.Register("m-2")
			honest = &recordv1.Bundle{Receipt: proofs.Receipt(index), Standing: standing}
		})
		hiding := &recordv1.Bundle{Receipt: honest.GetReceipt()}
		for i, b := range []*recordv1.Bundle{old, hiding, old, hiding} {
			bundles[i].Store(b)
		}
		if s.compare(code).Files != nil {
			t.Errorf("version %d: got a bundle that is old or lacks the reveal", version)
		}
		bundles[3].Store(honest)
		if s.compare(code).Files == nil {
			t.Errorf("version %d: got no bundle, although one replica is honest", version)
		}
		code.Check[0] ^= 1
		if s.compare(code).Files != nil {
			t.Errorf("version %d: got a bundle for a wrong code", version)
		}
	}
}
