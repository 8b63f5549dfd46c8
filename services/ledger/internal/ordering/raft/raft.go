// Package raft orders entries with hashicorp/raft over raft-wal.
//
// Source: Ongaro, "Consensus: Bridging Theory and Practice" (2014), as implemented by github.com/hashicorp/raft
// v1.7.3; architecture, rules R0 to R5; hashicorp/raft#695, #503, #612, #614, #697; rqlite#2747, #2759.
//
// Invariants:
//   - R0: a message is either attributed to the node whose certificate authenticated its connection, or refused. No
//     snapshot moves the Applier backwards.
//   - R1: heartbeats are handled on the library's main goroutine only. While that goroutine is busy, the transport
//     acknowledges them, and changes no state.
//   - R2: the log keeps every applied entry until a snapshot covers it, and a different entry at an applied index
//     stops the node with DATA_LOSS.
//   - R3: a write to the log that hangs ends the process.
//   - R4: the Applier, never Raft, is the authority on what was applied.
//   - R5: connections are mutual TLS 1.3 between registered replicas.
//   - A first configuration is written by Bootstrap alone, never by Open.
//
// The package does not guarantee progress while the leader or a majority is Byzantine, or correct Raft membership
// under a Byzantine leader. In those cases rules C1 to C3 keep the ledger safe, but it may stall.
//
// Known holes:
//   - Messages are decoded before they are checked, so a registered replica can make another one allocate memory.
package raft

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// maxEnqueue bounds the wait for space in the library's queue when the caller's context allows longer.
const maxEnqueue = 5 * time.Second

// Engine implements ordering.Orderer with Raft.
type Engine struct {
	ordering.LeadWatch

	config    Config
	raft      *hraft.Raft
	transport *transport
	machine   *machine
	log       sealedLog
	guarded   *guardedLog
	news      notifier // wakes the senders: see pipeline.go

	limp         ordering.LimpWatch
	electing     atomic.Bool               // a term or a vote was written since a leader was last known
	transferring atomic.Bool               // a leadership transfer is in progress
	refusedSince atomic.Pointer[time.Time] // since when a transfer has blocked all calls; nil if none does

	members   sync.Mutex // held by SetMembers
	reloading sync.Mutex // held by reload

	failed   chan struct{} // closed by fail
	failure  error         // valid once the channel (failed) is closed
	failOnce sync.Once

	closing     context.Context // ends when Close begins
	beginStop   context.CancelFunc
	closeCalled atomic.Bool
	stopped     chan struct{} // closed when Close ends; no more entries will be applied
	closeErr    error         // valid once stopped is closed
}

var _ ordering.Orderer = (*Engine)(nil)

// Open starts the engine on its directory. The directory is either empty, for a replica that is to be added, or was
// left by Bootstrap or an earlier run. Call Run afterwards.
//
// After a crash, Open may first have to restore a pointer, so it takes ctx and the Applier must be able to reach
// its peers. The error has reason.DataLoss if the log, the snapshots and the Applier are inconsistent.
func Open(ctx context.Context, config Config) (*Engine, error) {
	return open(ctx, config, builtSeams())
}

// seams are the hooks into an engine that tests and the robustness build use.
type seams struct {
	log     func(logStore) logStore                // wraps the store below guardedLog
	arrived func(peer string, rpc hraft.RPC) error // sees each message before the check; an error refuses it
	opened  func(*Engine)                          // called before Open returns
	network func(*transport) hraft.Transport       // replaces the transport given to the library
	// sending is called with each outgoing AppendEntries message and returns the message to send.
	sending func(e *Engine, peer string, m *hraft.AppendEntriesRequest) *hraft.AppendEntriesRequest
}

