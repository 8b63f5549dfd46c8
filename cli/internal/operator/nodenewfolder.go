package operator

import (
	"context"
	"crypto"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// runWithFolder implements `node new --folder`. It creates the nodes, adds them to the organisation's nodePlan, and
// takes the plan's first step. `network sync` takes the others.
func (order *nodeNew) runWithFolder(ctx context.Context, a *base.App, dir string, nodes []founding.PlannedNode) error {
	if err := order.key.Check(); err != nil {
		return err
	}
	s := &syncCommand{app: a, target: base.Target{Dir: dir}, folderPath: order.folder, keys: order.key.Signing()}
	if err := s.open(); err != nil {
		return err
	}
	if !s.dir.hasNetwork() {
		return base.Usage("--folder needs a directory that has joined a network: give --medium")
	}
	if err := s.findNetwork(ctx); err != nil {
		return err
	}
	replaced, err := s.pairWithReplaced(nodes, order.replaces)
	if err != nil {
		return err
	}

	keys := founding.Offline{
		Passphrase: a.Passphrases(order.key.PassphraseFile),
		Medium:     order.medium,
		InForce:    s.ledger.Config.Message,
	}
	err = order.key.Use(ctx, a, func(root crypto.Signer) error {
		keys.Root = root
		for _, node := range nodes {
			member, path, err := keys.AddNode(dir, node, time.Now())
			if err != nil {
				return err
			}
			// The plan is written first, because the address book may be about to lose a replaced node's address.
			s.plan.add(member, replaced[node.ID])
			if err := s.dir.writePlan(s.plan); err != nil {
				return err
			}
			if err := equip(a, order, dir, member, path, displacedBy(node, replaced[node.ID])); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	if _, err := s.publishOwnFiles(); err != nil {
		return err
	}
	if err := s.advanceNodes(ctx); err != nil {
		return err
	}
	if err := s.updateDirectory(ctx); err != nil {
		return err
	}
	a.Say("continue with \"lacre network sync %s --folder %s\"", dir, order.folder)
	return s.reportAwaited()
}

// pairWithReplaced returns the nodes that each new node replaces, by the new node's id. A replaced node goes to the new
// node with its address, or else to the first with its role.
func (s *syncCommand) pairWithReplaced(nodes []founding.PlannedNode,
	replacedIDs []string) (map[string][]founding.Node, error) {
	for _, node := range nodes {
		if _, used := s.ledger.node(node.ID); used && !s.dir.hasNode(node.ID) {
			return nil, base.Usage("the ledger already has a node %s: choose another id", node.ID)
		}
	}
	pairs := make(map[string][]founding.Node)
	for _, id := range slices.Compact(slices.Sorted(slices.Values(replacedIDs))) {
		registered, _ := s.ledger.node(id)
		if registered.Organisation != s.dir.organisation() {
			return nil, base.Usage("--replaces: %s has no node %q; \"lacre node list\" shows its nodes",
				s.dir.organisation(), id)
		}
		old, err := s.learnt.Book.Node(id)
		if err != nil { // it has ended, or its address is unknown
			old = founding.Node{ID: id, Role: registered.Role}
		}
		i := slices.IndexFunc(nodes, func(n founding.PlannedNode) bool {
			return n.Role == old.Role && hasAddress(old, n.Address, n.RaftAddress)
		})
		if i < 0 {
			i = slices.IndexFunc(nodes, func(n founding.PlannedNode) bool { return n.Role == old.Role })
		}
		if i < 0 || nodes[i].ID == id {
			return nil, base.Usage(`--replaces: no new node has the role of %s; use "lacre node revoke"`, id)
		}
		pairs[nodes[i].ID] = append(pairs[nodes[i].ID], old)
	}
	return pairs, nil
}

// displacedBy returns the ids of the replaced nodes whose address node takes. The others stay in the address book, and
// keep working, until they are revoked.
func displacedBy(node founding.PlannedNode, replaced []founding.Node) []string {
	var ids []string
	for _, old := range replaced {
		if hasAddress(old, node.Address, node.RaftAddress) {
			ids = append(ids, old.ID)
		}
	}
	return ids
}
