package gateway

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

// A meter on the busiest lane measures one vehicle per second. After an outage it catches up at meterRate.
const (
	meterRate  = 200 // samples per second
	meterBurst = 400
)

// Source is a submitter that is registered on the ledger: a meter, or a site controller that relays the samples of
// several meters.
type Source struct {
	ID     string
	Relays bool
}

// submitter returns the name under which a sample of the given meter is limited, queued and blamed. A meter can name
// any other in a sample, so only a relay's samples are told apart by their meter.
func (s Source) submitter(meterID string) string {
	if s.Relays {
		return s.ID + "/" + meterID
	}
	return s.ID
}

// limits keeps one meter from monopolising the gateway. Rate limits are per submitter, so an attacker cannot
// exhaust a meter's limit by sending invalid samples in its name. Each meter behind a relay has a separate limit.
//
// A limiter is evicted only after limitersKept others have been used since its own last use. An unused limiter refills
// within two seconds, and is then the same as a new one.
type limits struct {
	mu     sync.Mutex
	meters cache.Recent[string, *rate.Limiter]
}

// limitersKept is the size of one generation of limiters.
const limitersKept = 1 << 16

func newLimits() *limits {
	return &limits{meters: cache.Recent[string, *rate.Limiter]{Limit: limitersKept}}
}

// take counts a sample. If the limit is exceeded, it returns an error with a retry delay.
func (l *limits) take(source Source, meterID string) error {
	key := source.submitter(meterID)
	l.mu.Lock()
	limiter, ok := l.meters.Get(key)
	if !ok {
		limiter = rate.NewLimiter(meterRate, meterBurst)
		l.meters.Put(key, limiter)
	}
	l.mu.Unlock()
	if !limiter.Allow() {
		return rpcserver.Overloaded("samples from "+key, meterBurst/4*time.Second/meterRate)
	}
	return nil
}

const (
	maxHeldBytes = 64 << 20    // memory limit for samples that are waiting or in flight
	minHeldBytes = 4 << 20     // the least that a process with little memory reduces that limit to
	maxDelay     = time.Minute // maximum retry delay for a sample that does not fit
	// queueShare limits one algorithm's waiting samples to this multiple of the unused memory. A burst for a slow
	// algorithm therefore leaves room for the others.
	queueShare = 7
)

// memoryBudget bounds the memory that samples use. Refusing also costs work, and a sample that is resent too early is
// refused again. So each refused sample gets a retry time later than that of the previous one. The retry times are
// spaced at the rate at which samples are answered.
type memoryBudget struct {
	limit int // 0 means maxHeldBytes

	mu        sync.Mutex // guards the rest
	used      int
	took      time.Duration // latency of the last answered sample
	nextRetry time.Time     // retry time of the last refused sample
}

// size returns the number of bytes that samples may use.
func (m *memoryBudget) size() int { return cmp.Or(m.limit, maxHeldBytes) }

// take reserves memory for a sample, or refuses it if the budget is exhausted.
func (m *memoryBudget) take(size int, now time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.used+size > m.size() {
		return m.overloaded(fmt.Sprintf("samples in progress, %d bytes of %d", m.used, m.size()), size, now)
	}
	m.used += size
	return nil
}

// free releases the reservation of a sample that was not accepted.
func (m *memoryBudget) free(size int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.used -= size
}

// release frees the reservation of an answered sample, and records its latency up to maxWait. A longer latency comes
// from an outage, which is over once samples are answered. Retry times based on it would leave the gateway idle.
func (m *memoryBudget) release(size int, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.used, m.took = m.used-size, min(took, maxWait)
}

// refuse is like free for a sample that a full queue rejected, and returns the refusal.
func (m *memoryBudget) refuse(queue string, size int, now time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.used -= size
	return m.overloaded(queue, size, now)
}

// shed returns the refusal for an accepted sample that has waited too long. Answering the sample frees its memory.
func (m *memoryBudget) shed(queue string, size int, now time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.overloaded(queue, size, now)
}

// overloaded returns a refusal with a retry time. By that time, all current samples should have been answered and all
// samples refused earlier should have been retried. The caller holds mu.
func (m *memoryBudget) overloaded(queue string, size int, now time.Time) error {
	if earliest := now.Add(max(m.took, retryDelay)); m.nextRetry.Before(earliest) {
		m.nextRetry = earliest
	}
	// A round can carry a full batch, however few samples are stuck behind a slow one.
	m.nextRetry = m.nextRetry.Add(m.took * time.Duration(size) / time.Duration(max(m.used, size, maxBatchBytes)))
	if latest := now.Add(maxDelay); m.nextRetry.After(latest) {
		m.nextRetry = latest
	}
	return rpcserver.Overloaded(queue, m.nextRetry.Sub(now))
}

// held returns the number of reserved bytes.
func (m *memoryBudget) held() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return int64(m.used)
}
