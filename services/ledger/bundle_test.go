package ledger

import (
	"cmp"
	"slices"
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

// A notified body that joined after a measurement may sign a statement about its meter. Replicas up to release 0.7.0
// moved the registration of such a bundle into its history, and those files must still verify.
func TestABundleWithALaterSigner(t *testing.T) { simulate(t, testABundleWithALaterSigner) }

func testABundleWithALaterSigner(t *testing.T) {
	c := newCluster(t, statetest.Options{RecordVersion: state.ResponsibleSince - 1})
	c.start(four...)
	via, n, later := c.leader(four...), c.mirror, statetest.Key("body/second")
	c.approve(via)
	c.measure(via, c.register(via, "m"), 1)
	c.change(via, func(config *recordv1.NetworkConfig) {
		config.NotifiedBodies = append(config.NotifiedBodies, &recordv1.NotifiedBody{Id: "second", Threshold: 1,
			Keys: [][]byte{statetest.Tagged(signature.Ed25519, later)}})
	}, later)
	c.accept(via, [][]byte{n.Sign(&recordv1.MeterStatus{Header: n.Header(record.SubjectMeter("m")), MeterId: "m",
		Action: recordv1.MeterAction_METER_ACTION_SUSPEND, EffectiveAtUnixNano: c.now().Add(time.Hour).UnixNano()},
		later)}, nil)
	c.change(via, func(config *recordv1.NetworkConfig) { config.RecordVersion = state.ResponsibleSince })

	got, err := c.public(via).GetBundle(t.Context(),
		&ledgerv1.GetBundleRequest{Measurement: &ledgerv1.MeasurementKey{MeterId: "m", Counter: 1}})
	c.must(err)
	b, err := receipt.ParseBundle(got.GetBundle())
	c.must(err)
	if b.GetRegistration() == nil {
		t.Fatal("the bundle's field for the registration is empty")
	}
	b.History = slices.Insert(b.History, 0, b.Registration)
	b.Registration = nil
	moved, err := receipt.BuildBundle(b)
	c.must(err)

	for layout, bundle := range map[string][]byte{"served": got.GetBundle(), "moved": moved} {
		_, report := receipt.VerifyBundle(bundle, c.trust(), nil)
		for _, step := range []receipt.Step{report.Step(receipt.StepRegistration), report.Step(receipt.StepHistory)} {
			if step.Verdict != receipt.Verified {
				t.Errorf("the %s bundle's step %s is not verified:\n%s", layout, step.Name, report.String())
			}
		}
	}
}

// A bundle has a module's whole chain, including the statuses that replace others. Replicas up to release 0.7.0 listed
// the first of those among the statements on other subjects, and such files must still verify.
func TestS14_ABundleListsReplacedStatuses(t *testing.T) {
	testtier.Integration(t)
	const (
		suspend = recordv1.AlgorithmAction_ALGORITHM_ACTION_SUSPEND
		resume  = recordv1.AlgorithmAction_ALGORITHM_ACTION_RESUME
	)
	type status struct {
		action recordv1.AlgorithmAction
		hours  int64
	}
	for name, statuses := range map[string][]status{
		"postponed": {{suspend, 1}, {suspend, 2}, {suspend, 3}},
		"cancelled": {{suspend, 2}, {resume, 1}},
		"extended":  {{suspend, 1}, {resume, 1}, {suspend, 1}, {resume, 2}, {resume, 3}},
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
						checkStatuses(c, got.GetBundle(), i+1)
					}
				}
			})
		})
	}
}

// checkStatuses checks that a bundle lists and proves n statuses of its module, and that it still proves them if any
// one is listed among the statements on other subjects.
func checkStatuses(c *cluster, served []byte, n int) {
	c.t.Helper()
	bundles := [][]byte{served}
	for i := range n {
		b, err := receipt.ParseBundle(served)
		c.must(err)
		s := b.GetStanding()
		if len(s.GetAlgorithm()) != n {
			c.t.Fatalf("the bundle lists %d statuses, want %d", len(s.GetAlgorithm()), n)
		}
		s.Others = append(s.Others, s.Algorithm[i])
		slices.SortFunc(s.Others, func(x, y *recordv1.ProvenRecord) int { return cmp.Compare(x.Index, y.Index) })
		s.Algorithm = slices.Delete(s.Algorithm, i, i+1)
		moved, err := receipt.BuildBundle(b)
		c.must(err)
		bundles = append(bundles, moved)
	}
	for i, bundle := range bundles {
		contents, report := receipt.VerifyBundle(bundle, c.trust(), nil)
		if !contents.Lives.Whole || len(contents.Lives.Algorithm) != 1+n {
			c.t.Errorf("layout %d does not prove the approval and %d statuses:\n%s", i, n, report.String())
		}
	}
}
