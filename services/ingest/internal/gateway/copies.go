package gateway

import (
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

const (
	// maxCopies is the number of copies of one sample that a submitter may have waiting.
	maxCopies = 32
	// keepReceipt is how long the receipt of a slow sample is kept. A meter that got PENDING pauses for up to 30 s
	// before it sends again, and the receipt may arrive during that pause.
	keepReceipt = 2 * time.Minute
	// outcomesKept is the size of one generation of outcomes.
	outcomesKept = 1 << 10
)

// sampleKey is the same for two samples only if they have the same header, signature and raw vector. The header names
// the digest of the raw vector, which admit has checked.
type sampleKey struct {
	header    digest.Digest
	signature [signature.Size]byte
}

// outcome records the answer to a slow sample, for copies that arrive later.
type outcome struct {
	receipt  []byte    // nil if the sample exceeded timeLimit
	until    time.Time // until then, a copy is answered without computing
	overruns int       // see Sample.overruns
}

// answer returns the answer to a copy that arrives before o.until.
func (o outcome) answer(now time.Time) Answer {
	if o.receipt != nil {
		return Answer{Receipt: o.receipt}
	}
	pause := o.until.Sub(now)
	err := reason.New(reason.NotReady, "the endorsers did not compute the sample within %s; the gateway will try "+
		"again if it is sent after %s", timeLimit, pause.Round(time.Second))
	return Answer{Err: rpcerror.With(err, rpcerror.RetryAfter(pause))}
}

// openSamples finds the samples of which a new one is a copy. The gateway's mutex guards it.
type openSamples struct {
	originals map[sampleKey]*Sample // the samples that are waiting or in flight
	heldBy    map[string]int        // size of each submitter's unanswered samples and copies
	outcomes  cache.Recent[sampleKey, outcome]
}

func newOpenSamples() openSamples {
	return openSamples{
		originals: make(map[sampleKey]*Sample),
		heldBy:    make(map[string]int),
		outcomes:  cache.Recent[sampleKey, outcome]{Limit: outcomesKept},
	}
}

// original returns the sample whose answer s can share, or nil. A copy does not wait behind the backlog of another
// submitter, which could otherwise delay a meter's sample by submitting it first. The caller holds mu.
func (g *Gateway) original(s *Sample, now time.Time) *Sample {
	original := g.open.originals[s.key]
	if original == nil || original.submitter == s.submitter || original.departed.Load() {
		return original
	}
	if g.restraints.has(original.submitter, now) {
		return nil
	}
	return original
}

// join accepts s as a copy that gets the answer of original. The caller holds mu.
func (g *Gateway) join(s, original *Sample) error {
	waiting := 0
	for _, other := range original.copies {
		if other.submitter == s.submitter {
			waiting++
		}
	}
	if waiting >= maxCopies {
		g.budget.free(s.size)
		return rpcserver.Overloaded(fmt.Sprintf("%d copies of the sample are waiting for its answer", waiting), 0)
	}

	g.budget.free(s.size - overhead)
	s.size = overhead
	s.Raw = nil
	if err := g.accept(s); err != nil {
		return err
	}
	original.copies = append(original.copies, s)
	return nil
}

// answerCopies closes a sample that is being answered, and gives its copies the same answer.
func (g *Gateway) answerCopies(s *Sample, a Answer, now time.Time) {
	g.mu.Lock()
	if g.open.heldBy[s.submitter] -= s.size; g.open.heldBy[s.submitter] == 0 {
		delete(g.open.heldBy, s.submitter)
	}
	if g.open.originals[s.key] == s {
		delete(g.open.originals, s.key)
		if a.Err == nil && now.Sub(s.accepted) >= endorseTimeout {
			g.open.outcomes.Put(s.key, outcome{receipt: a.Receipt, until: now.Add(keepReceipt)})
		}
	}
	copies := s.copies
	g.mu.Unlock()

	for _, c := range copies {
		c.answer(a)
	}
}
