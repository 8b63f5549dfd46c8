package gateway

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/internal/node/pace"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
)

// The tests in this file put one troublesome meter, named "bad", into the simulation of scale_test.go.

const cheap = 500 * time.Microsecond

// These limits are promised in docs/operate/capacity.md.
const (
	timeLimit     = 5 * time.Minute
	firstDeferral = 10 * time.Minute
)

type lockedBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// submit submits a sample once, and returns a channel for its answer.
func (s *simulation) submit(meter string, request *ingestv1.SubmitRequest) <-chan Answer {
	answer := make(chan Answer, 1)
	if _, err := s.gateway.Submit(Source{ID: meter}, request, func(a Answer) { answer <- a }); err != nil {
		answer <- Answer{Err: err}
	}
	return answer
}

// send submits a sample until it has a receipt or ctx ends. Like a meter on a stream, it stops waiting after 20 s, and
// backs off unless it is given a delay.
func (s *simulation) send(ctx context.Context, meter string, request *ingestv1.SubmitRequest) (receipt bool) {
	for backoff := 250 * time.Millisecond; ; backoff = min(2*backoff, 30*time.Second) {
		var delay time.Duration
		select {
		case a := <-s.submit(meter, request):
			if a.Err == nil {
				return true
			}
			delay = min(rpcerror.Delay(a.Err), 5*time.Minute)
		case <-time.After(20 * time.Second):
		case <-ctx.Done():
		}
		if sleep.For(ctx, cmp.Or(delay, backoff)) != nil {
			return false
		}
	}
}

// traffic sends cheap samples from 100 healthy meters at the given rate, and returns the p99 of their latencies.
func (s *simulation) traffic(t *testing.T, perSecond int, duration time.Duration) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), duration+10*time.Minute)
	defer cancel()
	latencies := make([]time.Duration, perSecond*int(duration.Seconds()))
	var meters sync.WaitGroup
	for i := range latencies {
		meters.Go(func() {
			began := time.Now()
			if !s.send(ctx, "good-"+strconv.Itoa(i%100), s.capture(0)) {
				t.Error("a healthy meter got no receipt")
			}
			latencies[i] = time.Since(began)
		})
		<-time.After(time.Second / time.Duration(perSecond))
	}
	meters.Wait()
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100]
}

func (s *simulation) costlyRuns() (runs int64) {
	for _, e := range s.endorsers {
		runs += e.costlyRuns.Load()
	}
	return runs
}

// checkBlame fails unless the log names exactly the given meters.
func (s *simulation) checkBlame(t *testing.T, want ...string) {
	t.Helper()
	var named []string
	for line := range strings.Lines(s.log.String()) {
		if _, rest, ok := strings.Cut(line, `delay others" meter=`); ok {
			named = append(named, strings.Fields(rest)[0])
		}
	}
	if len(named) > 3 || !slices.Equal(slices.Compact(named), want) {
		t.Errorf("the log blames %v, want %v", named, want)
	}
}

// stop stops the gateway, which answers the samples that are left.
func (s *simulation) stop() { s.gateway.drain.stop() }

func TestCopiesShareOneComputation(t *testing.T) {
	simulate(t, 2, 1, 100*time.Millisecond, func(t *testing.T, s *simulation) {
		request := s.capture(0)
		var answers []<-chan Answer
		for _, meter := range []string{"a", "a", "b", "a"} {
			answers = append(answers, s.submit(meter, request))
			<-time.After(10 * time.Millisecond)
		}
		for i, answer := range answers {
			if a := <-answer; a.Err != nil || len(a.Receipt) == 0 {
				t.Errorf("copy %d: %+v", i, a)
			}
		}
		if _, sum := s.computed(); sum != 2 {
			t.Errorf("%d results, want one from each of two endorsers", sum)
		}
	})
}

