package gateway

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/cache"
)

const (
	// defaultStuckAfter is how long a meter may try without progress before it counts as stuck.
	defaultStuckAfter = time.Minute
	// activeFor is how long a meter counts as active after it last had something to deliver.
	activeFor = 5 * time.Minute
	// recountAfter bounds how often all meters are visited, because any caller may ask for the counts.
	recountAfter  = 2 * time.Second
	logStuckEvery = 10 * time.Second
	// maxNamed limits the length of Delivery.Names.
	maxNamed = 10
	// progressKept is the size of one generation of the meters whose progress is tracked.
	progressKept = 1 << 17
)

// Delivery counts the meters that have had something to deliver recently.
type Delivery struct {
	Active int
	Stuck  int      // number of active meters that are stuck
	Names  []string // the first stuck meters in alphabetical order; read only
}

// deliveries finds meters that are connected but deliver nothing. A meter shows that it has something to deliver by
// submitting a sample or by reporting a backlog. It is stuck if it has done so for some time without progress.
// Progress is a receipt for a counter above all earlier ones, or a backlog that shrinks without a refusal. An idle
// meter is therefore never stuck, but a meter that cannot verify its receipts is, because it repeats old counters.
//
// A meter is forgotten once progressKept other meters have tried since its last attempt. A stuck meter keeps trying,
// so it stays. The zero value is ready for use.
type deliveries struct {
	mu      sync.Mutex
	meters  cache.Recent[string, *meterProgress]
	counted time.Time
	count   Delivery
}

// meterProgress is the state of one meter.
type meterProgress struct {
	since, last time.Time // first attempt since the last progress (zero if none), and newest attempt
	counter     uint64    // highest counter that has a receipt
	backlog     uint64    // size of the backlog, as last reported
	refused     bool      // whether the last answer to the meter was a refusal
}

// attempt notes that a meter has something to deliver. The caller holds mu.
func (d *deliveries) attempt(meter string, now time.Time) *meterProgress {
	d.meters.Limit = progressKept
	m, ok := d.meters.Get(meter)
	if !ok {
		m = new(meterProgress)
		d.meters.Put(meter, m)
	}
	if m.since.IsZero() || now.Sub(m.last) > activeFor {
		m.since = now
	}
	m.last = now
	return m
}

// answered notes the answer to a sample: a receipt, or else an error.
func (d *deliveries) answered(meter string, counter uint64, receipt bool, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m, _, ok := d.meters.Peek(meter); ok && receipt && counter < m.counter && m.since.IsZero() {
		return // a later sample overtook this one, and the meter has not tried since
	}
	m := d.attempt(meter, now)
	m.refused = !receipt
	if receipt && counter > m.counter {
		m.counter, m.since = counter, time.Time{}
	}
}

// submitted notes a sample whose answer is pending.
func (d *deliveries) submitted(meter string, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.attempt(meter, now)
}

// reported notes how many samples wait in a meter's outbox.
func (d *deliveries) reported(meter string, backlog uint64, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m, _, ok := d.meters.Peek(meter); ok {
		if (backlog == 0 || backlog < m.backlog) && !m.refused {
			m.since = time.Time{}
		}
		m.backlog = backlog
	}
	if backlog > 0 {
		d.attempt(meter, now).backlog = backlog
	}
}

func (d *deliveries) summary(stuckAfter time.Duration, now time.Time) Delivery {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now.Sub(d.counted) < recountAfter {
		return d.count
	}
	var count Delivery
	for id, m := range d.meters.All() {
		if now.Sub(m.last) > activeFor {
			continue
		}
		count.Active++
		if m.since.IsZero() || m.last.Sub(m.since) < stuckAfter {
			continue
		}
		count.Stuck++
		if at, _ := slices.BinarySearch(count.Names, id); at < maxNamed {
			count.Names = slices.Insert(count.Names[:min(len(count.Names), maxNamed-1)], at, id)
		}
	}
	d.counted, d.count = now, count
	return count
}

// Delivery returns how many meters are active and stuck. The counts may be two seconds old.
func (g *Gateway) Delivery() Delivery {
	return g.deliveries.summary(cmp.Or(g.StuckAfter, defaultStuckAfter), time.Now())
}

// Backlog notes how many samples wait in the outbox of a meter, which the caller has authenticated.
func (g *Gateway) Backlog(meterID string, samples uint64) {
	g.deliveries.reported(meterID, samples, time.Now())
}

// LogStuck logs the first stuck meters whenever they change, until ctx ends.
func (g *Gateway) LogStuck(ctx context.Context) error {
	ticker := time.NewTicker(logStuckEvery)
	defer ticker.Stop()
	var logged []string
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		d := g.Delivery()
		switch {
		case slices.Equal(d.Names, logged):
		case d.Stuck == 0:
			g.log.InfoContext(ctx, "no meter is stuck any more")
		default:
			g.log.WarnContext(ctx, "connected meters are not delivering samples", "stuck", d.Stuck, "active", d.Active,
				"first", strings.Join(d.Names, ", "), "remedy", "docs/operate/incidents.md#a-meter-delivers-nothing")
		}
		logged = d.Names
	}
}
