package gateway

// This file is the path of a batch through the gateway, in the order in which it runs:
//
//	process  is started for each call of the scheduler
//	convene  waits until enough endorsers have room (panel.go); their speed decides the size of a shared batch
//	round    runs the next two steps, and queues the retries
//	endorse  polls the endorsers (poll.go) and groups the samples by the claims that they agree on (ballot.go)
//	submit   sends each group to the ledger and answers its samples
//
// Nothing here writes to disk. After a crash, each meter sends its unanswered samples again from its outbox.

import (
	"context"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/refusal"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/platform/tracing"
	"github.com/lacre-metrology/lacre/services/ingest/internal/schedule"
)

const (
	// maxTries limits the rounds for a sample. A round is repeated if the ledger changed between endorsement and
	// block, or briefly has no leader. The pauses add up to more than an election, which takes up to 2 s.
	maxTries = 12
	// firstBackoff is the pause before the second round. The pause doubles up to maxBackoff, which is short so that a
	// new leader is found quickly.
	firstBackoff = 50 * time.Millisecond
	maxBackoff   = 250 * time.Millisecond
	// roundTimeout limits the duration of a shared batch's round, apart from its wait for slow disks. The meter keeps
	// the samples that get no answer.
	roundTimeout = 30 * time.Second
	// catchUp limits the wait for the follower to reach the height at which a replica answered.
	catchUp = time.Second
	// hedgeDelay is how long an endorser may take before another is also asked.
	hedgeDelay = 2 * time.Second
)

// Answer is the outcome for a sample: a receipt, or an error with a reason.
type Answer struct {
	Sample  digest.Digest // digest that identifies the sample
	Receipt []byte
	Err     error
}

// Sample is a meter's sample in flight. While it is in a call, the goroutine of that call owns these fields.
type Sample struct {
	schedule.Sample

	disputed    bool                 // whether a disagreement about it was reported
	disposition recordv1.Disposition // as last submitted
	span        tracing.Span         // trace span that ends when the sample is answered
	onAnswer    func(Answer)         // called once
}

// process runs one round for a call of the scheduler.
func (g *Gateway) process(call *schedule.Call, work *workload) {
	defer g.drive(func() { g.scheduler.Finish(call, g.diskAllowance()) })
	snapshot, p, limit, err := g.convene(call, work)
	if err == nil {
		defer p.unbook()
	}
	if call.Shared {
		g.drive(func() { g.scheduler.Fill(call, limit) })
	}
	batch := make([]*Sample, len(call.Samples))
	for i, scheduled := range call.Samples {
		batch[i] = sampleOf(scheduled)
	}
	if err != nil || len(batch) == 0 {
		g.retry(batch, err, true)
		return
	}

	p.timeout = call.Timeout
	p.apart = !call.Shared
	if call.Shared {
		p.patience = work.patience(batch, limit)
	} else if len(batch) == 1 {
		overtaken := func() { g.drive(func() { g.scheduler.Overtaken(call) }) }
		p.watch = &watch{mayRestart: call.MayRestart, onOvertaken: overtaken}
	}
	g.round(call, snapshot, p, batch)
}

// convene returns the panel for a call, the snapshot on which the panel is based, and the number of samples that the
// call may have. For a shared call, it waits until endorsers that satisfy the algorithm's policy have room, and books
// them. The number is valid even after an error.
func (g *Gateway) convene(call *schedule.Call, work *workload) (_ *follower.Snapshot, _ *panel, limit int, _ error) {
	for {
		snapshot, err := g.ledger.Snapshot()
		if err != nil {
			return nil, nil, record.MaxClaims, err
		}
		terms, err := state.GetTerms(snapshot, call.Algorithm)
		if err != nil {
			return nil, nil, record.MaxClaims, err
		}
		p, err := newPanel(snapshot, g.networkID, call.Algorithm, terms.Policy, *g.contacts.Load(), work)
		if err != nil || !call.Shared {
			return snapshot, p, record.MaxClaims, err
		}
		if limit, ok := p.book(); ok {
			return snapshot, p, limit, nil
		}
		<-work.freed // a call is in flight, and ends within its timeout
	}
}

