package bench

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/testbed/devnet"
)

const (
	// maxExtraWarmup bounds the wait for the start's backlog, beyond Options.Warmup.
	maxExtraWarmup = 30 * time.Second
	// hopelessSeconds is the backlog, in seconds of load, at which the wait ends early. Waiting for more would
	// add more than the drain can clear.
	hopelessSeconds = 5
	// overdueAfter is the age at which an unanswered measurement is a backlog, even if their number is steady.
	overdueAfter = 3 * time.Second

	// The load is steady if the mean number of unanswered measurements in each of the last steadySeconds differs
	// by no more than the arrivals of steadySpread. The means smooth out the blocks.
	steadySeconds = 4
	steadySpread  = 100 * time.Millisecond

	readingsPerSecond = 20
	readingInterval   = time.Second / readingsPerSecond
)

// openCount counts unanswered measurements by the time when they were due. It is safe for concurrent use.
type openCount struct {
	mu    sync.Mutex
	byDue map[time.Time]int // keys are multiples of readingInterval
}

func (c *openCount) add(due time.Time, n int) {
	key := due.Truncate(readingInterval)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byDue == nil {
		c.byDue = make(map[time.Time]int)
	}
	c.byDue[key] += n
	if c.byDue[key] == 0 {
		delete(c.byDue, key)
	}
}

// dueBy returns the number of unanswered measurements that were due by t.
func (c *openCount) dueBy(t time.Time) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	total := 0
	for due, n := range c.byDue {
		if !due.After(t) {
			total += n
		}
	}
	return total
}

// backlogWarning begins the warning of a run whose window opened on a backlog.
const backlogWarning = "the backlog had not gone"

func warnsOfBacklog(warning string) bool { return strings.HasPrefix(warning, backlogWarning) }

// warmUp waits for o.Warmup, and then until the backlog of an open loop's start has gone or ctx ends. If the backlog
// does not go, warmUp returns a warning for the report.
func (l *load) warmUp(ctx context.Context, o Options, start time.Time) string {
	rate := o.onlineRate()
	var readings []int
	for devnet.Pause(ctx, readingInterval) == nil {
		now := time.Now()
		open := l.open.dueBy(now)
		readings = append(readings, open)
		extra := now.Sub(start) - o.Warmup
		if extra < 0 {
			continue
		}

		if steady(readings, rate) && l.open.dueBy(now.Add(-overdueAfter)) == 0 {
			return ""
		}
		hopeless := float64(open) > hopelessSeconds*max(rate, 1)
		if o.overloads || hopeless || extra >= maxExtraWarmup {
			return fmt.Sprintf("%s after a warm-up of %.1f s: %d measurements were unanswered, and the latencies "+
				"include the wait behind them", backlogWarning, now.Sub(start).Seconds(), open)
		}
	}
	return ""
}

// steady reports whether the number of unanswered measurements has stopped growing and shrinking.
func steady(readings []int, rate float64) bool {
	const needed = steadySeconds * readingsPerSecond
	if len(readings) < needed {
		return false
	}

	var means []float64
	for second := range slices.Chunk(readings[len(readings)-needed:], readingsPerSecond) {
		sum := 0
		for _, open := range second {
			sum += open
		}
		means = append(means, float64(sum)/readingsPerSecond)
	}
	tolerance := max(rate*steadySpread.Seconds(), 2) // at a low rate, single measurements are noise
	return slices.Max(means)-slices.Min(means) <= tolerance
}
