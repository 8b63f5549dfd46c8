// Package recoveries relates the recoveries in a history of configurations to trust bundles, and checks that
// verifiers can accept a new one.
//
// Source: docs/architecture.md, rule C8; docs/adr/0039-a-meter-and-abandoned-blocks.md.
package recoveries

import (
	"bytes"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/trust"
)

// AwaitedFile is the file in a data directory that has the recovery by which the replica rejoins.
const AwaitedFile = "recovery"

// InBundle reports whether a trust bundle, against which history was verified, already has a recovery of that history.
// A recovery replaces every key, so an older bundle has another policy for the recovery's block.
func InBundle(bundle *trust.Bundle, history *governance.History, recovery governance.Configuration) bool {
	size := recovery.Index + 2 // the block has only the configuration and the header
	got, err := bundle.Policy(size)
	if err != nil {
		return false
	}
	want, err := history.Trust.Policy(size)
	return err == nil && bytes.Equal(got.Text(), want.Text())
}
