package bench

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// queue returns a network that starts to work after a stall, and then serves a number of measurements per second in
// the order of their arrival. Receipts come in blocks, every 200 ms, and then take 300 ms to reach the client.
func queue(stall time.Duration, perSecond int) func(context.Context, int) error {
	const block = 200 * time.Millisecond
	var mu sync.Mutex
	start := time.Now()
	busyUntil := stall
	return func(ctx context.Context, _ int) error {
		mu.Lock()
		busyUntil = max(busyUntil, time.Since(start)) + time.Second/time.Duration(perSecond)
		answered := start.Add(busyUntil.Truncate(block) + block + 300*time.Millisecond)
		mu.Unlock()
		return wait(ctx, time.Until(answered))
	}
}

func openLoopOptions() Options {
	return Options{Clients: 10, Rate: 80, Warmup: 3 * time.Second, Duration: 10 * time.Second, Drain: 30 * time.Second}
}

// TestWindowOpensAfterTheStartsBacklog: at 80 % of the peak, the figures do not depend on how slow the start was.
func TestWindowOpensAfterTheStartsBacklog(t *testing.T) {
	for _, stall := range []time.Duration{0, time.Second, 2 * time.Second, 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			o := openLoopOptions()
			l := drive(t, o, queue(stall, 100))
			rate, latency, _ := l.results(o)
			if rate < 78 || rate > 80 || latency.Count != 800 || latency.MaxMs > 520 {
				t.Errorf("after a stall of %s: %.1f/s and %+v, want 80/s and 800 latencies of at most 520 ms", stall,
					rate, latency)
			}
			// The network works off a stall in four times its length.
			if l.warning != "" || l.warmup < 5*stall || l.warmup > 5*stall+5*time.Second {
				t.Errorf("after a stall of %s: a warm-up of %s and the warning %q", stall, l.warmup, l.warning)
			}
		})
	}
}

// TestRateDoesNotCountTheWarmUpsBacklog: the window opens while the network still works off a long stall.
func TestRateDoesNotCountTheWarmUpsBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := openLoopOptions()
		l := drive(t, o, queue(3*time.Second, 86))
		if rate, _, _ := l.results(o); rate != o.Rate {
			t.Errorf("the rate is %.1f/s, want the %g/s that were offered", rate, o.Rate)
		}
	})
}

// TestWarmUpIsBounded: a backlog that does not go is reported, and the rate is what the network served.
func TestWarmUpIsBounded(t *testing.T) {
	for _, c := range []struct {
		name        string
		perSecond   int
		overloads   bool
		least, most time.Duration // of the warm-up
	}{
		{"a slight overload", 75, false, 33 * time.Second, 33 * time.Second},
		{"twice the peak", 40, false, 8 * time.Second, 11 * time.Second},
		{"an overload run", 40, true, 3 * time.Second, 3 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := openLoopOptions()
				o.overloads = c.overloads
				l := drive(t, o, queue(0, c.perSecond))
				if l.warmup < c.least || l.warmup > c.most {
					t.Errorf("the warm-up took %s, want %s to %s", l.warmup, c.least, c.most)
				}
				rate, latency, _ := l.results(o)
				if want := float64(c.perSecond); rate < want-2 || rate > want+2 || latency.Count != 800 {
					t.Errorf("%.1f/s and %d latencies, want %g/s and 800", rate, latency.Count, want)
				}
				report := &Report{Configuration: o, Warnings: []string{l.warning}}
				if !strings.Contains(report.Text(), "backlog had not gone") ||
					!strings.Contains(report.Name(), "not steady") {
					t.Errorf("the report of %q does not mention the backlog:\n%s", report.Name(), report.Text())
				}
			})
		})
	}
}

// TestWarmUpWaitsForSamplesThatBackOff: a backlog that stands still has not gone.
func TestWarmUpWaitsForSamplesThatBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent atomic.Int64
		l := drive(t, openLoopOptions(), func(ctx context.Context, _ int) error {
			if sent.Add(1) <= 5 {
				return wait(ctx, 12*time.Second)
			}
			return wait(ctx, 100*time.Millisecond)
		})
		if l.warning != "" || l.warmup < 12*time.Second || l.warmup > 13*time.Second {
			t.Errorf("a warm-up of %s and the warning %q, want 12 s and none", l.warmup, l.warning)
		}
	})
}

// TestWarmUpIsAsLongAsAsked: where no backlog needs waiting for, the window opens on time.
func TestWarmUpIsAsLongAsAsked(t *testing.T) {
	for _, c := range []struct {
		name   string
		rate   float64
		warmup time.Duration
	}{
		{"a closed loop", 0, time.Second},
		{"no warm-up", 80, 0},
		{"a long warm-up", 80, 15 * time.Second},
		{"a low rate", 0.3, 5 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := openLoopOptions()
				o.Rate = c.rate
				o.Warmup = c.warmup
				if l := drive(t, o, queue(0, 100)); l.warmup != c.warmup || l.warning != "" {
					t.Errorf("a warm-up of %s and the warning %q, want %s and none", l.warmup, l.warning, c.warmup)
				}
			})
		})
	}
}

// TestInterruptedWarmUpOpensNoWindow: the run ends at once, with the cause.
func TestInterruptedWarmUpOpensNoWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		cause := errors.New("a node ended")
		time.AfterFunc(time.Second, func() { cancel(cause) })
		o := openLoopOptions()
		o.Progress = testWriter{t}
		l := &load{run: &run{Options: o, tally: new(tally)}, latencies: newLatencies(), recent: newLatencies(),
			measuring: beside(queue(0, 100))}
		start := time.Now()
		edge := func() error {
			t.Error("the window was read")
			return nil
		}
		if err := l.drive(ctx, o, edge, edge); !errors.Is(err, cause) || time.Since(start) != time.Second {
			t.Errorf("drive gave %v after %s, want %v after 1 s", err, time.Since(start), cause)
		}
	})
}
