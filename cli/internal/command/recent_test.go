package command

import (
	"fmt"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// A replica that is cut off serves an old ledger. An idle network also serves an old block, but with new cosignatures.
func TestACutOffReplicaDoesNotSpeakForThePresent(t *testing.T) {
	for _, version := range []uint32{state.RegisterSince - 1, state.RegisterSince} { // a replay, and proofs
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv("XDG_CACHE_HOME", t.TempDir())
			ledger := ledgertest.New(t, statetest.Options{RecordVersion: version})
			var byID, node string
			ledger.Do(func(n *statetest.Network) {
				n.Approve()
				index := n.AcceptCaptures(n.Register("m-1").Capture())
				proofs := &receipttest.Network{Network: n}
				write(t, "trust", proofs.Trust().Bytes())
				write(t, "receipt", proofs.Receipt(index))
				byID, node = " --network-id "+n.ID.String(), n.Replicas[0].ID
			})
			replica := ledger.Serve(t, "replica")
			where := " --server " + replica.Address + " --spki " + replica.SPKI
			withTime := []string{"meter show m-1" + byID, "meter history m-1" + byID, "meter list"}
			all := append([]string{"module show test" + byID, "approval show test" + byID,
				"node show --trust trust " + node, "receipt verify receipt --today --trust trust"}, withTime...)
			const cause = "has not heard from a quorum since 2026-01-01"

			for _, line := range all {
				expect(t, base.ExitUndecidable, cause, line+where)
			}
			expect(t, base.ExitOK, "", "receipt verify receipt --today --stale 36500d --trust trust"+where)
			for _, line := range withTime {
				expect(t, base.ExitUndecidable, cause, line+where+" --at 2026-01-01T00:02:00Z")
				expect(t, base.ExitOK, "", line+where+" --at 2026-01-01T00:00:00Z")
			}

			renew := func(n *statetest.Network) { n.NowUnix = time.Now().Unix() }
			for _, line := range all {
				ledger.Do(renew)
				expect(t, base.ExitOK, "", line+where)
			}
			for _, line := range withTime {
				ledger.Do(renew)
				expect(t, base.ExitOK, "", line+where+" --at 2100-01-01T00:00:00Z")
			}
		})
	}
}
