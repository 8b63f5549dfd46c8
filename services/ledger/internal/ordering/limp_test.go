package ordering

import (
	"testing"
	"testing/synctest"
	"time"
)

// stepsDown returns how often a leader steps down in a day of rounds, if it is elected again each time.
func stepsDown(own func(round int) time.Duration, followers time.Duration) (steps int) {
	var w LimpWatch
	for round := range 24 * 3600 / 2 {
		<-time.After(2 * time.Second)
		if w.Round(own(round), followers) {
			steps++
		}
	}
	return steps
}

func TestTheLeadershipDoesNotGoRoundForEver(t *testing.T) {
	always := func(d time.Duration) func(int) time.Duration { return func(int) time.Duration { return d } }
	for name, test := range map[string]struct {
		own       func(round int) time.Duration
		followers time.Duration
		steps     int
	}{
		"all disks are slow":  {always(2 * time.Second), 2 * time.Second, 0},
		"all disks are quick": {always(5 * time.Millisecond), time.Millisecond, 0},
		"some writes are slow": {func(round int) time.Duration { return time.Duration(round%limpRounds) * time.Second },
			time.Millisecond, 0},
		"each leader is slow": {always(time.Second), time.Millisecond, 14}, // 13 pauses, from 10 s to 11 hours
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := stepsDown(test.own, test.followers); got != test.steps {
					t.Errorf("the leader steps down %d times in a day, want %d", got, test.steps)
				}
			})
		})
	}
}
