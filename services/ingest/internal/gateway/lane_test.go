package gateway

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
)

// The tests in this file check that lanes cost little where no meter is at fault.

// stall keeps the calls that begin within d from reaching the endorsers until d has passed.
func (s *simulation) stall(d time.Duration) { s.stalledUntil.Store(time.Now().Add(d).UnixNano()) }

// timeToReceipt sends a cheap sample, and returns how long its receipt took.
func (s *simulation) timeToReceipt(t *testing.T, meter string) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	began := time.Now()
	if !s.send(ctx, meter, s.capture(0)) {
		t.Errorf("%s got no receipt", meter)
	}
	return time.Since(began)
}

func TestOneMeterOfAHeavyModuleUsesSeveralCores(t *testing.T) {
	const senders, each = 4, 15
	for _, perSample := range []time.Duration{time.Second, 3 * time.Second, 6 * time.Second} {
		simulate(t, 2, 1, perSample, func(t *testing.T, s *simulation) {
			for _, e := range s.endorsers {
				e.core = make(chan struct{}, senders)
			}
			began := time.Now()
			var sending sync.WaitGroup
			for range senders {
				sending.Go(func() {
					for range each {
						s.timeToReceipt(t, "only")
					}
				})
			}
			sending.Wait()
			if took, inSeries := time.Since(began), senders*each*perSample; took > inSeries*2/3 {
				t.Errorf("samples of %s took %s, and would take %s in series", perSample, took, inSeries)
			}
		})
	}
}

func TestAStallDoesNotQueueAMeterBehindCostlyOnes(t *testing.T) {
	for _, stall := range []time.Duration{6 * time.Second, 15 * time.Second, 25 * time.Second} {
		simulate(t, 3, 1, cheap, func(t *testing.T, s *simulation) {
			defer s.stop()
			for range 3 {
				s.submit("bad-1", s.capture(time.Hour))
				s.submit("bad-2", s.capture(time.Hour))
			}
			s.traffic(t, 2, time.Minute)

			s.stall(stall)
			during := s.timeToReceipt(t, "good")
			after := s.timeToReceipt(t, "good")
			if during > 2*stall || after > time.Second {
				t.Errorf("a sample took %s during a stall of %s, and the next one %s", during, stall, after)
			}
		})
	}
}

func TestABusyMeterCatchesUpAfterAStall(t *testing.T) {
	const perSecond, stall = 150, 3 * time.Second
	simulate(t, 3, 1, cheap, func(t *testing.T, s *simulation) {
		s.roundTrip = 40 * time.Millisecond
		time.AfterFunc(10*time.Second, func() { s.stall(stall) })
		var sending sync.WaitGroup
		for range 20 * perSecond {
			sending.Go(func() {
				if a := <-s.submit("only", s.capture(0)); a.Err != nil && !t.Failed() {
					t.Errorf("a sample was refused: %v", a.Err)
				}
			})
			<-time.After(time.Second / perSecond)
		}
		sending.Wait()
	})
}

// An endorser fetches a new meter's registration from the replicas, and waits 5 s for each that is lost.
func TestWaitingForTheLedgerIsNotBlamedOnAMeter(t *testing.T) {
	for _, wait := range []time.Duration{5 * time.Second, 10 * time.Second, 15 * time.Second} {
		simulate(t, 3, 1, cheap, func(t *testing.T, s *simulation) {
			request := s.capture(0)
			isNew := func(sample *computev1.SignedSample) bool {
				return bytes.Equal(sample.GetSignature(), request.GetSignature())
			}
			s.loading = func(r *computev1.EndorseRequest) time.Duration {
				if slices.ContainsFunc(r.GetSamples(), isNew) {
					return wait
				}
				return 0
			}
			s.traffic(t, 2, 10*time.Second)
			answer := s.submit("new", request)
			s.traffic(t, 2, time.Minute)
			if a := <-answer; a.Err != nil {
				t.Error(a.Err)
			}
			s.checkBlame(t)
		})
	}
}

// An idle endorser repeats every call on its interpreter, and a busy one only a few.
func TestWaitingForTheInterpreterIsNotBlamedOnAMeter(t *testing.T) {
	simulate(t, 3, 1, cheap, func(t *testing.T, s *simulation) {
		idleFrom := time.Now().Add(10 * time.Second)
		s.checking = func(*computev1.EndorseRequest) time.Duration {
			if time.Now().Before(idleFrom) {
				return 0
			}
			return 100 * time.Millisecond
		}
		s.traffic(t, 20, 10*time.Second)
		for range 50 { // the backlog gives the meter a lane
			s.submit("station", s.capture(0))
		}
		<-time.After(time.Minute)
		s.checkBlame(t)
	})
}

func TestLanesLeaveCallsAndMemoryForOtherModules(t *testing.T) {
	testtier.Integration(t)
	const callsPerConnection = 32 // the default of an endorser
	simulate(t, 2, 1, cheap, func(t *testing.T, s *simulation) {
		defer s.stop()
		const memory = 600 * schedule.Overhead
		s.gateway.scheduler.MemoryLimit = memory
		s.workers = 64
		for _, e := range s.endorsers {
			e.core = make(chan struct{}, s.workers)
			e.uninterrupted = true
		}
		s.timeToReceipt(t, "good")

		var last <-chan Answer
		var mostCalls int64
		for range 40 {
			for meter := range 100 {
				last = s.submit(strconv.Itoa(meter), s.capture(30*time.Second))
			}
			<-time.After(3 * time.Second)
			synctest.Wait() // calls that were cancelled at this instant are counted until their goroutines run
			mostCalls = max(mostCalls, int64((*s.gateway.contacts.Load())[0].calls.Load()))
		}
		if mostCalls > callsPerConnection*3/4 {
			t.Errorf("an endorser had %d calls at once", mostCalls)
		}
		if a := <-last; reason.Of(a.Err) != reason.Overloaded {
			t.Errorf("the last sample: %v", a.Err)
		}
		if free := memory - s.gateway.Stats().HeldBytes; free < memory/14 {
			t.Errorf("only %d of %d bytes are left for other modules", free, memory)
		}
	})
}
