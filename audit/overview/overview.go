// Package overview answers an auditor's questions over all meters of a ledger for a period: is the ledger whole, did
// every meter deliver everything, who computed how much, did anybody try to cheat. Each answer names the records or
// the command that show it.
//
// Sources: "Using Blockchains to Implement Distributed Measuring Systems", section V (public surveillance);
// docs/architecture.md, rules C4 and S1 to S6.
//
// Invariants:
//   - Only certified blocks count. The ledger is replayed (package audit), or the period's blocks are proven.
//   - Each thing is decided where it is decided for the command of its own: silence, events, canaries, accounts. This
//     package puts them side by side, from one replay.
//   - A period is one of block times, which a quorum certifies. Silence is dated by the meters' clocks.
//   - Memory grows with meters, statements, events and canaries, and by a reference for each block; not with
//     measurements.
package overview

import (
	"cmp"
	"context"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/internal/outcome"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Options choose the period. Audit.Trust is needed.
type Options struct {
	// Audit are those of the replay: whom to trust, where to go on, which share to compute again.
	Audit audit.Options
	// FromUnixNano and UntilUnixNano bound the block times that count; the end is not included, and 0 is open.
	FromUnixNano, UntilUnixNano int64
	// NowUnixNano is the time of the report. A ledger that ends before a period that is over leaves a doubt; 0 leaves
	// none.
	NowUnixNano int64
	Silent      time.Duration     // longer than this without a sign of life is silence
	Overdue     time.Duration     // how long a canary may stay open
	Owners      map[string]string // by meter; the ledger does not know them
	Raw         audit.Source      // has the raw vectors, if the source that is replayed has none
	Runner      receipt.Runner    // runs a canary's module again where a result is another one
	Again       func(audit.Progress)
	// Replica, if set, serves the same ledger as the source. From record version 5, a report on a period then reads
	// only that period from it, unless Audit resumes or recomputes results. Those blocks are proven but not replayed.
	Replica ledgerv1.LedgerServiceClient
}

// Of answers from the period's blocks if Options.Replica allows it, and otherwise replays the source. After an error
// there is no answer; the report of an interrupted replay has the state from which another one can continue.
func Of(ctx context.Context, source audit.Source, o Options) (*Report, *audit.Report, error) {
	if o.FromUnixNano == 0 && o.UntilUnixNano == 0 || o.Audit.Resume != nil || !o.Audit.LedgerOnly {
		o.Replica = nil
	}
	r, checked, err := period.Answer(ctx, o.Replica, o.Audit.Trust,
		func(l *period.Ledger) (*Report, error) { return newCollector(ctx, source, &o).read(ctx, l, source) },
		func() (*Report, *audit.Report, error) { return replay(ctx, source, o) })
	if r == nil && err == nil { // the replica was refuted
		r, err = newCollector(ctx, source, &o).report(checked)
	}
	return r, checked, err
}

func replay(ctx context.Context, source audit.Source, o Options) (*Report, *audit.Report, error) {
	c := newCollector(ctx, source, &o)
	if before := o.Audit.Resume; before != nil {
		if err := c.before(ctx, source, before); err != nil {
			return nil, nil, err
		}
	}
	o.Audit.Replayed = c.block
	replayed, err := audit.Run(ctx, source, o.Audit)
	if err := cmp.Or(err, c.failed); err != nil {
		return nil, replayed, err
	}
	if err := c.assessReplayed(ctx, source, replayed); err != nil {
		return nil, replayed, err
	}
	r, err := c.report(replayed)
	return r, replayed, err
}

// collector hands each block to all that want it. It is used by the audit's goroutine.
type collector struct {
	*Options
	view     state.View
	accounts *account.Tally
	events   *events.Collector
	canaries *canary.Collector
	pauses   *silence.Pauses
	meters   map[string]*meter
	known    outcome.Statements // of the whole ledger
	failed   error

	statements map[string]uint64 // of the period, by payload type
	objections []Objection       // of the period

	// These are set only if a period is read without a replay.
	newest period.Heard                     // of all meters
	seen   map[string]measurements.Counters // by meter: counters that were read, and all up to the newest before
	tested *canary.List                     // in place of canaries
}

func newCollector(ctx context.Context, source audit.Source, o *Options) *collector {
	from, until := o.FromUnixNano, o.UntilUnixNano
	return &collector{
		Options: o, meters: make(map[string]*meter), statements: make(map[string]uint64), pauses: silence.NewPauses(o.Silent,
			from),
		accounts: account.NewTally(account.Options{By: account.Meter, FromUnixNano: from, UntilUnixNano: until}),
		events:   events.NewCollector(events.Options{FromUnixNano: from, UntilUnixNano: until}),
		canaries: canary.NewCollector(ctx, source, canary.Options{AtUnixNano: max(0, until-1), Overdue: o.Overdue,
			Raw:     o.Raw,
			Modules: o.Audit.Modules, Runner: o.Runner}),
	}
}

// before takes in what an earlier audit replayed, from the source once more: each block costs its hashes, and no
// signature.
func (c *collector) before(ctx context.Context, source audit.Source, s *audit.State) error {
	c.view = s.ViewFrom(ctx, source)
	done := audit.Progress{}
	err := s.Again(ctx, source, func(b *audit.Block) {
		c.block(b, c.view)
		done.Height, done.Records = b.Height, done.Records+uint64(len(b.Leaves))
		if c.Again != nil {
			c.Again(done)
		}
	})
	return cmp.Or(err, c.failed)
}

// block is called with each block that replayed.
func (c *collector) block(b *audit.Block, after state.View) {
	c.view = after
	c.accounts.Block(b, after)
	c.events.Block(b, after)
	c.canaries.Block(b, after)
	c.failed = cmp.Or(c.failed, c.pauses.Block(b, after), c.measurements(b))
}

// within says whether a block time counts.
func (c *collector) within(at int64) bool {
	return at >= c.FromUnixNano && (c.UntilUnixNano == 0 || at < c.UntilUnixNano)
}
