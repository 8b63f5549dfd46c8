package api

import (
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
)

// S3: the state no longer lists a gap that was given up, so a search by time can end in it.
func TestAListBeginsAtItsTimeDespiteAGapThatWasGivenUp(t *testing.T) {
	r := replicate(t, statetest.Options{RecordVersion: state.RegisterSince})
	n := r.Network
	r.approve()
	r.state(r.registration("m"))
	algorithm, err := state.GetAlgorithm(n.Store, n.Algorithm)
	if err != nil {
		t.Fatal(err)
	}
	registered, err := state.GetMeter(n.Store, "m")
	if err != nil {
		t.Fatal(err)
	}
	n.Approval = digest.Digest(algorithm.GetApproval())
	m := &statetest.Meter{Network: n, ID: "m", Key: statetest.Key("m"), Counter: 1,
		Registration: digest.Digest(registered.GetRegistration())}

	var times []int64
	for _, lost := range []int{0, 30, 0, 1, 1, 1, 1, 1, 1, 1, 1} { // the state keeps eight gaps
		for range lost {
			m.Capture()
		}
		n.NowUnix += 2 * 86_400
		capture := m.Capture()
		times = append(times, capture.Sample.CapturedAtUnixNano)
		batch := n.Batch(capture)
		r.apply(&replicav1.Submission{Records: batch.Records(), RawVectors: batch.Raw})
	}

	s := r.serve()
	for i, from := range times {
		request := &ledgerv1.ListMeasurementsRequest{MeterId: "m", FromCapturedAtUnixNano: from}
		page, err := s.ListMeasurements(t.Context(), request)
		if got, want := len(page.GetMeasurements()), len(times)-i; err != nil || got != want {
			t.Errorf("from the time of sample %d: %d measurements (%v), want %d", i, got, err, want)
		}
	}
}
