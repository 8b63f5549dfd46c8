package indexer

import (
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// networkOf returns the network id, which is the digest of the genesis configuration. The trust bundle must accept
// the first certificate, so a replica cannot substitute another ledger.
func networkOf(ctx context.Context, client ledgerv1.LedgerServiceClient, trusted *trust.Bundle) (id digest.Digest,
	err error) {
	ledger := audit.NewState()
	for run, err := range blocks.Runs(blocks.Stream(ctx, client, &ledgerv1.StreamBlocksRequest{StopAtHead: true,
		Subtrees: true, View: blocks.Statements, Limit: blocks.MaxUncertified + 1})) {
		if err != nil {
			return id, fmt.Errorf("cannot read the beginning of the ledger: %w", err)
		}
		for _, b := range run {
			leaves, err := blocks.Leaves(b)
			if err == nil {
				_, err = ledger.Follow(leaves, signature.Direct{})
			}
			if err != nil {
				return id, fmt.Errorf("the replica's block %d is not a valid block: %w", b.GetHeight(), err)
			}
		}
		head := ledger.Head()
		c, err := tlog.ParseCertificate(run[len(run)-1].GetCertificate())
		if err == nil {
			err = trusted.Check(signature.Direct{}, c)
		}
		if err == nil && (c.Checkpoint.Size != head.Size || c.Checkpoint.Root != head.Root) {
			err = errors.New("it certifies a different tree")
		}
		if err != nil {
			return id, fmt.Errorf("the trust bundle does not accept the certificate of block %d: %w", head.Height, err)
		}
		config, err := state.GetConfig(ledger.View())
		if err != nil {
			return id, err
		}
		return config.NetworkID, nil
	}
	return id, errors.New("cannot read the beginning of the ledger: the replica has no certified block")
}

// settle checks the blocks that were read against the trust bundle's newest keys. The chain follows only the
// configurations that the replica shows, so retired keys could continue it.
func (r *run) settle(ctx context.Context) error {
	read := r.chain.Certified()
	if read == nil || len(r.Trust.Epochs()) == 1 {
		return nil
	}
	// After a certificate of the newest keys, only they and their successors can continue the chain.
	r.current = r.current || blocks.Current(r.Trust, read.Certificate())
	if r.current {
		return nil
	}
	return r.settler.Settle(ctx, r.client, r.Trust, tlog.Checkpoint{Size: read.Head().Size, Root: read.Head().Root})
}

// requireConfirmed fails unless the blocks that were read are confirmed, or the caller accepts a notice instead.
func (r *run) requireConfirmed(ctx context.Context) error {
	if r.Unconfirmed != nil {
		return nil
	}
	err := r.settle(ctx)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("cannot confirm the ledger with the trust bundle's newest keys: %w", err)
	if errors.Is(err, blocks.ErrRefuted) { // the chain is not part of today's ledger, so no retry can succeed
		return &refusedError{err}
	}
	return err
}

// conclude reports unconfirmed blocks at the end of the reading: as a notice if the caller accepts one, or as an error.
func (r *run) conclude(ctx context.Context) error {
	if r.Unconfirmed == nil {
		return r.requireConfirmed(ctx)
	}
	err := r.settle(ctx)
	switch {
	case errors.Is(err, trust.ErrReplaced):
		r.Unconfirmed(blocks.Unconfirmed)
	case errors.Is(err, blocks.ErrUntrusted):
		r.Unconfirmed(fmt.Sprintf("Not confirmed: %v. Run \"lacre trust update\", or ask another replica.", err))
	default:
		return err
	}
	return nil
}
