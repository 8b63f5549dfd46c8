// Package bft orders entries with SmartBFT, so that ordering continues while F of 3F+1 replicas are Byzantine.
//
// Source: Barger, Manevich, Meir, Tock, "A Byzantine Fault-Tolerant Consensus Library for Hyperledger Fabric" (2021),
// as implemented by github.com/hyperledger-labs/SmartBFT v1.0.1; architecture, rules C1, C6, C7, R2 and R3.
//
// Invariants:
//   - A proposal refers to its entries by digest, and the entries are sent separately. A replica votes only for
//     entries that it has, so a quorum has every decided entry.
//   - A replica writes each of its votes, and each decision with the votes for it, to disk before it sends them.
//   - A replica votes for at most one proposal per view and sequence, and never in a view that it has left.
//   - An entry's index encodes the sequence of its decision and its position within that decision.
//   - A signature is valid only for the membership under which it was made. A change of members is itself a decision.
//     A replica votes for it only once its own ledger has certified that configuration.
//   - The library never gets input directly. The types inbox, gate, session, pacemaker, voteLog and entries protect it
//     from other replicas' messages and work around its deadlocks. Each workaround is documented where it is
//     implemented, and has a test.
//
// Limits:
//   - After a change of members, the member with the lowest number leads. If it is down, ordering pauses until a view
//     change replaces it.
//   - A replica that is so far behind that the others' logs no longer cover the gap learns the membership from F+1
//     replicas of the last configuration that it knows. F+1 of them must still be running, and at least one of them
//     must be honest.
//   - A disk that was rolled back is not detected if the replica has cosigned nothing since then (rule C7).
//   - A panic in the library ends the process, unless the library raises it through its logger.
package bft

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
)

// Config configures an Engine.
type Config struct {
	ordering.Config
	Timing   Timing // zero fields default to Usual(); raised to match RoundTrip and the disk
	LogBytes int64  // the size at which the log is compacted; zero means 256 MiB
}

// Engine is an ordering.Orderer.
type Engine struct {
	ordering.LeadWatch

	config   Config
	number   uint64 // this replica's identifier in the library
	seams    seams
	signing  *signing
	peers    *peers
	order    *order
	catchUp  *catchUp
	requests *requests
	wanted   atomic.Pointer[change]
	sessions sessions
	backoff  backoff
	limp     ordering.LimpWatch
	stalls   int // restarts for lack of progress since the last decision; owned by supervise

	ctx     context.Context // cancelled when the engine stops
	cancel  context.CancelFunc
	working sync.WaitGroup
	failure atomic.Pointer[error] // the error that stopped the engine, if any
	close   func() error
}

var _ ordering.Orderer = (*Engine)(nil)

// seams are hooks for tests and the robustness suite.
type seams struct {
	sending func(e *Engine, to string, parcel []part) []part // returns the parts to send, if any
	passes  func(e *Engine, r request) bool                  // reports whether to censor a request
	syncing func()                                           // called at the start of Sync
	flushed func()                                           // called after each flush of the log
	line    func(string)                                     // called with each log line of the library
}

// Begin initialises the directory of a replica that orders from the start, or from the entry after the given index. It
// returns ordering.ErrNotEmpty if the directory already has a log.
func Begin(dir string, after uint64, replicas []ordering.Replica) error {
	first, err := newMembers(placeOf(after), replicas)
	if err != nil {
		return err
	}
	return begin(dir, first)
}

// Open starts the engine on its directory. If the directory is empty, the engine asks the other replicas for the
// membership and follows them until it becomes a member. The caller must then call Run. Open fails with
// reason.DataLoss if the log and the Applier are inconsistent.
func Open(config Config) (*Engine, error) { return open(config, builtSeams()) }

func open(config Config, seams seams) (_ *Engine, err error) {
	config.Timing = config.Timing.withDefaults()
	if config.LogBytes == 0 {
		config.LogBytes = 256 << 20
	}
	e := &Engine{config: config, number: numberOf(config.Links.NodeID), seams: seams, requests: newRequests()}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.signing = &signing{config.Network, config.Sign, config.Log}
	e.peers = &peers{links: link.New(config.Links, e.receive), self: e.number, timing: e.config.timing,
		outboxes: make(map[uint64]*outbox)}
	e.order = &order{config: &e.config, self: e.number, entries: newEntries(), peers: e.peers, requests: e.requests,
		fail: e.fail, others: e.membersChanged}
	e.catchUp = &catchUp{config: &e.config, order: e.order, signing: e.signing}
	e.sessions.begun = make(chan struct{})
	e.sessions.begin = sync.OnceFunc(func() { close(e.sessions.begun) })
	e.close = sync.OnceValue(e.shut)
	defer func() {
		if err != nil {
			err = errors.Join(err, e.Close())
		}
	}()
	e.catchUp.known.Store(&config.Replicas)
	if err := e.order.open(); err != nil {
		return nil, err
	}
	e.order.log.flushed = seams.flushed
	e.peers.links.Serve()
	e.working.Go(e.supervise)
	return e, nil
}

// fail stops the engine and returns err. Run returns the first such error.
func (e *Engine) fail(err error) error {
	if e.failure.CompareAndSwap(nil, &err) {
		e.config.Log.Error("ordering: this replica stops ordering", "error", err)
		e.cancel()
	}
	return err
}

// Run implements ordering.Orderer.
func (e *Engine) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-e.ctx.Done():
	}
	err := e.Close()
	if failure := e.failure.Load(); failure != nil {
		return errors.Join(*failure, err)
	}
	return err
}

// CheckFiles implements ordering.Orderer.
func (e *Engine) CheckFiles() error { return e.order.log.checkFile() }

// Probe implements ordering.Orderer. It omits the library, which supervise restarts if it is blocked.
func (e *Engine) Probe() { e.Leader() }

// Close implements ordering.Orderer. It waits for a decision that is being applied.
func (e *Engine) Close() error { return e.close() }

func (e *Engine) shut() error {
	e.cancel()
	e.peers.links.Close()
	e.working.Wait()
	e.peers.posting.Wait()
	return e.order.close()
}
