package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

var pending = &ingestv1.SubmitResponse{Answer: &ingestv1.SubmitResponse_Pending{Pending: &ingestv1.Pending{}}}

func hinting(delay time.Duration) *ingestv1.SubmitResponse {
	answer := refusalOf("OVERLOADED", false)
	answer.GetRefusal().RetryAfterMillis = uint32(delay.Milliseconds())
	return answer
}

// answers is like listen, but leaves out the blocks.
func (f *fixture) answers(d time.Duration) []string {
	return slices.DeleteFunc(f.listen(d), func(line string) bool { return strings.HasPrefix(line, "block ") })
}

// delays returns the times between the attempts for a counter.
func (f *fixture) delays(counter uint64) (delays []time.Duration) {
	times := f.attempts[counter]
	for i := 1; i < len(times); i++ {
		delays = append(delays, times[i].Sub(times[i-1]))
	}
	return delays
}

func TestDelaysGrowToACapWithoutAUsefulHint(t *testing.T) {
	for name, gateway := range map[string]func(*fixture){
		"no hint":        func(f *fixture) { f.answer = hinting(0) },
		"a short hint":   func(f *fixture) { f.answer = hinting(100 * time.Millisecond) },
		"pending":        func(f *fixture) { f.answer = pending },
		"a refused call": func(f *fixture) { f.failure = rpcerror.ToStatus(reason.New(reason.NotReady, "busy")) },
	} {
		t.Run(name, func(t *testing.T) {
			withRelay(t, func(t *testing.T, f *fixture) {
				f.send(lineOf(f.sample))
				f.listen(10 * time.Minute)
				delays := f.delays(1)
				if len(delays) < 20 {
					t.Fatalf("the delays are %v, want them to fill ten minutes", delays)
				}
				limit := time.Second
				for i, delay := range delays {
					if delay < limit/2 || delay > limit {
						t.Fatalf("delay %d is %v, want %v to %v", i, delay, limit/2, limit)
					}
					limit = min(2*limit, 30*time.Second)
				}
			}, gateway)
		})
	}
}

func TestAHintIsFollowedUpToACap(t *testing.T) {
	for hint, want := range map[time.Duration]time.Duration{time.Minute: time.Minute, 24 * time.Hour: maxHint} {
		withRelay(t, func(t *testing.T, f *fixture) {
			f.answer = hinting(hint)
			f.send(lineOf(f.sample))
			f.listen(2 * want)
			if got := f.delays(1); !slices.Equal(got, []time.Duration{want, want}) {
				t.Errorf("the delays for a hint of %v are %v, want %v twice", hint, got, want)
			}
		})
	}
}

func TestADeferredSampleIsOvertakenButNotLost(t *testing.T) {
	deferrals := map[string]*ingestv1.SubmitResponse{"pending": pending, "a long hint": hinting(time.Hour)}
	for name, answer := range deferrals {
		t.Run(name, func(t *testing.T) {
			withRelay(t, func(t *testing.T, f *fixture) {
				certified := f.answer
				f.deferred[1] = answer
				f.answer = refusalOf("BACK_DATED", true)
				f.send(lineOf(f.sample))
				f.send(lineOf(f.signer().Capture()))
				if got := f.answers(holdAtMost); !slices.Equal(got, []string{"refused 2 BACK_DATED"}) {
					t.Fatalf("the meter got %q, want the answer for sample 2", got)
				}

				f.in.Close()
				f.listen(time.Hour)
				if len(f.ended) > 0 {
					t.Fatal("the relay ended before sample 1 had an answer")
				}
				f.deferred[1] = certified
				f.expect(maxHint, "receipt 1")
				if err := <-f.ended; err != nil {
					t.Fatal(err)
				}
			})
		})
	}
}

func TestABriefOverloadAndAnOutageKeepTheOrder(t *testing.T) {
	withRelay(t, func(t *testing.T, f *fixture) {
		f.answer = hinting(0)
		f.send(lineOf(f.sample))
		f.send(lineOf(f.signer().Capture()))
		f.listen(10 * time.Second)
		f.offline = true
		f.listen(time.Hour)

		f.offline = false
		f.answer = refusalOf("BACK_DATED", true)
		want := []string{"refused 1 BACK_DATED", "refused 2 BACK_DATED"}
		if got := f.answers(retryAfter); !slices.Equal(got, want) || len(f.attempts[2]) != 1 {
			t.Fatalf("the meter got %q after %d attempts for sample 2, want %q after 1", got, len(f.attempts[2]), want)
		}
	})
}

func TestOvertakenSamplesAreBounded(t *testing.T) {
	withRelay(t, func(t *testing.T, f *fixture) {
		m := f.signer()
		for range 2 { // the second round needs the places that the first one freed
			clear(f.attempts)
			f.answer = hinting(time.Minute)
			const sent = maxOvertaken + 5
			for range sent {
				f.send(withChecksum(lineOf(m.Capture())))
			}
			f.listen(time.Hour)
			if got := len(f.attempts); got != maxOvertaken+1 {
				t.Fatalf("%d samples were submitted, want %d", got, maxOvertaken+1)
			}

			f.answer = refusalOf("BACK_DATED", true)
			if got := f.answers(time.Minute); len(got) != sent {
				t.Fatalf("the meter got %d answers, want %d", len(got), sent)
			}
		}
	})
}
