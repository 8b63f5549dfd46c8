package doctor

import (
	"context"
	"encoding/hex"
	"slices"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// withoutEnded removes the nodes that have ended from the examination, and returns the remaining contacts. A node has
// ended if its registration has ended, or if it is a replica that a change or a recovery removed. No later check sees
// these nodes, so none counts them or advises starting them.
//
// The files of an ended node are still checked if the caller named its configuration, or if it runs on this machine
// and was not revoked: its operator may want to register it again.
func (x *examination) withoutEnded(ctx context.Context, contacts []*contact, snapshot *follower.Snapshot) []*contact {
	if snapshot == nil {
		return contacts
	}
	config := snapshot.Config()
	x.history = x.configurations(ctx, contacts, snapshot)
	contacts = slices.Clone(contacts)
	for _, id := range snapshot.IDs(state.PrefixNode) {
		entry, err := state.GetNode(snapshot, id)
		if err != nil || config.Replica(id) != nil { // a revoked replica counts until it is removed
			continue
		}
		why := "was removed from the replicas"
		if end := config.Ended(entry); end != nil {
			why = end.Why
		} else if entry.GetRole() != int32(recordv1.Role_ROLE_REPLICA) ||
			!change.Removed(x.history, id, entry.GetRegistrationIndex()) {
			continue
		}
		spki := hex.EncodeToString(entry.GetTlsSpki())
		known := false
		runs := false
		contacts = slices.DeleteFunc(contacts, func(c *contact) bool {
			if c.ID != id && c.SPKI != spki {
				return false
			}
			known, runs = true, runs || c.probed.spki == spki
			if c.status != nil {
				x.answered--
			}
			c.close()
			return true
		})
		for _, n := range x.nodes {
			n.peers = slices.DeleteFunc(n.peers, func(p replica.Peer) bool { return p.NodeID == id })
		}
		ignored := func(n *node) bool {
			return n.ID == id && !slices.Contains(x.Configs, n.Path) && (!runs || entry.GetRevoked())
		}
		if slices.ContainsFunc(x.nodes, ignored) {
			x.nodes = slices.DeleteFunc(x.nodes, ignored)
			x.items = slices.DeleteFunc(x.items, func(i Item) bool { return i.Node == id })
		}
		if known {
			x.add(id, "ended", OK, "", "it %s, so it is not checked", why)
		}
	}
	return contacts
}

// configurations returns the network's configurations in ascending order. If no replica proves all of them, it
// returns the newest two, which the snapshot holds.
func (x *examination) configurations(ctx context.Context, contacts []*contact,
	snapshot *follower.Snapshot) []governance.Configuration {
	config := snapshot.Config()
	newest := []governance.Configuration{
		{Message: config.Previous},
		{Message: config.Message, Digest: config.Digest, Index: config.Index},
	}
	if config.Message.GetHeader().GetSequence() <= uint64(len(newest)) {
		return newest
	}
	for _, c := range contacts {
		if c.status == nil {
			continue
		}
		call, cancel := context.WithTimeout(ctx, x.Timeout)
		listed, err := change.Fetch(call, ledgerv1.NewLedgerServiceClient(c.connection))
		cancel()
		if err != nil {
			continue
		}
		if h, err := governance.VerifyFrom(listed, config.NetworkID); err == nil && h.InForce().Digest == config.Digest {
			return h.Configurations
		}
	}
	return newest
}

// members returns the replicas that are in the configuration in force, and adds an item for each of the others. Those
// are joining: they follow the ledger without a vote, and do not count towards the quorum.
func (x *examination) members(replicas []*contact, snapshot *follower.Snapshot) []*contact {
	return slices.DeleteFunc(slices.Clone(replicas), func(c *contact) bool {
		if snapshot == nil || c.ID == c.Address || snapshot.Config().Replica(c.ID) != nil {
			return false
		}
		if c.status != nil {
			x.answered--
			x.add(c.ID, "height", OK, "", "it is joining and has no vote yet: certified %d of %d blocks",
				c.status.GetCertifiedHeight(), snapshot.Head().Height)
		}
		return true
	})
}
