package measurements_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks/blockstest"
)

type proofCounter struct {
	*blockstest.Replica
	proofs atomic.Int64
}

func (c *proofCounter) GetConsistencyProof(ctx context.Context, q *ledgerv1.GetConsistencyProofRequest,
	_ ...grpc.CallOption) (*ledgerv1.GetConsistencyProofResponse, error) {
	c.proofs.Add(1)
	return c.Replica.GetConsistencyProof(ctx, q)
}

func TestB6_OldRowsAreSettledByTodaysLedger(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, forged := range []bool{false, true} {
		r := scales(t)
		counter := &proofCounter{Replica: &blockstest.Replica{Network: r.N.Network}}
		r.LedgerServiceClient = counter
		// The epochs are swapped, so that the ledger's own keys are the current ones.
		old, retired := r.N.Store.Blocks[r.N.Store.Head().Height-1], r.N.RetiredTrust().Newest().Policy
		bundle, err := trust.New(trust.Epoch{Policy: retired, LastSize: old.Size}, r.N.Trust().Newest())
		must(err)
		r.Lie = func(page []*ledgerv1.MeasuredValues) []*ledgerv1.MeasuredValues {
			for _, listed := range page {
				p := &tlog.Proof{Extra: r.N.Store.Leaves[listed.GetIndex()], Index: listed.GetIndex()}
				tree := tlog.Checkpoint{Origin: bundle.Origin(), Size: old.Size, Root: old.Root}
				p.Path, err = tlog.InclusionProof(r.N.Nodes(), p.Index, old.Size)
				must(err)
				if forged && listed.GetCounter() == 3 {
					p.Index, p.Path = 1, []digest.Digest{old.Root}
					tree.Size, tree.Root = 2, tlog.NodeHash(old.Root, tlog.LeafHash(p.Extra))
				}
				var log tlog.LogSignature
				cosignatures := make([]tlog.Cosignature, len(r.N.Replicas))
				for i, current := range r.N.Replicas {
					signer := statetest.NewReplica("new-"+current.ID, current.Organisation)
					log, err = tlog.SignLog(signer.Log, tree)
					must(err)
					cosignatures[i], err = tlog.Cosign(signer.Cosigner, state.CosignerName(tree.Origin, signer.ID), tree, 1)
					must(err)
				}
				p.Certificate, err = retired.Assemble(tree, log, cosignatures)
				must(err)
				listed.Receipt = p.Text()
			}
			return page
		}
		rows, err := read(t, measurements.New(r, measurements.Options{Trust: bundle, Meter: "m-1"}))
		if e, ok := errors.AsType[*measurements.RowError](err); forged && (!ok || e.Verdict != receipt.Refuted) {
			t.Errorf("a forged tree: %d rows, error %v", len(rows), err)
		}
		proofs := counter.proofs.Load()
		if !forged && (err != nil || rows[3].Assessment.Outcome != receipt.OutcomeUnchallenged || proofs != 1) {
			t.Errorf("one old tree: %d rows, %d proofs, error %v", len(rows), proofs, err)
		}
	}
}
