package feeder

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/witness"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// AnotherLedgerError indicates that a replica failed to prove that its certified ledger extends the witnessed one.
type AnotherLedgerError struct{ Err error }

func (e *AnotherLedgerError) Error() string {
	return fmt.Sprintf("the replica does not prove that its ledger extends the ledger that the witnesses saw: %v",
		e.Err)
}

func (e *AnotherLedgerError) Unwrap() error { return e.Err }

// Extended fetches a replica's newest checkpoint and returns it. It checks that this checkpoint is an extension of the
// given one, which witnesses have cosigned. If the proof is invalid, the error is an *AnotherLedgerError. Any other
// error means that consistency is unknown.
func Extended(ctx context.Context, client ledgerv1.LedgerServiceClient, trusted *trust.Bundle,
	seen tlog.Checkpoint) (today tlog.Checkpoint, err error) {
	response, err := client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
	if err != nil {
		return today, err
	}
	newest, err := tlog.ParseCertificate(response.GetCertificate())
	if err == nil {
		err = trusted.Check(signature.Direct{}, newest)
	}
	if err != nil {
		return today, fmt.Errorf("the replica shows no certified checkpoint: %w", err)
	}
	today = newest.Checkpoint
	if today.Size < seen.Size {
		return today, fmt.Errorf("the replica has only %d records so far, but the witnesses saw %d: "+
			"ask again later, or ask another replica", today.Size, seen.Size)
	}
	proof, err := Proof(ctx, client, seen.Size, today.Size)
	if err != nil {
		return today, err
	}
	if err := tlog.VerifyConsistency(seen.Size, today.Size, proof, seen.Root, today.Root); err != nil {
		return today, &AnotherLedgerError{err}
	}
	return today, nil
}

// Receipt converts a receipt into one whose proof leads to a witnessed checkpoint. It verifies only that the
// record is in that checkpoint's tree.
func Receipt(ctx context.Context, client ledgerv1.LedgerServiceClient, certified, witnessed []byte) ([]byte, error) {
	c, signatures, err := parseSignedCheckpoint(witnessed)
	if err != nil {
		return nil, fmt.Errorf("not a witnessed checkpoint: %w", err)
	}
	r, err := receipt.Parse(certified)
	if err != nil {
		return nil, err
	}
	if r.Proof.Index >= c.Checkpoint.Size {
		return nil, fmt.Errorf("witnesses have cosigned %d records so far, but this is record %d: "+
			"try again in a minute", c.Checkpoint.Size, r.Proof.Index)
	}
	proof, err := Proof(ctx, client, witness.ConsistentFrom(r.Proof.Index), c.Checkpoint.Size)
	if err != nil {
		return nil, err
	}
	return witness.Receipt(r.Proof, proof, c, signatures)
}
