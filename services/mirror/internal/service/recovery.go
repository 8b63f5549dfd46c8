package service

import (
	"context"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/mirror/internal/store"
)

// contents describes the part of the ledger that a database has.
type contents struct {
	blocks         uint64
	configurations []governance.Configuration // oldest first
}

func contentsOf(ctx context.Context, db *store.Store) (contents, error) {
	configurations, err := db.Configurations(ctx)
	return contents{blocks: db.Blocks, configurations: configurations}, err
}

// lossIn returns the records of the database that a recovery in a history has dropped, or nil if there are none.
func (c contents) lossIn(history *governance.History) *store.Loss {
	stored := c.configurations
	offered := history.Configurations
	for len(stored) > 0 && len(offered) > 0 && stored[0].Digest == offered[0].Digest {
		stored = stored[1:]
		offered = offered[1:]
	}
	at := slices.IndexFunc(offered, isRecovery)
	if at < 0 {
		return nil
	}
	recovery := offered[at]

	if len(stored) == 0 {
		if at > 0 || c.blocks <= recovery.Message.GetRecovery().GetHeight()+1 {
			return nil
		}
		return &store.Loss{From: recovery.Index, Recovery: recovery}
	}
	if at > 0 && !isRecovery(stored[0]) {
		return nil // no recovery explains where the two histories part
	}
	// If the database has a recovery that the history lacks, the two can part before the history's own recovery.
	return &store.Loss{From: min(stored[0].Index, offered[0].Index), Recovery: recovery}
}

func isRecovery(c governance.Configuration) bool { return c.Message.GetRecovery() != nil }

// checkRecoveries has the writer abandon the database if a recovery dropped some of its blocks. It then blocks until
// ctx ends. See docs/adr/0039-a-meter-and-abandoned-blocks.md.
//
// It checks only what the database had when the session opened it. The follower has verified the session's own blocks
// too, and restarts the service if they are dropped.
func (r *reader) checkRecoveries(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
	if r.opened.blocks == 0 {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, r.patience)
	defer cancel()
	head, err := r.follower.Wait(asking, 0)
	if err != nil {
		return err
	}
	if err := r.trusted(asking, client, head.Head()); err != nil {
		r.noteUntrusted(asking, client, head.Head())
		return err
	}
	loss := r.opened.lossIn(r.history)
	if loss == nil {
		return nil
	}
	newest := r.opened.configurations[len(r.opened.configurations)-1]
	if !recoveries.Has(r.history, newest.Digest) && !recoveries.InBundle(r.trust, r.history, loss.Recovery) {
		r.findings.refused.Store(r.history)
		return remedy.With(fmt.Errorf("the replica serves a recovered ledger that lacks configuration %d, which the "+
			"database has", len(r.opened.configurations)), confirmRemedy)
	}
	select {
	case r.batches <- batch{loss: loss}:
	case <-ctx.Done():
	}
	<-ctx.Done()
	return ctx.Err()
}

const confirmRemedy = "ask the network's organisations whether they signed that recovery; only if so, give the " +
	`mirror their new trust bundle with "lacre trust replace", and restart it`

// noteUntrusted records the history of a head that the trust bundle does not accept, if a replica proves that history
// from the genesis configuration. The caller reports the replica's failure in any case.
func (r *reader) noteUntrusted(ctx context.Context, client ledgerv1.LedgerServiceClient, head state.BlockRef) {
	listed, err := follower.Configurations(ctx, client)
	if err != nil {
		return
	}
	history, err := governance.VerifyFrom(listed, r.follower.NetworkID())
	if err == nil && inForce(history, head) {
		r.findings.refused.Store(history)
	}
}
