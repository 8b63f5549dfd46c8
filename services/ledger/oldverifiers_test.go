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
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// A bundle that release 0.1.0 asks for and would refute has its registration moved, and no other bundle has.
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
	expect := func(what, meter string, counter uint64, r *request, moved bool) {
		t.Helper()
		r.Measurement = &ledgerv1.MeasurementKey{MeterId: meter, Counter: counter}
		got, err := c.public(via).GetBundle(t.Context(), r)
		c.must(err)
		_, report := receipt.VerifyBundle(got.GetBundle(), c.trust(), nil)
		b, err := receipt.ParseBundle(got.GetBundle())
		c.must(err)
		if report.Step(receipt.StepHistory).Verdict != receipt.Verified || (b.GetRegistration() == nil) != moved {
			t.Errorf("%s: want a verified history, and the registration moved: %t\n%s", what, moved, report.String())
		}
	}
	expect("before version 6", "taken", 1, &request{}, false)
	c.change(via, func(config *recordv1.NetworkConfig) { config.RecordVersion = state.ResponsibleSince })
	expect("a later signer", "taken", 1, &request{}, true)
	expect("with standing", "taken", 1, &request{WithStanding: true}, false)
	expect("for a comparison", "taken", 1, &request{WithoutRawVector: true}, false)
	expect("under the second configuration", "taken", 2, &request{}, false)
	expect("a founding signer", "kept", 1, &request{}, false)

	rotated := statetest.Key("body/rotated")
	c.change(via, func(config *recordv1.NetworkConfig) {
		config.NotifiedBodies[0].Keys = [][]byte{statetest.Tagged(signature.Ed25519, rotated)}
	}, rotated)
	resumption := suspension("kept")
	resumption.Action = recordv1.MeterAction_METER_ACTION_RESUME
	c.accept(via, [][]byte{n.Sign(resumption, rotated)}, nil)
	expect("a founding body's new key", "kept", 1, &request{}, false)
}

// Old verifiers see a gap in a module's chain exactly if a status was replaced. The current one sees the whole chain.
func TestS14_ABundleListsAReplacementAmongOthers(t *testing.T) {
	testtier.Integration(t)
	const (
		suspend = recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND
		resume  = recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME
	)
	type status struct {
		action recordv1.AlgorithmAction
		hours  int64
		moved  int // statuses that are missing from the bundle's list afterwards
	}
	for name, statuses := range map[string][]status{
		"postponed": {{suspend, 1, 0}, {suspend, 2, 1}, {suspend, 3, 1}},
		"cancelled": {{suspend, 2, 0}, {resume, 1, 1}},
		"extended":  {{suspend, 1, 0}, {resume, 1, 0}, {suspend, 1, 0}, {resume, 2, 0}, {resume, 3, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := newCluster(t, statetest.Options{RecordVersion: state.ResponsibleSince})
				c.start(four...)
				via, n, now := c.leader(four...), c.mirror, c.now().UnixNano()
				c.approve(via)
				meter := c.register(via, "m")
				c.measure(via, meter, 1)
				for i, s := range statuses {
					c.accept(via, [][]byte{n.Sign(&recordv1.AlgorithmStatus{
						Header: n.Header(record.SubjectAlgorithm(n.Algorithm)), Algorithm: n.Algorithm.Bytes(),
						Action: s.action, EffectiveAtUnixNano: now + s.hours*3600*statetest.Second}, statetest.Body())}, nil)
					c.measure(via, meter, 1)
					for _, counter := range []uint64{1, uint64(i) + 2} {
						got, err := c.public(via).GetBundle(t.Context(), &ledgerv1.GetBundleRequest{WithStanding: true,
							Measurement: &ledgerv1.MeasurementKey{MeterId: "m", Counter: counter}})
						c.must(err)
						b, err := receipt.ParseBundle(got.GetBundle())
						c.must(err)
						contents, report := receipt.VerifyBundle(got.GetBundle(), c.trust(), nil)
						if listed := len(b.GetStanding().GetAlgorithm()); listed != i+1-s.moved ||
							!contents.Lives.Whole || len(contents.Lives.Algorithm) != i+2 {
							t.Errorf("counter %d after %v: %d statuses are listed:\n%s", counter, s, listed, report.String())
						}
					}
				}
			})
		})
	}
}