func open(ctx context.Context, config Config, seams seams) (_ *Engine, err error) {
	config, err = config.withDefaults()
	if err != nil {
		return nil, err
	}
	e := &Engine{config: config, failed: make(chan struct{}), stopped: make(chan struct{})}
	e.closing, e.beginStop = context.WithCancel(context.Background())

	var snapshots *pointerStore
	if e.log, snapshots, err = openStores(config.Dir, config.Logger, int(config.LogBytes/logSegments)); err != nil {
		return nil, fmt.Errorf("raft: open %s: %w", config.Dir, err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, e.Close())
		}
	}()
	if err = recoverState(ctx, e.log, snapshots, config.Applier); err != nil {
		return nil, fmt.Errorf("raft: open %s: %w", config.Dir, err)
	}

	var store logStore = e.log
	if seams.log != nil {
		store = seams.log(store)
	}
	guarded := &guardedLog{
		logStore: store,
		applied:  config.Applier.AppliedIndex,
		snapshot: func() (uint64, uint64, error) {
			f, _, err := snapshots.newest()
			return f.Index, f.Term, err
		},
		deadline: config.LogWriteDeadline,
		fatal:    config.Fatal,
		fail:     e.fail,
		ahead:    config.Ahead,
		stored:   e.news.announce,
		appended: e.appended,
		voted:    e.wroteVote,
	}
	e.guarded = guarded
	// The cache keeps the leader from rereading the entries that it just wrote, which it would do once for each
	// follower and once for itself. The cache is small because an entry may be a megabyte and stays in memory while it
	// is cached.
	cached, err := hraft.NewLogCache(config.MaxAppendEntries, guarded)
	if err != nil {
		return nil, err
	}
	e.machine = &machine{applier: config.Applier, store: snapshots, ctx: e.closing, fail: e.fail,
		committed: e.news.announce}
	ready := make(chan struct{}) // messages wait until e.raft is set
	network := e.connect(seams, guarded, ready)
	e.transport.links.Serve()
	e.raft, err = e.start(cached, stableLog{guarded}, snapshots, network)
	guarded.running.Store(err == nil)
	close(ready)
	if err != nil {
		return nil, fmt.Errorf("raft: %w", err)
	}
	e.raft.RegisterObserver(hraft.NewObserver(nil, false, e.observe))
	go e.boundLog()
	go e.adapt()
	if seams.opened != nil {
		seams.opened(e)
	}
	return e, nil
}

// connect creates the transport. Its messages wait until the engine is ready.
func (e *Engine) connect(seams seams, log *guardedLog, ready <-chan struct{}) hraft.Transport {
	e.transport = newTransport(e.config, func(peer string, rpc hraft.RPC) error {
		<-ready
		if seams.arrived != nil {
			if err := seams.arrived(peer, rpc); err != nil {
				return err
			}
		}
		if err := e.checkRPC(peer, rpc); err != nil {
			return err
		}
		if m, ok := rpc.Command.(*hraft.AppendEntriesRequest); ok {
			return log.mend(m)
		}
		return nil
	})
	e.transport.term = func() uint64 {
		<-ready
		if e.raft == nil {
			return math.MaxUint64 // NewRaft failed
		}
		return e.raft.CurrentTerm()
	}
	e.transport.leaderView = leaderView{
		changed:      e.news.changed,
		transferring: e.transferring.Load,
		lastIndex: func() uint64 {
			<-ready
			// The log's own last index is updated before the announcement. But it is 0 once compaction has removed
			// every entry, whereas the library's last index is not.
			last, err := log.LastIndex()
			if err != nil || e.raft == nil {
				return last
			}
			return max(last, e.raft.LastIndex())
		},
		committed: func(term uint64) (uint64, bool) {
			<-ready
			return e.committed(term)
		},
	}
	if seams.sending != nil {
		e.transport.sending = func(peer string, m *hraft.AppendEntriesRequest) *hraft.AppendEntriesRequest {
			<-ready
			return seams.sending(e, peer, m)
		}
	}
	if seams.network != nil {
		return seams.network(e.transport)
	}
	return e.transport
}

// start creates the library's Raft instance. The library panics if it cannot write its term, and start returns that
// failure as an error.
func (e *Engine) start(log hraft.LogStore, stable hraft.StableStore, snapshots hraft.SnapshotStore,
	network hraft.Transport) (_ *hraft.Raft, err error) {
	defer func() {
		select {
		case <-e.failed:
			if recover() != nil {
				err = e.failure
			}
		default: // any other panic is a bug
		}
	}()
	return hraft.NewRaft(e.config.engine(), e.machine, log, stable, snapshots, network)
}

// committed implements leaderView.committed. It reads the term after the index: if this node still leads in that
// term, no other leader can have committed anything in between.
func (e *Engine) committed(term uint64) (index uint64, leads bool) {
	if e.raft == nil {
		return 0, false // NewRaft failed
	}
	index = e.raft.CommitIndex()
	return index, e.raft.CurrentTerm() == term && e.IsLeader()
}

