package gateway

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
)

// awaitAtMost is how long AwaitChange waits.
const awaitAtMost = 30 * time.Minute

// changes tracks the changes that idle meters need to know about. Gateway.Watch updates it, so a waiting meter costs
// nothing per block.
type changes struct {
	mu        sync.Mutex
	addresses []*ingestv1.GatewayAddress // addresses of other gateways; replaced as a whole, never modified
	// running digest of administrative records at the last update; zero forces an update
	admin  digest.Digest
	shared digest.Digest // digest of the configuration, the gateways and their addresses
	next   chan struct{} // closed at the next update
}

// SetAddresses replaces the addresses of other gateways that meters are given.
func (g *Gateway) SetAddresses(addresses []*ingestv1.GatewayAddress) {
	c := &g.changes
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addresses, c.admin = addresses, digest.Zero
}

func (c *changes) others() []*ingestv1.GatewayAddress {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.addresses
}

// update returns the digest of the data that is shared by all meters, and a channel that is closed when that digest or
// a meter's registration may have changed.
func (c *changes) update(ledger Ledger) (shared digest.Digest, next <-chan struct{}, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	snapshot, err := ledger.Snapshot()
	if err != nil {
		return digest.Zero, nil, err
	}
	if c.next != nil && c.admin == snapshot.Head().Admin {
		return c.shared, c.next, nil
	}
	gateways, err := gatewaysIn(snapshot)
	if err != nil {
		return digest.Zero, nil, err
	}
	text := fmt.Append(nil, snapshot.Config().Digest, gateways)
	for _, a := range c.addresses {
		text = fmt.Appendf(text, "%q%q", a.GetNodeId(), a.GetAddress())
	}
	if c.next != nil {
		close(c.next)
	}
	c.admin = snapshot.Head().Admin
	c.shared = digest.Plain(text)
	c.next = make(chan struct{})
	return c.shared, c.next, nil
}

// AwaitChange waits until the version for a meter differs from the given one, but no longer than awaitAtMost, and
// returns the version. The version covers the configuration, the gateways, and the meter's re-verifications, after
// which samples must name a newer block (rule S9). Statements about other meters do not change it.
func (g *Gateway) AwaitChange(ctx context.Context, meterID string, known []byte) ([]byte, error) {
	if err := record.CheckID(meterID); err != nil {
		return nil, err
	}
	timeout := time.NewTimer(awaitAtMost)
	defer timeout.Stop()
	for {
		shared, next, err := g.changes.update(g.ledger)
		if err != nil {
			return nil, err
		}
		snapshot, err := g.ledger.Snapshot()
		if err != nil {
			return nil, err
		}
		meter, err := state.GetMeter(snapshot, meterID)
		if err != nil {
			return nil, err
		}
		version := digest.Plain(fmt.Appendf(nil, "%s %d", shared, len(meter.GetReverifications()))).Bytes()
		if !bytes.Equal(version, known) {
			return version, nil
		}
		select {
		case <-next:
		case <-timeout.C:
			return version, nil
		case <-g.drain.accepting.Done():
			return nil, stopping()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
