package fsm

import (
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// WhileInForce calls f between two batches, unless the given configuration is no longer in force.
func (m *Machine) WhileInForce(config digest.Digest, f func() error) error {
	m.building.Lock()
	defer m.building.Unlock()
	if m.Head().Block.Config != config {
		return nil
	}
	return f()
}

// Promise makes the replica sign nothing below a height (rule C7). The promise is durable before it takes effect.
func (m *Machine) Promise(first uint64) error {
	if first != m.store.Quiet() {
		if err := m.store.KeepQuiet(first); err != nil {
			return err
		}
	}
	m.signer.SignFrom(first)
	return nil
}

// reviewPromise makes the replica ask for reports again if the next block has a configuration at a height that the
// reports had reached. The replica may have signed further blocks under it, with replicas that it did not ask.
func (b *batchBuilder) reviewPromise(next state.BlockRef) error {
	if next.Config == b.head.Config || next.Height+uint64(b.Head().MaxUncertified) >= b.store.Quiet() {
		return nil
	}
	return b.Promise(storage.QuietUntilHeard)
}
