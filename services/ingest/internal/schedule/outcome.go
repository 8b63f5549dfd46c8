package schedule

// This file follows a sample from its batch (schedule.go) to its answer, or back into a queue.

import (
	"fmt"
	"time"
)

const (
	// costlyBatch is the excess from which a shared batch is costly. It is above the 100 ms for which an endorser may
	// wait for its interpreter.
	costlyBatch = 150 * time.Millisecond
	// maxSuspects is the largest costly batch whose submitters are probed. Probing a larger one would cost more than
	// the batch did.
	maxSuspects = 256
	// probePause is the time in which the endorsers can end the abandoned runs of a probe.
	probePause = 2 * time.Second

	// A sample that exceeds timeLimit is not computed again for firstDeferral. That time doubles with each overrun, up
	// to maxDeferral. If the endorsers answered no other call, they may have hung, and outageDeferral applies.
	firstDeferral  = 10 * time.Minute
	maxDeferral    = 6 * time.Hour
	outageDeferral = time.Minute
	// keepReceipt is how long the receipt of a slow sample is kept. A meter that got PENDING pauses for up to 30 s
	// before it sends again, and the receipt may arrive during that pause.
	keepReceipt = 2 * time.Minute
	// pastAnswersKept is the size of one generation of past answers.
	pastAnswersKept = 1 << 10
)

// Poll describes how the poll of a call's endorsers ended.
type Poll struct {
	Took      time.Duration
	Decided   bool          // whether every sample was decided
	Overdue   bool          // whether the poll ran out of time instead
	Restart   bool          // whether it is overdue because its calls may have been lost in an outage
	Overtaken bool          // whether the endorsers answered later calls while they computed this one
	Excess    time.Duration // the least time by which an endorser exceeded CostlyFactor times its usual computing
	Fuel      float64       // the mean fuel of the samples, as the first answer claims it
	Workers   int           // samples that all endorsers together compute at once
}

// Polled reports how a call's poll ended. The scheduler takes back overdue, which are the undecided samples of an
// overdue poll. The caller must wait for the returned time before it calls Finish.
func (s *Scheduler) Polled(call *Call, poll Poll, overdue []*Sample) (pause time.Duration) {
	now := s.now()
	q := call.queue
	call.leaveEndorsers()
	q.endorsers.note(poll, call.Shared, now)
	if call.Shared {
		q.suspectSubmitters(call, poll, overdue, now)
		return 0
	}

	first := call.Samples[0]
	if q.judge(call, poll, now) {
		s.blame(first.Submitter, now)
	}
	switch {
	case poll.Decided && first.suspicion != cleared:
		for _, sample := range call.Samples {
			sample.suspicion = cleared
		}
		q.releaseLane(call, now) // the submitter's other samples need not wait for the ledger
	case !poll.Overdue:
	case len(call.Samples) > 1:
		q.isolate(overdue, alone, now)
	case poll.Restart:
		q.isolate(overdue, restarted, now)
	case call.Timeout == timeLimit:
		s.deferSample(first, poll.Overtaken, now)
	default:
		q.isolate(overdue, suspect, now)
		return probePause
	}
	return 0
}

// Overtaken reports that the endorsers are answering later calls while they compute the only sample of a lane's call.
func (s *Scheduler) Overtaken(call *Call) {
	// Until then, the endorsers may be fetching the meter's registration.
	if now := s.now(); now.Sub(call.began) > probeLimit {
		s.blame(call.Samples[0].Submitter, now)
	}
}

func (s *Scheduler) blame(submitter string, now time.Time) {
	s.Restraints.Note(submitter, "its samples are slow to compute", now)
}

// leaveEndorsers frees the call's room at the endorsers. Further calls do nothing.
func (c *Call) leaveEndorsers() {
	if c.room != nil {
		*c.room--
		c.room = nil
	}
}

// suspectSubmitters opens lanes after a shared batch that was overdue or costly, to find out whose samples are costly.
func (q *queue) suspectSubmitters(call *Call, poll Poll, overdue []*Sample, now time.Time) {
	switch {
	case poll.Overdue:
		q.isolate(overdue, suspect, now)
	case poll.Decided && poll.Excess >= costlyBatch && len(call.Samples) <= maxSuspects:
		q.dropExpiredLanes(now)
		for _, sample := range call.Samples {
			q.openLane(sample.Submitter, now)
		}
	}
}

// isolate moves samples to their submitters' lanes, under at least the given suspicion.
func (q *queue) isolate(samples []*Sample, least suspicion, now time.Time) {
	q.dropExpiredLanes(now)
	for _, sample := range samples {
		sample.suspicion = max(sample.suspicion, least)
		q.add(sample, now)
	}
}

