package schedule

import (
	"testing"
	"time"
)

func TestTheStatesOfALane(t *testing.T) {
	for name, c := range map[string]struct {
		poll    Poll
		samples int
		slow    bool
	}{
		"a quick call":                   {Poll{Took: time.Second, Excess: time.Second}, 1, false},
		"a long call of a heavy module":  {Poll{Took: slowCall}, 1, false},
		"a long call with excess":        {Poll{Took: slowCall, Excess: 1}, 1, true},
		"a call that nearly timed out":   {Poll{Took: nearTimeout}, 1, true},
		"an overdue sample":              {Poll{Took: probeLimit, Overdue: true}, 1, true},
		"an overdue call of two samples": {Poll{Took: CallTimeout, Overdue: true}, 2, false},
	} {
		for from, ifSlow := range map[laneState]laneState{quick: slowOnce, slowOnce: slowAgain, slowAgain: slowAgain} {
			want := quick
			if c.slow {
				want = ifSlow
			}
			if got := from.after(c.poll, c.samples); got != want {
				t.Errorf("%s leads from state %d to %d, want %d", name, from, got, want)
			}
		}
	}
}

func TestSlowLanesGetRoomInProportionToTheWorkers(t *testing.T) {
	for workers, want := range map[int]int{2: 2, 8: 4, 128: maxSlowCalls} {
		var h history
		h.note(Poll{Workers: workers}, true, time.Unix(1e9, 0))
		if got := h.slowRoom(); got != want {
			t.Errorf("%d workers have room for %d lanes, want %d", workers, got, want)
		}
	}
}
