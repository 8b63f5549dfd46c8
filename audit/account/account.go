// Package account counts from the ledger how many measurements each organisation computed.
// An organisation earns a fixed amount for each, whatever the result, so anyone must be able
// to check the count.
//
// Sources: "Using Blockchains to Implement Distributed Measuring Systems", section IV-C
// (computing is a service with a fixed reward); docs/architecture.md, rules C4 and S5.
//
// Invariants:
//   - Only Measurement leaves count, once for each endorsing organisation. Claims in a set
//     that never became leaves earn nothing (rule S5), and two endorsers of one organisation
//     count as one computation.
//   - Only blocks that are certified under the trust bundle count.
//   - All times are block times, which a quorum certifies. Meter clocks are not used.
//   - A measurement's site comes from the parameters in force at the capture time, which are
//     those that the endorsers used.
//
// The ledger does not record who owns a meter. Counting by owner requires a separate list
// (see ReadOwners).
package account

import (
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// By selects how an account is grouped into rows.
type By string

// The groupings of an account.
const (
	Organisation By = "organisation" // the organisation that endorsed the measurement
	Meter        By = "meter"
	Site         By = "site"  // the meter's site at the capture time
	Owner        By = "owner" // from Options.Owners
	Period       By = "period"
)

// Dimensions lists all groupings, in the order of the command's help.
var Dimensions = []By{Organisation, Owner, Meter, Site, Period}

// Options selects what is counted. Trust is required.
type Options struct {
	Trust *trust.Bundle
	// FromUnixNano and UntilUnixNano bound the block times that count. The end is
	// exclusive, and 0 means no bound.
	FromUnixNano, UntilUnixNano int64
	By                          By
	Period                      string            // day, month or year; used when grouping by Period
	Zone                        *time.Location    // time zone of the periods; nil means UTC
	Owners                      map[string]string // owner of each meter; used when grouping by Owner
	// Resume restricts the count to the blocks after an earlier account or audit.
	// It is not modified.
	Resume *audit.State
	// Replica, if set, serves the same ledger as the source. From record version 5, only the blocks of the period are
	// then read from it, unless Resume is set. They are proven but not replayed, so the report has no State.
	Replica  ledgerv1.LedgerServiceClient
	Progress func(audit.Progress)
}

// Of computes the account of a ledger. It reads the period from Options.Replica if it can, and otherwise replays the
// source, from the genesis block or from Options.Resume. The account is nil if a check fails; the report then names
// the check. An error means that reading could not continue.
func Of(ctx context.Context, source audit.Source, o Options) (*Account, *audit.Report, error) {
	if o.Resume != nil || o.FromUnixNano == 0 && o.UntilUnixNano == 0 {
		return replay(ctx, source, o)
	}
	return period.Answer(ctx, o.Replica, o.Trust, func(l *period.Ledger) (*Account, error) { return read(l, o) },
		func() (*Account, *audit.Report, error) { return replay(ctx, source, o) })
}

// read counts the blocks of the period.
func read(l *period.Ledger, o Options) (*Account, error) {
	r, err := l.Recorded(o.FromUnixNano, o.UntilUnixNano)
	if err != nil {
		return nil, err
	}
	if l.Whole(r) {
		return nil, period.ErrReplay
	}
	t := NewTally(o)
	l.Progress = o.Progress
	if err := l.Visit(r, blocks.Records, func(b *audit.Block, after state.View) error {
		if o.By != Site { // a node never changes its organisation, but a meter's old sites leave the register
			after = l
		}
		t.Block(b, after)
		return t.failed
	}); err != nil {
		return nil, err
	}
	t.after = l
	counted, err := t.Account(l.Report())
	if err == nil {
		counted.FromHeight = 0 // only set for a resumed account
	}
	return counted, err
}

func replay(ctx context.Context, source audit.Source, o Options) (*Account, *audit.Report, error) {
	t := NewTally(o)
	if o.Resume != nil {
		if !o.Resume.Settled() {
			return nil, nil, fmt.Errorf("account: the saved state ends at block %d, which was not certified at that time, "+
				"so blocks would be counted twice or not at all: count from the beginning, or use a state that ends with a "+
				"certified block", o.Resume.Next()-1)
		}
		t.after = o.Resume.ViewFrom(ctx, source)
	}
	report, err := audit.Run(ctx, source, audit.Options{Trust: o.Trust, LedgerOnly: true, Resume: o.Resume,
		Replayed: t.Block, Progress: o.Progress})
	if err == nil {
		err = t.failed
	}
	if err != nil {
		return nil, report, err
	}
	if report.Verdict == receipt.Refuted || !report.Certified {
		return nil, report, nil
	}
	counted, err := t.Account(report)
	return counted, report, err
}