// retry queues the samples of an inconclusive round for another, and answers those that have had enough rounds.
// fromSnapshot reports whether the error comes from the certified ledger.
func (g *Gateway) retry(samples []*Sample, why error, fromSnapshot bool) {
	var retry []*Sample
	for _, s := range samples {
		s.Tries++
		switch {
		case fromSnapshot && reason.Of(why) == reason.AlgorithmNotInForce:
			g.answer(s, nil, why)
		case g.drain.working.Err() != nil:
			g.answer(s, nil, stopping())
		case s.Tries == maxTries:
			g.answer(s, nil, withoutDelay(transient(why)))
		default:
			retry = append(retry, s)
		}
	}
	if len(retry) == 0 {
		return
	}

	delay := max(min(firstBackoff<<(retry[0].Tries-1), maxBackoff), min(rpcerror.Delay(why), roundTimeout))
	go func() {
		_ = sleep.For(g.drain.working, delay) // a stopping gateway answers the samples in their next round
		g.drive(func() {
			for _, s := range retry {
				g.scheduler.Retry(&s.Sample)
			}
		})
	}()
}

// transient turns the failure of a whole batch into a transient error. Only a reason given for a specific sample
// may be permanent.
func transient(err error) error {
	switch {
	case err == nil || reason.Of(err) == "":
		return reason.New(reason.NotReady, "endorsement or ledger failed: %v", err)
	case rpcerror.IsPermanent(err):
		return reason.New(reason.NotReady, "%v", err)
	}
	return err
}

// round endorses a batch and submits the result. It answers the samples that are settled, and queues those that may
// succeed in another round.
func (g *Gateway) round(call *schedule.Call, snapshot *follower.Snapshot, p *panel, batch []*Sample) {
	g.counts.batches.Add(1)
	ctx, span := g.traceBatch(g.drain.working, batch)
	endorsing, cancel := context.WithTimeout(ctx, 3*p.timeout) // a group may need a second poll
	defer cancel()
	began := time.Now()
	sets, again, result, why := g.endorse(endorsing, p, batch)

	submitting, cancel := g.withDiskTimeout(ctx, roundTimeout-min(time.Since(began), schedule.CallTimeout))
	defer cancel()
	var overdue []*schedule.Sample
	if result.Overdue {
		for _, s := range again {
			overdue = append(overdue, &s.Sample)
		}
		again = nil
	}
	if call.Shared {
		p.work.notePoll(result)
	}
	var pause time.Duration
	g.drive(func() { pause = g.scheduler.Polled(call, result, overdue) })
	_ = sleep.For(g.drain.working, pause) // as in retry

	for _, set := range sets {
		failed, err := g.submit(submitting, snapshot, p.algorithm, set)
		if len(failed) > 0 {
			again, why = append(again, failed...), err
		}
	}
	span.End(why)
	g.retry(again, why, false)
}

// endorsed is a group of samples whose claims enough endorsers signed together.
type endorsed struct {
	group
	signatures []*recordv1.Endorsement // ascending by node id
}

// endorse collects endorsements for a batch, and answers the samples that the endorsers refuse. The second result
// lists the samples that may succeed in another round. The error is the reason for their failure in this round.
func (g *Gateway) endorse(ctx context.Context, p *panel,
	batch []*Sample) (sets []endorsed, again []*Sample, _ schedule.Poll, why error) {
	asking, span := g.Traces.Below(ctx, "gateway.endorse")
	b := p.poll(asking, batch, g.hedgeDelay)
	span.End(nil)
	for i, s := range batch {
		g.reportDisagreement(b, i)
		o, decided := b.verdict(i)
		switch {
		case !decided:
			again, why = append(again, s), b.shortfall()
		case len(o.claim) == 0:
			g.answer(s, nil, b.refusal(i))
		}
	}
	for _, agreed := range b.agreed() {
		signed := b.signatures(agreed)
		if signed == nil {
			// A member's signature also covers other claims. Ask the agreeing members to endorse only this group.
			second := p.only(agreed.holders).poll(ctx, agreed.samples, g.hedgeDelay)
			if signed = second.signatures(agreed); signed == nil {
				again, why = append(again, agreed.samples...), second.shortfall()
				continue
			}
		}
		sets = append(sets, endorsed{agreed, signed})
	}
	return sets, again, b.timing, why
}

