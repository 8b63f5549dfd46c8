package foldersync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ingest"
)

// dueRevocations returns the revocations of the replaced nodes that the network no longer needs, and what
// holds back the others.
func (r *nodeRun) dueRevocations(ctx context.Context) (due []nodeMessage, obstacles []string, _ error) {
	for _, node := range r.plan.Nodes {
		if registered, _ := r.ledger.node(node.ID); registered.Ended {
			continue // it replaces nothing any more
		}
		for _, old := range node.Replaces {
			if obstacle := r.obstacleToRetiring(ctx, old, node); obstacle != "" {
				obstacles = append(obstacles, obstacle)
				continue
			}
			if err := r.handOverEvidence(ctx, old, node); err != nil {
				return nil, nil, err
			}
			switch {
			case r.hasSignedStatement(old.ID):
				r.await(awaitSubmission)
			case r.ledger.isRevocable(old.ID):
				header := r.ledger.nextHeader(old.ID)
				due = append(due, &recordv1.NodeRevocation{Header: header, NodeId: old.ID, Reason: "replaced"})
			}
		}
	}
	return due, obstacles, ctx.Err()
}

// obstacleToRetiring returns what must happen before old is revoked, or "".
func (r *nodeRun) obstacleToRetiring(ctx context.Context, old founding.Node, successor plannedNode) string {
	runsBeside := old.Role == recordv1.Role(successor.Role) && old.Address != successor.Address
	switch {
	case r.ledger.Config.Replica(old.ID) != nil:
		return "the change that removes " + old.ID + " from the quorum"
	case !r.ledger.isRevocable(old.ID):
		return ""
	case !r.ledger.answers(ctx, old):
		r.user.Say("%s does not answer, so it counts as stopped or lost", old.ID)
		return ""
	case old.Role == recordv1.Role_ROLE_ENDORSER && runsBeside:
		return r.obstacleToTakingOver(ctx, old, founding.Node{ID: successor.ID, Address: successor.Address})
	case old.Role == recordv1.Role_ROLE_GATEWAY:
		return fmt.Sprintf("the stop of %s, once it has had a minute to announce its successor to the meters "+
			"(systemctl disable --now %s), and then \"lacre network sync\"", old.ID, unitOf(old.Role, old.ID))
	}
	return fmt.Sprintf("the stop of %s (systemctl disable --now %s)", old.ID, unitOf(old.Role, old.ID))
}

// GatewayRevocation returns the question that an operator must answer before a replaced gateway is revoked.
func GatewayRevocation(id string) statement.Question {
	return statement.Question{Answer: RevokeGateway, Text: "revoking gateway " + id + " is permanent. Unless it has " +
		"run for a minute since its successor was registered, you must add the new key to every meter that knows no " +
		"other gateway. If it can still run, do not revoke it yet (docs/operate/changes/replace-a-node.md)"}
}

// obstacleToTakingOver returns what an endorser lacks to do the work of a running one, or "".
func (r *nodeRun) obstacleToTakingOver(ctx context.Context, old, successor founding.Node) string {
	needed, err := r.modulesOf(ctx, old)
	if err != nil {
		return fmt.Sprintf("the list of the modules of %s (%v)", old.ID, err)
	}
	installed, _ := r.modulesOf(ctx, successor) // awaitNodes reports a node that does not run
	for id, name := range needed {
		if _, ok := installed[id]; !ok {
			return fmt.Sprintf("the module %.40q at %s (\"lacre module install\", at a gateway)", name, successor.ID)
		}
	}
	unaware := r.unawareOf(successor.ID)
	for _, node := range r.ledger.registered {
		if node.Role == recordv1.Role_ROLE_GATEWAY && !node.Ended && slices.Contains(unaware, node.Organisation) {
			return fmt.Sprintf("%s, which does not know %s yet", node.ID, successor.ID)
		}
	}
	return ""
}

// modulesOf returns the names of an endorser's modules, by digest.
func (r *nodeRun) modulesOf(ctx context.Context, endorser founding.Node) (map[string]string, error) {
	registered, _ := r.ledger.node(endorser.ID)
	return r.desk.Nodes.Modules(ctx, endorser.Address, registered.SPKI)
}

// handOverEvidence moves the evidence of a stopped gateway of this machine to its successor. It is the only copy.
func (r *nodeRun) handOverEvidence(ctx context.Context, old founding.Node, successor plannedNode) error {
	if old.Role != recordv1.Role_ROLE_GATEWAY || old.Role != recordv1.Role(successor.Role) || !r.dir.hasNode(old.ID) {
		return nil
	}
	var before, after ingest.Config
	if err := config.Load(founding.ConfigPath(r.dir.path, old.ID), &before); err != nil {
		return err
	}
	if err := config.Load(founding.ConfigPath(r.dir.path, successor.ID), &after); err != nil {
		return err
	}
	from := before.Evidence.Store
	to := after.Evidence.Store
	if from == "" || from == to {
		return nil
	}
	if strings.Contains(from, "://") || !isWithin(from, founding.NodeDir(r.dir.path, old.ID)) {
		return remedy.With(fmt.Errorf("%s keeps its evidence in a store that %s does not use", old.ID, successor.ID),
			"copy the setting evidence.store to "+founding.ConfigPath(r.dir.path, successor.ID))
	}
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return nil // an earlier run has moved it
	}
	local := founding.Node{ID: old.ID, Address: before.Server.Listen} // its public address may have moved
	if r.ledger.answers(ctx, local) {
		return fmt.Errorf("%s still runs on this machine: stop it, so that its evidence can be moved", old.ID)
	}
	if err := portable.Rename(from, to); err != nil {
		return remedy.With(fmt.Errorf("the evidence of %s was not moved: %w", old.ID, err),
			"stop both gateways, move its files to the store of "+successor.ID+", and remove the old directory")
	}
	r.user.Say("moved the evidence of %s to %s", old.ID, to)
	return errors.Join(durable.SyncDir(filepath.Dir(to)), durable.SyncDir(filepath.Dir(from)))
}
