package follower

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/outcome"
)

const (
	// submitTimeout is how long one replica may take to answer a submission before the next one is asked too.
	// Submissions are idempotent. The first call continues for slowTimes that long, because on slow disks every replica
	// needs longer, and a submission that is always cancelled is recorded but never answered.
	submitTimeout = 10 * time.Second
	slowTimes     = 12
	// doubtAfter is how long a submission may be pending before the follower probes the replica's status, and the
	// interval between probes. pingTimeout is the timeout of a probe. The follower stops waiting for a replica that
	// does not respond or knows no leader, because a machine that is down does not close its connections. It keeps
	// waiting for a replica that is only busy; otherwise a busy ledger would get every submission twice.
	doubtAfter  = 300 * time.Millisecond
	pingTimeout = 700 * time.Millisecond
	// lateAfter is the hedge delay over BFT, where every replica accepts submissions: after this time the submission
	// also goes to another replica. The first replica might be dropping submissions while it reports itself healthy.
	// The delay is at least lateTimes the recent latency; otherwise a busy ledger would get every submission twice.
	lateAfter = 800 * time.Millisecond
	lateTimes = 3
	// For a distant replica, doubtAfter, pingTimeout and lateAfter are at least this many round trips.
	doubtTrips, pingTrips, lateTrips = 2, 4, 6
	// perStatement is added to lateAfter and submitTimeout for each statement in a request, because a block of
	// statements takes much longer to apply than a block of measurements.
	perStatement = 5 * time.Millisecond
)

// errGone reports that a replica did not respond.
var errGone = errors.New("it has not answered, and neither its health nor its leader is known")

// answer is a replica's response to a submission.
type answer struct {
	at       int // the replica's index
	response *ledgerv1.SubmitResponse
	err      error
}

// Check returns an error if a replica's response cannot be trusted yet, given that up to maxFaulty replicas may be
// faulty.
type Check func(replica string, response *ledgerv1.SubmitResponse, maxFaulty int) error

