// Package overview builds the audit report for a period, over all meters of a ledger. The report answers an auditor's
// questions: whether the ledger is complete and valid, whether every meter delivered all its samples, how much each
// organisation computed, and whether there are signs of cheating. Each answer names the records or the command that
// support it.
//
// Sources: "Using Blockchains to Implement Distributed Measuring Systems", section V (public surveillance);
// docs/architecture.md, rules C4 and S1 to S6.
//
// Invariants:
//   - Only certified blocks count. The ledger is replayed (package audit), or the period's blocks are proven.
//   - Silence, events, canaries and accounts are computed by the packages that their separate commands use. This
//     package combines their results from a single replay.
//   - A period refers to block times, which a quorum certifies. Silence is dated by the meters' clocks.
//   - Memory grows with the number of meters, statements, events and canaries, and by one reference for each block. It
//     does not grow with the number of measurements.
package overview

import (
	"cmp"
	"context"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// Options configures a report. Audit.Trust is required.
type Options struct {
	// Audit configures the replay: the trust bundle, the state to resume from, and the share to recompute.
	Audit audit.Options
	// FromUnixNano and UntilUnixNano bound the period's block times. The end is exclusive, and 0 means unbounded.
	FromUnixNano, UntilUnixNano int64
	// NowUnixNano is the time of the report. If the ledger ends before the part of the period that has elapsed by
	// then, the report is inconclusive. 0 disables this check.
	NowUnixNano int64
	Silent      time.Duration     // a meter is silent after this long without a sign of life
	Overdue     time.Duration     // how long a canary may stay open
	Owners      map[string]string // by meter id; the ledger does not record owners
	Raw         audit.Source      // supplies raw vectors if the replayed source has none
	Runner      receipt.Runner    // reruns a canary's module if a result is unexpected
	Again       func(audit.Progress)
	// Replica, if set, serves the same ledger as the source. From record version 5, a report on a period then reads
	// only that period from it, unless Audit resumes or recomputes results. Those blocks are proven but not replayed.
	Replica ledgerv1.LedgerServiceClient
}

// Of builds the report. It reads only the period's blocks if Options.Replica allows that, and otherwise replays the
// source. On error the Report is nil. After an interrupted replay, the audit.Report holds the state from which to
// resume.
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

// collector passes each block to the collectors of the individual answers. Only the audit's goroutine uses it.
type collector struct {
	*Options
	view     state.View
	accounts *account.Tally
	events   *events.Collector
	canaries *canary.Collector
	pauses   *silence.Pauses
	meters   map[string]*meter
	known    objections.Index // statements of the whole ledger
	failed   error

	tables map[string][]*recordv1.NationalTable // a cache of tableVersions

	statements map[string]uint64 // number of statements in the period, by payload type
	objections []Objection       // objections in the period

	// These are set only if a period is read without a replay.
	newest period.Heard                     // newest signs of life of each meter
	seen   map[string]measurements.Counters // by meter: counters that were read, and all counters from before the period
	tested *canary.List                     // used instead of the list of canaries
}

func newCollector(ctx context.Context, source audit.Source, o *Options) *collector {
	from, until := o.FromUnixNano, o.UntilUnixNano
	return &collector{
		tables:  map[string][]*recordv1.NationalTable{},
		known:   objections.Index{Equivocations: new(objections.Equivocations)},
		Options: o, meters: make(map[string]*meter), statements: make(map[string]uint64), pauses: silence.NewPauses(o.Silent,
			from),
		accounts: account.NewTally(account.Options{By: account.Meter, FromUnixNano: from, UntilUnixNano: until}),
		events:   events.NewCollector(events.Options{FromUnixNano: from, UntilUnixNano: until}),
		canaries: canary.NewCollector(ctx, source, canary.Options{AtUnixNano: max(0, until-1), Overdue: o.Overdue,
			Raw:     o.Raw,
			Modules: o.Audit.Modules, Runner: o.Runner}),
	}
}

// before rereads from the source the blocks that an earlier audit replayed. It checks their hashes but no signatures.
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

// block is called for each block that was replayed successfully.
func (c *collector) block(b *audit.Block, after state.View) {
	c.view = after
	c.accounts.Block(b, after)
	c.events.Block(b, after)
	c.canaries.Block(b, after)
	c.failed = cmp.Or(c.failed, c.pauses.Block(b, after), c.equivocations(b), c.measurements(b))
}

// equivocations keeps the equivocations in a replayed block.
func (c *collector) equivocations(b *audit.Block) error {
	ref, _, err := c.view.Block(b.Height)
	if err != nil {
		return err
	}
	for i, leaf := range b.Leaves {
		if record.Kind(leaf) == record.KindMeasurement { // most are, and they are costly to parse
			continue
		}
		if err := c.known.Equivocations.AddRecord(leaf, ref.FirstIndex+uint64(i), ref.BlockTimeUnixNano); err != nil {
			return err
		}
	}
	return nil
}

// within reports whether a time is in the period.
func (c *collector) within(at int64) bool {
	return at >= c.FromUnixNano && (c.UntilUnixNano == 0 || at < c.UntilUnixNano)
}
