package gateway

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
)

// Each test in this file fails without one rule of blame. ADR 66 lists the rules with their tests.

// checkStolenSample lets the meter "bad" submit another meter's sample first. The owner must not wait behind it.
func (s *simulation) checkStolenSample(t *testing.T) {
	t.Helper()
	stolen := s.capture(0)
	s.submit("bad", stolen)
	began := time.Now()
	if a := <-s.submit("good", stolen); a.Err != nil || time.Since(began) > time.Second {
		t.Errorf("the owner of a stolen sample is answered after %s: %v", time.Since(began), a.Err)
	}
}

// The blame for the first, overdue call has lapsed long before the second call ends.
func TestAMeterIsBlamedWhileItsSampleIsComputed(t *testing.T) {
	simulate(t, 3, 1, cheap, func(t *testing.T, s *simulation) {
		defer s.stop()
		s.submit("bad", s.capture(time.Hour))
		s.traffic(t, 2, 2*time.Minute)
		if n := s.gateway.HeldBack(); n != 1 {
			t.Errorf("%d meters are held back, want 1", n)
		}
		s.checkStolenSample(t)
	})
}

// The meter stays below its rate limit, and its samples cost as much as all others.
func TestAMeterIsBlamedForItsBacklog(t *testing.T) {
	for name, memory := range map[string]int{
		"it fills the queue":  maxHeldBytes,
		"it fills the memory": 500 * schedule.Overhead,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, 1, 10*time.Millisecond, func(t *testing.T, s *simulation) {
				defer s.stop()
				s.gateway.scheduler.MemoryLimit = memory
				ctx, cancel := context.WithCancel(t.Context())
				var bad sync.WaitGroup
				defer bad.Wait()
				defer cancel()
				bad.Go(func() {
					for sleep.For(ctx, time.Second/190) == nil {
						s.submit("bad", s.capture(0))
					}
				})
				s.traffic(t, 2, 20*time.Second)
				s.checkBlame(t, "bad")
			})
		})
	}
}

func TestTheBacklogOfAnOutageIsNotBlamedOnAMeter(t *testing.T) {
	simulate(t, 2, 1, cheap, func(t *testing.T, s *simulation) {
		defer s.stop()
		s.gateway.scheduler.MemoryLimit = 90 * schedule.Overhead // the meter has its share after 4 s
		s.traffic(t, 20, 10*time.Second)
		for _, e := range s.endorsers {
			e.hanging.Store(true)
		}
		var last <-chan Answer
		for range 200 {
			last = s.submit("station", s.capture(0))
			<-time.After(100 * time.Millisecond)
		}
		if a := <-last; reason.Of(a.Err) != reason.Overloaded {
			t.Errorf("the backlog's last sample: %v", a.Err)
		}
		s.checkBlame(t)
	})
}

// The endorsers pause once, for example for another module's run, and count that time as computing.
func TestOnePauseOfTheEndorsersIsNotBlamedOnAMeter(t *testing.T) {
	simulate(t, 2, 1, cheap, func(t *testing.T, s *simulation) {
		resumed := time.Now().Add(12 * time.Second)
		s.checking = func(*computev1.EndorseRequest) time.Duration {
			if pause := time.Until(resumed); pause < 2*time.Second {
				return pause
			}
			return 0
		}
		s.traffic(t, 20, 10*time.Second)
		<-time.After(500 * time.Millisecond)
		for range 10 { // the backlog gives the meter a lane
			s.submit("station", s.capture(0))
		}
		<-time.After(time.Minute)
		s.checkBlame(t)
	})
}

// An endorser of release 0.5.0 cannot pause a run, and counts the wait for its only core as computing.
func TestWaitingBehindASlowLaneIsNotBlamedOnAMeter(t *testing.T) {
	simulate(t, 2, 1, cheap, func(t *testing.T, s *simulation) {
		defer s.stop()
		for _, e := range s.endorsers {
			e.uninterrupted = true
		}
		s.traffic(t, 20, 10*time.Second)
		for range 30 {
			s.submit("bad", s.capture(4*time.Second))
		}
		<-time.After(10 * time.Second)
		for range 10 {
			s.submit("station", s.capture(0))
		}
		<-time.After(2 * time.Minute)
		s.checkBlame(t, "bad")
	})
}
