package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"sync"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/system/sockets"
	"github.com/lacre-metrology/lacre/platform/cause"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// probeResult is the result of probing a node's address.
type probeResult struct {
	dial, handshake error
	spki            string // SPKI digest of the key that the node presented
}

// look connects to all nodes, probes their ports and requests each replica's status. It does so
// concurrently, so unresponsive nodes and unresolvable names cost one timeout in total.
func (x *examination) look(ctx context.Context, contacts []*contact) {
	ctx, cancel := context.WithTimeout(ctx, x.Timeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, c := range contacts {
		c.connect()
		asking.Go(func() { c.probed = probePort(ctx, c.Address) })
		if c.Role == recordv1.Role_ROLE_REPLICA && c.connection != nil {
			asking.Go(func() {
				status, err := ledgerv1.NewLedgerServiceClient(c.connection).GetStatus(ctx,
					&ledgerv1.GetStatusRequest{WithParticipation: true})
				if err == nil {
					c.status, c.answeredAt = status, x.Now()
				}
				c.callErr = err
				errors.As(err, &c.blocked)
			})
		}
	}
	asking.Wait()
}

// askAgain updates the status of each replica that has answered before. If a request fails, the earlier status stays.
func (x *examination) askAgain(ctx context.Context, replicas []*contact) {
	ctx, cancel := context.WithTimeout(ctx, x.Timeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, c := range replicas {
		if c.status == nil {
			continue
		}
		asking.Go(func() {
			status, err := ledgerv1.NewLedgerServiceClient(c.connection).GetStatus(ctx,
				&ledgerv1.GetStatusRequest{WithParticipation: true})
			if err == nil {
				c.status = status
				c.answeredAt = x.Now()
			}
		})
	}
	asking.Wait()
}

// probePort checks whether a port is open, and which TLS key it presents.
func probePort(ctx context.Context, address string) (d probeResult) {
	raw, err := sockets.Dial(ctx, net.Dialer{}, address)
	if err != nil {
		return probeResult{dial: err}
	}
	defer raw.Close()
	conn := tls.Client(raw, &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"},
		InsecureSkipVerify: true, //nolint:gosec // the key is what is looked at, and nothing is sent.
		VerifyConnection: func(s tls.ConnectionState) error {
			seen, _ := identity.PeerSPKI(s)
			d.spki = hex.EncodeToString(seen[:])
			return nil
		},
	})
	d.handshake = conn.HandshakeContext(ctx)
	return d
}

// keyChanged returns the remedy for a node that presents an unexpected key. The remedy depends on whether the ledger
// registers that key.
func (x *examination) keyChanged(c *contact, snapshot *follower.Snapshot) string {
	const otherProgram = "; if another program answers at that address, correct the address"
	switch registeredKey(snapshot, c.ID) {
	case c.probed.spki:
		return fmt.Sprintf("the ledger registers that key: lacre network learn --spki %s=%s --network %s", c.ID,
			c.probed.spki, shell.Path(cmp.Or(x.book.dir, "DIR")))
	case "":
		return "compare the key with the one that `lacre node list` prints" + otherProgram
	}
	return lostKeyRemedy(c.ID, c.Role) + otherProgram
}

// lostKeyRemedy returns the remedy for a node whose TLS key is not the registered one.
func lostKeyRemedy(id string, role recordv1.Role) string {
	const restore = "give it the tls_key that the ledger registers or, if that key is lost, "
	if role == recordv1.Role_ROLE_GATEWAY {
		return restore + "replace the gateway (docs/operate/changes/replace-a-node.md)"
	}
	return restore + "run `lacre node renew-tls " + id + " --medium MEDIUM --network DIR` on its machine"
}

// hasPinnedKey reports whether the node's port presents the key that this machine expects.
func (c *contact) hasPinnedKey() bool { return c.probed.spki == c.SPKI }

// failure returns why there is no connection to the node, or nil if no cause is known.
func (c *contact) failure() *cause.Connection {
	switch d := c.probed; {
	case d.dial != nil:
		return &cause.Connection{Address: c.Address, Step: cause.Dialling, Err: d.dial}
	case d.handshake != nil:
		return &cause.Connection{Address: c.Address, Step: cause.Shaking, Err: d.handshake}
	}
	return c.blocked // unlike the probe, calls may go through a proxy
}

// port checks that a node's port is open and presents the pinned key.
func (x *examination) port(c *contact, snapshot *follower.Snapshot) {
	d := c.probed
	if d.dial == nil && d.handshake == nil && !c.hasPinnedKey() {
		x.add(c.ID, "port", Fail, x.keyChanged(c, snapshot), "%s has TLS key %s, expected %s", c.Address, d.spki, c.SPKI)
		return
	}
	failure := c.failure()
	if failure == nil {
		x.add(c.ID, "port", OK, "", "%s answers with the expected TLS key", c.Address)
		return
	}

	why := failure.Cause()
	if c.obstacle != nil {
		why.Remedy = c.obstacle.Remedy
	} else if errors.Is(d.dial, portable.ErrConnectionRefused) {
		why.Remedy = x.startRemedy(c.Role, c.ID) + ", or correct the address"
	}
	level := Fail
	if x.answered == 0 && (d.handshake == nil || errors.Is(d.handshake, context.DeadlineExceeded)) {
		level = Skipped // nothing is reachable, perhaps only from this machine
	}
	x.add(c.ID, "port", level, why.Remedy, "%s", why.What)
}
