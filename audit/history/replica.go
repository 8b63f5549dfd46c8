package history

import (
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Replica queries the current state of one untrusted replica. From record version 5 it uses proofs of the register,
// at a cost that does not depend on the number of blocks. Below that version, or if the replica is an earlier
// build, it replays the ledger's statements.
type Replica struct {
	Client ledgerv1.LedgerServiceClient
	// Cache is a directory in which a replay is saved, so that the next one reads only newer blocks. It may be empty.
	Cache string
	// Progress, if not nil, is called with the height of each block that is replayed.
	Progress func(height uint64)
}

// Current returns the state at the replica's newest certified block, and fills the chronicles up to that block. The
// snapshot may fetch keys on demand, so Client must stay usable as long as the snapshot is used.
//
// The error wraps ErrRefuted if the replica does not serve the certified ledger of that network, and ErrUndecided if
// the ledger needs a newer build.
func (r Replica) Current(ctx context.Context, networkID digest.Digest, chronicles ...*Chronicle) (*follower.Snapshot,
	error) {
	ledger, err := r.prove(ctx, networkID, chronicles...)
	if errors.Is(err, follower.ErrNoRegister) {
		ledger, err = r.replay(ctx, networkID, chronicles)
		return ledger, judged(err)
	}
	return ledger, err
}

// prove is Current without the fallback to a replay.
func (r Replica) prove(ctx context.Context, networkID digest.Digest, chronicles ...*Chronicle) (*follower.Snapshot,
	error) {
	ledger, err := follower.Prove(ctx, r.Client, networkID)
	for _, c := range chronicles {
		if err == nil {
			err = c.prove(ctx, r.Client, ledger)
		}
	}
	if err != nil {
		return nil, judged(err)
	}
	return ledger, nil
}

// History lists the statements on a subject. It refuses a ledger that ends under replaced keys, as Prove does.
func (r Replica) History(ctx context.Context, bundle *trust.Bundle, subject string) (*History, error) {
	c := NewChronicle(NoRecord, subject, record.SubjectNetwork)
	ledger, err := r.trusted(ctx, bundle, c)
	if err == nil {
		err = checkCurrent(bundle, ledger)
	}
	if err != nil {
		return nil, err
	}
	return historyOf(ledger, c, subject)
}

// Nodes lists the nodes as of the newest block, which must be certified under the trust bundle.
func (r Replica) Nodes(ctx context.Context, bundle *trust.Bundle) (*Nodes, error) {
	c := NewChronicle(NoRecord, record.SubjectNetwork, AllNodes)
	ledger, err := r.trusted(ctx, bundle, c)
	if err != nil {
		return nil, err
	}
	return nodesOf(ledger, c.history(ledger.Head()), ledger.Head().Size)
}

// Register returns the statements on meters and modules. No statement can be missing (rule S6). If meters are given,
// the result has only those meters, and all modules. Otherwise it has every meter, and the cost grows with their
// number.
func (r Replica) Register(ctx context.Context, bundle *trust.Bundle, meters ...string) (*Register, error) {
	if len(meters) == 0 {
		meters = []string{""}
	}
	subjects := []string{AllModules}
	for _, id := range meters {
		subjects = append(subjects, record.SubjectMeter(id), record.SubjectCorrection(id))
	}
	c := NewChronicle(NoRecord, subjects...)
	ledger, err := r.trusted(ctx, bundle, c)
	if err != nil {
		return nil, err
	}
	return registerOf(c, ledger, bundle)
}

// Prove is like Current for the network of a trust bundle, which must accept the newest certificate. It never replays:
// the error is follower.ErrNoRegister if the replica cannot prove the register. It wraps ErrUndecided and
// trust.ErrReplaced if the ledger ends under replaced keys (rule B6).
func (r Replica) Prove(ctx context.Context, bundle *trust.Bundle, c *Chronicle) (*follower.Snapshot, error) {
	ledger, err := r.open(ctx, bundle, func(id digest.Digest) (*follower.Snapshot, error) { return r.prove(ctx, id, c) })
	if err != nil {
		return nil, err
	}
	return ledger, checkCurrent(bundle, ledger)
}

func checkCurrent(bundle *trust.Bundle, ledger *follower.Snapshot) error {
	if blocks.Current(bundle, ledger.Certificate()) {
		return nil
	}
	return fmt.Errorf("%w: %w; ask a replica that is up to date", ErrUndecided, trust.ErrReplaced)
}

// Canaries returns all commitments and reveals of canary tests, in order, and the state at the block up to which none
// is missing. If the replica does not prove the register, Canaries replays the ledger.
//
// The replica chooses that block. A caller that assesses a measurement must check that the block is at least as new as
// its other statements, and that its signers have not been replaced (rule B6).
func (r Replica) Canaries(ctx context.Context, bundle *trust.Bundle) ([]receipt.Stated, *follower.Snapshot, error) {
	c := NewChronicle(NoRecord, allCanaries)
	ledger, err := r.trusted(ctx, bundle, c)
	if err != nil {
		return nil, nil, err
	}
	return c.On(allCanaries, ledger.Head().Height), ledger, nil
}

// Reveals is like Canaries, but returns only the reveals.
func (r Replica) Reveals(ctx context.Context, bundle *trust.Bundle) ([]receipt.Stated, error) {
	statements, _, err := r.Canaries(ctx, bundle)
	return onlyReveals(statements), err
}

// trusted is like Current for the network of a trust bundle, which must accept the newest certificate.
func (r Replica) trusted(ctx context.Context, bundle *trust.Bundle, c *Chronicle) (*follower.Snapshot, error) {
	return r.open(ctx, bundle, func(id digest.Digest) (*follower.Snapshot, error) { return r.Current(ctx, id, c) })
}

// open reads the ledger that the replica claims to serve, and then checks it against a trust bundle.
func (r Replica) open(ctx context.Context, bundle *trust.Bundle,
	read func(networkID digest.Digest) (*follower.Snapshot, error)) (*follower.Snapshot, error) {
	first, err := r.Client.GetRecord(ctx, &ledgerv1.GetRecordRequest{})
	if err != nil {
		return nil, err
	}
	genesis, err := record.Parse(first.GetRecord())
	if err != nil {
		return nil, refuted("record 0: %w", err)
	}
	ledger, err := read(state.NetworkID(genesis.GetStatement().GetPayload()))
	if err != nil {
		return nil, err
	}
	if err := accepts(bundle, ledger); err != nil {
		return nil, err
	}
	return ledger, nil
}

// refuted returns the error for an answer that does not verify.
func refuted(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrRefuted, fmt.Errorf(format, args...))
}

// judged adds ErrRefuted or ErrUndecided to the errors of other packages that mean the same.
func judged(err error) error {
	switch {
	case errors.Is(err, blocks.ErrRefuted):
		return fmt.Errorf("%w: %w", ErrRefuted, err)
	case reason.Of(err) == reason.UnsupportedVersion:
		return fmt.Errorf("%w: %w", ErrUndecided, err)
	}
	return err
}
