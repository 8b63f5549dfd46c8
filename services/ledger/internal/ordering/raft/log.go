package raft

import (
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	hraft "github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// logStore is the interface that raft-wal offers: a combined log store and stable store.
type logStore interface {
	hraft.LogStore
	hraft.StableStore
	hraft.MonotonicLogStore
}

// guardedLog wraps Raft's log to enforce these invariants:
//   - No entry at or below the applied index is removed from the log's tail (rule R2). A leader that requests this
//     contradicts what this node has applied, and the node stops with DATA_LOSS.
//   - No entry is removed from the log's head before a snapshot covers it.
//   - The log knows the index and term of the last entry that the newest snapshot covers, as Raft requires (figure
//     13). The library forgets them once another entry follows. If a leader then resends the next entry because a
//     reply was lost, it is told that the logs do not match, and it endlessly sends a snapshot that points
//     backwards.
//   - A write that takes longer than the deadline ends the process (rule R3). The library keeps sending heartbeats
//     while its disk hangs, so another replica can lead only once the process ends (hashicorp/raft#503, #612,
//     #614).
//   - A failed write stops the node, because the contents of the disk are unknown after a failed fsync. An entry
//     that differs from what was stored also stops it (sealedLog).
type guardedLog struct {
	logStore
	applied func() uint64
	// returns the newest snapshot's index and term; zeros if there is none
	snapshot func() (index, term uint64, err error)
	deadline time.Duration
	fatal    func(error)
	fail     func(error)
	ahead    func(data []byte) // called before an entry for the Applier is stored
	stored   func()            // called after entries were stored
	running  atomic.Bool       // whether the library has started, after which only its goroutines write

	appends, votes ordering.Latency         // of appends, and of writes of term or vote
	appended       func(took time.Duration) // called after each append, once the library runs
	voted          func()                   // called after each write of term or vote, once the library runs

	writes    atomic.Uint64 // number of completed writes
	removedTo atomic.Uint64 // the last entry of a log that was removed whole; 0 after the next append (tail.go)
}

func (g *guardedLog) StoreLog(log *hraft.Log) error { return g.StoreLogs([]*hraft.Log{log}) }

func (g *guardedLog) StoreLogs(logs []*hraft.Log) error {
	for _, log := range logs {
		if log.Type == hraft.LogCommand {
			g.ahead(log.Data)
		}
	}
	begun := time.Now()
	err := g.write("append to the log", func() error {
		defer g.appends.Begin()()
		return fault.Around(fault.Append, func() error { return g.logStore.StoreLogs(logs) })
	})
	g.removedTo.Store(0)
	g.stored()
	if g.running.Load() {
		g.appended(time.Since(begun))
	}
	return err
}

func (g *guardedLog) Set(key, value []byte) error {
	return g.writeVote(func() error { return g.logStore.Set(key, value) })
}

func (g *guardedLog) SetUint64(key []byte, value uint64) error {
	return g.writeVote(func() error {
		return fault.Around(fault.Term, func() error { return g.logStore.SetUint64(key, value) })
	})
}

func (g *guardedLog) writeVote(op func() error) error {
	end := g.votes.Begin()
	err := g.write("write of term or vote", op)
	end()
	if g.running.Load() {
		g.voted()
	}
	return err
}

// stableLog adapts guardedLog as the library's store for term and vote. The library panics if it cannot write a
// term, so on a full disk the process would crash, and crash again at each start. guardedLog already stops the node
// in that case, so stableLog simply ends the writing goroutine, which would end a moment later anyway.
type stableLog struct{ *guardedLog }

func (s stableLog) SetUint64(key []byte, value uint64) error {
	err := s.guardedLog.SetUint64(key, value)
	if err != nil && s.running.Load() {
		runtime.Goexit()
	}
	return err
}

// GetLog reads an entry. If the log no longer has the last entry of the newest snapshot, GetLog returns only its
// index and term. No caller needs more, because an entry is sent or applied only after its predecessor was found,
// and a snapshot never ends with the very first entry (machine.Snapshot).
func (g *guardedLog) GetLog(index uint64, log *hraft.Log) error {
	err := g.logStore.GetLog(index, log)
	if reason.Of(err) == reason.DataLoss {
		g.fail(err) // the library panics if it was about to apply the entry; either way the node stops
	}
	if !errors.Is(err, hraft.ErrLogNotFound) {
		return err
	}
	covered, term, snapshotErr := g.snapshot()
	if snapshotErr != nil {
		return snapshotErr
	}
	if removed, ok := g.removedEntry(index, covered); ok {
		*log = removed
		return nil
	}
	if index == 0 || index != covered {
		return err
	}
	*log = hraft.Log{Index: index, Term: term, Type: hraft.LogNoop}
	return nil
}

// DeleteRange removes entries from the log's head or tail.
func (g *guardedLog) DeleteRange(from, to uint64) error {
	first, err := g.FirstIndex()
	if err != nil {
		return err
	}
	if from <= first {
		if to, err = g.headLimit(to); err != nil {
			return err
		}
	} else if applied := g.applied(); from <= applied {
		loss := reason.New(reason.DataLoss,
			"cannot truncate the log from entry %d: entries up to %d are applied (rule R2)", from, applied)
		g.fail(loss)
		return loss
	}
	if from > to {
		return nil
	}
	if err := g.write("truncation of the log", func() error { return g.logStore.DeleteRange(from, to) }); err != nil {
		return err
	}
	last, err := g.LastIndex()
	if err == nil && last == 0 && from <= first {
		g.removedTo.Store(to)
	}
	return err
}

// headLimit returns the last entry that may be removed from the head. Compaction never requests more than the
// snapshot covers. After receiving a snapshot, the library requests removal of the whole log. That is correct if
// the remaining entries contradict the snapshot, but entries that continue it were acknowledged and must stay
// (Raft, figure 13, step 6).
func (g *guardedLog) headLimit(to uint64) (uint64, error) {
	index, term, err := g.snapshot()
	if err != nil || to <= index {
		return to, err
	}
	if index == 0 {
		return 0, fmt.Errorf("cannot compact the log up to entry %d: there is no snapshot", to)
	}
	var covered hraft.Log
	err = g.logStore.GetLog(index, &covered)
	switch {
	case err == nil && covered.Term == term:
		return index, nil
	case err != nil && !errors.Is(err, hraft.ErrLogNotFound):
		return 0, err
	}
	if applied := g.applied(); applied > index {
		loss := reason.New(reason.DataLoss,
			"cannot compact the log up to entry %d for a snapshot at %d: entries up to %d are applied (rule R2)", to, index,
			applied)
		g.fail(loss)
		return 0, loss
	}
	return to, nil
}

func (g *guardedLog) write(what string, op func() error) error {
	timer := time.AfterFunc(g.deadline, func() {
		g.fatal(fmt.Errorf("raft: %s takes longer than %v (rule R3): the disk hangs", what, g.deadline))
	})
	defer timer.Stop()
	err := op()
	g.writes.Add(1)
	if err != nil && !errors.Is(err, wal.ErrClosed) {
		g.fail(fmt.Errorf("raft: %s failed: %w", what, err))
	}
	return err
}
