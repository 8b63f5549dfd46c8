package view

import (
	"context"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// View is a ledger that has at least the blocks up to a verified head. It is safe for concurrent use.
//
// The embedded client refuses a checkpoint, a proof of the register, a list of statements, a bundle's standing or a
// stream that ends before the head. The caller must still verify the responses, against Trust.
type View struct {
	ledgerv1.LedgerServiceClient
	// Trust is the pinned trust bundle, extended by the verified configurations.
	Trust *trust.Bundle
	// Ledger reads proven blocks up to the head. It is nil only for the need [Audit].
	Ledger *blocks.Ledger
	// Replaced reports that only replaced keys certify the head (rule B6). See [Need.OrReplaced].
	Replaced bool

	network  *Network
	replica  Replica   // the replica that proved the head
	replicas []Replica // all that Open could choose from
}

// Reopen returns the newest view of the same network, from any of its replicas. A reader that runs for long must
// reopen its view, because the replica may be cut off, and a recovery may drop the head.
func (v *View) Reopen(ctx context.Context, need Need) (*View, error) {
	v.network.forgetSurvey() // heights alone would pass over a replica whose ledger a recovery has shortened
	return v.network.Open(ctx, need, v.replicas...)
}

// Name returns the name of the replica that was chosen.
func (v *View) Name() string { return v.replica.Name }

// AsOf returns the latest time at which the head was the newest block, according to its verified certificate. It
// returns the zero time if Ledger is nil.
func (v *View) AsOf() time.Time {
	if v.Ledger == nil {
		return time.Time{}
	}
	return time.Unix(0, v.Ledger.AsOfUnixNano)
}

// Old reports whether the view is older than DefaultLimit. An answer from such a view must state its time.
func (v *View) Old() bool { return v.Ledger != nil && Present(DefaultLimit).CheckAge(v.AsOf()) != nil }

// Statements returns a reader of the statements on meters, modules and nodes.
func (v *View) Statements() history.Replica {
	return history.Replica{Client: v, Cache: v.network.config.Cache}
}

// State returns the proven state at the head or at a later block, and fills the chronicles up to that block. The
// snapshot may fetch keys on demand, so the connection must stay open as long as the snapshot is used.
func (v *View) State(ctx context.Context, chronicles ...*history.Chronicle) (*follower.Snapshot, error) {
	id, err := v.networkID(ctx)
	if err != nil {
		return nil, err
	}
	snapshot, err := v.Statements().Current(ctx, id, chronicles...)
	if err != nil {
		return nil, err
	}
	got := snapshot.Head()
	want := v.Ledger.Head
	if got.Size < want.Size {
		return nil, Behind("it proves block %d, want block %d", got.Height, want.Height)
	}
	if got.Config == want.Config {
		return snapshot, nil
	}

	// The network has changed since the view was opened, or the replica has switched to blocks that were dropped.
	if err := v.network.Learn(ctx, v); err != nil {
		return nil, judged(err)
	}
	if !v.network.knowledge().inForce(got.Config) {
		return nil, Behind("it proves block %d under configuration %s, which is not in force", got.Height,
			got.Config.Short())
	}
	return snapshot, nil
}

func (v *View) networkID(ctx context.Context) (digest.Digest, error) {
	if v.Ledger == nil {
		return digest.Zero, fmt.Errorf("%w: the replica's newest certificate is rejected", history.ErrUndecided)
	}
	if known := v.network.Configurations(); known != nil {
		return known.NetworkID, nil
	}
	if id := v.network.config.NetworkID; id != digest.Zero {
		return id, nil
	}
	genesis, _, err := v.Ledger.Record(ctx, 0)
	return networkOf(genesis), judged(err)
}

// Reveals returns every reveal of a canary test, in order. Without them, a replica could hide that a measurement is a
// test.
func (v *View) Reveals(ctx context.Context) ([]receipt.Stated, error) {
	return v.Statements().Reveals(ctx, v.Trust)
}
