package propose

import (
	"context"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/internal/node/pace"
)

// pacer decides how long a proposal stays open for more submissions (ADR 30). It belongs to the goroutine of Run.
//
// A caller that is the cutter's only user and waits for each answer is never delayed, because no other caller could
// share its block. Every other small submission takes a token, and proposals are held while the bucket is empty.
type pacer struct {
	bucket pace.Bucket

	caller    string    // caller that made the previous submission
	last      time.Time // when the last proposal that was not only statements was cut
	lastSmall bool      // the previous proposal had fewer than pace.Many records
	sets      [3]int    // endorsement sets that arrived for each of the three previous proposals

	open draft
}

// draft describes the open proposal.
type draft struct {
	since      time.Time // when its first submission was taken
	records    int
	statements int
	sets       int  // endorsement sets that arrived for this proposal
	lateSets   int  // endorsement sets that just missed the previous proposal
	urgent     bool // whether the proposal has a statement or a large submission
}

// add records that a caller's submissions have joined the open proposal. inFlight reports whether an earlier proposal
// is pending.
func (p *pacer) add(caller string, submissions []*replicav1.Submission, inFlight bool, now time.Time) {
	d := &p.open
	overlaps := d.records > 0 || inFlight && p.lastSmall
	if d.records == 0 {
		d.since = now
	}
	for _, s := range submissions {
		records := s.GetRecords()
		if len(records) == 0 {
			continue
		}
		d.records += len(records)
		kind := record.Kind(records[0])
		switch {
		case kind != record.KindEndorsementSet:
		case now.Sub(p.last) < p.bucket.Interval/4:
			// Counting this late set normally would cut the proposal before the same gateway's next set arrives, and
			// that would repeat in every interval.
			d.lateSets++
			p.sets[2]++
		default:
			d.sets++
		}
		switch {
		case kind == record.KindStatement:
			d.statements++
			d.urgent = true
			continue
		case len(records) >= pace.Many:
			d.urgent = true
		case overlaps, caller != p.caller, kind == record.KindHeartbeat: // a gateway relays heartbeats one by one
			p.bucket.Take(now)
		}
		p.caller = caller
	}
}

// hold returns how much longer the open proposal waits for submissions. The result is 0 or less if the proposal is
// due.
//
// Gateways submit once per interval, all at about the same moment. A proposal that has their usual number of
// endorsement sets is due three quarters of an interval after the previous one, so gateways that are in step do not
// wait twice. Any other proposal waits for the missing sets, for a quarter of an interval after they were due.
func (p *pacer) hold(now time.Time) time.Duration {
	d, interval := &p.open, p.bucket.Interval
	earliest, usual := p.last.Add(interval-interval/4), p.usualSets()
	switch {
	case d.urgent, !p.bucket.Empty(now):
		return 0
	case now.Before(earliest) && d.records >= pace.Many && d.sets+d.lateSets >= usual:
		return 0 // the gateways submit faster than their pace, and together they have enough
	case d.sets >= usual:
		return earliest.Sub(now)
	default:
		return max(p.last.Add(interval).Sub(now), d.since.Sub(now)) + interval/4
	}
}

// usualSets returns the median of the recent counts, which one late gateway does not change.
func (p *pacer) usualSets() int {
	sorted := p.sets
	slices.Sort(sorted[:])
	return sorted[1]
}

// cut closes the open proposal. A proposal with only statements does not change the schedule for measurements.
func (p *pacer) cut(now time.Time) {
	if p.open.records > p.open.statements {
		p.last, p.sets = now, [3]int{p.sets[1], p.sets[2], p.open.sets}
	}
	p.lastSmall, p.open = p.open.records < pace.Many, draft{}
}

// Pace limits a busy cutter to about one proposal per interval; 0, the initial value, means no limit. The callback
// returns the name of the sender of a submission, given the context of Submit. Call Pace before Run and Submit.
func (c *Cutter) Pace(interval time.Duration, caller func(context.Context) string) {
	c.pacer.bucket.Interval, c.caller = interval, caller
}

// next returns the next queued item. It waits for one while the pacer holds the open proposal, and returns nil when the
// proposal is due.
func (c *Cutter) next(ctx context.Context) *item {
	select {
	case it := <-c.queue:
		return it
	default:
	}
	hold := c.pacer.hold(time.Now())
	if hold <= 0 || !c.order.Accepts() {
		return nil
	}
	select {
	case it := <-c.queue:
		return it
	case <-time.After(hold):
	case <-ctx.Done():
	}
	return nil
}

// count notifies the pacer that an item joined the open proposal.
func (c *Cutter) count(it *item) {
	c.mu.Lock()
	inFlight := c.inFlight > 0
	c.mu.Unlock()
	c.pacer.add(it.caller, it.submissions, inFlight, time.Now())
}
