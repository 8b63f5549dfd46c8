package trust

import (
	"cmp"
	"errors"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// ErrReplaced indicates that a certificate is valid, but that its signers have been replaced.
var ErrReplaced = errors.New("the keys that signed the certificate have been replaced")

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
