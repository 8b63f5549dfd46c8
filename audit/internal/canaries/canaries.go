// Package canaries tells readers which measurements are test signals, and which may still turn out to be.
//
// Source: docs/reference/measurements.md, "What is verified" and "Assumptions".
//
// Invariants:
//   - Every list comes from history.Replica.Canaries, so it lacks no test up to its block.
//   - The commitments and the reveals of a List come from one proof. A signal is therefore either named by a reveal of
//     the list, or has a risk.
//
// source.go proves the tests and shares the proof among readers. canaries.go derives the risks for a bill.
// equivocations.go gives the same readers the other objections that no bundle proves.
package canaries

import (
	"context"
	"fmt"
	"slices"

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
	source *Source
	trust  *trust.Bundle
	proof  *proof

	size             uint64 // the number of records in which no commitment is missed; 0 if that is unknown
	oldestUnrevealed uint64 // the index of the oldest commitment whose reveal is not in proof; 0 if there is none
}

// Read returns the tests up to a replica's newest block. If replaced keys certify that block, every measurement has
// the risk billing.CanariesUnproven.
func Read(ctx context.Context, client ledgerv1.LedgerServiceClient, bundle *trust.Bundle) (*List, error) {
	source := SourceOf(client)
	proof, err := source.newest(ctx, bundle)
	if err != nil {
		return nil, err
	}
	l := &List{source: source, trust: bundle, proof: proof}
	if proof.current {
		l.size = proof.size()
	}

	revealed := map[string]bool{}
	for _, stated := range slices.Backward(proof.statements) { // a reveal follows its commitment
		subject, err := state.SubjectOf(stated.Envelope)
		// Ignores governance, modules, meters, retention, oversight, Correction, Doubt, NationalTable: a proof has
		// only statements on tests.
		// Default for CanaryCommitment: it is the only other statement on a test.
		switch {
		case err != nil:
			return nil, err
		case stated.Envelope.PayloadType == record.TypeCanaryReveal:
			revealed[subject] = true
		case !revealed[subject]:
			l.oldestUnrevealed = stated.Index
		}
	}
	return l, nil
}

// Register returns the certified state at the list's block. It fails if replaced keys certify that block.
func (l *List) Register() (*follower.Snapshot, error) {
	if !l.proof.current {
		return nil, errReplaced
	}
	return l.proof.register, nil
}

// Covers reports whether the list is proven to have every reveal in the tree of the given size.
func (l *List) Covers(size uint64) bool { return l.proof.current && l.proof.size() >= size }

// Reveals returns the reveals that name a meter. The caller must not modify the list.
func (l *List) Reveals(meter string) []receipt.Stated { return l.proof.reveals.Reveals(meter) }

// Tested reports whether a reveal names a counter of a meter. The measurement with that counter may still be real.
func (l *List) Tested(meter string, counter uint64) bool {
	return l.proof.reveals.Tested(meter, counter)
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
	later, err := l.source.newest(ctx, l.trust)
	if err != nil {
		return err
	}
	if !later.current {
		return errReplaced
	}
	isNew := func(stated receipt.Stated) bool { return stated.Index >= l.size }
	if i := slices.IndexFunc(later.statements, isNew); i >= 0 {
		l.oldestUnrevealed = later.statements[i].Index // all earlier tests are revealed, so this is a commitment
	}
	l.size = max(l.size, later.size())
	return nil
}