// reportDisagreement records that endorsers disagree on a sample, once for each time that a meter sends it. The
// ledger records identical reports only once.
func (g *Gateway) reportDisagreement(b *ballot, i int) {
	s := b.batch[i]
	if s.disputed || len(b.endorsements) < 2 {
		return
	}
	report := b.disagreement(i, g.networkID, g.nodeID)
	if report == nil {
		return
	}
	s.disputed = true
	g.counts.disagreements.Add(1)
	if err := g.events.Report(report); err != nil {
		g.log.Error("a disagreement between endorsers could not be recorded", "meter", s.Parsed.MeterID, "counter",
			s.Parsed.Counter, "detail", report.GetDetail(), "error", err)
	}
}

// submit submits one endorsed set to the ledger.
func (g *Gateway) submit(ctx context.Context, snapshot *follower.Snapshot, algorithm digest.Digest,
	set endorsed) (again []*Sample, why error) {
	request, err := g.measurements(snapshot, algorithm, set)
	if err != nil {
		return set.samples, err
	}
	quorum := &refusal.Measurements{
		Samples: make([]digest.Digest, len(set.samples)), Height: snapshot.Head().Height,
		Trusted: sync.OnceValue(func() *trust.Bundle { return g.trusted(ctx) }),
		Deliver: func(i int, receipt []byte) { g.answer(set.samples[i], receipt, nil) },
	}
	for i, s := range set.samples {
		quorum.Samples[i] = s.Parsed.Digest
	}
	submitting, span := g.Traces.Below(ctx, "gateway.submit")
	response, err := g.ledger.SubmitChecked(submitting, request, quorum.Check)
	span.End(err)
	lastTry := func(i int) bool { return set.samples[i].Tries == maxTries-1 }
	for replica, samples := range quorum.Contradicted(response, lastTry) {
		g.counts.contradicted.Add(uint64(samples))
		g.log.WarnContext(ctx, "a replica permanently refuses samples and no other replica confirms the refusal: it may "+
			"be faulty", "replica", replica,
			"samples", samples)
	}
	if err != nil {
		for i, s := range set.samples {
			if !quorum.Delivered(i) {
				again = append(again, s)
			}
		}
		return again, err
	}
	_, span = g.Traces.Below(ctx, "gateway.reply")
	defer span.End(nil)
	first := response.GetOutcomes()[0]
	for i, s := range set.samples {
		outcome := response.GetOutcomes()[1+i] // the set comes first
		switch {
		case quorum.Delivered(i):
		case len(outcome.GetReceipt()) > 0: // accepted, or a duplicate
			quorum.Deliver(i, outcome.GetReceipt())
		case retryable(first, outcome):
			if reason.Reason(outcome.GetReason()) == reason.WrongDisposition {
				s.disposition = otherDisposition(s.disposition)
			}
			again, why = append(again, s), refused(outcome)
		default:
			g.answer(s, nil, refused(outcome))
		}
	}
	if len(again) > 0 {
		// The next round must see the state in which the ledger refused the samples.
		ctx, cancel := context.WithTimeout(ctx, catchUp)
		defer cancel()
		_, _ = g.ledger.Wait(ctx, response.GetCertifiedHeight()) // continue even if the follower still lags
	}
	return again, why
}

