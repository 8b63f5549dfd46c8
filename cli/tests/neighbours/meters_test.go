package neighbours

// This file drives meters that use the SDK.

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// patience is how long a sound meter waits for a receipt before the test fails.
const patience = time.Minute

// connect opens a meter that sends its samples until the test ends.
func (n *network) connect(id string) *meter.Meter {
	m := n.open(n.t.Context(), id)
	n.t.Cleanup(func() { n.must(m.Close()) })
	return m
}

// open opens a meter that sends until ctx ends, and waits until it knows a block.
func (n *network) open(ctx context.Context, id string) *meter.Meter {
	config, err := n.dev.LoadMeter(id)
	n.must(err)
	m, err := meter.Open(ctx, config)
	n.must(err)
	n.must(m.AwaitBlock(n.t.Context()))
	return m
}

// fillOutbox records samples while a meter is offline, by a clock that is ahead by the given time.
func (n *network) fillOutbox(id string, samples int, ahead time.Duration) {
	n.must(n.open(n.t.Context(), id).Close()) // the meter learns of a block
	offline, cancel := context.WithCancel(n.t.Context())
	cancel()
	m := n.open(offline, id)
	for range samples {
		_, err := m.Record(n.t.Context(), captureAt(time.Now().Add(ahead)))
		n.must(err)
	}
	n.must(m.Close())
}

// captureAt returns a capture that is too short to measure. The module's refusal is a result like any other.
func captureAt(at time.Time) meter.Capture {
	channels := make([][]int16, devnet.Loops)
	for i := range channels {
		channels[i] = make([]int16, 16)
	}
	return meter.Capture{Channels: channels, CapturedAt: at}
}

// measure lets the meters take turns to record at a total rate per second, for the given duration. It returns the 99th
// percentile of the times until a receipt. Every sample must get one.
func (n *network) measure(meters []*meter.Meter, rate int, duration time.Duration) (p99 time.Duration) {
	n.t.Helper()
	interval := time.Second / time.Duration(rate)
	latencies := make([]time.Duration, duration/interval)
	failures := make([]error, len(latencies))
	var waiting sync.WaitGroup
	for i := range latencies {
		m := meters[i%len(meters)]
		capturedAt := time.Now()
		ticket, err := m.Record(n.t.Context(), captureAt(capturedAt))
		n.must(err)
		waiting.Go(func() {
			ctx, cancel := context.WithTimeout(n.t.Context(), patience)
			defer cancel()
			_, failures[i] = m.Wait(ctx, ticket)
			latencies[i] = time.Since(capturedAt)
		})
		n.wait(interval)
	}
	waiting.Wait()

	failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil })
	if len(failures) > 0 {
		n.t.Errorf("%d of %d samples of sound meters got no receipt: %v", len(failures), len(latencies), failures[0])
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100]
}

// requireReceipts waits until a meter's outbox is empty, and checks that it got the given number of receipts.
func (n *network) requireReceipts(m *meter.Meter, want int, within time.Duration) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), within)
	defer cancel()
	err := m.Flush(ctx)
	if stats := m.Stats(); err != nil || stats.Receipts != want {
		n.t.Errorf("the meter has %d receipts, want %d; %d samples are pending and %d refused: %v",
			stats.Receipts, want, stats.Pending, stats.RefusedStored, err)
	}
}
