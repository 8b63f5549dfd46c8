package gateway

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
)

// lateOvertaking is how long the endorsers of a single sample may answer no later call. If they do so only afterwards,
// they may have recovered from an outage in which the sample's calls were lost.
const lateOvertaking = 5 * time.Second

// watch distinguishes a costly sample from endorsers that hang, by whether they answer later calls.
type watch struct {
	mayRestart  bool
	onOvertaken func()        // called repeatedly while the sample is overtaken
	since       time.Duration // age of the poll when it was first overtaken; 0 before
}

// polling is one poll of a panel. Only the goroutine of panel.poll changes it.
type polling struct {
	ballot     *ballot
	request    *computev1.EndorseRequest
	hedgeDelay time.Duration
	began      time.Time
	replies    chan reply // buffered, so that no sender blocks after the poll has ended

	asked       members
	answered    members // gave a valid answer
	outstanding members // asked, and not yet answered
	replaced    members // so slow that other members were asked in their place
}

// reply is the end of a call to a member.
type reply struct {
	member   int
	response *computev1.EndorseResponse
	excess   time.Duration
	err      error
}

// poll asks as many members as the policy needs, and further ones in place of those that fail, are slow or
// disagree. It returns as soon as every sample is decided, when no further member could decide one, or when its time
// is up.
func (p *panel) poll(ctx context.Context, batch []*Sample, hedgeDelay time.Duration) *ballot {
	parent := ctx
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	request := &computev1.EndorseRequest{Algorithm: p.algorithm[:]}
	for _, s := range batch {
		request.Samples = append(request.Samples,
			&computev1.SignedSample{Header: s.Parsed.Bytes, Signature: s.Signature, RawVector: s.Raw})
	}
	b := &ballot{panel: p, batch: batch}
	q := &polling{ballot: b, request: request, hedgeDelay: hedgeDelay, began: time.Now(),
		replies: make(chan reply, len(p.members))}

	overdue := q.run(ctx)
	b.timing.Took = time.Since(q.began)
	b.timing.Decided = b.decidable(0) == len(batch)
	b.timing.Overdue = overdue && parent.Err() == nil
	b.timing.Workers = p.work.workers()
	if len(b.endorsements) > 0 {
		b.timing.Fuel = b.endorsements[0].meanFuel()
	}
	return b
}

// run asks members until the poll is over, and reports whether it ran out of time.
func (q *polling) run(ctx context.Context) (overdue bool) {
	b, p := q.ballot, q.ballot.panel
	q.ask(ctx, p.booked)
	slow := time.NewTicker(q.hedgeDelay)
	defer slow.Stop()
	var impatient <-chan time.Time
	if p.patience > 0 {
		timer := time.NewTimer(p.patience)
		defer timer.Stop()
		impatient = timer.C
	}

	for b.decidable(0) < len(b.batch) {
		q.ask(ctx, q.needed(q.outstanding&^q.replaced))
		q.ask(ctx, q.needed(q.outstanding)) // some members may help only together with a slow one
		if q.outstanding == 0 {
			break
		}
		select {
		case r := <-q.replies:
			// An endorser gives up a little before the deadline.
			if r.err != nil && time.Since(q.began) >= p.timeout-p.timeout/10 {
				b.failures = append(b.failures, r.err)
				return true
			}
			q.receive(ctx, r)
		case <-slow.C:
			if p.watch == nil {
				q.hedge(ctx, q.outstanding, true)
			} else if q.observe(ctx, p.watch) {
				b.timing.Restart = true
				return true
			}
		case <-impatient:
			// If one member has computed the batch, another is at fault, and hedging replaces it.
			if q.answered == 0 {
				return true
			}
		}
	}
	return false
}

