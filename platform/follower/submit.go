package follower

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/outcome"
)

const (
	// submitTimeout is how long one replica may take to answer a submission.
	// Submissions are idempotent.
	submitTimeout = 10 * time.Second
	// doubtAfter is how long a replica may owe an answer before it is asked how it
	// is, again and again, and pingTimeout how long it may take to say. One that
	// says nothing, or that knows no leader, is not waited for: a machine that is
	// gone ends no connection. One that is only busy is not doubted, or else a
	// busy ledger would get every submission twice.
	doubtAfter  = 300 * time.Millisecond
	pingTimeout = 700 * time.Millisecond
	// lateAfter is how long a replica may owe an answer before another one is asked as well, where every replica
	// takes submissions in (BFT): the first may swallow them, and say that it is well. A busy ledger is given
	// lateTimes the time that answers took of late, or it would get every submission twice.
	lateAfter = 800 * time.Millisecond
	lateTimes = 3
	// perStatement is added to lateAfter and submitTimeout for each of a request's statements: a block of statements
	// takes much longer to apply than a block of measurements.
	perStatement = 5 * time.Millisecond
)

// errGone is no answer.
var errGone = errors.New("it has not answered, and neither its health nor its leader is known")

// answer is what a replica said to a submission.
type answer struct {
	at       int // the replica's index
	response *ledgerv1.SubmitResponse
	err      error
}

// Check says what is in doubt of the answer that a replica gave, if so many replicas may lie.
type Check func(replica string, response *ledgerv1.SubmitResponse, liars int) error

// SubmitChecked hands a submission to the ledger: to the replica that led when the last
// one was answered, then to the others while one cannot tell, or seems to be gone.
// One that was gone is asked again only once it says how it is, so that it costs
// the submissions of a whole election what it costs the first. The answer has an
// outcome for each record.
//
// An answer is one replica's word: while check refuses it, the next replica is asked, each once. check is told who
// answered, and how many of them may lie. Over Raft the leader alone takes submissions in, and check is called from
// the first answer on that refuses a record: that the other replicas judge by their own ledgers before they pass it
// on.
func (f *Follower) SubmitChecked(ctx context.Context, request *ledgerv1.SubmitRequest,
	check Check) (*ledgerv1.SubmitResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // of those that still owe an answer
	replicas := f.replicas.Load()
	first := replicas.first()
	order := f.order(replicas, first)
	answers, doubts, late := make(chan answer, len(order)), make(chan int, len(order)), make(chan int, len(order))
	anywhere := f.anywhere()
	judged, liars := anywhere, f.liars(len(replicas.list))
	asked, open, passed := 0, 0, make(map[int]bool)
	ask := func() {
		if asked == len(order) {
			return
		}
		at := order[asked]
		asked++
		open++
		if anywhere {
			due := max(f.late+allowance(request), lateTimes*time.Duration(f.took.Load()))
			time.AfterFunc(due, func() { late <- at }) // there is room
		}
		go f.ask(ctx, at, replicas.list[at], request, answers, doubts)
	}
	var failures []error
	pass := func(at int, why error) { // on to the next, once for each replica
		failures = append(failures, fmt.Errorf("replica %s: %w", replicas.list[at].connection.Target(), why))
		if !passed[at] && ctx.Err() == nil {
			passed[at] = true
			ask()
		}
	}
	// When all are passed nobody can tell at the moment, and whoever asks may ask
	// again: one that is gone is not waited for at the end either. Where all others
	// know no leader it is most likely the old one, and its successor is chosen
	// while it would be asked how it is.
	leaderless := false
	var enough <-chan time.Time // nil until only the last is waited for
	for ask(); open > 0 && len(passed) < len(order); {
		if enough == nil && leaderless && len(passed) == len(order)-1 {
			enough = time.After(f.doubt)
		}
		select {
		case at := <-doubts:
			pass(at, errGone)
		case at := <-late:
			if !passed[at] {
				replicas.list[at].owes.Store(true)
				ask()
			}
		case <-enough:
			last := order[len(order)-1]
			go f.seek(replicas.list[last]) //nolint:gosec // it outlives the submission: whoever asks next knows whether it is gone.
			pass(last, errGone)
		case a := <-answers:
			open--
			if a.err == nil {
				replicas.list[a.at].owes.Store(false)
			}
			judged = judged || outcome.Refuses(request, a.response) // from then on: others may contradict that
			if a.err == nil && judged {
				if err := check(replicas.list[a.at].endpoint.Address, a.response, liars); err != nil {
					pass(a.at, err)
					continue
				}
			}
			if a.err == nil {
				if passed[first] || order[0] != first {
					replicas.preferred.CompareAndSwap(int64(first), int64(a.at)) // it is not followed either
				}
				f.noteLeader(replicas, a.at, a.response.GetLeader())
				return a.response, nil
			}
			switch why := reason.Of(a.err); why {
			case "", reason.NotLeader, reason.NotReady, reason.DataLoss:
				leaderless = leaderless || why == reason.NotLeader
				pass(a.at, a.err)
			default:
				if !judged {
					return nil, a.err // the leader's word, whoever is asked
				}
				pass(a.at, a.err)
			}
		}
	}
	return nil, errors.Join(failures...)
}

