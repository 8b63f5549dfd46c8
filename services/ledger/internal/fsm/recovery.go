package fsm

// This file has the steps of a recovery (rule C8). Its block is made without an entry, and begins a new ordering log.

import (
	"context"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// SealRecovery validates a recovery's record, and returns its block, which follows head.
func SealRecovery(view state.View, head state.BlockRef, leaf []byte) (*state.Sealed, error) {
	block, err := state.BeginRecovery(view, head, state.Options{})
	if err != nil {
		return nil, err
	}
	outcomes, err := block.Submit(state.ParseSubmission([][]byte{leaf}, nil))
	if err != nil {
		return nil, err
	}
	if o := outcomes[0]; !o.Accepted {
		return nil, &reason.Error{Reason: o.Reason, Detail: o.Detail}
	}
	return block.Seal()
}

// FetchContinued fetches the blocks up to the one that a recovery continues, and returns DATA_LOSS if the store has
// other blocks. Call it before the ordering engine starts. It records no restoration, because the new ordering log has
// no entries for these blocks (rule R4).
func (m *Machine) FetchContinued(ctx context.Context, fetch Fetch, recovery *recordv1.Recovery) error {
	header, err := digest.FromBytes(recovery.GetHeader())
	if err != nil {
		return err
	}
	p := pointer{height: recovery.GetHeight(), header: header}
	switch head := m.Head().Block.Height; {
	case head > p.height:
		return reason.New(reason.DataLoss, "the recovery continues from block %d, but this replica has blocks up to %d",
			p.height, head)
	case head < p.height:
		if err := m.fetchUpTo(ctx, fetch, p); err != nil {
			return err
		}
	}
	return m.contradicts(p)
}

// Recover stores and cosigns a recovery's block, and counts the entries up to the given index as applied. Before it
// commits the block, it passes a pointer to that state to beginOrdering. Call it before the ordering engine starts.
// After an error, the machine must not be used.
func (m *Machine) Recover(leaf []byte, index uint64, beginOrdering func(pointer []byte) error) error {
	m.building.Lock()
	defer m.building.Unlock()
	b := m.begin()
	sealed, err := SealRecovery(b.pending, b.head, leaf)
	if err != nil {
		return err
	}
	if err := b.add(sealed, nil, 0, true); err != nil {
		return err
	}
	if err := beginOrdering(Pointer(b.head, index)); err != nil {
		return err
	}

	if err := b.commit(storage.Batch{AppliedIndex: index}); err != nil {
		return err
	}
	m.entries.add(b.head.Height, index)
	return m.dropReplacedRestoration()
}

// dropReplacedRestoration removes the record of a restoration that preceded a recovery. Its index belongs to the
// replaced ordering log, and would make this replica skip entries of the new one. Release 0.5.0 skips them, while other
// survivors may apply them. The applied index therefore returns to the recovery's, so that the engine delivers those
// entries again. The record is removed last, so a crash leads back here.
func (m *Machine) dropReplacedRestoration() error {
	if !m.Restoring() {
		return nil
	}
	config, err := state.GetConfig(m.store)
	if err != nil {
		return err
	}
	recovery := config.Message.GetRecovery()
	if recovery == nil || m.restored.height >= config.Height {
		return nil
	}
	if head, _ := m.store.Head(); head.Height > config.Height {
		return reason.New(reason.DataLoss, "this replica has skipped entries since the recovery in block %d, and it is "+
			"unknown which of them its blocks up to %d contain", config.Height, head.Height)
	}

	if err := m.store.ForgetApplied(); err != nil {
		return err
	}
	if err := m.store.Commit(storage.Batch{AppliedIndex: recovery.GetOrderingIndex()}); err != nil {
		return err
	}
	return m.restored.remove()
}
