package meter

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
)

// deferNext waits for the next sample that is due, answers it with a transient refusal, and returns its counter.
func deferNext(t *testing.T, s *sender, hint time.Duration) uint64 {
	t.Helper()
	it, err := s.meter.schedule.next(t.Context())
	must(t, err)
	sample := digest.Digest{byte(it.counter)}
	s.meter.schedule.launch(it, sample, nil)

	refusal := &ingestv1.Refusal{Reason: "OVERLOADED", RetryAfterMillis: uint32(hint.Milliseconds())}
	_, err = s.answer(t.Context(), "gateway",
		&ingestv1.SubmitResponse{Sample: sample.Bytes(), Answer: &ingestv1.SubmitResponse_Refusal{Refusal: refusal}})
	must(t, err)
	return it.counter
}

func TestDelaysGrowToACapWithoutAHint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSender(&Meter{schedule: newSchedule(1)}, ordinary)
		s.meter.schedule.add(1, 100)
		deferNext(t, s, 0)

		limit := 250 * time.Millisecond
		for i := range 100 {
			begun := time.Now()
			deferNext(t, s, 0)
			if delay := time.Since(begun); delay < limit/2 || delay > limit {
				t.Fatalf("delay %d is %v, want %v to %v", i, delay, limit/2, limit)
			}
			limit = min(2*limit, 30*time.Second)
		}
	})
}

func TestALongHintIsCappedAndDelaysNoOtherSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSender(&Meter{schedule: newSchedule(1)}, ordinary)
		s.meter.schedule.add(1, 100)
		s.meter.schedule.add(2, 100)
		begun := time.Now()
		deferNext(t, s, time.Hour)

		if counter := deferNext(t, s, time.Hour); counter != 2 || time.Since(begun) != 0 {
			t.Fatalf("sample %d was sent after %v, want sample 2 at once", counter, time.Since(begun))
		}
		deferNext(t, s, time.Hour)
		if delay := time.Since(begun); delay != 5*time.Minute {
			t.Fatalf("the first retry came after %v, want 5m", delay)
		}
	})
}
