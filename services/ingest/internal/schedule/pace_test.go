package schedule

import (
	"strconv"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/node/pace"
)

// pacedWorld is a world whose batches return after a fixed time.
type pacedWorld struct {
	*world

	from       time.Time // earlier batches are not counted
	departures []time.Time
	longest    time.Duration // that a sample waited for its batch
}

func newPacedWorld(interval, roundTrip time.Duration) *pacedWorld {
	w := &pacedWorld{world: newWorld(interval)}
	w.onCall = func(call *Call) {
		if call.Shared && !w.now.Before(w.from) {
			w.departures = append(w.departures, w.now)
			w.longest = max(w.longest, w.now.Sub(call.Samples[0].queued))
		}
		w.after(roundTrip/4, func() { w.endorse(call) })
		w.after(roundTrip, func() { w.certify(call) })
	}
	return w
}

// openLoop submits samples at a fixed rate, from a number of meters in turn.
func (w *pacedWorld) openLoop(perSecond, meters, seconds int) {
	for i := range perSecond * seconds {
		w.mustAdd(w.newSample(strconv.Itoa(i%meters), 0))
		w.run(time.Second / time.Duration(perSecond))
	}
}

// closedLoop submits a number of samples of one meter, each after the previous answer and a pause.
func (w *pacedWorld) closedLoop(meter, samples int, pause time.Duration) {
	if samples == 0 {
		return
	}
	s := w.newSample(strconv.Itoa(meter), 0)
	s.Payload = func(Answer) { w.after(pause, func() { w.closedLoop(meter, samples-1, pause) }) }
	w.mustAdd(s)
	w.step()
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
		w := newPacedWorld(pace.Default, c.roundTrip)
		w.run(77 * time.Millisecond)
		w.from = w.now.Add(2 * time.Second)
		w.openLoop(c.perSecond, c.meters, 2+seconds)
		w.run(time.Minute)
		if n, want := len(w.departures), int(seconds*time.Second/pace.Default); n < want || n > want+1 {
			t.Errorf("%+v: %d batches, want %d", c, n, want)
		}
		for _, at := range w.departures {
			if offset := time.Duration(at.UnixNano()) % pace.Default; offset != 0 {
				t.Fatalf("%+v: a batch left %s into its interval", c, offset)
			}
		}
		if w.longest > pace.Default {
			t.Errorf("%+v: a sample waited for %s", c, w.longest)
		}
	}
}

func TestManySamplesLeaveBeforeTheIntervalEnds(t *testing.T) {
	w := newPacedWorld(pace.Default, 20*time.Millisecond)
	w.openLoop(2000, 5000, 2)
	w.run(time.Minute)
	if n, want := len(w.departures), 4000/pace.Many; n < want || n > want+3 {
		t.Errorf("%d batches, want about %d", n, want)
	}
}

func TestWhatAGatewayDoesNotHold(t *testing.T) {
	const roundTrip = 8 * time.Millisecond
	for name, load := range map[string]func(*pacedWorld){
		"two samples a second": func(w *pacedWorld) { w.openLoop(2, 50, 60) },
		"a burst":              func(w *pacedWorld) { w.openLoop(pace.Burst-1, 50, 1) },
		"pacing is off": func(w *pacedWorld) {
			w.Interval = 0
			w.openLoop(170, 500, 2)
		},
		"one meter that waits for each answer": func(w *pacedWorld) { w.closedLoop(0, 100, 0) },
		"fifty such meters": func(w *pacedWorld) {
			w.from = w.now.Add(pace.Default + time.Millisecond) // their first samples are more than a burst
			for meter := range 50 {
				w.closedLoop(meter, 100, 0)
			}
		},
		"a retry at a busy gateway": func(w *pacedWorld) {
			w.openLoop(170, 500, 2)
			w.run(pace.Default + roundTrip)
			w.from = w.now
			w.longest = 0
			retry := w.newSample("retry", 0)
			retry.Tries = 1
			w.mustAdd(retry)
		},
	} {
		w := newPacedWorld(pace.Default, roundTrip)
		load(w)
		w.run(time.Minute)
		if w.longest > roundTrip || len(w.departures) == 0 {
			t.Errorf("%s: %d batches, and a sample waited for %s", name, len(w.departures), w.longest)
		}
	}
}

func TestThePacerForgetsOldAnswers(t *testing.T) {
	w := newPacedWorld(pace.Default, 20*time.Millisecond)
	w.openLoop(170, 5000, 10)
	w.run(time.Minute)
	if n := len(w.queues[0].pacer.answered); n == 0 || n > 170 {
		t.Errorf("the answers of %d meters are remembered", n)
	}
}

// Meters that are answered together send again within moments, but not at the same instant.
func TestACrowdOfWaitingMetersKeepsItsBatchesLarge(t *testing.T) {
	const meters, rounds = 600, 20
	w := newPacedWorld(pace.Default, 4*time.Millisecond)
	for meter := range meters {
		w.closedLoop(meter, rounds, time.Duration(meter)*20*time.Microsecond)
	}
	w.run(time.Minute)
	if n, most := len(w.departures), 3*rounds; n > most || w.serial != meters*rounds {
		t.Errorf("%d batches for %d samples, want at most %d", n, w.serial, most)
	}
}
