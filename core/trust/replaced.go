package trust

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/tlog"
)

// Replaced reports whether the signers of a certificate have been replaced (rule B6): the newest epoch has at most F
// of their keys, and not all of them. Retired keys and F faulty replicas could then have made the certificate at any
// time. The bundle must have accepted c.
func (b *Bundle) Replaced(c *tlog.Certificate) bool { return b.replacedIn(b.Newest().Policy, c) }

func (b *Bundle) replacedIn(later *tlog.Policy, c *tlog.Certificate) bool {
	own, err := b.Policy(c.Checkpoint.Size)
	if err != nil || own == later {
		return false
	}
	remain := remaining(own, later, c)
	return remain < len(c.Cosignatures) && remain <= tlog.MaxFaulty(len(later.Witnesses))
}

// remaining counts the signers of a certificate whose keys a later policy still has. The policy own names their keys.
func remaining(own, later *tlog.Policy, c *tlog.Certificate) int {
	remain := 0
	for _, s := range c.Cosignatures {
		signer, _ := own.Witness(s.Name)
		if slices.ContainsFunc(later.Witnesses, func(w tlog.Witness) bool { return w.Key.Public == signer.Key.Public }) {
			remain++
		}
	}
	return remain
}
