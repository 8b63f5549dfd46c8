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
	computev1 "github.com/lacre-metrology/lacre/gen/lacre/compute/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/endorsing"
	"github.com/lacre-metrology/lacre/platform/follower"
)

const (
	attendEvery   = 3 * time.Second
	attendFirst   = 200 * time.Millisecond
	attendTimeout = 2 * time.Second
	// attendTwice is how often something must be seen before it is said: an endorser that restarts is no news.
	attendTwice = 2
	// The approvals that count are read again this long after a statement, or after the last time. That visits every
	// meter that the snapshot holds: from record version 5, those that have used this gateway.
	rereadChanged = 15 * time.Second
	rereadAnyway  = time.Minute
)

// attendance knows which of the contracted endorsers answer, also while no meter sends, and tells when there is none
// to spare for a module, and when there are too few. Who is asked for a batch does not depend on it.
type attendance struct {
	log       *slog.Logger
	ledger    func() (*follower.Snapshot, error)
	endorsers func() []*endorser
	replicas  func() []ledgerv1.LedgerServiceClient
	serve     func(enough, certification bool)
	still     atomic.Bool // nothing is certified, as half of the replicas say that answer
	times     int         // how often the opposite was heard in a row

	wanted []endorsing.Approval // as the ledger has them
	admin  digest.Digest        // of the records when they were read
	read   time.Time
	seen   map[string]*observed                 // by module
	now    atomic.Pointer[[]endorsing.Approval] // nil before the first look
}

// observed is what was seen and said of one module.
type observed struct {
	losses, times int // endorsers that may fail at most 2, and how often that was seen in a row
	said          int
	enough        bool // endorsers answer, as far as readiness goes
}

func newAttendance(ledger func() (*follower.Snapshot, error), replicas func() []ledgerv1.LedgerServiceClient,
	endorsers func() []*endorser, serve func(enough, certification bool), log *slog.Logger) *attendance {
	serve(false, false) // until the first look, whose answer counts at once
	return &attendance{log: log, ledger: ledger, replicas: replicas, endorsers: endorsers, serve: serve,
		times: attendTwice - 1, seen: make(map[string]*observed)}
}

func (a *attendance) run(ctx context.Context) error {
	for {
		wait := attendEvery
		if err := a.look(ctx); err != nil && ctx.Err() == nil {
			a.log.DebugContext(ctx, "the endorsers' attendance is not known", "error", err)
		}
		if a.now.Load() == nil {
			wait = attendFirst // the ledger is still being read
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// look asks every endorser once, and compares who answers with what the approvals want.
func (a *attendance) look(ctx context.Context) error {
	snapshot, err := a.ledger()
	if err != nil {
		return err
	}
	age, changed := time.Since(a.read), snapshot.Head().Admin != a.admin
	if age >= rereadAnyway || changed && age >= rereadChanged {
		if a.wanted, err = endorsing.Approvals(snapshot, time.Now()); err != nil {
			return err
		}
		a.admin, a.read = snapshot.Head().Admin, time.Now()
	}
	approvals := slices.Clone(a.wanted)
	held := a.ask(ctx)
	a.followCertification(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	approvals = ours(approvals, held)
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
	a.tell(ctx, approvals)
	return nil
}

// ours are the approvals whose results the contracted endorsers could endorse if all of them did, with these endorsers
// alone: meters that need another module send to another gateway. If they could endorse none, all are ours, and fail.
func ours(approvals []endorsing.Approval, contracted map[string]map[string]bool) []endorsing.Approval {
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
		if p.Count(); p.Losses > 0 {
			able = append(able, *p)
		}
	}
	if len(able) == 0 {
		return approvals
	}
	return able
}

// followCertification asks the replicas whether anything is certified, and tells when that changes. Where none
// answers, nothing is.
func (a *attendance) followCertification(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, attendTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var answered, still atomic.Int64
	for _, replica := range a.replicas() {
		asking.Go(func() {
			status, err := replica.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
			if err != nil {
				return
			}
			answered.Add(1)
			if status.GetStandsStill() {
				still.Add(1)
			}
		})
	}
	asking.Wait()
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	now := answered.Load() == 0 || still.Load() > 0 && 2*still.Load() >= answered.Load()
	if now == a.still.Load() {
		a.times = 0
		return
	}
	if a.times++; a.times < attendTwice {
		return
	}
	a.times = 0
	a.still.Store(now)
	if now {
		a.log.ErrorContext(ctx, "nothing is certified: samples wait, and no meter gets a receipt",
			"replicas_that_answer", answered.Load(), "remedy", "lacre status says what to do")
	} else {
		a.log.InfoContext(ctx, "the ledger is certified again")
	}
}

// ask returns the modules that each endorser holds, by node id; nil for one that does not answer.
func (a *attendance) ask(ctx context.Context) map[string]map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, attendTimeout)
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

// tell logs what has changed for good, and says whether any module in force can be endorsed: one that is not installed
// yet does not stop the meters of the others.
func (a *attendance) tell(ctx context.Context, approvals []endorsing.Approval) {
	inForce, able := 0, 0
	for _, p := range approvals {
		if p.Standing != state.InForce {
			continue // no endorser changes that
		}
		o := a.seen[p.Algorithm]
		if o == nil {
			o = &observed{losses: 2, said: 2, enough: p.Losses > 0}
			a.seen[p.Algorithm] = o
		}
		if losses := min(p.Losses, 2); losses != o.losses {
			o.losses, o.times = losses, 0
		}
		o.times++
		if o.times >= attendTwice && o.said != o.losses {
			o.said = o.losses
			a.say(ctx, &p)
		}
		if o.losses > 0 || o.times >= attendTwice {
			o.enough = o.losses > 0
		}
		if inForce++; o.enough {
			able++
		}
	}
	a.serve(inForce == 0 || able > 0, !a.still.Load())
}

func (a *attendance) say(ctx context.Context, p *endorsing.Approval) {
	about := []any{"module", p.Module, "policy", p.Policy, "endorsing", strings.Join(p.Endorsing(), ", "), "missing",
		strings.Join(p.Missing(), ", ")}
	switch p.Losses {
	case 0:
		a.log.ErrorContext(ctx, "too few endorsers answer: samples wait, and no meter gets a receipt", about...)
	case 1:
		a.log.WarnContext(ctx, "no endorser is left to spare: when one more fails, samples wait", about...)
	default:
		a.log.InfoContext(ctx, "there are endorsers to spare again", about...)
	}
}

// why is why samples wait, for the operator.
func (a *attendance) why() []string {
	var list []string
	if a.still.Load() {
		list = append(list, "nothing is certified: too few replicas answer or sign")
	}
	approvals := a.now.Load()
	if approvals == nil {
		return list
	}
	for _, p := range *approvals {
		if p.Standing == state.InForce && p.Losses == 0 {
			list = append(list, fmt.Sprintf("too few endorsers for %s, which wants %s: %s", p.Module, p.Policy,
				strings.Join(append(p.Missing(), "nobody else is in this gateway's configuration"), ", ")))
		}
	}
	return list
}

// each gives the approvals in force to a metric.
func (a *attendance) each(emit func(p *endorsing.Approval)) {
	if approvals := a.now.Load(); approvals != nil {
		for i := range *approvals {
			if p := &(*approvals)[i]; p.Standing == state.InForce {
				emit(p)
			}
		}
	}
}
