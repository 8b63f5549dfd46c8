//go:build robustness

package ledger

import (
	"slices"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/steps"
)

// broadcast sends a cosignature to the peers, or sends a false one if the robustness suite requests that. Only the
// last peer gets a different root. The last peer is chosen because the receiver must report the double signer. The
// first peer may have stopped with DATA_LOSS, because an equivocating leader sends it different entries.
func (c *cosigner) broadcast(signed certify.Signed) {
	_ = fault.Around(fault.Publish, func() error { return nil }) // the function cannot fail
	steps.Record("send", signed.Checkpoint.Root)
	var ids []string
	for _, p := range *c.addresses.list.Load() {
		ids = append(ids, p.NodeID)
	}
	witness := slices.Max(ids)
	switch {
	case fault.On(fault.Withhold):
		fault.Told(fault.Withhold)
		return
	case fault.On(fault.BadCosign):
		fault.Told(fault.BadCosign)
		signed.Cosignature.Bytes[7] ^= 1
	case fault.On(fault.DoubleSign):
		other, err := c.signer.Forge(signed)
		if err != nil {
			c.log.Error("forging", "error", err)
			return
		}
		fault.Told(fault.DoubleSign)
		steps.Record("send", other.Checkpoint.Root)
		c.addresses.peers.SendTo(witness, other)
	case fault.On(fault.OldCosigns):
		if old := said.Swap(&signed); old != nil {
			fault.Told(fault.OldCosigns)
			defer c.addresses.peers.Broadcast(*old)
		}
	}
	c.addresses.peers.Broadcast(signed)
}

// said is the previous cosignature. It can be global because each process of the suite runs one replica.
var said atomic.Pointer[certify.Signed]
