package ledger

import (
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A bundle that release fe70dd0 asks for and would refute becomes undecidable, and no other bundle does.
// testbed/drills/releases.sh runs that release.
func TestABundleWithALaterSigner(t *testing.T) { simulate(t, testABundleWithALaterSigner) }

func testABundleWithALaterSigner(t *testing.T) {
	c := newCluster(t, statetest.Options{RecordVersion: state.ResponsibleSince - 1})
	c.start(four...)
	via, n, later := c.leader(four...), c.mirror, statetest.Key("body/second")
	c.approve(via)
	taken, kept := c.register(via, "taken"), c.register(via, "kept")
	c.measure(via, taken, 1)
	c.measure(via, kept, 1)
	c.change(via, func(config *recordv1.NetworkConfig) {
		config.NotifiedBodies = append(config.NotifiedBodies, &recordv1.NotifiedBody{Id: "second", Threshold: 1,
			Keys: [][]byte{statetest.Tagged(signature.Ed25519, later)}})
	}, later)
	c.measure(via, taken, 1)
	suspension := func(id string) *recordv1.MeterStatus {
		return &recordv1.MeterStatus{Header: n.Header(record.SubjectMeter(id)), MeterId: id,
			Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: c.now().Add(time.Hour).UnixNano()}
	}
	c.accept(via, [][]byte{n.Sign(suspension("taken"), later)}, nil)
	c.accept(via, [][]byte{n.Sign(suspension("kept"), statetest.Body())}, nil)

	type request = ledgerv1.GetBundleRequest
	expect := func(what, meter string, counter uint64, r *request, want receipt.Verdict) {
		t.Helper()
		r.Measurement = &ledgerv1.MeasurementKey{MeterId: meter, Counter: counter}
		got, err := c.public(via).GetBundle(t.Context(), r)
		c.must(err)
		_, report := receipt.VerifyBundle(got.GetBundle(), c.trust(), nil)
		if report.Step(receipt.StepHistory).Verdict != want {
			t.Errorf("%s: want the history %s:\n%s", what, want, report.String())
		}
	}
	expect("before version 6", "taken", 1, &request{}, receipt.Verified)
	c.change(via, func(config *recordv1.NetworkConfig) { config.RecordVersion = state.ResponsibleSince })
	expect("a later signer", "taken", 1, &request{}, receipt.Undecidable)
	expect("with standing", "taken", 1, &request{WithStanding: true}, receipt.Verified)
	expect("for a comparison", "taken", 1, &request{WithoutRawVector: true}, receipt.Verified)
	expect("under the second configuration", "taken", 2, &request{}, receipt.Verified)
	expect("a founding signer", "kept", 1, &request{}, receipt.Verified)
}
