package bench

import (
	"context"
	"fmt"
	"github.com/lacre-metrology/lacre/testbed/devnet"
	"sync"
	"sync/atomic"
	"time"
)

// backlog counts the measurements that clients send after an outage, like a meter that stores its samples while its
// link is down.
type backlog struct {
	latencies    *latencies // from the end of the outage, before the handshake, to the receipt
	outages      atomic.Int64
	measurements atomic.Int64 // measurements with a verified receipt
}

// Backlog describes the measurements that clients sent after their outages.
type Backlog struct {
	Clients      int         `json:"clients"`
	Outages      int64       `json:"outages"`
	Measurements int64       `json:"measurements"` // verified measurements, including warm-up and drain
	CatchUp      Percentiles `json:"catch_up"`     // from the end of an outage within the window to the receipt
}

func (b *backlog) report(o Options) *Backlog {
	if o.Backlog == 0 {
		return nil
	}
	return &Backlog{Clients: o.offline(), Outages: b.outages.Load(), Measurements: b.measurements.Load(),
		CatchUp: percentiles(b.latencies.take())}
}

// offline returns the number of clients that have outages. They are the last clients.
func (o Options) offline() int {
	if o.Backlog == 0 {
		return 0
	}
	return max(1, int(o.Backlog*float64(o.Clients)+0.5))
}

const (
	// maxBacklog bounds the measurements of one outage. A stream allows 1,024 unanswered ones.
	maxBacklog = 1000
	// forwarding is the number of a backlog's measurements that are in flight at a time.
	forwarding = 32
)

// outages disconnects a client repeatedly until ctx ends. The client captures at the same rate as the others, in
// measurements per second, and sends its backlog when it reconnects. The first outage is shortened by an amount that
// differs between clients (stagger), so that the clients do not all reconnect at once.
func (l *load) outages(ctx, drain context.Context, client int, stagger time.Duration, pace func() float64) {
	s := l.run.senders[client]
	for length := l.run.Outage - stagger; ctx.Err() == nil; length = l.run.Outage {
		if err := s.cutOff(); err != nil {
			l.run.tally.unsigned(fmt.Errorf("meter %s: %w", s.id, err))
			return
		}
		shots := l.capture(ctx, s, length, pace)
		back := time.Now()
		if err := s.dial(drain); err != nil {
			l.run.tally.unsigned(fmt.Errorf("meter %s cannot connect again after an outage: %w", s.id, err))
			return
		}
		l.forward(drain, s, shots, back)
		l.run.backlog.outages.Add(1)
	}
}

// capture signs at least one measurement while a client is offline. All of them name the block that the meter knew
// when it lost its connection.
func (l *load) capture(ctx context.Context, s *sender, length time.Duration, pace func() float64) []*shot {
	known := l.run.head.newest()
	var shots []*shot
	for until := time.Now().Add(length); ; {
		shot, err := s.begin(known)
		if err != nil {
			return shots // it is counted as unsent
		}
		shots = append(shots, shot)
		gap := length
		if p := pace(); p > 0 {
			gap = time.Duration(float64(time.Second) / p)
		}
		gap = max(gap, length/maxBacklog)
		if left := time.Until(until); gap > left {
			_ = devnet.Pause(ctx, left) // the caller sees that ctx ended
			return shots
		}
		if devnet.Pause(ctx, gap) != nil {
			return shots
		}
	}
}

// forward sends a backlog, oldest first, and returns when all of it is settled.
func (l *load) forward(drain context.Context, s *sender, shots []*shot, back time.Time) {
	life, end := context.WithCancel(drain)
	defer end()
	o := s.newOutbox(life, forwarding)
	var open sync.WaitGroup
	open.Add(len(shots))
	l.run.tally.inFlight.Add(int64(len(shots)))
	for _, shot := range shots {
		o.forward(shot, func(err error) {
			defer open.Done()
			l.run.tally.inFlight.Add(-1)
			if err != nil {
				return // it is counted where it failed, or stays unanswered
			}
			now := time.Now()
			w := l.run.window.Load()
			if w.has(now) {
				l.counted.Add(1)
			}
			l.run.backlog.measurements.Add(1)
			if w.has(back) {
				l.run.backlog.latencies.record(now.Sub(back))
			}
		})
	}
	open.Wait()
}
