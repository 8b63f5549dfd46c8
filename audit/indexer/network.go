package indexer

import (
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/view"
)

// source is the ledger that Read follows. It outlasts a recovery.
type source struct {
	newest    func(context.Context) (*view.View, error)
	today     *view.View // nil before the first call of open
	published publication
}

// newSource returns a source that has not been opened. Any age will do: only a block closes a day, and each file names
// its checkpoint.
func newSource(client ledgerv1.LedgerServiceClient, o Options, published publication) *source {
	need := view.History()
	if o.Unconfirmed != nil {
		need = view.Audit()
	}

	s := &source{published: published}
	if opened, ok := client.(*view.View); ok { // it knows the other replicas, and its head would be a fixed floor
		s.newest = func(ctx context.Context) (*view.View, error) { return opened.Reopen(ctx, need) }
		return s
	}
	network := view.New(view.Config{Trust: o.Trust})
	replica := view.Replica{Name: "the replica", Client: client}
	s.newest = func(ctx context.Context) (*view.View, error) { return network.Open(ctx, need, replica) }
	return s
}

// open moves to the newest view of the ledger. It fails unless that view has every published day.
func (s *source) open(ctx context.Context) error {
	v, err := s.newest(ctx)
	if reason.Of(err) == reason.UnsupportedVersion {
		return &refusedError{err}
	}
	if errors.Is(err, history.ErrUndecided) {
		return fmt.Errorf("cannot confirm the ledger: %w", err)
	}
	if err != nil {
		return err
	}
	if err := s.checkPublished(ctx, v); err != nil {
		return err
	}
	s.today = v
	return nil
}

// checkPublished proves that the blocks that closed the published days are in the ledger of v.
func (s *source) checkPublished(ctx context.Context, v *view.View) error {
	if v.Ledger == nil || len(s.published.days) == 0 {
		return nil // without a ledger, confirm fails
	}
	if s.today != nil && s.today.Ledger != nil {
		// The previous view had every day, so one proof usually suffices.
		if continues, err := contains(ctx, v.Ledger, s.today.Ledger.Head); err == nil && continues {
			return nil
		}
	}

	if origin := v.Trust.Origin(); s.published.origin != "" && s.published.origin != origin {
		return &refusedError{fmt.Errorf("the directory has the days of network %s, but the ledger belongs to "+
			"network %s: give another directory", s.published.origin, origin)}
	}

	// An earlier release went on writing after a recovery, so the newest day does not vouch for the others.
	for _, d := range s.published.days {
		found, err := contains(ctx, v.Ledger, d.closedBy)
		if err != nil {
			return fmt.Errorf("cannot find the block that closed %s: %w", d.day, err)
		}
		if !found {
			return &refusedError{&droppedError{d}}
		}
	}
	return nil
}

// contains reports whether a ledger has a block. The error wraps history.ErrUndecided if the ledger may still reach
// it.
func contains(ctx context.Context, ledger *blocks.Ledger, block state.BlockRef) (bool, error) {
	head := ledger.Head
	if block.Size <= head.Size {
		root, _, err := ledger.RootAt(ctx, block.Size)
		return root == block.Root, err
	}
	// Heights rise, and block times never fall (rule C4).
	if block.Height <= head.Height || block.BlockTimeUnixNano < head.BlockTimeUnixNano {
		return false, nil
	}
	return false, fmt.Errorf("%w: the replica's ledger ends at block %d, before block %d", history.ErrUndecided,
		head.Height, block.Height)
}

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

// errReadDropped reports that the blocks that were read are not those of the view.
var errReadDropped = fmt.Errorf("%w: the blocks that were read are not in today's ledger", blocks.ErrRefuted)

// confirm proves that the blocks that were read are in today's ledger. The chain follows only the configurations that
// the replica shows, so retired keys could continue it, and it does not notice if a recovery drops its blocks.
func (r *run) confirm(ctx context.Context) error {
	read := r.chain.Certified()
	if read == nil {
		return nil
	}
	if ledger := r.source.today.Ledger; ledger != nil && read.Head().Size > ledger.Head.Size {
		if err := r.source.open(ctx); err != nil {
			return err
		}
	}

	today := r.source.today
	if today.Ledger == nil {
		return blocks.ErrUntrusted
	}
	if today.Replaced {
		return trust.ErrReplaced
	}
	found, err := contains(ctx, today.Ledger, read.Head())
	if err != nil {
		return fmt.Errorf("cannot confirm the blocks that were read: %w", err)
	}
	if !found {
		return errReadDropped
	}
	return nil
}

// requireConfirmed fails unless the blocks that were read are confirmed, or the caller accepts a notice instead.
func (r *run) requireConfirmed(ctx context.Context) error {
	if r.Unconfirmed != nil {
		return nil
	}
	return r.confirm(ctx)
}

// conclude reports unconfirmed blocks at the end of the reading: as a notice if the caller accepts one, or as an error.
func (r *run) conclude(ctx context.Context) error {
	err := r.confirm(ctx)
	switch {
	case r.Unconfirmed == nil:
		return err
	case errors.Is(err, trust.ErrReplaced):
		r.Unconfirmed(blocks.Unconfirmed)
	case errors.Is(err, blocks.ErrUntrusted):
		r.Unconfirmed(fmt.Sprintf("Not confirmed: %v. Run \"lacre trust update\", or ask another replica.", err))
	default:
		return err
	}
	return nil
}