// observe checks on a single sample that takes long, and reports whether its poll should be restarted. It does not ask
// further members in place of working ones, because they would be just as slow.
func (q *polling) observe(ctx context.Context, w *watch) (restart bool) {
	p := q.ballot.panel
	age := time.Since(q.began)
	working := q.outstanding & p.where(func(m member) bool { return p.work.of(m.contact).answered.After(q.began) })
	if q.answered == 0 {
		q.hedge(ctx, q.outstanding&^working, false)
	} else {
		q.hedge(ctx, q.outstanding, age < 2*q.hedgeDelay)
	}

	switch {
	case working == 0 || !p.satisfied(working|q.answered):
	case w.since == 0:
		w.since = age // the calls of endorsers that have just recovered end before the next check
	case w.since > lateOvertaking && w.mayRestart:
		return true
	default:
		q.ballot.timing.Overtaken = true
		w.onOvertaken()
	}
	return false
}

// needed returns the fewest further members with which the expected ones could decide as many samples as possible.
func (q *polling) needed(expected members) members {
	b := q.ballot
	unasked := b.panel.all() &^ q.asked
	most := b.decidable(expected | unasked)
	if b.decidable(expected) == most {
		return 0
	}
	return b.panel.fewest(unasked, func(further members) bool { return b.decidable(expected|further) == most })
}

// ask starts a call to each member in set.
func (q *polling) ask(ctx context.Context, set members) {
	p := q.ballot.panel
	for i, m := range p.members {
		if !set.has(i) {
			continue
		}
		end := func() { p.work.end(m.contact) }
		switch {
		case p.apart:
			m.contact.calls.Add(1)
			end = func() { m.contact.calls.Add(-1) }
		case !p.booked.has(i):
			p.work.begin(m.contact)
		}
		go func() {
			r := q.call(ctx, i)
			end()
			q.replies <- r
		}()
	}
	p.booked &^= set
	q.asked |= set
	q.outstanding |= set
}

// call sends the request to a member, and learns the member's speed from a shared batch.
func (q *polling) call(ctx context.Context, member int) reply {
	p := q.ballot.panel
	c := p.members[member].contact
	began := time.Now()
	response, err := c.Endorse(ctx, q.request)
	took := time.Since(began)

	samples := len(q.request.GetSamples())
	workers := int(min(response.GetWorkers(), record.MaxClaims))
	// The elapsed time bounds the reported one. Otherwise a quick liar could get every batch, and keep it tiny.
	computing := time.Duration(min(response.GetComputingNano(), uint64(took)))
	switch {
	case p.apart:
	case workers == 0 && took >= q.hedgeDelay:
		// The endorser has reported nothing, so the batch may have been too large.
		p.work.learn(c, samples, took, workers)
	case err == nil:
		p.work.learn(c, samples, computing, workers)
	}

	r := reply{member: member, response: response, err: err}
	if err == nil {
		r.excess = p.work.noteAnswer(c,
			answeredCall{began: began, samples: samples, workers: workers, computing: computing, apart: p.apart})
	}
	return r
}

// receive records a member's reply.
func (q *polling) receive(ctx context.Context, r reply) {
	b := q.ballot
	q.outstanding = q.outstanding.without(r.member)
	if r.err == nil {
		r.err = b.take(r.member, r.response)
	}
	if r.err == nil {
		if q.answered == 0 || r.excess < b.timing.Excess {
			b.timing.Excess = r.excess
		}
		q.answered = q.answered.with(r.member)
		return
	}
	if ctx.Err() == nil {
		b.panel.members[r.member].contact.demote()
	}
	b.failures = append(b.failures, r.err)
}

// hedge asks others in place of the slow members that can be replaced.
func (q *polling) hedge(ctx context.Context, slow members, demote bool) {
	for i, m := range q.ballot.panel.members {
		if !slow.has(i) {
			continue
		}
		if demote {
			m.contact.demote()
		}
		if others := q.needed(q.outstanding.without(i) &^ q.replaced); others != 0 {
			q.replaced = q.replaced.with(i)
			q.ask(ctx, others)
		}
	}
}
