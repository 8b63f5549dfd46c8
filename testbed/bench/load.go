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

// window is the measured span of time. A nil window has not been placed yet, and is later than any time.
type window struct{ from, until time.Time }

func newWindow(from time.Time, length time.Duration) *window {
	return &window{from: from, until: from.Add(length)}
}

func (w *window) has(t time.Time) bool { return w != nil && !t.Before(w.from) && t.Before(w.until) }

func (w *window) endedBy(t time.Time) bool { return w != nil && !t.Before(w.until) }

// load drives the clients.
type load struct {
	run       *run
	latencies *latencies   // latencies of measurements begun within the window
	recent    *latencies   // since the last line of progress
	counted   atomic.Int64 // receipts within the window
	answered  atomic.Int64 // receipts since the start, without those of clients that have outages
	open      openCount    // of an open loop
	working   sync.WaitGroup
	measuring func(ctx context.Context, client int) measuring // the result is valid until ctx ends

	warmup  time.Duration // as long as it turned out to be
	warning string        // set if the window opened on a backlog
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
		due := from.Add(time.Duration(float64(n) * float64(time.Second) / rate))
		if wait := time.Until(due); wait > 0 && !l.run.window.Load().endedBy(due) {
			_ = devnet.Pause(drain, wait) // send sees that drain ended
		}
		if l.run.window.Load().endedBy(due) { // the window may have been placed during the pause
			break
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
	l.open.add(due, 1)
	measure(func(err error) {
		l.open.add(due, -1)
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
	w := l.run.window.Load()
	l.answered.Add(1)
	if w.has(now) {
		l.counted.Add(1)
	}
	if w.has(due) {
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
			if w := l.run.window.Load(); w.has(now) {
				phase = "measuring"
			} else if w.endedBy(now) {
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
	sending, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	draining, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	reporting, quiet := context.WithCancel(ctx)
	var reporter sync.WaitGroup
	reporter.Go(func() { l.report(reporting, l.run.say) })

	// A closed loop cannot fall behind, and a run without a warm-up measures its start on purpose.
	start := time.Now()
	var w *window
	if o.Rate == 0 || o.Warmup == 0 {
		w = newWindow(start.Add(o.Warmup), o.Duration)
	}
	l.run.window.Store(w)
	var clients sync.WaitGroup
	l.startClients(sending, draining, o, start, &clients)
	if w == nil {
		l.warning = l.warmUp(ctx, o, start)
		w = newWindow(time.Now(), o.Duration)
		l.run.window.Store(w)
	}
	l.warmup = w.from.Sub(start)

	closing := time.AfterFunc(time.Until(w.until), func() { stop(context.DeadlineExceeded) })
	defer closing.Stop()
	givingUp := time.AfterFunc(time.Until(w.until.Add(o.Drain)), func() { giveUp(context.DeadlineExceeded) })
	defer givingUp.Stop()
	if o.NeighbourCost > 0 {
		due := w.from.Add(o.Duration / 10)
		clients.Go(func() { l.run.neighbours.burst.atOnce(draining, neighbourMeters, o.NeighbourBurst, due) })
	}
	err := l.edges(sending, draining, w, begin, end)

	clients.Wait()
	quiet()
	reporter.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// startClients starts the online clients, those that have outages, and the neighbours' steady load.
func (l *load) startClients(sending, draining context.Context, o Options, start time.Time, clients *sync.WaitGroup) {
	online := o.Clients - o.offline()
	if o.Rate > 0 {
		clients.Go(func() { l.openLoop(draining, online, o.onlineRate(), start) })
	} else {
		clients.Go(func() { l.closed(sending, draining, online) })
	}

	for i := range o.offline() {
		stagger := o.Outage * time.Duration(i) / time.Duration(o.offline())
		clients.Go(func() { l.outages(sending, draining, online+i, stagger, l.pace(o, start, online)) })
	}

	if o.NeighbourCost > 0 {
		l.run.neighbours.prepare(l.run)
	}
	if o.NeighbourRate > 0 {
		clients.Go(func() { l.run.neighbours.steady.openLoop(draining, neighbourMeters, o.NeighbourRate, start) })
	}
}

// onlineRate returns the part of an open loop's rate that clients without outages send.
func (o Options) onlineRate() float64 {
	return o.Rate * float64(o.Clients-o.offline()) / float64(o.Clients)
}

// pace returns one client's measurements per second: its share of an open loop's rate, or the rate that the online
// clients of this closed loop have reached so far.
func (l *load) pace(o Options, start time.Time, online int) func() float64 {
	if o.Rate > 0 {
		return func() float64 { return o.Rate / float64(o.Clients) }
	}
	return func() float64 {
		return float64(l.answered.Load()) / max(time.Since(start).Seconds(), 0.001) / float64(online)
	}
}

// edges calls the first callback at the start of the window and the second at its end.
func (l *load) edges(sending, draining context.Context, w *window, begin, end func() error) error {
	_ = devnet.Pause(sending, time.Until(w.from)) // the next line sees an interruption
	if err := context.Cause(sending); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if err := begin(); err != nil {
		return err
	}
	if err := l.kill(sending, draining, w); err != nil {
		return err
	}
	<-sending.Done()
	if !errors.Is(context.Cause(sending), context.DeadlineExceeded) {
		return context.Cause(sending)
	}
	return end()
}

// kill kills the nodes that the options select, each at its time.
func (l *load) kill(sending, draining context.Context, w *window) error {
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
		if err := devnet.Pause(sending, time.Until(w.from.Add(f.after))); err != nil {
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
	if o.Rate > 0 {
		rate = min(rate, o.Rate) // any excess is the backlog of the warm-up
	}
	latency = percentiles(h)
	omission = latency
	if o.Rate == 0 && h.TotalCount() > 0 {
		interval := time.Duration(h.Mean() * float64(time.Microsecond))
		omission = percentiles(corrected(h, interval))
	}
	return rate, latency, omission
}
