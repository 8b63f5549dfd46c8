package bench

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// window is the measured span of time.
type window struct{ from, until time.Time }

func (w window) has(t time.Time) bool { return !t.Before(w.from) && t.Before(w.until) }

// load drives the clients.
type load struct {
	run       *run
	window    window
	latencies *latencies // latencies of measurements begun within the window
	recent    *latencies // since the last line of progress
	counted   atomic.Int64
	working   sync.WaitGroup
	measuring func(ctx context.Context, client int) measuring // the result is valid until ctx ends
}

// measuring starts a client's next measurement, and calls the callback once the measurement is settled.
type measuring func(then func(error))

// maxOpen bounds the unanswered measurements of an open loop. Further arrivals are counted as unsent and fail the
// run.
const maxOpen = 200_000

// closed runs a closed loop, in which each client sends its next measurement when the previous one is answered. It
// returns when all clients have finished. When ctx ends, clients start no new measurements; when drain ends, they stop
// waiting for answers.
func (l *load) closed(ctx, drain context.Context, clients int) {
	life, end := context.WithCancel(drain)
	defer end()
	for i := range clients {
		measure, settled := l.measuring(life, i), make(chan error, 1)
		l.working.Go(func() {
			for ctx.Err() == nil {
				due := time.Now()
				l.run.tally.inFlight.Add(1)
				measure(func(err error) { settled <- err })
				l.settled(due, <-settled)
			}
		})
	}
	l.working.Wait()
}

// openLoop sends on a fixed schedule until the window ends, regardless of earlier outcomes. If it falls behind, it
// sends late. Measurements that it cannot send before drain ends count as unsent.
func (l *load) openLoop(drain context.Context, clients int, rate float64, from time.Time) {
	life, end := context.WithCancel(drain)
	defer end()
	measure := l.start(life, clients)
	for n := 0; ; n++ {
		due := from.Add(time.Duration(float64(n) / rate * float64(time.Second)))
		if !due.Before(l.window.until) {
			break
		}
		if wait := time.Until(due); wait > 0 {
			_ = devnet.Pause(drain, wait) // the next line sees that drain ended
		}
		l.send(drain, measure[n%clients], due)
	}
	l.working.Wait()
}

// start starts the clients of an open loop, which work until life ends.
func (l *load) start(life context.Context, clients int) []measuring {
	measure := make([]measuring, clients)
	for i := range measure {
		measure[i] = l.measuring(life, i)
	}
	return measure
}

// send starts one measurement of an open loop, or counts it as unsent.
func (l *load) send(drain context.Context, measure measuring, due time.Time) {
	if drain.Err() != nil || l.run.tally.inFlight.Load() >= maxOpen {
		l.run.tally.unsent.Add(1)
		return
	}
	l.working.Add(1)
	l.run.tally.inFlight.Add(1)
	measure(func(err error) {
		l.settled(due, err)
		l.working.Done()
	})
}

// settled counts a measurement that was due at the given time.
func (l *load) settled(due time.Time, err error) {
	l.run.tally.inFlight.Add(-1)
	if err != nil {
		return // it is counted where it failed, or stays unanswered
	}
	now := time.Now()
	if l.window.has(now) {
		l.counted.Add(1)
	}
	if l.window.has(due) {
		l.latencies.record(now.Sub(due))
	}
	l.recent.record(now.Sub(due))
}

// report prints a line each second until ctx ends.
func (l *load) report(ctx context.Context, say func(string, ...any)) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	last := l.run.tally.verified.Load()
	at := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			phase := "warm-up"
			if l.window.has(now) {
				phase = "measuring"
			} else if now.After(l.window.until) {
				phase = "draining"
			}
			verified := l.run.tally.verified.Load()
			p := percentiles(l.recent.take())
			say("%-9s %7.0f/s  p50 %7.1f ms  p99 %7.1f ms  in flight %d", phase,
				float64(verified-last)/now.Sub(at).Seconds(), p.P50Ms, p.P99Ms, l.run.tally.inFlight.Load())
			last, at = verified, now
		}
	}
}

