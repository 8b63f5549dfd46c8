package trust

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// CheckCurrent is like Check, but returns ErrReplaced if the signers have been replaced. It also accepts a certificate
// that a quorum of the newest epoch has cosigned among others, as for the block that began that epoch (rule C6).
func (b *Bundle) CheckCurrent(v signature.Verifier, c *tlog.Certificate) error {
	refused := b.Check(v, c)
	if refused == nil && !b.Replaced(c) {
		return nil
	}
	newest, cosigned := b.Newest(), make(map[string]bool)
	for _, s := range c.Cosignatures {
		if w, ok := newest.Policy.Witness(s.Name); ok && s.Verify(v, w.Key, c.Checkpoint) == nil {
			cosigned[w.Name] = true
		}
	}
	within := newest.LastSize == 0 || c.Checkpoint.Size <= newest.LastSize
	if within && c.Checkpoint.Origin == b.Origin() && newest.Policy.Reached(cosigned) {
		return nil
	}
	return cmp.Or(refused, ErrReplaced)
}

// RetiredAt returns the last tree size before the first epoch in which a certificate's signers were replaced, or 0 if
// there is no such epoch. The bundle must have accepted c.
func (b *Bundle) RetiredAt(c *tlog.Certificate) uint64 {
	for i, next := range b.epochs[1:] {
		if last := b.epochs[i].LastSize; last >= c.Checkpoint.Size && b.replacedIn(next.Policy, c) {
			return last
		}
	}
	return 0
}

// Extend closes the open epoch at lastSize and opens one with the next policy. The caller must have verified the
// configuration record that orders the change. If the open epoch is then empty, the next one replaces it. The receiver
// does not change.
func (b *Bundle) Extend(lastSize uint64, next *tlog.Policy) (*Bundle, error) {
	if newest := b.Newest(); newest.LastSize != 0 {
		return nil, fmt.Errorf("%w: the newest epoch already ended, at size %d", ErrMalformed, newest.LastSize)
	}
	epochs := b.Epochs()
	epochs[len(epochs)-1].LastSize = lastSize
	if lastSize == 0 {
		return nil, fmt.Errorf("%w: an epoch cannot be closed at size 0", ErrMalformed)
	}
	return New(OmitEmpty(append(epochs, Epoch{Policy: next}))...)
}

// OmitEmpty returns the epochs without those that end where the previous one ends. A configuration has such an epoch
// if a recovery directly follows its block (rule C8), and a bundle cannot list it.
func OmitEmpty(epochs []Epoch) []Epoch {
	return slices.CompactFunc(slices.Clone(epochs), func(a, b Epoch) bool {
		return a.LastSize != 0 && a.LastSize == b.LastSize
	})
}