// SubmitChecked sends a submission to the ledger. It starts with the replica that was the leader at the last
// response, and moves to the next whenever a replica cannot decide or seems unreachable. An unreachable replica is
// skipped until it responds to a status probe, so that during an election only the first submission is delayed by
// it. The response has an outcome for each record.
//
// A response is only one replica's claim. As long as check rejects the responses, SubmitChecked tries the next
// replica, each at most once. check receives the replica that responded and the number of replicas that may be
// faulty. Over Raft only the leader accepts submissions, and check is called starting with the first response that
// refuses a record. The other replicas validate such a refusal against their own ledgers before they forward it.
func (f *Follower) SubmitChecked(ctx context.Context, request *ledgerv1.SubmitRequest,
	check Check) (*ledgerv1.SubmitResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // cancels the calls that are still in flight
	replicas := f.replicas.Load()
	first := replicas.first()
	order := f.order(replicas, first)
	answers := make(chan answer, len(order))
	unreachable := make(chan int, len(order))
	late := make(chan int, len(order))
	anyReplicaAccepts := f.anyReplicaAccepts()
	mustCheck := anyReplicaAccepts
	maxFaulty := f.maxFaulty(len(replicas.list))
	asked := 0
	inFlight := 0
	passed := make(map[int]bool)
	var timers []*time.Timer
	defer func() {
		for _, timer := range timers {
			timer.Stop()
		}
	}()
	ask := func() {
		if asked == len(order) {
			return
		}
		at := order[asked]
		asked++
		inFlight++
		due := f.patience + allowance(request)
		if anyReplicaAccepts {
			hedge := replicas.list[at].atLeast(f.late, lateTrips) + allowance(request)
			due = min(due, max(hedge, lateTimes*time.Duration(f.took.Load())))
		}
		timers = append(timers, time.AfterFunc(due, func() { late <- at })) // buffered, never blocks
		go f.ask(ctx, at, replicas.list[at], request, answers, unreachable)
	}
	var failures []error
	pass := func(at int, why error) { // moves on to the next replica, once for each
		failures = append(failures, fmt.Errorf("replica %s: %w", replicas.list[at].connection.Target(), why))
		if !passed[at] && ctx.Err() == nil {
			passed[at] = true
			ask()
		}
	}
	// Once every replica has been tried, none of them can decide for now, and the caller may retry. The loop therefore
	// does not wait for an unreachable replica, even if it is the last one. If all the others know no leader, the last
	// one is most likely the old leader, and its successor would be elected while it was being probed.
	leaderless := false
	var lastReplicaTimeout <-chan time.Time // nil until only the last replica is pending
	ask()
	for inFlight > 0 && len(passed) < len(order) {
		if lastReplicaTimeout == nil && leaderless && len(passed) == len(order)-1 {
			lastReplicaTimeout = time.After(replicas.list[order[len(order)-1]].atLeast(f.doubt, doubtTrips))
		}
		select {
		case at := <-unreachable:
			pass(at, errGone)
		case at := <-late:
			if !passed[at] {
				replicas.list[at].overdue.Store(anyReplicaAccepts) // over Raft, only the leader can answer
				ask()
			}
		case <-lastReplicaTimeout:
			last := order[len(order)-1]
			go f.seek(replicas.list[last]) //nolint:gosec // it outlives the submission, for the next caller.
			pass(last, errGone)
		case a := <-answers:
			inFlight--
			if a.err == nil {
				replicas.list[a.at].overdue.Store(false)
			}
			// mustCheck stays set, because other replicas may contradict the refusal.
			mustCheck = mustCheck || outcome.Refuses(request, a.response)
			if a.err == nil && mustCheck {
				if err := check(replicas.list[a.at].endpoint.Address, a.response, maxFaulty); err != nil {
					pass(a.at, err)
					continue
				}
			}
			if a.err == nil {
				if passed[first] || order[0] != first {
					replicas.preferred.CompareAndSwap(int64(first), int64(a.at)) // stop following it too
				}
				f.noteLeader(replicas, a.at, a.response.GetLeader())
				return a.response, nil
			}
			switch why := reason.Of(a.err); why {
			case "", reason.NotLeader, reason.NotReady, reason.DataLoss:
				leaderless = leaderless || why == reason.NotLeader
				pass(a.at, a.err)
			default:
				if !mustCheck {
					return nil, a.err // this is the leader's decision, so other replicas would return it too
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

// anyReplicaAccepts reports whether every replica accepts submissions itself. Over Raft they all forward them to the
// leader.
func (f *Follower) anyReplicaAccepts() bool {
	s, err := f.Snapshot()
	return err == nil && s.Config().Message.GetOrdering() == recordv1.Ordering_ORDERING_BFT
}

// maxFaulty returns how many of the configured replicas might be faulty, which is the same number as for the whole
// network. If the number of configured replicas does not exceed that, one of them has to be trusted (see Enough).
func (f *Follower) maxFaulty(configured int) int {
	s, err := f.Snapshot()
	if err != nil {
		return tlog.MaxFaulty(configured)
	}
	return min(tlog.MaxFaulty(len(s.Config().Message.GetReplicas())), configured-1)
}

// Enough returns how many of a network's replicas a node must be configured with, so that the faulty ones can
// neither deceive nor stop it.
func Enough(network int) int { return 2*tlog.MaxFaulty(network) + 1 }

// first returns the index of the replica that gets a submission first.
func (r *replicas) first() int {
	if at := r.leading.Load(); at != unknown {
		return int(at)
	}
	return int(r.preferred.Load())
}

// noteLeader records the leader after a response: the replica that the response names, or else the responder. A
// wrong leader only costs time, because every replica forwards submissions.
func (f *Follower) noteLeader(replicas *replicas, at int, named string) {
	if named != "" {
		for i, c := range replicas.list {
			if f.nodeAt(c) == named {
				at = i
				break
			}
		}
	}
	replicas.leading.Store(int64(at))
}

// order returns the order in which to try the replicas, starting with the given index. Replicas that may be dropping
// submissions come last. Unreachable replicas are probed in the background and left out, unless all are unreachable.
func (f *Follower) order(replicas *replicas, first int) []int {
	var here, owing, all []int
	for i := range replicas.list {
		at := (first + i) % len(replicas.list)
		all = append(all, at)
		switch c := replicas.list[at]; {
		case c.unreachable.Load():
			go f.seek(c)
		case c.overdue.Load():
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

// seek probes the status of a replica that seems unreachable. At most one probe runs at a time.
func (f *Follower) seek(c *contact) {
	if !c.probing.CompareAndSwap(false, true) {
		return
	}
	defer c.probing.Store(false)
	_, err := c.status(context.Background(), f.ping) // the probe outlives the submission
	c.unreachable.Store(err != nil)
}

// ask sends a submission to one replica. If the replica seems unreachable before it responds, ask sends the replica's
// index on unreachable.
func (f *Follower) ask(ctx context.Context, at int, c *contact, request *ledgerv1.SubmitRequest,
	answers chan<- answer, unreachable chan<- int) {
	ctx, cancel := context.WithTimeout(ctx, slowTimes*f.patience+allowance(request))
	defer cancel()
	go func() {
		if f.lost(ctx, c) {
			unreachable <- at // buffered for one send per replica
		}
	}()
	began := time.Now()
	response, err := c.client.Submit(ctx, request)
	if err == nil {
		took := f.took.Load()
		f.took.Store(took + (int64(time.Since(began))-took)/4) // smooths out a single slow response
	}
	have, want := len(response.GetOutcomes()), len(request.GetRecords())+len(request.GetStatements())
	if err == nil && have != want {
		err = fmt.Errorf("%d outcomes for %d records", have, want)
	}
	answers <- answer{at, response, err}
}

// lost probes a replica with a pending submission until ctx ends. It returns true as soon as the replica fails a
// status probe or knows no leader.
func (f *Follower) lost(ctx context.Context, c *contact) bool {
	for {
		if sleep.For(ctx, c.atLeast(f.doubt, doubtTrips)) != nil {
			return false
		}
		status, err := c.status(ctx, f.ping)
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
