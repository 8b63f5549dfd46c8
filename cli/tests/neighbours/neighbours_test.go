// Package neighbours tests that no meter can stop another. The services and the SDK run on simulated time, in which a
// run of the module has a duration that depends on the endorser and the sample.
//
// One meter has costly samples, a long backlog or a wrong clock. The tests count its runs, and measure the others'
// latency on the simulated clock. With -v, they print these figures.
//
// Source: docs/testing.md, "Simulated time".
package neighbours

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/meter"
)

// The meters of most tests.
const (
	sound   = "sound"
	hostile = "hostile"
)

const (
	endorsers = 3
	costly    = 11 * time.Second // longer than the gateway waits for a batch
)

func TestCostlySamplesAreComputedAFewTimesAndStopNoOtherMeter(t *testing.T) {
	testtier.Integration(t)
	for _, samples := range []int{1, 5} {
		t.Run(fmt.Sprint(samples, " costly"), func(t *testing.T) {
			simulate(t, []string{sound, hostile}, func(t *testing.T, n *network) {
				n.makeCostly(hostile, costly)
				n.fillOutbox(hostile, samples, 0)
				good := n.connect(sound)
				bad := n.connect(hostile)

				p99 := n.measure([]*meter.Meter{good}, 2, 30*time.Second)
				t.Logf("p99 of the sound meter: %v", p99)
				if p99 > time.Second {
					t.Error("want at most a second")
				}
				if status := n.status(); !strings.Contains(status, "costly") {
					t.Errorf("status does not warn of costly samples:\n%s", status)
				}
				if !strings.Contains(n.warnings(), "meter="+hostile) {
					t.Error("no warning names the meter")
				}

				n.requireReceipts(bad, samples, 5*time.Minute)
				runs := n.runsOf(hostile)
				t.Logf("runs on the costly samples: %d", runs)
				if limit := 3 * endorsers * samples; runs > limit {
					t.Errorf("want at most %d", limit)
				}
			})
		})
	}
}

func TestASampleThatNeverEndsStaysInTheOutbox(t *testing.T) {
	testtier.Integration(t)
	simulate(t, []string{hostile}, func(t *testing.T, n *network) {
		n.makeCostly(hostile, 24*time.Hour)
		n.fillOutbox(hostile, 1, 0)
		bad := n.connect(hostile)

		n.wait(10 * time.Minute)
		if stats := bad.Stats(); stats.Pending != 1 {
			t.Errorf("%d samples are pending and %d refused, want one pending", stats.Pending, stats.RefusedStored)
		}
		if runs := n.runsOf(hostile); runs > 5*endorsers {
			t.Errorf("%d runs began, want at most 5 on each endorser", runs)
		}

		n.makeCostly(hostile, usualCost) // as on faster endorsers
		n.requireReceipts(bad, 1, time.Hour)
	})
}

func TestSamplesFromTheFutureAreComputedOnlyOnceTheyAreDue(t *testing.T) {
	testtier.Integration(t)
	const samples, ahead = 10, 5 * time.Minute
	simulate(t, []string{hostile}, func(t *testing.T, n *network) {
		n.pause(24 * time.Hour) // the newest block is old
		n.fillOutbox(hostile, samples, ahead)
		bad := n.connect(hostile)

		n.wait(ahead / 2)
		if runs := n.runsOf(hostile); runs > 0 {
			t.Errorf("%d runs began, want none yet", runs)
		}
		n.requireReceipts(bad, samples, ahead)
		if runs := n.runsOf(hostile); runs > endorsers*samples {
			t.Errorf("%d runs began, want each sample at most once on each endorser", runs)
		}
	})
}

func TestALateBacklogSurvivesStalledEndorsers(t *testing.T) {
	testtier.Integration(t)
	const samples = 600
	simulate(t, []string{sound}, func(t *testing.T, n *network) {
		n.fillOutbox(sound, samples, 0)
		n.pause(73 * time.Hour) // beyond the lateness bound, so that the ledger may give up gaps
		stallEnds := time.Now().Add(25 * time.Second)
		n.setCost(func(_, _ string, counter uint64) time.Duration {
			if counter%7 == 0 {
				return max(time.Until(stallEnds), usualCost)
			}
			return usualCost
		})
		m := n.connect(sound)
		n.requireReceipts(m, samples, 5*time.Minute)
	})
}

func TestAHungEndorserIsNotBlamedOnAMeter(t *testing.T) {
	testtier.Integration(t)
	simulate(t, []string{sound}, func(t *testing.T, n *network) {
		n.setCost(func(node, _ string, _ uint64) time.Duration {
			if node == n.dev.Endorsers()[0] {
				return time.Hour
			}
			return usualCost
		})
		good := n.connect(sound)

		if p99 := n.measure([]*meter.Meter{good}, 3, 40*time.Second); p99 > 3*time.Second {
			t.Errorf("the p99 is %v, want little more than the delay before another endorser is asked", p99)
		}
		if strings.Contains(n.warnings(), "meter="+sound) {
			t.Error("a warning names the meter")
		}
	})
}

func TestOneHostileMeterAtMostDoublesTheLatencyOfAFleet(t *testing.T) {
	testtier.Long(t)
	const rate, duration = 170, 12 * time.Second
	kinds := []struct {
		name        string
		samples     int
		cost, ahead time.Duration
	}{
		{name: "costly", samples: 5, cost: costly},
		{name: "heavy-backlog", samples: 500, cost: 200 * time.Millisecond},
		{name: "long-backlog", samples: 2500, cost: usualCost},
		{name: "fast-clock", samples: 300, cost: usualCost, ahead: time.Hour},
	}
	var fleetIDs []string
	for i := range 100 {
		fleetIDs = append(fleetIDs, fmt.Sprint("lane-", i))
	}
	for _, kind := range kinds {
		t.Run(kind.name, func(t *testing.T) {
			simulate(t, append([]string{hostile}, fleetIDs...), func(t *testing.T, n *network) {
				n.makeCostly(hostile, kind.cost)
				n.fillOutbox(hostile, kind.samples, kind.ahead)
				var fleet []*meter.Meter
				for _, id := range fleetIDs {
					fleet = append(fleet, n.connect(id))
				}
				alone := n.measure(fleet, rate, duration/4)

				n.connect(hostile)
				beside := n.measure(fleet, rate, duration)
				t.Logf("p99 of the fleet: %v alone, %v beside the hostile meter", alone, beside)
				if beside > 2*alone {
					t.Error("want at most twice the latency")
				}
			})
		})
	}
}
