package trust

import (
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// BeyondEpoch explains a certificate that a retired quorum validly signed beyond the end of its epoch. It returns ""
// for any other certificate. The bundle rejects such a certificate, but its holder may be honest: a recovery drops the
// blocks that no survivor has (rule C8).
//
// A recovery replaces all keys, so a quorum counts as retired only if the next epoch has none of its signers.
func (b *Bundle) BeyondEpoch(v signature.Verifier, c *tlog.Certificate) string {
	size := c.Checkpoint.Size
	if policy, err := b.Policy(size); err != nil || policy.Check(v, c) == nil {
		return ""
	}

	for i, next := range slices.Backward(b.epochs[1:]) {
		ended := b.epochs[i]
		if ended.LastSize < size && ended.Policy.Check(v, c) == nil && remaining(ended.Policy, next.Policy, c) == 0 {
			return fmt.Sprintf("retired keys validly signed this tree of %d records, but their epoch ends at %d: either "+
				"a recovery dropped the block, or those keys were misused; keep this file as evidence", size, ended.LastSize)
		}
	}
	return ""
}