func TestAForgedCopySharesNothing(t *testing.T) {
	simulate(t, 2, 1, 100*time.Millisecond, func(t *testing.T, s *simulation) {
		genuine := s.capture(0)
		otherVector := &ingestv1.SubmitRequest{Header: genuine.GetHeader(), Signature: genuine.GetSignature(),
			RawVector: bytes.Clone(genuine.GetRawVector())}
		otherVector.RawVector[0] ^= 1
		before := s.submit("bad", otherVector)
		otherSignature := s.submit("bad", s.capture(0))
		answer := s.submit("good", genuine)
		after := s.submit("bad", otherVector)

		for _, forged := range []<-chan Answer{before, after} {
			if a := <-forged; reason.Of(a.Err) != reason.DigestMismatch {
				t.Errorf("a copy with another raw vector: %+v", a)
			}
		}
		<-otherSignature
		if a := <-answer; a.Err != nil {
			t.Errorf("the genuine sample: %v", a.Err)
		}
		if _, sum := s.computed(); sum != 4 {
			t.Errorf("%d results, want two for each signature", sum)
		}
	})
}

func TestCopiesAreBounded(t *testing.T) {
	const maxCopies = 32
	simulate(t, 2, 1, 100*time.Millisecond, func(t *testing.T, s *simulation) {
		request := s.capture(0)
		for range 1 + maxCopies {
			s.submit("bad", request)
		}
		if a := <-s.submit("bad", request); reason.Of(a.Err) != reason.Overloaded {
			t.Errorf("one copy too many: %+v", a)
		}
		if a := <-s.submit("good", request); a.Err != nil {
			t.Errorf("another submitter's copy: %v", a.Err)
		}
	})
}

func TestACopyDoesNotWaitBehindAnotherSubmittersCostlySample(t *testing.T) {
	simulate(t, 3, 1, cheap, func(t *testing.T, s *simulation) {
		defer s.stop()
		s.submit("bad", s.capture(time.Hour))
		s.traffic(t, 2, 40*time.Second)
		s.submit("bad", s.capture(time.Hour))
		s.checkStolenSample(t)
	})
}

