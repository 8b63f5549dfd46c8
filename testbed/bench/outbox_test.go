package bench

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
)

// slowTransport answers each sample after a second, the first times with a refusal.
type slowTransport struct {
	refusals int // of each sample
	sent     map[digest.Digest][]time.Duration
	began    time.Time
}

func (p *slowTransport) send(_ context.Context, id digest.Digest, _ *ingestv1.SubmitRequest,
	answer func(*ingestv1.SubmitResponse, error)) {
	p.sent[id] = append(p.sent[id], time.Since(p.began))
	last := len(p.sent[id]) > p.refusals
	time.AfterFunc(time.Second, func() {
		if last {
			answer(refusal("BAD_SIGNATURE", true)(id))
		} else {
			answer(refusal("OVERLOADED", false)(id)) // again after 100 ms
		}
	})
}

// TestOutboxMeasuresOnWhateverIsUnanswered: nothing waits for another's answer,
// what is refused comes again after the delay that was named, and each is settled
// once, at the end of the context at the latest.
func TestOutboxMeasuresOnWhateverIsUnanswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := signing(t, "meter", 0)
		s.run.vectors = &pool{vectors: [][]byte{[]byte("raw")}}
		gateway := &slowTransport{refusals: 1, sent: make(map[digest.Digest][]time.Duration), began: time.Now()}
		s.transport = gateway
		ctx, cancel := context.WithCancelCause(t.Context())
		o := s.newOutbox(ctx, 0)
		settled := make(chan error, 10)
		for range 3 {
			o.measure(func(err error) { settled <- err })
		}
		for range 3 {
			if err := <-settled; !errors.Is(err, errRefused) {
				t.Errorf("settled with %v, want %v", err, errRefused)
			}
		}
		if took := time.Since(gateway.began); took != 2100*time.Millisecond || len(gateway.sent) != 3 {
			t.Errorf("%d samples took %s, want 3 beside each other, 2.1 s", len(gateway.sent), took)
		}
		for _, id := range s.samples {
			if at := gateway.sent[id]; len(at) != 2 || at[0] != 0 || at[1] != 1100*time.Millisecond {
				t.Errorf("sample %s was sent after %v, want 0 and 1.1 s", id.Short(), at)
			}
		}

		o.measure(func(err error) { settled <- err }) // is refused
		o.measure(func(err error) { settled <- err })
		_ = wait(t.Context(), 1050*time.Millisecond)
		cancel(io.ErrClosedPipe)
		synctest.Wait()
		o.measure(func(err error) { settled <- err })
		_ = wait(t.Context(), 5*time.Second)
		if len(settled) != 3 {
			t.Fatalf("%d are settled, want 3, each once", len(settled))
		}
		for range 3 {
			if err := <-settled; !errors.Is(err, io.ErrClosedPipe) {
				t.Errorf("settled with %v, want why the context ended", err)
			}
		}
	})
}

// timedTransport gives the same answer to every attempt at once, and records the time of each.
type timedTransport struct {
	answer func(digest.Digest) (*ingestv1.SubmitResponse, error)
	sent   chan time.Time
}

func (p *timedTransport) send(_ context.Context, id digest.Digest, _ *ingestv1.SubmitRequest,
	answer func(*ingestv1.SubmitResponse, error)) {
	p.sent <- time.Now()
	answer(p.answer(id))
}

// TestOutboxBacksOff: without a hint, the pause doubles up to 30 s, as in the SDK.
func TestOutboxBacksOff(t *testing.T) {
	withoutHint := func(id digest.Digest) (*ingestv1.SubmitResponse, error) {
		response, err := refusal("NOT_READY", false)(id)
		response.GetRefusal().RetryAfterMillis = 0
		return response, err
	}
	for _, c := range []struct {
		name   string
		answer func(digest.Digest) (*ingestv1.SubmitResponse, error)
		first  time.Duration
	}{
		{"refused without a hint", withoutHint, 250 * time.Millisecond},
		{"pending", pending, 250 * time.Millisecond},
		{"broken connection", broken, 100 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := signing(t, "meter", 0)
				s.run.vectors = &pool{vectors: [][]byte{[]byte("raw")}}
				gateway := &timedTransport{answer: c.answer, sent: make(chan time.Time, 1)}
				s.transport = gateway
				s.newOutbox(t.Context(), 0).measure(func(error) {})

				last := <-gateway.sent
				longest := c.first
				for attempt := range 70 {
					now := <-gateway.sent
					if pause := now.Sub(last); pause < longest/2 || pause > longest {
						t.Fatalf("pause %d is %s, want %s to %s", attempt, pause, longest/2, longest)
					}
					last = now
					longest = min(2*longest, 30*time.Second)
				}
			})
		})
	}
}
