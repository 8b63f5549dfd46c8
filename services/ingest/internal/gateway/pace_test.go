package gateway

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/node/pace"
)

// pacedBatcher is a batcher whose batches return after a fixed time, on the fake clock of synctest.
type pacedBatcher struct {
	*batcher

	counting   sync.Mutex
	from       time.Time // earlier batches are not counted
	departures []time.Time
	longest    time.Duration // that a sample waited for its batch
}

func newPacedBatcher(interval, roundTrip time.Duration) *pacedBatcher {
	b := new(pacedBatcher)
	b.batcher = newBatcher(digest.Zero, interval, func(f *flight) {
		batch := f.cut(maxBatch)
		b.counting.Lock()
		if now := time.Now(); !now.Before(b.from) {
			b.departures, b.longest = append(b.departures, now), max(b.longest, now.Sub(batch[0].queued))
		}
		b.counting.Unlock()
		<-time.After(roundTrip / 4)
		f.endorsed()
		<-time.After(roundTrip - roundTrip/4)
		for _, s := range batch {
			b.answering(s.Parsed.MeterID)
			s.onAnswer(Answer{})
		}
	})
	return b
}

// measure submits a sample of a meter, and waits for its answer.
func (b *pacedBatcher) measure(meter, tries int) {
	answered := make(chan struct{})
	b.add(&Sample{Parsed: &sample.Sample{Header: sample.Header{MeterID: fmt.Sprint(meter)}}, tries: tries,
		onAnswer: func(Answer) { close(answered) }})
	<-answered
}

// openLoop submits samples at a fixed rate, from a number of meters in turn.
func (b *pacedBatcher) openLoop(perSecond, meters, seconds int) {
	var measuring sync.WaitGroup
	for i := range perSecond * seconds {
		measuring.Go(func() { b.measure(i%meters, 0) })
		<-time.After(time.Second / time.Duration(perSecond))
	}
	measuring.Wait()
}

func TestABusyGatewaySendsOneBatchAtTheStartOfEachInterval(t *testing.T) {
	const seconds = 10
	for _, c := range []struct {
		perSecond, meters int
		roundTrip         time.Duration
	}{
		{170, 500, 20 * time.Millisecond},
		{170, 1, 20 * time.Millisecond},
		{42, 50, 8 * time.Millisecond}, // no two samples overlap
		{170, 500, 330 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			<-time.After(77 * time.Millisecond)
			b := newPacedBatcher(pace.Default, c.roundTrip)
			b.from = time.Now().Add(2 * time.Second)
			b.openLoop(c.perSecond, c.meters, 2+seconds)
			if n, want := len(b.departures), int(seconds*time.Second/pace.Default); n < want || n > want+1 {
				t.Errorf("%+v: %d batches, want %d", c, n, want)
			}
			for _, at := range b.departures {
				if offset := time.Duration(at.UnixNano()) % pace.Default; offset != 0 {
					t.Fatalf("%+v: a batch left %s into its interval", c, offset)
				}
			}
			if b.longest > pace.Default {
				t.Errorf("%+v: a sample waited for %s", c, b.longest)
			}
		})
	}
}

func TestManySamplesLeaveBeforeTheIntervalEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPacedBatcher(pace.Default, 20*time.Millisecond)
		b.openLoop(2000, 5000, 2)
		if n, want := len(b.departures), 4000/pace.Many; n < want || n > want+3 {
			t.Errorf("%d batches, want about %d", n, want)
		}
	})
}

func TestWhatAGatewayDoesNotHold(t *testing.T) {
	const roundTrip = 8 * time.Millisecond
	sequentially := func(b *pacedBatcher, meter int) {
		for range 100 {
			b.measure(meter, 0)
		}
	}
	for name, load := range map[string]func(*pacedBatcher){
		"two samples a second": func(b *pacedBatcher) { b.openLoop(2, 50, 60) },
		"a burst":              func(b *pacedBatcher) { b.openLoop(pace.Burst-1, 50, 1) },
		"pacing is off": func(b *pacedBatcher) {
			b.pacer.bucket.Interval = 0
			b.openLoop(170, 500, 2)
		},
		"one meter that waits for each answer": func(b *pacedBatcher) { sequentially(b, 0) },
		"fifty such meters": func(b *pacedBatcher) {
			b.from = time.Now().Add(pace.Default + time.Millisecond) // their first samples are more than a burst
			var meters sync.WaitGroup
			for meter := range 50 {
				meters.Go(func() { sequentially(b, meter) })
			}
			meters.Wait()
		},
		"a retry at a busy gateway": func(b *pacedBatcher) {
			b.openLoop(170, 500, 2)
			b.from, b.longest = time.Now(), 0
			b.measure(1000, 1)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newPacedBatcher(pace.Default, roundTrip)
			load(b)
			if b.longest > roundTrip {
				t.Errorf("%s: a sample waited for %s", name, b.longest)
			}
		})
	}
}

func TestThePacerForgetsOldAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPacedBatcher(pace.Default, 20*time.Millisecond)
		b.openLoop(170, 5000, 10)
		if n := len(b.pacer.answered); n == 0 || n > 170 {
			t.Errorf("the answers of %d meters are remembered", n)
		}
	})
}

// Meters that are answered together send again within moments, but not at the same instant.
func TestACrowdOfWaitingMetersKeepsItsBatchesLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const meters, rounds = 600, 20
		b := newPacedBatcher(pace.Default, 4*time.Millisecond)
		var crowd sync.WaitGroup
		for meter := range meters {
			crowd.Go(func() {
				for range rounds {
					b.measure(meter, 0)
					<-time.After(time.Duration(meter) * 20 * time.Microsecond)
				}
			})
		}
		crowd.Wait()
		if n, most := len(b.departures), 3*rounds; n > most {
			t.Errorf("%d batches, want at most %d", n, most)
		}
	})
}
