package gateway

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
	// restraintsKept is the size of one generation of restraints.
	restraintsKept = 1 << 12
	// The log names at most restraintLogBurst submitters at once, and then one a second.
	restraintLogBurst = 20
)

// cause is a reason to restrain a submitter.
type cause int

const (
	tooFast cause = iota
	overShare
	costly
	datedAhead
)

var causeTexts = [...]string{
	tooFast:    "it exceeds its rate limit",
	overShare:  "its backlog exceeds its share of the queue",
	costly:     "its samples are slow to compute",
	datedAhead: "its samples are dated in the future",
}

// restraints records the submitters that the gateway holds back for the sake of the others, and names them in the
// log. It is safe for concurrent use.
type restraints struct {
	log      *slog.Logger
	logLimit *rate.Limiter

	mu         sync.Mutex
	submitters cache.Recent[string, *restraint] // guarded by mu
}

// restraint is the state of one submitter.
type restraint struct {
	last   time.Time
	logged [len(causeTexts)]time.Time
}

func newRestraints(log *slog.Logger) *restraints {
	return &restraints{
		log:        log,
		logLimit:   rate.NewLimiter(1, restraintLogBurst),
		submitters: cache.Recent[string, *restraint]{Limit: restraintsKept},
	}
}

// note records that a submitter was held back.
func (r *restraints) note(submitter string, why cause, now time.Time) {
	r.mu.Lock()
	entry, ok := r.submitters.Get(submitter)
	if !ok {
		entry = new(restraint)
		r.submitters.Put(submitter, entry)
	}
	entry.last = now
	due := now.Sub(entry.logged[why]) >= relogAfter && r.logLimit.AllowN(now, 1)
	if due {
		entry.logged[why] = now
	}
	r.mu.Unlock()

	if due {
		r.log.Warn("a meter is held back so that it does not delay others", "meter", submitter,
			"cause", causeTexts[why], "remedy", "docs/operate/incidents.md#a-meter-is-held-back")
	}
}

// has reports whether a submitter was held back recently.
func (r *restraints) has(submitter string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry, _, ok := r.submitters.Peek(submitter)
	return ok && now.Sub(entry.last) < restrainedFor
}

// count returns the number of submitters that were held back recently.
func (r *restraints) count(now time.Time) (submitters int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, entry := range r.submitters.All() {
		if now.Sub(entry.last) < restrainedFor {
			submitters++
		}
	}
	return submitters
}

// HeldBack returns the number of meters that were held back in the last minute so that they do not delay others.
func (g *Gateway) HeldBack() int { return g.restraints.count(time.Now()) }
