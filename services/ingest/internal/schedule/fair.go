package schedule

import (
	"slices"
	"sort"
	"time"
)

// batchShare is the inverse of the part of a batch's limit that one submitter may fill while others are sending. A
// backlog then makes short batches, and the others' samples wait behind little work.
const batchShare = 8

// fairQueue holds the samples that wait for a shared batch. They leave in rounds, in each of which a submitter has
// one sample, so a sample waits only for the backlog of its own submitter.
type fairQueue struct {
	waiting  []*Sample          // ordered by round, then by arrival
	bytes    int                // total size of the waiting samples
	backlogs map[string]backlog // has only the submitters with waiting samples
	round    uint64             // round of the sample that left last

	lastSubmitter string
	contended     time.Time // when the submitter last differed from the previous one
}

// backlog is one submitter's waiting samples, which are linked by turn.next.
type backlog struct {
	oldest, newest *Sample
	samples        int
}

// turn is a sample's place in a fairQueue.
type turn struct {
	round      uint64
	next       *Sample // its submitter's next sample
	backlogged bool    // whether it was queued behind another sample of its submitter
}

// push queues a sample behind those of its submitter, and returns the size of that submitter's backlog.
func (q *fairQueue) push(s *Sample, now time.Time) (samples int) {
	if s.Submitter != q.lastSubmitter && q.lastSubmitter != "" {
		q.contended = now
	}
	q.lastSubmitter = s.Submitter

	own := q.backlogs[s.Submitter]
	s.turn.backlogged = own.samples > 0
	if s.turn.backlogged {
		s.turn.round = own.newest.turn.round + 1
		own.newest.turn.next = s
	} else {
		s.turn.round = q.round + 1
		own.oldest = s
	}
	own.newest = s
	own.samples++
	q.backlogs[s.Submitter] = own

	at := sort.Search(len(q.waiting), func(i int) bool { return q.waiting[i].turn.round > s.turn.round })
	q.waiting = slices.Insert(q.waiting, at, s)
	q.bytes += s.Size
	return own.samples
}

// pop removes the next batch. It has at least one sample, unless the queue is empty.
func (q *fairQueue) pop(sampleLimit, byteLimit int, now time.Time) (batch []*Sample, bytes int) {
	rounds := uint64(sampleLimit)
	if now.Sub(q.contended) < maxWait {
		rounds = max(rounds/batchShare, 1)
	}
	n := 0
	for _, s := range q.waiting[:min(len(q.waiting), sampleLimit)] {
		// The rounds are counted from the first that new submitters can join, so that a backlog never excludes them.
		if n > 0 && (bytes+s.Size > byteLimit || s.turn.round > q.round+rounds) {
			break
		}
		n++
		bytes += s.Size
	}

	batch = slices.Clone(q.waiting[:n])
	q.waiting = slices.Delete(q.waiting, 0, n)
	q.bytes -= bytes
	for _, s := range batch {
		q.round = s.turn.round
		q.unlink(s)
	}
	return batch, bytes
}

// unlink removes the oldest sample from its submitter's backlog.
func (q *fairQueue) unlink(s *Sample) {
	if s.turn.next == nil {
		delete(q.backlogs, s.Submitter)
		return
	}
	own := q.backlogs[s.Submitter]
	own.oldest = s.turn.next
	own.samples--
	q.backlogs[s.Submitter] = own
	s.turn.next = nil
}

// withdraw removes and returns all samples of a submitter.
func (q *fairQueue) withdraw(submitter string) (samples []*Sample) {
	for s := q.backlogs[submitter].oldest; s != nil; s = q.backlogs[submitter].oldest {
		samples = append(samples, s)
		q.bytes -= s.Size
		q.unlink(s)
	}
	if len(samples) > 0 {
		q.waiting = slices.DeleteFunc(q.waiting, func(s *Sample) bool { return s.Submitter == submitter })
	}
	return samples
}
