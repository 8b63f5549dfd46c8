package api

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
)

// withMeter returns a replica on which the meter "m" is registered.
func withMeter(t *testing.T, o statetest.Options) (*replicated, *statetest.Meter) {
	r := replicate(t, o)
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
	return r, &statetest.Meter{Network: n, ID: "m", Key: statetest.Key("m"), Counter: 1,
		Registration: digest.Digest(registered.GetRegistration())}
}

// S3: the state no longer lists a gap that was given up, so a search by time can end in it.
func TestAListBeginsAtItsTimeDespiteAGapThatWasGivenUp(t *testing.T) {
	r, m := withMeter(t, statetest.Options{RecordVersion: state.RegisterSince})
	n := r.Network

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

// A list that visited each counter of these gaps would never end. Before record version 5, the state does not even
// keep the bounds of a gap that was given up.
func TestAListSkipsHugeGapsThatWereGivenUp(t *testing.T) {
	const page = state.CountersPerPage
	jumps := []uint64{1 << 40, 0, page - 4, page, 2 * page, 1 << 61, 0, 1, 1 << 50, 3 * page}
	jumps = append(jumps, 1, 1, 1<<40, 1, 1, 1, 1, 1) // the state keeps these eight gaps

	for _, version := range []uint32{state.RegisterSince - 1, state.RegisterSince} {
		t.Run(fmt.Sprint("record version ", version), func(t *testing.T) {
			r, m := withMeter(t, statetest.Options{RecordVersion: version})
			var counters []uint64
			var times []int64
			for _, jump := range jumps {
				if jump > 0 {
					m.Capture() // lost
					m.Counter += jump - 1
				}
				r.NowUnix += 2 * 86_400
				capture := m.Capture()
				counters = append(counters, capture.Sample.Counter)
				times = append(times, capture.Sample.CapturedAtUnixNano)
				batch := r.Batch(capture)
				r.apply(&replicav1.Submission{Records: batch.Records(), RawVectors: batch.Raw})
			}

			s := r.serve()
			check := func(request *ledgerv1.ListMeasurementsRequest, want []uint64) {
				t.Helper()
				asked := request.String()
				if got := listCounters(t, s, request); !slices.Equal(got, want) {
					t.Errorf("%s: counters %d, want %d", asked, got, want)
				}
			}
			check(&ledgerv1.ListMeasurementsRequest{}, counters)
			check(&ledgerv1.ListMeasurementsRequest{PageSize: 1}, counters)
			for i, counter := range counters {
				check(&ledgerv1.ListMeasurementsRequest{FromCounter: counter}, counters[i:])
				check(&ledgerv1.ListMeasurementsRequest{FromCounter: counter + 1}, counters[i+1:])
				check(&ledgerv1.ListMeasurementsRequest{FromCapturedAtUnixNano: times[i]}, counters[i:])
				check(&ledgerv1.ListMeasurementsRequest{FromCapturedAtUnixNano: times[i] + 1}, counters[i+1:])
				check(&ledgerv1.ListMeasurementsRequest{UntilCapturedAtUnixNano: times[i]}, counters[:i])
			}
		})
	}
}

// listCounters returns the counters on all pages of a list of the meter "m".
func listCounters(t *testing.T, s *Server, request *ledgerv1.ListMeasurementsRequest) (counters []uint64) {
	t.Helper()
	request.MeterId = "m"
	for {
		page, err := s.ListMeasurements(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		for _, listed := range page.GetMeasurements() {
			leaf, err := record.Parse(listed.GetRecord())
			if err != nil {
				t.Fatal(err)
			}
			header, err := sample.Parse(leaf.GetMeasurement().GetHeader())
			if err != nil {
				t.Fatal(err)
			}
			counters = append(counters, header.Counter)
		}

		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" {
			return counters
		}
	}
}