// measurements builds the submission: the endorsement set, then a measurement
// for each sample in the order of the claims.
func (g *Gateway) measurements(snapshot *follower.Snapshot, algorithm digest.Digest,
	e endorsed) (*ledgerv1.SubmitRequest, error) {
	set := &recordv1.EndorsementSet{NetworkId: g.networkID[:], Algorithm: algorithm[:], Endorsements: e.signatures}
	for _, c := range e.claims {
		set.Claims = append(set.Claims, c.hash[:])
	}
	setRecord, err := record.Encode(&recordv1.Record{Body: &recordv1.Record_EndorsementSet{EndorsementSet: set}})
	if err != nil {
		return nil, err
	}
	approved, err := state.GetAlgorithm(snapshot, algorithm)
	if err != nil {
		return nil, err
	}
	config := snapshot.Config()
	setDigest := record.Digest(setRecord)
	request := &ledgerv1.SubmitRequest{Records: [][]byte{setRecord}}
	for i, s := range e.samples {
		if s.disposition == recordv1.Disposition_DISPOSITION_UNSPECIFIED {
			s.disposition = disposition(s, snapshot)
		}
		b, err := record.Encode(&recordv1.Record{Body: &recordv1.Record_Measurement{Measurement: &recordv1.Measurement{
			Header: s.Parsed.Bytes, Signature: s.Signature, Claim: e.claims[i].claim, ClaimIndex: uint32(i),
			EndorsementSet: setDigest[:], Approval: approved.GetApproval(), Config: config.Digest[:],
			Disposition: s.disposition,
		}}})
		if err != nil {
			return nil, err
		}
		request.Records = append(request.Records, b)
		request.RawVectors = append(request.RawVectors, s.Raw)
	}
	return request, nil
}

// disposition guesses whether a sample is late. The ledger decides by the time of a block that does not exist yet,
// which after an idle period may be much later than the newest block. If the ledger reports a wrong guess, the next
// round uses the other value.
func disposition(s *Sample, snapshot *follower.Snapshot) recordv1.Disposition {
	if snapshot.Head().BlockTimeUnixNano-s.Parsed.CapturedAtUnixNano > snapshot.Config().Message.GetLimits().GetLatenessBoundNano() {
		return recordv1.Disposition_DISPOSITION_LATE
	}
	return recordv1.Disposition_DISPOSITION_ON_TIME
}

func otherDisposition(d recordv1.Disposition) recordv1.Disposition {
	if d == recordv1.Disposition_DISPOSITION_LATE {
		return recordv1.Disposition_DISPOSITION_ON_TIME
	}
	return recordv1.Disposition_DISPOSITION_LATE
}

func refused(outcome *ledgerv1.RecordOutcome) error {
	if outcome.GetReason() == "" {
		return reason.New(reason.NotCertified, "the ledger returned neither a receipt nor a reason")
	}
	return &reason.Error{Reason: reason.Reason(outcome.GetReason()), Detail: outcome.GetDetail()}
}

// retryable reports whether the sample may be valid and only the submitted claims about it are stale or wrong, so
// that another round can help. A measurement whose set was refused carries the set's reason.
func retryable(set, outcome *ledgerv1.RecordOutcome) bool {
	switch why := reason.Reason(outcome.GetReason()); why {
	case reason.StaleConfig, reason.StaleApproval, reason.StaleRegistration, reason.WrongDisposition,
		reason.PolicyNotMet, reason.BadEndorsement, reason.WrongPlace, reason.Duplicate, "":
		return true // a duplicate comes with its receipt, unless something is wrong
	default:
		return !set.GetAccepted() && set.GetReason() == outcome.GetReason()
	}
}

// traceBatch starts the span of one round of a batch. It is the parent of all work done once per batch.
func (g *Gateway) traceBatch(ctx context.Context, batch []*Sample) (context.Context, tracing.Span) {
	if g.Traces == nil {
		return ctx, tracing.Span{}
	}
	spans := make([]tracing.Span, len(batch))
	for i, s := range batch {
		spans[i] = s.span
	}
	return g.Traces.Batch(ctx, "gateway.batch", spans, attribute.Int("lacre.samples", len(batch)))
}
