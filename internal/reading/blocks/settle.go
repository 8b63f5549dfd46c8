package blocks

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// Unconfirmed is the notice for a ledger whose newest certificate has replaced signers (rule B6).
const Unconfirmed = "Not confirmed: the keys that certified this ledger have been replaced, and anyone who obtained " +
	"them could have forged it. To settle this, run the command on a replica that is up to date."

// Qualify returns the verdict and the conclusion that a command reports for a check. notice is the check's notice of
// replaced signers, or "". Retired keys can forge a whole ledger, so a check that passed with such a notice is
// undecidable (rule B6). Other verdicts stay.
func Qualify(verdict receipt.Verdict, conclusion, notice string) (receipt.Verdict, string) {
	if notice == "" || verdict != receipt.Verified {
		return verdict, conclusion
	}
	return receipt.Undecidable, "no check failed, but the newest keys do not confirm the ledger"
}

// Settler proves that the keys in force have certified old trees (rule B6). The zero value is ready for use with one
// trust bundle. It is not safe for concurrent use.
type Settler struct {
	today *Ledger                  // nil before the first proof, and after a failure
	last  tlog.Checkpoint          // the tree that was settled last; consecutive records often share it
	ahead map[tlog.Checkpoint]bool // the trees that the last call to Prepare settled
}

// maxProofsInFlight bounds the concurrent requests of Prepare.
const maxProofsInFlight = 32

// Prepare settles many trees concurrently, so that Settle needs no round trip for them. It leaves any failure for
// Settle to report.
func (s *Settler) Prepare(ctx context.Context, client ledgerv1.LedgerServiceClient, trusted *trust.Bundle,
	trees []tlog.Checkpoint) {
	trees, s.ahead = slices.Compact(slices.Clone(trees)), nil
	if len(trees) < 2 || s.Settle(ctx, client, trusted, trees[0]) != nil {
		return
	}
	settled := make([]bool, len(trees))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxProofsInFlight)
	for i, tree := range trees {
		own := *s
		group.Go(func() error {
			err := own.Settle(ctx, client, trusted, tree)
			settled[i] = err == nil
			return err
		})
	}
	_ = group.Wait() // a failure only cancels the remaining requests
	s.ahead = make(map[tlog.Checkpoint]bool)
	for i, tree := range trees {
		s.ahead[tree] = settled[i]
	}
}

// Settle checks that the replica's ledger has a current certificate and begins with a tree. The error wraps
// trust.ErrReplaced if that ledger ends under replaced keys, and ErrRefuted if it begins differently.
func (s *Settler) Settle(ctx context.Context, client ledgerv1.LedgerServiceClient, trusted *trust.Bundle,
	tree tlog.Checkpoint) (err error) {
	today := s.today
	if s.ahead[tree] || today != nil && tree == s.last {
		return nil
	}
	if s.today = nil; today == nil || today.Head.Size < tree.Size {
		if today, err = Open(ctx, client, trusted); err != nil {
			return err
		}
		if !Current(trusted, today.Certificate) {
			return fmt.Errorf("the replica's newest checkpoint: %w; ask again, or ask another replica", trust.ErrReplaced)
		}
	}
	root, _, err := today.RootAt(ctx, tree.Size)
	if err != nil {
		return err
	}
	if root != tree.Root {
		return refuted("replaced keys certified root %s, but the ledger's first %d records have root %s",
			tree.Root.Short(), tree.Size, root.Short())
	}
	s.today, s.last = today, tree
	return nil
}

// Current reports whether a certificate is valid, and its signers have not been replaced.
func Current(trusted *trust.Bundle, certificate []byte) bool {
	c, err := tlog.ParseCertificate(certificate)
	return err == nil && trusted.CheckCurrent(signature.Direct{}, c) == nil
}
