// Package monitor follows a ledger and reports what needs attention: replicas that contradict each other,
// administrative changes, security events, canary results, lost doubts, and meters that are silent or withhold
// samples.
//
// Sources: "Using Blockchains to Implement Distributed Measuring Systems", section V (public surveillance); RFC 9162,
// section 8.2 (what a monitor of a transparency log does).
//
// Invariants:
//   - Replicas are not trusted. Each block is replayed, and accepted only if a quorum of the trust bundle certified a
//     tree that contains it. Every replica's newest checkpoint is compared with that tree.
//   - A replica whose ledger ends under replaced keys is reported, and is not read.
//   - A finding is reported once, even across a restart, provided that the result of Bytes was saved afterwards.
//     After a crash before that, it is reported again with the same id.
//   - A monitor that may not read measurements verifies the statements, and trusts a replica for events and counters.
//
// Known limitation: the monitor sees only what the replicas show it. Detecting that they show others a different
// ledger is the job of witnesses.
package monitor

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/view"
)

// Replica is a replica that the monitor queries.
type Replica struct {
	Name    string // such as its address
	Node    string // for display, such as "replica-a of university"; "" if unknown
	Client  ledgerv1.LedgerServiceClient
	Records audit.Source // the same replica, for re-reading records (audit/source)
}

// Options configures a Monitor. Trust and Replicas are required.
type Options struct {
	Trust    *trust.Bundle
	Replicas []Replica // blocks are read from one; checkpoints of all are compared

	Stale   time.Duration // a checkpoint older than this is stale
	Silent  time.Duration // a meter without a sign of life for longer than this is silent
	Overdue time.Duration // how long a canary may stay open
	// FromUnixNano is the block time from which the first Look reports events. 0 means only events
	// after that Look.
	FromUnixNano int64
	Daily        *daily.Directory // daily files whose outliers are reported; may be nil
	Now          func() time.Time
	Progress     func(done, of uint64) // reports progress in blocks
}

// Monitor follows one ledger. It is not safe for concurrent use.
type Monitor struct {
	Options
	network  *view.Network
	replayed atomic.Pointer[digest.Digest] // the configuration in force when the current Look began
	ledger   *audit.State
	memory   memory
	verifier signature.Verifier

	now     int64 // start of the current Look, in Unix nanoseconds
	told    []Finding
	ongoing map[string]Finding

	unreached error // why replicas were unreachable or under replaced keys in the current Look
}

// New returns a Monitor that resumes from the given state, which is an earlier result of Bytes. If the state is nil,
// it starts at the genesis block.
func New(o Options, kept []byte) (*Monitor, error) {
	m := &Monitor{Options: o, ledger: audit.NewState(), memory: newMemory(), verifier: signature.NewCache(1 << 12)}
	if m.Now == nil {
		m.Now = time.Now
	}
	if len(o.Replicas) == 0 || o.Trust == nil {
		return nil, errors.New("monitor: at least one replica and a trust bundle are required")
	}
	m.network = view.New(view.Config{Trust: o.Trust, Known: func() digest.Digest { return *m.replayed.Load() }})
	if kept == nil {
		return m, nil
	}
	if err := m.parse(kept); err != nil {
		return nil, err
	}
	if m.memory.Origin != o.Trust.Origin() {
		return nil, fmt.Errorf("monitor: the saved state is for %s, but the trust bundle is for %s", m.memory.Origin,
			o.Trust.Origin())
	}
	return m, nil
}

// Look reads the blocks added since the last call and returns the new findings. An error means that no replica
// responded or served a valid ledger. Findings are returned even with an error.
func (m *Monitor) Look(ctx context.Context) ([]Finding, error) {
	m.now = m.Now().UnixNano()
	m.told = nil
	m.ongoing = make(map[string]Finding)
	m.replayed.Store(new(m.ledger.Head().Config))
	shown := m.checkpoints(ctx)
	err := m.read(ctx, shown)
	if ctx.Err() != nil {
		return m.told, ctx.Err() // do not end conditions that were not checked
	}
	m.compare(ctx, shown)
	judged := []Kind{Stale, Silent}
	if err == nil {
		err = m.meters(ctx, shown)
	}
	if err == nil {
		m.canaries()
		judged = append(judged, MeterSilent, CountersMissing, CanaryOverdue)
		doubtsErr := m.lostDoubts(ctx, shown)
		if doubtsErr == nil {
			judged = append(judged, DoubtLost)
		}
		err = errors.Join(doubtsErr, m.outliers())
	}
	m.settle(judged...)
	return m.told, err
}

// Open returns the number of ongoing conditions of each kind.
func (m *Monitor) Open() map[Kind]int {
	open := make(map[Kind]int)
	for _, f := range m.memory.Open {
		open[f.Kind]++
	}
	return open
}

// Height returns the number of accepted blocks.
func (m *Monitor) Height() uint64 { return m.ledger.Next() }

// Verified reports whether measurements are replayed too, which requires permission to
// read them.
func (m *Monitor) Verified() bool { return !m.memory.Public }
