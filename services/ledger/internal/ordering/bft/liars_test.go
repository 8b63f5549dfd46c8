//go:build robustness

package bft

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
)

// Entries submitted to honest replicas are ordered, whatever the leader does.
func TestTheOrderGoesOnWhileTheLeaderLies(t *testing.T) {
	t.Parallel()
	for _, lie := range []fault.Lie{fault.Equivocate, fault.Idle, fault.Censor, fault.Duplicate, fault.BadVote,
		fault.HigherTerm} {
		t.Run(string(lie), func(t *testing.T) { // not in parallel, because a lie applies to every liar in the process
			c := newCluster(t, "a", "b", "c", "d")
			liar := slices.MinFunc(c.ids, func(a, b string) int { // it leads first
				if numberOf(a) < numberOf(b) {
					return -1
				}
				return 1
			})
			c.nodes[liar].seams = builtSeams()
			c.start(c.ids...)
			c.submit("a", "before")
			if leader := c.leader(c.ids...); leader != liar {
				t.Fatalf("%s leads, want %s", leader, liar)
			}
			if err := fault.Tell("lie " + string(lie) + " by"); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = fault.Tell("lie " + string(lie) + " off") }()
			honest := c.others(liar)
			longest := time.Duration(0)
			for i := range 30 {
				began := time.Now()
				data := fmt.Sprintf("entry %d by %s", i, honest[i%3])
				c.submit(honest[i%3], data)
				longest = max(longest, time.Since(began))
			}
			t.Logf("longest %v", longest)
			last := "the last by " + honest[0]
			c.submit(honest[0], last)
			c.same(last, honest...)
		})
	}
}
