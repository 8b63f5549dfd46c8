package schedule

import (
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lacre-metrology/lacre/core/cache"
)

const (
	// restrainedFor is how long a submitter counts as restrained after the last occasion.
	restrainedFor = time.Minute
	// relogAfter is how often the log repeats that a submitter is restrained for the same cause.
	relogAfter = 10 * time.Minute
	// submittersKept is the size of one generation of the submitters that are restrained, or were vetted.
	submittersKept = 1 << 12
	// The log names at most restraintLogBurst submitters at once, and then one a second.
	restraintLogBurst = 20
)

// Restraints records the submitters that the gateway holds back for the sake of the others, and names them in the
// log. It is safe for concurrent use.
type Restraints struct {
	log      *slog.Logger
	logLimit *rate.Limiter

	mu         sync.Mutex
	submitters cache.Recent[string, *restraint] // guarded by mu
}

// restraint is the state of one submitter.
type restraint struct {
	last   time.Time
	logged map[string]time.Time // by cause
}

func newRestraints(log *slog.Logger) *Restraints {
	return &Restraints{
		log:        log,
		logLimit:   rate.NewLimiter(1, restraintLogBurst),
		submitters: cache.Recent[string, *restraint]{Limit: submittersKept},
	}
}

// Note records that a submitter was held back. cause is one of a few fixed texts for the log.
func (r *Restraints) Note(submitter, cause string, now time.Time) {
	r.mu.Lock()
	entry, ok := r.submitters.Get(submitter)
	if !ok {
		entry = &restraint{logged: make(map[string]time.Time)}
		r.submitters.Put(submitter, entry)
	}
	entry.last = now
	due := now.Sub(entry.logged[cause]) >= relogAfter && r.logLimit.AllowN(now, 1)
	if due {
		entry.logged[cause] = now
	}
	r.mu.Unlock()

	if due {
		r.log.Warn("a meter is held back so that it does not delay others", "meter", submitter,
			"cause", cause, "remedy", "docs/operate/incidents.md#a-meter-is-held-back")
	}
}

// has reports whether a submitter was held back recently.
func (r *Restraints) has(submitter string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry, _, ok := r.submitters.Peek(submitter)
	return ok && now.Sub(entry.last) < restrainedFor
}

// Count returns the number of submitters that were held back recently.
func (r *Restraints) Count(now time.Time) (submitters int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, entry := range r.submitters.All() {
		if now.Sub(entry.last) < restrainedFor {
			submitters++
		}
	}
	return submitters
}
