// Package canaries tells a bill which measurements are test signals, and which may still turn out to be.
//
// Source: docs/reference/measurements.md, "Assumptions".
//
// Invariant: the commitments and the reveals come from one proof of the register. A signal is therefore either named
// by a reveal of the list, or has a risk.
package canaries

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// List holds the canary tests of a ledger. It is not safe for concurrent use.
type List struct {
	Reveals []receipt.Stated // in order

	replica          history.Replica
	trust            *trust.Bundle
	size             uint64 // the number of records in which no commitment is missed; 0 without a proof
	oldestUnrevealed uint64 // the index of the oldest commitment whose reveal is not in Reveals; 0 if there is none
}

// Prove returns the tests, and the newest register, which proves that none is missing. Its errors are those of
// history.Replica.Prove.
func Prove(ctx context.Context, client ledgerv1.LedgerServiceClient, bundle *trust.Bundle) (*List, *follower.Snapshot,
	error) {
	l := &List{replica: history.Replica{Client: client}, trust: bundle}
	statements, register, err := l.fetch(ctx)
	if register == nil {
		return l, nil, err
	}
	if err == nil {
		l.size = register.Head().Size
	}

	revealed := map[string]bool{}
	for _, stated := range slices.Backward(statements) { // a reveal follows its commitment
		subject, err := state.SubjectOf(stated.Envelope)
		// Ignores governance, modules, meters, retention, oversight, Correction, Doubt, NationalTable: fetch returns
		// only statements on tests.
		// Default for CanaryCommitment: it is the only other statement on a test.
		switch {
		case err != nil:
			return nil, nil, err
		case stated.Envelope.PayloadType == record.TypeCanaryReveal:
			revealed[subject] = true
			l.Reveals = append(l.Reveals, stated)
		case !revealed[subject]:
			l.oldestUnrevealed = stated.Index
		}
	}
	slices.Reverse(l.Reveals)
	return l, register, err
}

// Read is like Prove, but also succeeds if the replica cannot prove the register, or proves it only under replaced
// keys. Every measurement then has the risk billing.CanariesUnproven.
func Read(ctx context.Context, client ledgerv1.LedgerServiceClient, bundle *trust.Bundle) (*List, error) {
	l, register, err := Prove(ctx, client, bundle)
	underReplacedKeys := register != nil && errors.Is(err, trust.ErrReplaced)
	if err != nil && !underReplacedKeys && !errors.Is(err, follower.ErrNoRegister) {
		return nil, err
	}
	return l, nil
}

// fetch returns all statements on tests, in order. The register is not nil if they are proven in some block, even if
// the error reports that this block is under replaced keys.
func (l *List) fetch(ctx context.Context) ([]receipt.Stated, *follower.Snapshot, error) {
	allTests := record.SubjectCanary("")
	chronicle := history.NewChronicle(history.NoRecord, allTests)
	register, err := l.replica.Prove(ctx, l.trust, chronicle)
	if register == nil {
		return nil, nil, err
	}
	return chronicle.On(allTests, register.Head().Height), register, err
}

// Risk returns the risk of the measurement at an index. It asks the replica again if that measurement is newer than
// the list, because a test may have begun since.
func (l *List) Risk(ctx context.Context, index uint64) (billing.CanaryRisk, error) {
	if l.size == 0 {
		return billing.CanariesUnproven, nil
	}
	if index >= l.size && l.oldestUnrevealed == 0 {
		if err := l.extend(ctx); err != nil {
			return 0, fmt.Errorf("read the canary tests again: %w", err)
		}
		if index >= l.size {
			l.size = 0 // the replica's proofs lag behind its receipts, so asking for each measurement is useless
			return billing.CanariesUnproven, nil
		}
	}
	return billing.CanaryRiskOf(index, l.oldestUnrevealed), nil
}

// extend looks for new commitments. It ignores their reveals, because the caller is already using l.Reveals.
func (l *List) extend(ctx context.Context) error {
	statements, register, err := l.fetch(ctx)
	if err != nil {
		return err
	}
	isNew := func(stated receipt.Stated) bool { return stated.Index >= l.size }
	if i := slices.IndexFunc(statements, isNew); i >= 0 {
		l.oldestUnrevealed = statements[i].Index // all earlier tests are revealed, so this is a commitment
	}
	l.size = max(l.size, register.Head().Size)
	return nil
}
