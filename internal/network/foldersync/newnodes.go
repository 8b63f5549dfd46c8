package foldersync

import (
	"context"
	"crypto"
	"errors"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// A NodeRequest holds the arguments of [Run.AddNodes].
type NodeRequest struct {
	Nodes []founding.PlannedNode
	// Replaces has the ids of the nodes that the new ones replace.
	Replaces []string
	// Medium, if not empty, is the path of a medium with the key of the organisation's CA.
	Medium string
	// Passphrase returns the passphrase of that key.
	Passphrase func(keyFile string) (string, error)
	// Equip writes the configuration of a new node, and shows the node. It removes the nodes whose ids are in
	// displaced from the address book.
	Equip func(member *founding.Member, memberFile string, displaced []string) error
}

// AddNodes creates nodes with the root key that the user has named, adds them to the organisation's plan, and takes
// the plan's first step. [Run.Sync] takes the others.
func (r *Run) AddNodes(ctx context.Context, request NodeRequest) error {
	if !r.dir.hasNetwork() {
		return usage("--folder needs a directory that has joined a network: give --medium")
	}
	ledger, err := findLedger(ctx, r)
	if err != nil {
		return err
	}
	book := newBookUpdater(r, ledger)
	if err := book.update(ctx); err != nil {
		return err
	}
	replaced, err := pairWithReplaced(r.dir, ledger, book.learnt.Book, request.Nodes, request.Replaces)
	if err != nil {
		return err
	}

	keys := founding.Offline{
		Passphrase: request.Passphrase,
		Medium:     request.Medium,
		InForce:    ledger.Config.Message,
	}
	err = r.desk.Keys.Each(ctx, r.desk.Keys.Given(), func(_ string, root crypto.Signer) error {
		keys.Root = root
		for _, node := range request.Nodes {
			member, path, err := keys.AddNode(r.dir.path, node, time.Now())
			if err != nil {
				return err
			}
			// The plan is written first, because the address book may be about to lose a replaced node's address.
			r.plan.add(member, replaced[node.ID])
			if err := r.dir.writePlan(r.plan); err != nil {
				return err
			}
			if err := request.Equip(member, path, displacedBy(node, replaced[node.ID])); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	if _, err := r.publishOwnFiles(); err != nil {
		return err
	}
	if err := advanceNodes(ctx, r, ledger); err != nil {
		return err
	}
	return book.update(ctx)
}

// findLedger reads the ledger even if none of the directory's replicas is left, as on a machine that replaces a lost
// one.
func findLedger(ctx context.Context, r *Run) (*ledgerView, error) {
	ledger, err := readLedgerView(ctx, r.desk.Ledger, r.desk.Nodes)
	if !r.desk.Ledger.Unreached(err) {
		return ledger, err
	}
	if err := learnFromAddressFiles(ctx, r); err != nil {
		return nil, err
	}
	return readLedgerView(ctx, r.desk.Ledger, r.desk.Nodes)
}

// learnFromAddressFiles updates the directory through the replicas of the first authentic address file.
func learnFromAddressFiles(ctx context.Context, r *Run) error {
	book, err := founding.ReadBook(r.dir.path)
	if err != nil {
		return err
	}
	trusted, err := change.ReadTrust(r.dir.pathOf(founding.TrustFile))
	if err != nil {
		return err
	}
	for _, file := range r.folder.addressFilesOf(book.NetworkID) {
		ledger, err := readLedgerViewAt(ctx, r.desk, file, trusted)
		if err == nil {
			return newBookUpdater(r, ledger).update(ctx)
		}
		r.user.Say("skipped an address file: %v", err)
	}
	return errors.Join(ctx.Err(), errNoWayIn)
}

// pairWithReplaced returns the nodes that each new node replaces, by the new node's id. A replaced node goes to the
// new node with its address, or else to the first with its role.
func pairWithReplaced(dir *organisationDir, ledger *ledgerView, book *founding.Book, nodes []founding.PlannedNode,
	replacedIDs []string) (map[string][]founding.Node, error) {
	for _, node := range nodes {
		if _, used := ledger.node(node.ID); used && !dir.hasNode(node.ID) {
			return nil, usage("the ledger already has a node %s: choose another id", node.ID)
		}
	}
	pairs := make(map[string][]founding.Node)
	for _, id := range slices.Compact(slices.Sorted(slices.Values(replacedIDs))) {
		registered, _ := ledger.node(id)
		if registered.Organisation != dir.organisation() {
			return nil, usage("--replaces: %s has no node %q; \"lacre node list\" shows its nodes",
				dir.organisation(), id)
		}
		old, err := book.Node(id)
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
			return nil, usage(`--replaces: no new node has the role of %s; use "lacre node revoke"`, id)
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
