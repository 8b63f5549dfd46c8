package doctor

// This file finds out why a node does not work, so that no remedy says to start a node that runs or cannot start.

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/health"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// obstacle is the reason why a node does not work, unless the node may simply have been stopped.
type obstacle struct {
	health.Obstacle
	// certain is false if the node may work for other machines, or if another program may have answered.
	certain bool
	// check and level describe the item that reports the obstacle. check is empty if other checks report it.
	check string
	level Level
}

func newObstacle(found, remedy string) *obstacle {
	return &obstacle{Obstacle: health.Obstacle{Found: found, Remedy: remedy}}
}

func certainObstacle(found, remedy string) *obstacle {
	o := newObstacle(found, remedy)
	o.certain = true
	return o
}

// findObstacles sets the obstacle of each contact, and x.obstacles. Call it after operators.
func (x *examination) findObstacles(contacts []*contact, snapshot *follower.Snapshot) {
	// A node with two addresses is judged at the one that answers. Gateways know only an endorser's first address.
	judged := make(map[string]*contact)
	for _, c := range contacts {
		c.obstacle = x.obstacleOf(c, snapshot)
		first := judged[c.ID]
		if first == nil || c.Role != recordv1.Role_ROLE_ENDORSER && !first.hasPinnedKey() && c.hasPinnedKey() {
			judged[c.ID] = c
		}
	}

	x.obstacles = make(map[string]*obstacle)
	for _, c := range contacts {
		o := c.obstacle
		if o == nil || judged[c.ID] != c {
			continue
		}
		x.obstacles[c.ID] = o
		reported := func(i Item) bool { return i.Node == c.ID && i.Check == o.check && i.Level != OK }
		if o.check != "" && !slices.ContainsFunc(x.items, reported) {
			x.add(c.ID, o.check, o.level, o.Remedy, "it %s", o.Found)
		}
	}
}

// obstacleOf returns the most fundamental obstacle that is known, or nil.
func (x *examination) obstacleOf(c *contact, snapshot *follower.Snapshot) *obstacle {
	local := cmp.Or(x.localNode(c.ID), new(node))
	if local.obstacle != nil {
		return local.obstacle
	}
	if c.probed.dial != nil {
		return x.closedPortObstacle(c, local)
	}
	if o := x.keyObstacle(c, local, snapshot); o != nil {
		return o
	}
	if failure := c.failure(); failure != nil {
		why := failure.Cause()
		return newObstacle("cannot be queried ("+why.What+")", why.Remedy)
	}
	return x.serviceObstacle(c, local)
}

// closedPortObstacle returns an obstacle if a node runs on this machine, although its port cannot be reached.
func (x *examination) closedPortObstacle(c *contact, local *node) *obstacle {
	if !local.runs && !local.holdsLock {
		return nil
	}
	return newObstacle("runs, but does not answer at "+c.Address,
		x.readLog(c)+", and check that this address leads to server.listen in "+local.Path)
}

// keyObstacle returns an obstacle if the port presents a key other than the pinned or the registered one.
func (x *examination) keyObstacle(c *contact, local *node, snapshot *follower.Snapshot) *obstacle {
	presented := c.probed.spki
	registered := registeredKey(snapshot, c.ID)
	switch {
	case presented == "":
		return nil
	case registered != "" && presented != registered:
		o := newObstacle("answers with a TLS key that the ledger does not register for it", x.keyChanged(c, snapshot))
		o.certain = presented == c.SPKI || presented == local.spki()
		if c.hasPinnedKey() { // the check of the port passes
			o.check = "registration"
			o.level = Fail
		}
		return o
	case presented != c.SPKI:
		return newObstacle("answers with a TLS key other than the expected one", x.keyChanged(c, snapshot))
	}
	return nil
}

// registeredKey returns the digest of a node's TLS key on the ledger, or "" if it is unknown.
func registeredKey(snapshot *follower.Snapshot, id string) string {
	if snapshot == nil {
		return ""
	}
	entry, err := state.GetNode(snapshot, id)
	if err != nil {
		return ""
	}
	return hex.EncodeToString(entry.GetTlsSpki())
}

// serviceObstacle returns the obstacle of a node that accepts connections with the right key, or nil.
func (x *examination) serviceObstacle(c *contact, local *node) *obstacle {
	notReady := c.notReady || reason.Of(c.callErr) == reason.NotReady
	var o *obstacle
	switch {
	case c.head.isDropped(x.history):
		o = certainObstacle("follows blocks that a recovery has dropped", x.readLog(c))
		o.check = "consistency"
		o.level = Fail
		return o
	case notReady && len(local.why) > 0:
		o = certainObstacle("is not ready ("+strings.Join(local.why, "; ")+")", x.readLog(c))
	case notReady:
		o = certainObstacle("is not ready", x.readLog(c)+", which shows what it is waiting for")
	case status.Code(c.callErr) == codes.DeadlineExceeded:
		return newObstacle("runs, but does not answer in time", x.readLog(c)+", or raise --timeout")
	case c.callErr != nil:
		o = newObstacle(fmt.Sprintf("runs, but refuses requests (%v)", c.callErr), x.readLog(c))
	default:
		return nil
	}
	o.check = "ready"
	o.level = Warn
	return o
}

// gatewayHead is the newest block that a gateway reports. It is not verified.
type gatewayHead struct {
	index  uint64 // of the block's header, its last record
	config []byte // digest of the configuration in force after the block
}

// parseHead returns the block that a proof is for, or the zero value if the proof is malformed.
func parseHead(text []byte) gatewayHead {
	proof, err := tlog.ParseProof(text)
	if err != nil {
		return gatewayHead{}
	}
	head, err := record.Parse(proof.Extra)
	if err != nil {
		return gatewayHead{}
	}
	return gatewayHead{index: proof.Index, config: head.GetBlockHeader().GetConfig()}
}

// isDropped reports whether the block cannot be on the ledger with the given configurations, because it reaches the
// position of a configuration and still names that configuration's predecessor.
func (h gatewayHead) isDropped(history []governance.Configuration) bool {
	return slices.ContainsFunc(history, func(c governance.Configuration) bool {
		reached := c.Index > 0 && c.Index <= h.index
		return reached && bytes.Equal(c.Message.GetHeader().GetPredecessor(), h.config)
	})
}

// lastRecovery returns the log index of the newest recovery among the known configurations, or 0 if there is none.
func (x *examination) lastRecovery() uint64 {
	for _, c := range slices.Backward(x.history) {
		if c.Message.GetRecovery() != nil {
			return c.Index
		}
	}
	return 0
}

// follows reports whether the block names one of the configurations from a log index on.
func (h gatewayHead) follows(history []governance.Configuration, from uint64) bool {
	return slices.ContainsFunc(history, func(c governance.Configuration) bool {
		return c.Index >= from && bytes.Equal(c.Digest.Bytes(), h.config)
	})
}

func (x *examination) readLog(c *contact) string {
	return "read its log (" + x.Installation.Log(c.Role, c.ID) + ")"
}

// remedyFor returns the remedy of a node's obstacle, or usual if the node has none.
func (x *examination) remedyFor(id, usual string) string {
	if o := x.obstacles[id]; o != nil {
		return o.Remedy
	}
	return usual
}
