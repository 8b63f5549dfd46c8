// Package account counts from the ledger how many measurements each organisation
// computed. An organisation earns a fixed amount for each, whatever the result, so anyone
// must be able to count.
//
// Sources: "Using Blockchains to Implement Distributed Measuring Systems", section
// IV-C (computing is a service with a fixed reward); docs/architecture.md, rules C4 and S5.
//
// Invariants:
//   - Only Measurement leaves count, each once for each organisation that
//     endorsed it: a set's claims that never became leaves earn nothing (rule
//     S5), and two endorsers of one organisation are one computation.
//   - Only blocks that are certified under the trust bundle count.
//   - Time is block time, which a quorum certifies; never a meter's clock.
//   - A site is where the meter stood at the capture, by the parameters in force
//     then: those under which the endorsers computed.
//
// The ledger does not record who owns a meter: to count by owner, bring a list (ReadOwners).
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
	"github.com/lacre-metrology/lacre/internal/blocks"
)

// By says what the rows of an account are.
type By string

// What an account may be by.
const (
	Organisation By = "organisation" // that endorsed
	Meter        By = "meter"
	Site         By = "site"  // in force at the capture
	Owner        By = "owner" // by the list that the caller brings
	Period       By = "period"
)

// Dimensions are all of them, in the order of the command's help.
var Dimensions = []By{Organisation, Owner, Meter, Site, Period}

// Options choose what is counted. Trust is needed.
type Options struct {
	Trust *trust.Bundle
	// FromUnixNano and UntilUnixNano bound the block times that count; the end is
	// not included, and 0 is open.
	FromUnixNano, UntilUnixNano int64
	By                          By
	Period                      string            // day, month or year; for Period
	Zone                        *time.Location    // of the periods; nil means UTC
	Owners                      map[string]string // by meter; for Owner
	// Resume counts only the blocks after an earlier account's, or audit's. It is
	// not changed.
	Resume *audit.State
	// Replica, if set, serves the same ledger as the source. From record version 5, only the blocks of the period are
	// then read from it, unless Resume is set. They are proven but not replayed, so the report has no State.
	Replica  ledgerv1.LedgerServiceClient
	Progress func(audit.Progress)
}

// Of accounts for a ledger. It reads the period from Options.Replica if it can, and otherwise replays the source, from
// the genesis block or from Options.Resume. The account is nil if a check fails; the report then says which. An error
// means that the reading could not continue.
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
		counted.FromHeight = 0 // it says where a resumed account continues
	}
	return counted, err
}

func replay(ctx context.Context, source audit.Source, o Options) (*Account, *audit.Report, error) {
	t := NewTally(o)
	if o.Resume != nil {
		if !o.Resume.Settled() {
			return nil, nil, fmt.Errorf("account: the saved state ends at block %d, which was not certified at that time, so "+
				"that blocks would be counted twice or not at all: count from the beginning, or use a state that ends with a "+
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