func TestCostlySamplesGetTheirReceipts(t *testing.T) {
	testtier.Integration(t)
	for _, c := range []struct {
		samples       int
		cost          time.Duration
		perSecond     int // of the healthy meters
		uninterrupted bool
	}{
		{1, 11 * time.Second, 0, false}, {5, 11 * time.Second, 0, false}, {2, time.Minute, 0, false},
		{1, 11 * time.Second, 2, false}, {5, 11 * time.Second, 2, false}, {2, time.Minute, 2, false},
		{5, 11 * time.Second, 2, true}, {2, time.Minute, 2, true},
	} {
		simulate(t, 3, 1, cheap, func(t *testing.T, s *simulation) {
			for _, e := range s.endorsers {
				if e.uninterrupted = c.uninterrupted; c.uninterrupted {
					e.core = make(chan struct{}, 2)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			var bad sync.WaitGroup
			for range c.samples {
				bad.Go(func() {
					if !s.send(ctx, "bad", s.capture(c.cost)) {
						t.Errorf("%+v: a costly sample has no receipt", c)
					}
				})
			}
			if c.perSecond > 0 {
				s.traffic(t, c.perSecond, 5*time.Second) // the costly samples are found
				if p99 := s.traffic(t, c.perSecond, 3*time.Minute); p99 > time.Second && !c.uninterrupted {
					t.Errorf("%+v: the healthy meters' p99 is %s", c, p99)
				}
				s.checkBlame(t, "bad")
			}
			bad.Wait()

			t.Logf("%+v: %d runs", c, s.costlyRuns())
			// Two shared batches, a probe and a restarted call may be abandoned.
			most := int64(3 * (4 + c.samples))
			if c.uninterrupted {
				most += int64(3 * c.samples) // calls also time out behind the abandoned runs
			}
			if runs := s.costlyRuns(); runs > most {
				t.Errorf("%+v: the three endorsers began %d costly runs, want at most %d", c, runs, most)
			}
		})
	}
}

func TestTheReceiptOfASlowSampleWaitsForItsMeter(t *testing.T) {
	simulate(t, 2, 1, cheap, func(t *testing.T, s *simulation) {
		request := s.capture(25 * time.Second)
		<-s.submit("bad", request)
		runs := s.costlyRuns()
		<-time.After(30 * time.Second)
		if a := <-s.submit("bad", request); a.Err != nil || s.costlyRuns() != runs {
			t.Errorf("%d further runs: %v", s.costlyRuns()-runs, a.Err)
		}
	})
}

func TestASampleBeyondTheTimeLimitStaysInTheOutbox(t *testing.T) {
	simulate(t, 3, 1, cheap, func(t *testing.T, s *simulation) {
		request := s.capture(time.Hour)
		for _, pause := range []time.Duration{firstDeferral, 2 * firstDeferral} {
			answer := s.submit("bad", request)
			if p99 := s.traffic(t, 1, timeLimit+time.Minute); p99 > time.Second {
				t.Errorf("the healthy meters' p99 is %s", p99)
			}
			err := (<-answer).Err
			if reason.Of(err) != reason.NotReady || rpcerror.Delay(err) != pause {
				t.Fatalf("%v with a delay of %s, want NOT_READY and %s", err, rpcerror.Delay(err), pause)
			}

			runs := s.costlyRuns()
			err = (<-s.submit("bad", request)).Err
			if reason.Of(err) != reason.NotReady || s.costlyRuns() != runs {
				t.Errorf("an early copy caused %d runs: %v", s.costlyRuns()-runs, err)
			}
			if a := <-s.submit("bad", s.capture(0)); a.Err != nil {
				t.Errorf("the meter's next sample: %v", a.Err)
			}
			<-time.After(rpcerror.Delay(err))
		}
		if log := s.log.String(); !strings.Contains(log, "time limit, and stays in its meter's outbox\" meter=bad") {
			t.Errorf("the log does not explain the refusal:\n%s", log)
		}
	})
}

func TestAnOutageIsNotBlamedOnMeters(t *testing.T) {
	testtier.Integration(t)
	for _, c := range []struct {
		hanging int
		lasting time.Duration
	}{{1, time.Minute}, {2, 3 * time.Second}, {2, time.Minute}, {3, 95 * time.Second}, {3, 7 * time.Minute}} {
		simulate(t, 3, 1, cheap, func(t *testing.T, s *simulation) {
			before := s.traffic(t, 20, 10*time.Second)
			for _, e := range s.endorsers[:c.hanging] {
				e.hanging.Store(true)
				time.AfterFunc(c.lasting, func() { e.hanging.Store(false) })
			}
			var during sync.WaitGroup
			during.Go(func() { s.traffic(t, 2, c.lasting+40*time.Second) })
			<-time.After(c.lasting + 40*time.Second)

			// The retries may have made the gateway busy enough to pace its batches.
			if after := s.traffic(t, 20, 10*time.Second); after > before+pace.Default*5/4 {
				t.Errorf("%+v: the p99 was %s before the outage, and is %s afterwards", c, before, after)
			}
			during.Wait()
			s.checkBlame(t)
		})
	}
}

func TestOneHostileMeterAtMostDoublesTheLatencyOfOthers(t *testing.T) {
	testtier.Integration(t)
	// backlog keeps a number of samples in flight.
	backlog := func(samples int, cost time.Duration) func(context.Context, *simulation) {
		return func(ctx context.Context, s *simulation) {
			var window sync.WaitGroup
			for range samples {
				window.Go(func() {
					for s.send(ctx, "bad", s.capture(cost)) && ctx.Err() == nil {
					}
				})
			}
			window.Wait()
		}
	}
	// flood ignores all answers.
	flood := func(perSecond int, cost time.Duration) func(context.Context, *simulation) {
		return func(ctx context.Context, s *simulation) {
			for sleep.For(ctx, time.Second/time.Duration(perSecond)) == nil {
				s.submit("bad", s.capture(cost))
			}
		}
	}
	for name, c := range map[string]struct {
		perSample time.Duration
		hostile   func(context.Context, *simulation)
		trickles  bool // its first samples come singly, and delay a shared batch
	}{
		"five samples of 11 s":      {cheap, backlog(5, 11*time.Second), false},
		"a flood of samples of 1 h": {cheap, flood(50, time.Hour), true},
		"samples of 300 ms":         {cheap, flood(3, 300*time.Millisecond), true},
		"a backlog of 40 ms each":   {cheap, backlog(64, 40*time.Millisecond), false},
		"a flood beyond capacity":   {4500 * time.Microsecond, flood(400, 0), false},
		"a backlog beyond capacity": {4500 * time.Microsecond, backlog(1000, 0), false},
	} {
		simulate(t, 3, 1, c.perSample, func(t *testing.T, s *simulation) {
			defer s.stop()
			s.roundTrip = 10 * time.Millisecond
			s.traffic(t, 170, 2*time.Second)
			alone := s.traffic(t, 170, 5*time.Second)
			ctx, cancel := context.WithCancel(t.Context())
			var bad sync.WaitGroup
			bad.Go(func() { c.hostile(ctx, s) })
			defer bad.Wait()
			defer cancel()

			onset := s.traffic(t, 170, 5*time.Second)
			beside := s.traffic(t, 170, 25*time.Second)
			t.Logf("%s: p99 %s alone, %s in the first 5 s, then %s", name, alone, onset, beside)
			if beside > 2*alone || onset > 3*time.Second || onset > 2*alone && !c.trickles {
				t.Errorf("%s delays the others too much", name)
			}
			s.checkBlame(t, "bad")
		})
	}
}

func TestOneMeterAloneUsesAllCapacity(t *testing.T) {
	const samples, perSample = 400, 20 * time.Millisecond
	simulate(t, 2, 2, perSample, func(t *testing.T, s *simulation) {
		s.roundTrip = 80 * time.Millisecond
		began := time.Now()
		var answers []<-chan Answer
		for range samples {
			answers = append(answers, s.submit("only", s.capture(0)))
		}
		for _, answer := range answers {
			if a := <-answer; a.Err != nil {
				t.Fatal(a.Err)
			}
		}
		if took, least := time.Since(began), samples*perSample/2; took > least*5/4 {
			t.Errorf("the backlog took %s, and the endorsers need %s", took, least)
		}
	})
}

func TestOneMeterCannotTakeAllMemory(t *testing.T) {
	simulate(t, 2, 1, 10*time.Millisecond, func(t *testing.T, s *simulation) {
		s.gateway.scheduler.MemoryLimit = 100 * schedule.Overhead
		var last <-chan Answer
		for range 200 {
			last = s.submit("bad", s.capture(0))
		}
		if err := (<-last).Err; reason.Of(err) != reason.Overloaded {
			t.Errorf("the flood's last sample: %v", err)
		}
		if a := <-s.submit("good", s.capture(0)); a.Err != nil {
			t.Errorf("another meter's sample: %v", a.Err)
		}
	})
}

func TestCostlySamplesAreComputedOneAtATimeInOrder(t *testing.T) {
	const cost = 11 * time.Second
	simulate(t, 2, 1, cheap, func(t *testing.T, s *simulation) {
		for _, e := range s.endorsers {
			e.core = make(chan struct{}, 8)
		}
		// This gives the meter its lane. Until then, a sample can leave in a shared batch before the next arrives.
		if a := <-s.submit("bad", s.capture(cost)); a.Err != nil {
			t.Fatal(a.Err)
		}
		var answers []<-chan Answer
		for range 4 {
			answers = append(answers, s.submit("bad", s.capture(cost)))
		}
		for i, answer := range answers {
			began := time.Now()
			if a := <-answer; a.Err != nil || time.Since(began) < cost {
				t.Errorf("sample %d was answered %s after the previous one: %v", i, time.Since(began), a.Err)
			}
		}
	})
}

func TestAStoppingGatewayAnswersTheSamplesInLanes(t *testing.T) {
	for _, after := range []time.Duration{10 * time.Second, 20 * time.Second, time.Minute} {
		simulate(t, 2, 1, cheap, func(t *testing.T, s *simulation) {
			request := s.capture(time.Hour)
			answers := []<-chan Answer{s.submit("bad", request), s.submit("bad", request),
				s.submit("bad", s.capture(time.Hour))}
			<-time.After(after)
			began := time.Now()
			s.stop()
			for _, answer := range answers {
				if a := <-answer; reason.Of(a.Err) != reason.NotReady || time.Since(began) > drainGrace+time.Second {
					t.Errorf("%s after the stop: %v", time.Since(began), a.Err)
				}
			}
		})
	}
}
