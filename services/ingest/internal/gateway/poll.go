package gateway

import (
	"context"
	"time"

	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
)

// polling is one poll of a panel. Only the goroutine of panel.poll changes it.
type polling struct {
	ballot     *ballot
	request    *computev1.EndorseRequest
	hedgeDelay time.Duration
	replies    chan reply // buffered, so that no sender blocks after the poll has ended

	asked       members
	outstanding members // asked, and not yet answered
	replaced    members // so slow that other members were asked in their place
}

// reply is the end of a call to a member.
type reply struct {
	member   int
	response *computev1.EndorseResponse
	err      error
}

// poll asks as many members as the policy needs, and further ones in place of those that fail, are slow or
// disagree. It returns as soon as every sample is decided, or when no further member could decide one.
func (p *panel) poll(ctx context.Context, batch []*Sample, hedgeDelay time.Duration) *ballot {
	ctx, cancel := context.WithTimeout(ctx, endorseTimeout)
	defer cancel()
	request := &computev1.EndorseRequest{Algorithm: p.algorithm[:]}
	for _, s := range batch {
		request.Samples = append(request.Samples,
			&computev1.SignedSample{Header: s.Parsed.Bytes, Signature: s.Signature, RawVector: s.Raw})
	}
	b := &ballot{panel: p, batch: batch}
	q := &polling{ballot: b, request: request, hedgeDelay: hedgeDelay, replies: make(chan reply, len(p.members))}
	q.ask(ctx, p.booked)
	slow := time.NewTicker(hedgeDelay)
	defer slow.Stop()
	for b.decidable(0) < len(batch) {
		q.ask(ctx, q.needed(q.outstanding&^q.replaced))
		q.ask(ctx, q.needed(q.outstanding)) // some members may help only together with a slow one
		if q.outstanding == 0 {
			break
		}
		select {
		case r := <-q.replies:
			q.receive(ctx, r)
		case <-slow.C:
			q.hedge(ctx)
		}
	}
	return b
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
		if !p.booked.has(i) {
			p.work.begin(m.contact)
		}
		go func() {
			response, err := q.call(ctx, m.contact)
			p.work.end(m.contact)
			q.replies <- reply{i, response, err}
		}()
	}
	p.booked &^= set
	q.asked |= set
	q.outstanding |= set
}

// call sends the request to an endorser, and learns the endorser's speed from the call.
func (q *polling) call(ctx context.Context, c *contact) (*computev1.EndorseResponse, error) {
	began := time.Now()
	response, err := c.Endorse(ctx, q.request)
	took := time.Since(began)
	work := q.ballot.panel.work
	samples := len(q.request.GetSamples())
	workers := int(min(response.GetWorkers(), maxBatch))
	switch {
	case workers == 0 && took >= q.hedgeDelay:
		work.learn(c, samples, took, workers) // the endorser has reported nothing, so the batch may have been too large
	case err == nil:
		// The elapsed time bounds the reported one. Otherwise a quick liar could get every batch, and keep it tiny.
		computing := min(response.GetComputingNano(), uint64(took))
		work.learn(c, samples, time.Duration(computing), workers)
	}
	return response, err
}

// receive records a member's reply.
func (q *polling) receive(ctx context.Context, r reply) {
	b := q.ballot
	q.outstanding = q.outstanding.without(r.member)
	if r.err == nil {
		r.err = b.take(r.member, r.response)
	}
	if r.err == nil {
		return
	}
	if ctx.Err() == nil {
		b.panel.members[r.member].contact.demote()
	}
	b.failures = append(b.failures, r.err)
}

// hedge demotes the outstanding members, and asks others in place of those that can be replaced.
func (q *polling) hedge(ctx context.Context) {
	slow := q.outstanding
	for i, m := range q.ballot.panel.members {
		if !slow.has(i) {
			continue
		}
		m.contact.demote()
		if others := q.needed(q.outstanding.without(i) &^ q.replaced); others != 0 {
			q.replaced = q.replaced.with(i)
			q.ask(ctx, others)
		}
	}
}
