package gateway

import (
	"slices"
	"sort"
	"time"
)

const (
	// batchShare is the inverse of the part of a batch's limit that one submitter may fill while others are sending.
	// A backlog then makes short batches, and the others' samples wait behind little work.
	batchShare = 8
	// contendedFor is how long a queue counts as shared after samples of two submitters arrived in succession.
	contendedFor = 5 * time.Second
)

// fairQueue holds the samples that wait for a shared batch. They leave in rounds, in each of which a submitter has
// one sample, so a sample waits only for the backlog of its own submitter. The batcher's mutex guards a fairQueue.
type fairQueue struct {
	waiting []*Sample          // ordered by round, then by arrival
	bytes   int                // total size of the waiting samples
	shares  map[string]backlog // has only the submitters with waiting samples
	round   uint64             // round of the sample that left last

	lastSubmitter string
	contended     time.Time // when the submitter last differed from the previous one
}

// backlog is one submitter's waiting samples, which are linked by Sample.next.
type backlog struct {
	oldest, newest *Sample
	samples        int
}

// push queues a sample behind those of its submitter.
func (q *fairQueue) push(s *Sample, now time.Time) {
	if s.submitter != q.lastSubmitter && q.lastSubmitter != "" {
		q.contended = now
	}
	q.lastSubmitter = s.submitter

	own := q.shares[s.submitter]
	s.backlogged = own.samples > 0
	if s.backlogged {
		s.round = own.newest.round + 1
		own.newest.next = s
	} else {
		s.round = q.round + 1
		own.oldest = s
	}
	own.newest = s
	own.samples++
	q.shares[s.submitter] = own

	at := sort.Search(len(q.waiting), func(i int) bool { return q.waiting[i].round > s.round })
	q.waiting = slices.Insert(q.waiting, at, s)
	q.bytes += s.size
}

// pop removes the next batch. It has at least one sample, unless the queue is empty.
func (q *fairQueue) pop(sampleLimit, byteLimit int, now time.Time) (batch []*Sample, bytes int) {
	rounds := uint64(sampleLimit)
	if now.Sub(q.contended) < contendedFor {
		rounds = max(rounds/batchShare, 1)
	}
	n := 0
	for _, s := range q.waiting[:min(len(q.waiting), sampleLimit)] {
		// The rounds are counted from the first that new submitters can join, so that a backlog never excludes them.
		if n > 0 && (bytes+s.size > byteLimit || s.round > q.round+rounds) {
			break
		}
		n++
		bytes += s.size
	}

	batch = slices.Clone(q.waiting[:n])
	q.waiting = slices.Delete(q.waiting, 0, n)
	q.bytes -= bytes
	for _, s := range batch {
		q.round = s.round
		q.unlink(s)
	}
	return batch, bytes
}

// unlink removes the oldest sample from its submitter's backlog.
func (q *fairQueue) unlink(s *Sample) {
	if s.next == nil {
		delete(q.shares, s.submitter)
		return
	}
	own := q.shares[s.submitter]
	own.oldest = s.next
	own.samples--
	q.shares[s.submitter] = own
	s.next = nil
}

// withdraw removes and returns all samples of a submitter.
func (q *fairQueue) withdraw(submitter string) (samples []*Sample) {
	for s := q.shares[submitter].oldest; s != nil; s = q.shares[submitter].oldest {
		samples = append(samples, s)
		q.bytes -= s.size
		q.unlink(s)
	}
	if len(samples) > 0 {
		q.waiting = slices.DeleteFunc(q.waiting, func(s *Sample) bool { return s.submitter == submitter })
	}
	return samples
}
