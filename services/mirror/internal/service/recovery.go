package service

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/core/governance"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// opened describes a database at the time when a session opened it. The session's own blocks need no check for a
// recovery, because the follower verified them too, and restarts the service if they are dropped.
type opened struct {
	blocks         uint64
	configurations []string // digests, oldest first
}

// checkRecoveries has the writer abandon the database if a recovery dropped some of its blocks. It then blocks until
// ctx ends. See docs/adr/0039-a-meter-and-abandoned-blocks.md.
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
		return err
	}
	recovery, err := r.droppingRecovery()
	if recovery == nil {
		return err
	}
	select {
	case r.batches <- batch{recovery: recovery}:
	case <-ctx.Done():
	}
	<-ctx.Done()
	return ctx.Err()
}

// droppingRecovery returns the recovery that dropped blocks of the database, or nil. It returns an error if the
// recovery also dropped a configuration, unless the operator's trust bundle has that recovery.
func (r *reader) droppingRecovery() (*governance.Configuration, error) {
	stored := r.opened.configurations
	for i, c := range r.history.Configurations {
		if i < len(stored) && stored[i] == c.Digest.String() {
			continue
		}
		recovery := c.Message.GetRecovery()
		if recovery == nil || r.opened.blocks <= recovery.GetHeight()+1 {
			return nil, nil
		}
		if i < len(stored) && !recoveries.InBundle(r.trust, r.history, c) {
			return nil, remedy.With(fmt.Errorf("the replica serves a recovered ledger that lacks configuration %d, "+
				"which the database has", i+1), "ask the network's organisations whether they signed a recovery that "+
				`dropped it; only if so, give the mirror the new trust bundle with "lacre trust replace", and restart it`)
		}
		return &c, nil
	}
	return nil, nil
}