// checkRPC performs rule R0's check, using state that only the running engine has. It catches a snapshot that
// points backwards before the library stores it. The machine makes the final decision, because entries may still be
// in flight to it.
func (e *Engine) checkRPC(peer string, rpc hraft.RPC) error {
	if e.raft == nil {
		return hraft.ErrTransportShutdown // NewRaft failed
	}
	leader, _ := e.Leader()
	if err := checkRPC(peer, leader, rpc); err != nil {
		return err
	}
	if m, ok := rpc.Command.(*hraft.InstallSnapshotRequest); ok {
		if applied := e.config.Applier.AppliedIndex(); m.LastLogIndex < applied {
			return fmt.Errorf("snapshot is at entry %d, entries up to %d are applied here: it would discard blocks (rule R0)",
				m.LastLogIndex, applied)
		}
	}
	return nil
}

// reload changes the configuration of the running library.
func (e *Engine) reload(change func(*hraft.ReloadableConfig)) error {
	e.reloading.Lock()
	defer e.reloading.Unlock()
	config := e.raft.ReloadableConfig()
	change(&config)
	return e.raft.ReloadConfig(config)
}

// fail makes Run return err. Only the first call has an effect.
func (e *Engine) fail(err error) {
	e.failOnce.Do(func() {
		e.failure = err
		e.config.Logger.Error("raft: this replica stops ordering", "error", err)
		close(e.failed)
	})
}

// observe is called by the library's goroutines; it must not block.
func (e *Engine) observe(o *hraft.Observation) bool {
	switch o.Data.(type) {
	case hraft.LeaderObservation, hraft.RaftState:
		e.retime()
		e.news.announce()
		e.Announce()
	}
	return false
}

// Leader implements ordering.Orderer.
func (e *Engine) Leader() (string, bool) {
	_, id := e.raft.LeaderWithID()
	return string(id), id != ""
}

// IsLeader implements ordering.Orderer.
func (e *Engine) IsLeader() bool { return e.raft.State() == hraft.Leader }

// Recheck implements ordering.Orderer.
func (e *Engine) Recheck() { e.transport.links.Recheck() }

// TransferLeadership implements ordering.Orderer. The successor is the most up-to-date other voter.
func (e *Engine) TransferLeadership(ctx context.Context) error {
	if !e.IsLeader() {
		return nil
	}
	return e.transfer(ctx, e.raft.LeadershipTransfer)
}

// transfer makes a library call that transfers the leadership, and waits for the result.
func (e *Engine) transfer(ctx context.Context, call func() hraft.Future) error {
	e.transferring.Store(true) // the library waits for its senders, so they must not be blocked
	defer e.transferring.Store(false)
	e.news.announce()
	err := e.await(ctx, call)
	if err == nil || !e.IsLeader() {
		return nil
	}
	return fmt.Errorf("raft: transfer leadership: %w", err)
}

// Run implements ordering.Orderer.
func (e *Engine) Run(ctx context.Context) error {
	select {
	case <-e.failed:
		return errors.Join(e.failure, e.Close())
	case <-e.closing.Done():
		return e.Close()
	case <-ctx.Done():
	}
	// Without a transfer, the other replicas would notice only when heartbeats time out.
	transfer, cancel := context.WithTimeout(context.WithoutCancel(ctx), e.config.Timing.Election)
	defer cancel()
	if len(e.Members()) > 1 {
		if err := e.TransferLeadership(transfer); err != nil {
			e.config.Logger.Warn("raft: stopping as the leader", "error", err)
		}
	}
	err := e.Close()
	select {
	case <-e.failed:
		return errors.Join(e.failure, err)
	default:
		return err
	}
}

// Close implements ordering.Orderer. It refuses new work, closes the connections, waits for the goroutines
// (including a batch that is being applied), and finally closes the log.
func (e *Engine) Close() error {
	if e.closeCalled.Swap(true) {
		<-e.stopped // sync.Once would wait for a mutex, which stops a simulated clock
		return e.closeErr
	}
	defer close(e.stopped)
	e.beginStop()
	switch {
	case e.raft != nil:
		shutdown := e.raft.Shutdown()
		_ = e.transport.Close() // before waiting, because goroutines block on connections
		e.closeErr = shutdown.Error()
	case e.transport != nil:
		_ = e.transport.Close()
	default:
		_ = e.config.Listener.Close()
	}
	e.closeErr = errors.Join(e.closeErr, e.log.Close())
	return e.closeErr
}
