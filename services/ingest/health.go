package ingest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/platform/follower"
)

const (
	pollInterval        = 3 * time.Second
	firstPollInterval   = 200 * time.Millisecond
	stalledPollInterval = time.Second // poll interval while certification is stalled
	pollTimeout         = 2 * time.Second
	// debouncePolls is how many times in a row a state must be seen before it is logged, so that an endorser's
	// restart goes unreported.
	debouncePolls = 2
	// The relevant approvals are reread after rereadAfterChange if a statement was recorded, and otherwise after
	// rereadInterval. Reading them visits every meter that the follower holds. Since record version 5, these are only
	// the meters that have recently used this gateway.
	rereadAfterChange = 15 * time.Second
	rereadInterval    = time.Minute
)

// endorserHealth monitors the health of the contracted endorsers, even while no meter sends. It reports when a module
// has no spare endorser, and when it has too few. It does not affect which endorsers are asked for a batch.
type endorserHealth struct {
	clock     func() time.Time // decides which approvals are in force; tests override it
	log       *slog.Logger
	ledger    func() (*follower.Snapshot, error)
	endorsers func() []*endorser
	replicas  func() []ledgerv1.LedgerServiceClient
	serve     func(enough, certification bool)
	diskTime  func(perBlock time.Duration) // called after each poll of the replicas; may be nil
	stalled   atomic.Bool                  // at least half of the answering replicas report no certification
	streak    int                          // consecutive polls that disagreed with the current verdict (stalled)
	answered  atomic.Int64                 // replicas that answered the last poll
	enough    bool                         // whether there are enough endorsers, as last passed to serve

	wanted []endorsing.Approval // the relevant approvals, as read from the ledger
	admin  digest.Digest        // administrative digest at the time when the approvals above were read
	read   time.Time
	seen   map[string]*moduleHealth             // keyed by module
	now    atomic.Pointer[[]endorsing.Approval] // nil before the first poll
}

// moduleHealth is what was seen and logged for one module.
type moduleHealth struct {
	// losses is how many endorser failures would leave the policy unmet, capped at 2. streak is the number of
	// consecutive polls that gave this value.
	losses, streak int
	logged         int
	enough         bool // enough endorsers answer, for the purpose of readiness
}

func newEndorserHealth(ledger func() (*follower.Snapshot, error), replicas func() []ledgerv1.LedgerServiceClient,
	endorsers func() []*endorser, serve func(enough, certification bool), log *slog.Logger) *endorserHealth {
	serve(false, false) // not ready until the first poll, whose result applies immediately
	return &endorserHealth{log: log, ledger: ledger, replicas: replicas, endorsers: endorsers, serve: serve,
		clock: time.Now, streak: debouncePolls - 1, seen: make(map[string]*moduleHealth)}
}

func (a *endorserHealth) run(ctx context.Context) error {
	for {
		wait := pollInterval
		if err := a.pollOnce(ctx); err != nil && ctx.Err() == nil {
			a.log.DebugContext(ctx, "endorser health is unknown", "error", err)
		}
		if a.now.Load() == nil {
			wait = firstPollInterval // the ledger is still being read
		} else if a.stalled.Load() {
			wait = stalledPollInterval
		}
		if sleep.For(ctx, wait) != nil {
			return ctx.Err()
		}
	}
}