// deferSample answers a sample that exceeded timeLimit, and refuses its copies for a while. overtaken reports whether
// the endorsers answered other calls meanwhile.
func (s *Scheduler) deferSample(sample *Sample, overtaken bool, now time.Time) {
	past, _ := s.past.Get(sample.key())
	pause := outageDeferral
	why := "the endorsers answered no other call meanwhile, so either they hang or the sample is too costly"
	if overtaken {
		past.deferral = min(max(2*past.deferral, firstDeferral), maxDeferral)
		pause = past.deferral
		why = "the sample is too costly: the endorsers answered other calls meanwhile"
	}
	s.log.Warn("a sample was not computed within the time limit, and stays in its meter's outbox",
		"meter", sample.Submitter, "counter", sample.Parsed.Counter, "sample", sample.Parsed.Digest,
		"limit", timeLimit, "cause", why, "retry_after", pause,
		"remedy", "docs/operate/incidents.md#a-meter-is-held-back")

	deferred := pastAnswer{until: now.Add(pause), deferral: past.deferral}
	s.past.Put(sample.key(), deferred)
	s.Answer(sample, nil, deferred.err(now))
}

// Retry queues a sample again after an inconclusive round.
func (s *Scheduler) Retry(sample *Sample) { sample.queue.add(sample, s.now()) }

// Finish reports the end of a call. diskAllowance is the part of its duration that slow disks explain.
func (s *Scheduler) Finish(call *Call, diskAllowance time.Duration) {
	now := s.now()
	q := call.queue
	call.leaveEndorsers()
	if call.Shared {
		q.pipeline.leave(call, now.Sub(call.began)-diskAllowance)
		return
	}
	q.laneCalls--
	q.releaseLane(call, now)
}

// Answer is the outcome for a sample: a receipt, or an error.
type Answer struct {
	Sample  *Sample
	Receipt []byte
	Err     error         // the caller's error, a *Full or a *Deferred
	Took    time.Duration // time since the sample was accepted
}

// Answer settles a sample and its copies with a receipt or an error. Further calls for the sample do nothing.
func (s *Scheduler) Answer(sample *Sample, receipt []byte, err error) {
	if sample.answered {
		return
	}
	now := s.now()
	took := now.Sub(sample.accepted)
	sample.answered = true
	s.budget.release(sample)
	s.answers = append(s.answers, Answer{Sample: sample, Receipt: receipt, Err: err, Took: took})

	if q := sample.queue; q != nil {
		q.pacer.noteAnswer(sample.Parsed.MeterID, now)
		if q.lanes[sample.Submitter] == nil { // a lane's latency says nothing about the shared queue
			s.budget.noteLatency(took)
		}
	}
	if key := sample.key(); s.originals[key] == sample {
		delete(s.originals, key)
		if err == nil && took >= CallTimeout {
			s.past.Put(key, pastAnswer{receipt: receipt, until: now.Add(keepReceipt)})
		}
	}
	for _, copied := range sample.copies {
		s.Answer(copied, receipt, err)
	}
}

// pastAnswer records the answer to a slow sample, for copies that arrive later.
type pastAnswer struct {
	receipt  []byte        // nil if the sample exceeded timeLimit
	until    time.Time     // until then, a copy is answered without computing
	deferral time.Duration // its last deferral while the endorsers worked
}

// err returns the error for a copy that arrives before a.until, or nil if there is a receipt.
func (a pastAnswer) err(now time.Time) error {
	if a.receipt != nil {
		return nil
	}
	return &Deferred{RetryAfter: a.until.Sub(now)}
}

// Deferred is the error for a sample that the endorsers did not compute within the time limit.
type Deferred struct {
	RetryAfter time.Duration
}

func (d *Deferred) Error() string {
	return fmt.Sprintf("the endorsers did not compute the sample within %s; the gateway will try again if it is sent "+
		"after %s", timeLimit, d.RetryAfter.Round(time.Second))
}

// Load returns the number of samples that wait for a batch, the number of calls that have samples and are not
// finished, and the memory of all unanswered samples.
func (s *Scheduler) Load() (waiting, calls, bytes int) {
	for _, q := range s.queues {
		waiting += len(q.shared.waiting)
		for _, l := range q.lanes {
			waiting += len(l.waiting)
		}
		calls += q.pipeline.batches + q.laneCalls
	}
	return waiting, calls, s.budget.used
}
