package foldersync

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// planFile has the organisation's nodePlan. It is outside the nodes' directories, to which the services can write.
const planFile = "new-nodes.json"

// A nodePlan lists the nodes that `network sync` is bringing into the network. It records what the organisation wants
// and has signed, but no progress: each run reads that from the ledger.
type nodePlan struct {
	Nodes []plannedNode `json:"nodes"`
	// Statements are the signed registrations and revocations.
	Statements [][]byte `json:"statements,omitempty"`
	// Change is the signed change that adds the replicas to the quorum.
	Change []byte `json:"change,omitempty"`
}

// A plannedNode is a new node, and the nodes that it replaces.
type plannedNode struct {
	founding.MemberNode
	Replaces []founding.Node `json:"replaces,omitempty"`
}

// add adds the nodes of member. For a node that the plan has already, it corrects the list of replaced nodes.
func (p *nodePlan) add(member *founding.Member, replaces []founding.Node) {
	for _, node := range member.Nodes {
		i := slices.IndexFunc(p.Nodes, func(planned plannedNode) bool { return planned.MemberNode == node })
		if i < 0 {
			p.Nodes = append(p.Nodes, plannedNode{MemberNode: node, Replaces: replaces})
			continue
		}
		corrected := slices.Clone(replaces)
		for _, earlier := range p.Nodes[i].Replaces { // the address book may no longer have its address
			if j := indexOfNode(corrected, earlier.ID); j >= 0 {
				corrected[j] = earlier
			}
		}
		if !slices.Equal(corrected, p.Nodes[i].Replaces) {
			p.Nodes[i].Replaces = corrected
			p.dropUnwanted()
		}
	}
}

// dropUnwanted drops what was signed for nodes that the plan no longer has, so that it is not published again.
func (p *nodePlan) dropUnwanted() {
	p.Change = nil
	p.Statements = slices.DeleteFunc(p.Statements, func(signed []byte) bool { return !p.wants(signed) })
}

// wants reports whether a signed statement is about a new or a replaced node of the plan.
func (p *nodePlan) wants(signed []byte) bool {
	e, err := signedfile.Parse(signed)
	if err != nil {
		return false
	}
	about, err := parseNodeStatement(e)
	return err == nil && slices.ContainsFunc(p.Nodes, func(node plannedNode) bool {
		return node.ID == about.nodeID || indexOfNode(node.Replaces, about.nodeID) >= 0
	})
}

func indexOfNode(nodes []founding.Node, id string) int {
	return slices.IndexFunc(nodes, func(node founding.Node) bool { return node.ID == id })
}

// readPlan returns the organisation's plan, which may be empty. A node whose keys were deleted is left out.
func (d *organisationDir) readPlan() (*nodePlan, error) {
	plan := new(nodePlan)
	path := d.pathOf(planFile)
	text, err := founding.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return plan, nil
	}
	if err != nil {
		return nil, err
	}
	if err := filelimit.UnmarshalJSON(text, plan); err != nil {
		return nil, remedy.With(fmt.Errorf("%s is damaged: %w", path, err), `delete it, and repeat "lacre node new"`)
	}
	isAbandoned := func(node plannedNode) bool {
		_, err := os.Stat(d.nodeFile(node.ID, "signing.pem"))
		return errors.Is(err, fs.ErrNotExist)
	}
	if slices.ContainsFunc(plan.Nodes, isAbandoned) {
		plan.Nodes = slices.DeleteFunc(plan.Nodes, isAbandoned)
		plan.dropUnwanted()
	}
	return plan, nil
}

func (d *organisationDir) writePlan(plan *nodePlan) error {
	text, err := json.MarshalIndent(plan, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(d.pathOf(planFile), append(text, '\n'), 0o644)
}

func (d *organisationDir) removePlan() error { return os.Remove(d.pathOf(planFile)) }
