package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/lacre-metrology/lacre/internal/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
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

// add adds the nodes of member that the plan lacks.
func (p *nodePlan) add(member *founding.Member, replaces []founding.Node) {
	for _, node := range member.Nodes {
		if !slices.ContainsFunc(p.Nodes, func(planned plannedNode) bool { return planned.MemberNode == node }) {
			p.Nodes = append(p.Nodes, plannedNode{MemberNode: node, Replaces: replaces})
		}
	}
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
	if err := json.Unmarshal(text, plan); err != nil {
		return nil, remedy.With(fmt.Errorf("%s is damaged: %w", path, err), `delete it, and repeat "lacre node new"`)
	}
	plan.Nodes = slices.DeleteFunc(plan.Nodes, func(node plannedNode) bool {
		return founding.SigningKeyFile(&node.MemberNode, d.path) == ""
	})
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