// drive runs the load from warm-up to the last answer. It calls the first callback at the start of the window and the
// second at its end.
func (l *load) drive(ctx context.Context, o Options, begin, end func() error) error {
	start := time.Now()
	l.window = window{from: start.Add(o.Warmup), until: start.Add(o.Warmup + o.Duration)}
	sending, stop := context.WithDeadline(ctx, l.window.until)
	defer stop()
	draining, giveUp := context.WithDeadline(ctx, l.window.until.Add(o.Drain))
	defer giveUp()
	edges := make(chan error, 1)
	go func() { edges <- l.edges(sending, draining, begin, end) }()
	reporting, quiet := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() { l.report(reporting, l.run.say) })
	online := o.Clients - o.offline()
	share := o.Rate * float64(online) / float64(o.Clients)
	var cutOff sync.WaitGroup
	for i := range o.offline() {
		stagger := o.Outage * time.Duration(i) / time.Duration(o.offline())
		cutOff.Go(func() { l.outages(sending, draining, online+i, stagger, l.pace(o, start, online)) })
	}
	var beside sync.WaitGroup
	if o.NeighbourCost > 0 {
		beside.Go(func() { l.run.neighbours.drive(draining, l, start) })
	}
	if o.Rate > 0 {
		l.openLoop(draining, online, share, start)
	} else {
		l.closed(sending, draining, online)
	}
	cutOff.Wait()
	beside.Wait()
	quiet()
	reporter.Wait()
	err := <-edges
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// pace returns one client's measurements per second: its share of an open loop's rate, or the rate that a closed
// loop has reached so far.
func (l *load) pace(o Options, start time.Time, online int) func() float64 {
	if o.Rate > 0 {
		return func() float64 { return o.Rate / float64(o.Clients) }
	}
	return func() float64 {
		reached := l.run.tally.verified.Load() - l.run.backlog.measurements.Load()
		return float64(reached) / max(time.Since(start).Seconds(), 0.001) / float64(online)
	}
}

// edges calls the first callback at the start of the window and the second at its end.
func (l *load) edges(sending, draining context.Context, begin, end func() error) error {
	if wait := time.Until(l.window.from); wait > 0 && devnet.Pause(sending, wait) != nil {
		return context.Cause(sending)
	}
	if err := begin(); err != nil {
		return err
	}
	if err := l.kill(sending, draining); err != nil {
		return err
	}
	<-sending.Done()
	if !errors.Is(context.Cause(sending), context.DeadlineExceeded) {
		return context.Cause(sending)
	}
	return end()
}

// kill kills the nodes that the options select, each at its time.
func (l *load) kill(sending, draining context.Context) error {
	type fault struct {
		after  time.Duration
		inject func(context.Context) error
	}
	planned := []fault{{l.run.KillLeaderAfter, l.run.killLeader}, {l.run.KillEndorserAfter, l.run.killEndorser}}
	slices.SortFunc(planned, func(a, b fault) int { return cmp.Compare(a.after, b.after) })
	for _, f := range planned {
		if f.after == 0 {
			continue
		}
		if err := devnet.Pause(sending, time.Until(l.window.from.Add(f.after))); err != nil {
			return err
		}
		if err := f.inject(draining); err != nil {
			return err
		}
	}
	return nil
}

// results returns the window's rate and latencies. The last result is the histogram of a closed loop, corrected for
// coordinated omission.
func (l *load) results(o Options) (rate float64, latency, omission Percentiles) {
	h := l.latencies.take()
	rate = float64(l.counted.Load()) / o.Duration.Seconds()
	latency = percentiles(h)
	omission = latency
	if o.Rate == 0 && h.TotalCount() > 0 {
		interval := time.Duration(h.Mean() * float64(time.Microsecond))
		omission = percentiles(corrected(h, interval))
	}
	return rate, latency, omission
}
