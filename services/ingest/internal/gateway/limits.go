package gateway

import (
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