// allowance returns the extra time that a replica has for a request.
func allowance(request *ledgerv1.SubmitRequest) time.Duration {
	return time.Duration(len(request.GetStatements())) * perStatement
}

// anywhere tells whether every replica takes submissions in. Over Raft each hands them to the same leader.
func (f *Follower) anywhere() bool {
	s, err := f.Snapshot()
	return err == nil && s.Config().Message.GetOrdering() == recordv1.Ordering_ORDERING_BFT
}

// faultsOf is how many of so many replicas may lie.
func faultsOf(replicas int) int { return (replicas - 1) / 3 }

// liars is how many of the configured replicas may lie: as many as of the whole network. Where no more are configured,
// one has to be believed (Enough).
func (f *Follower) liars(configured int) int {
	s, err := f.Snapshot()
	if err != nil {
		return faultsOf(configured)
	}
	return min(faultsOf(len(s.Config().Message.GetReplicas())), configured-1)
}

// Enough is how many of a network's replicas a node has to be configured with, so that those which may lie can neither
// deceive nor stop it.
func Enough(network int) int { return 2*faultsOf(network) + 1 }

// first is the replica to which a submission goes first.
func (r *replicas) first() int {
	if at := r.leading.Load(); at != unknown {
		return int(at)
	}
	return int(r.preferred.Load())
}

// noteLeader remembers who led when a replica answered: that one, or whom it
// names. Whether that is true matters to speed alone, for every replica hands on
// what it is given.
func (f *Follower) noteLeader(replicas *replicas, at int, named string) {
	if named != "" {
		for i, c := range replicas.list {
			if peer, ok := f.registry.Role(c.spki); ok && peer.ID == named {
				at = i
				break
			}
		}
	}
	replicas.leading.Store(int64(at))
}

// order is in which order the replicas are asked, from the first on; one that may swallow
// submissions comes last. Those that were gone are left out, and sought, unless all were.
func (f *Follower) order(replicas *replicas, first int) []int {
	var here, owing, all []int
	for i := range replicas.list {
		at := (first + i) % len(replicas.list)
		all = append(all, at)
		switch c := replicas.list[at]; {
		case c.unreachable.Load():
			go f.seek(c)
		case c.owes.Load():
			owing = append(owing, at)
		default:
			here = append(here, at)
		}
	}
	if here = append(here, owing...); len(here) == 0 {
		return all
	}
	return here
}

// seek asks a replica that seems to be gone how it is; one call at a time does.
func (f *Follower) seek(c *contact) {
	if !c.probing.CompareAndSwap(false, true) {
		return
	}
	defer c.probing.Store(false)
	ping, cancel := context.WithTimeout(context.Background(), f.ping) // it outlives the submission
	defer cancel()
	_, err := c.client.GetStatus(ping, &ledgerv1.GetStatusRequest{})
	c.unreachable.Store(err != nil)
}

// ask hands a submission to one replica, and says so if it seems to be gone before
// it answers.
func (f *Follower) ask(ctx context.Context, at int, c *contact, request *ledgerv1.SubmitRequest,
	answers chan<- answer, doubts chan<- int) {
	ctx, cancel := context.WithTimeout(ctx, f.patience+allowance(request))
	defer cancel()
	go func() {
		if f.lost(ctx, c) {
			doubts <- at // there is room for one of each
		}
	}()
	began := time.Now()
	response, err := c.client.Submit(ctx, request)
	if err == nil {
		took := f.took.Load()
		f.took.Store(took + (int64(time.Since(began))-took)/4) // one slow answer says little of the next
	}
	have, want := len(response.GetOutcomes()), len(request.GetRecords())+len(request.GetStatements())
	if err == nil && have != want {
		err = fmt.Errorf("%d outcomes for %d records", have, want)
	}
	answers <- answer{at, response, err}
}

// lost watches a replica that owes an answer, until ctx ends: it returns true once
// the replica does not say how it is, or knows no leader.
func (f *Follower) lost(ctx context.Context, c *contact) bool {
	for {
		select {
		case <-time.After(f.doubt):
		case <-ctx.Done():
			return false
		}
		ping, cancel := context.WithTimeout(ctx, f.ping)
		status, err := c.client.GetStatus(ping, &ledgerv1.GetStatusRequest{})
		cancel()
		switch {
		case ctx.Err() != nil:
			return false
		case err != nil:
			c.unreachable.Store(true)
			return true
		case status.GetLeader() == "":
			return true
		}
	}
}