// pollOnce polls every endorser once, and compares the answers with what the approvals require.
func (a *endorserHealth) pollOnce(ctx context.Context) error {
	snapshot, err := a.ledger()
	if err != nil {
		a.serve(a.enough, false)
		return err
	}
	a.followCertification(ctx)
	a.serve(a.enough, !a.stalled.Load())
	age, changed := time.Since(a.read), snapshot.Head().Admin != a.admin
	if age >= rereadInterval || changed && age >= rereadAfterChange {
		if a.wanted, err = endorsing.Approvals(snapshot.Held(state.PrefixMeter), a.clock()); err != nil {
			return err
		}
		a.admin, a.read = snapshot.Head().Admin, time.Now()
	}
	approvals := slices.Clone(a.wanted)
	held := a.ask(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	approvals = satisfiable(approvals, held)
	for i := range approvals {
		p := &approvals[i]
		for j := range p.Endorsers {
			e := &p.Endorsers[j]
			switch modules := held[e.ID]; {
			case modules == nil:
				e.Standing = endorsing.Silent
			case !modules[p.Algorithm]:
				e.Standing = endorsing.Lacks
			default:
				e.Standing = endorsing.Endorses
			}
		}
		p.Count()
	}
	a.now.Store(&approvals)
	a.report(ctx, approvals)
	return nil
}

// satisfiable returns the approvals whose policy the contracted endorsers could satisfy, each restricted to those
// endorsers. Meters that need another module use another gateway. If no policy can be satisfied, it returns all
// approvals, which are then reported as failing.
func satisfiable(approvals []endorsing.Approval, contracted map[string]map[string]bool) []endorsing.Approval {
	var able []endorsing.Approval
	for i := range approvals {
		p := &approvals[i]
		p.Endorsers = slices.DeleteFunc(slices.Clone(p.Endorsers), func(e endorsing.Endorser) bool {
			_, ok := contracted[e.ID]
			return !ok
		})
		for j := range p.Endorsers {
			p.Endorsers[j].Standing = endorsing.Endorses
		}
		p.Count()
		if p.Losses > 0 {
			able = append(able, *p)
		}
	}
	if len(able) == 0 {
		return approvals
	}
	return able
}

// quorumDiskTime returns the time that the slowest disk of a quorum needs. times has 0 for a replica that has not
// answered. Each of those takes the place of a slow one that the quorum could have done without.
func quorumDiskTime(times []time.Duration, answered int) time.Duration {
	spare := max(tlog.MaxFaulty(len(times))-(len(times)-answered), 0)
	slices.Sort(times)
	return times[len(times)-1-spare]
}

// followCertification asks the replicas whether certification is advancing, and logs changes. If no replica
// answers, certification counts as stalled.
func (a *endorserHealth) followCertification(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var answered, stalled atomic.Int64
	replicas := a.replicas()
	diskTimes := make([]time.Duration, len(replicas))
	for i, replica := range replicas {
		asking.Go(func() {
			status, err := replica.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
			if err != nil {
				return
			}
			answered.Add(1)
			diskTimes[i] = time.Duration(status.GetDiskTimeMillis()) * time.Millisecond
			if status.GetStandsStill() {
				stalled.Add(1)
			}
		})
	}
	asking.Wait()
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	a.answered.Store(answered.Load())
	if a.diskTime != nil && answered.Load() > 0 {
		a.diskTime(quorumDiskTime(diskTimes, int(answered.Load())))
	}
	now := answered.Load() == 0 || stalled.Load() > 0 && 2*stalled.Load() >= answered.Load()
	if now == a.stalled.Load() {
		a.streak = 0
		return
	}
	if a.streak++; now && a.streak < debouncePolls {
		return
	}
	a.streak = 0
	a.stalled.Store(now)
	if now {
		a.log.ErrorContext(ctx, "certification has stalled: samples are queued and meters get no receipts",
			"replicas_that_answer", answered.Load(), "remedy", "run lacre status for the cause and remedy")
	} else {
		a.log.InfoContext(ctx, "certification has resumed")
	}
}

// ask returns the modules that each endorser holds, keyed by node ID. The value is nil for an endorser that does not
// answer.
func (a *endorserHealth) ask(ctx context.Context) map[string]map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	endorsers := a.endorsers()
	answers := make([]map[string]bool, len(endorsers))
	var asking sync.WaitGroup
	for i, e := range endorsers {
		asking.Go(func() {
			response, err := e.client.ListAlgorithms(ctx, &computev1.ListAlgorithmsRequest{})
			if err != nil {
				return
			}
			answers[i] = make(map[string]bool)
			for _, m := range response.GetAlgorithms() {
				if id, err := digest.FromBytes(m.GetAlgorithm()); err == nil {
					answers[i][id.String()] = true
				}
			}
		})
	}
	asking.Wait()
	held := make(map[string]map[string]bool)
	for i, e := range endorsers {
		held[e.NodeID()] = answers[i]
	}
	return held
}

// report logs the changes that have persisted, and calls a.serve to report whether at least one module in force can be
// endorsed. A module that is not installed yet does not stop the meters that use other modules.
func (a *endorserHealth) report(ctx context.Context, approvals []endorsing.Approval) {
	inForce, able := 0, 0
	for _, p := range approvals {
		if p.Standing != state.InForce {
			continue // its standing does not depend on endorsers
		}
		o := a.seen[p.Algorithm]
		if o == nil {
			o = &moduleHealth{losses: 2, logged: 2, enough: p.Losses > 0}
			a.seen[p.Algorithm] = o
		}
		if losses := min(p.Losses, 2); losses != o.losses {
			o.losses, o.streak = losses, 0
		}
		o.streak++
		if o.streak >= debouncePolls && o.logged != o.losses {
			o.logged = o.losses
			a.logChange(ctx, &p)
		}
		if o.losses > 0 || o.streak >= debouncePolls {
			o.enough = o.losses > 0
		}
		if inForce++; o.enough {
			able++
		}
	}
	a.enough = inForce == 0 || able > 0
	a.serve(a.enough, !a.stalled.Load())
}

func (a *endorserHealth) logChange(ctx context.Context, p *endorsing.Approval) {
	about := []any{"module", p.Module, "policy", p.Policy, "endorsing", strings.Join(p.Endorsing(), ", "), "missing",
		strings.Join(p.Missing(), ", ")}
	switch p.Losses {
	case 0:
		a.log.ErrorContext(ctx, "too few endorsers respond: samples are queued and meters get no receipts", about...)
	case 1:
		a.log.WarnContext(ctx, "no spare endorser is left: one more failure will stall samples", about...)
	default:
		a.log.InfoContext(ctx, "spare endorsers are available again", about...)
	}
}

// why returns the reasons why samples are waiting, for the operator.
func (a *endorserHealth) why() []string {
	var list []string
	if a.stalled.Load() {
		list = append(list, "nothing is certified: too few replicas answer or sign")
	}
	approvals := a.now.Load()
	if approvals == nil {
		return list
	}
	for _, p := range *approvals {
		if p.Standing == state.InForce && p.Losses == 0 {
			list = append(list, fmt.Sprintf("too few endorsers for %s, which requires %s: %s", p.Module, p.Policy,
				strings.Join(append(p.Missing(), "no other endorser is in this gateway's configuration"), ", ")))
		}
	}
	return list
}

// each calls the callback for each approval in force, for metrics.
func (a *endorserHealth) each(emit func(p *endorsing.Approval)) {
	if approvals := a.now.Load(); approvals != nil {
		for i := range *approvals {
			if p := &(*approvals)[i]; p.Standing == state.InForce {
				emit(p)
			}
		}
	}
}
