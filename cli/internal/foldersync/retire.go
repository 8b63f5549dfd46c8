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
	"github.com/lacre-metrology/lacre/internal/portable"
	"github.com/lacre-metrology/lacre/internal/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ingest"
)

// dueRevocations returns the revocations of the replaced nodes that the network no longer needs, and what
// holds back the others.
func (s *Run) dueRevocations(ctx context.Context) (due []nodeMessage, obstacles []string, _ error) {
	for _, node := range s.plan.Nodes {
		if registered, _ := s.ledger.node(node.ID); registered.Ended {
			continue // it replaces nothing any more
		}
		for _, old := range node.Replaces {
			if obstacle := s.obstacleToRetiring(ctx, old, node); obstacle != "" {
				obstacles = append(obstacles, obstacle)
				continue
			}
			if err := s.handOverEvidence(ctx, old, node); err != nil {
				return nil, nil, err
			}
			switch {
			case s.hasSignedStatement(old.ID):
				s.await(awaitSubmission)
			case s.ledger.isRevocable(old.ID):
				header := s.nextHeader(old.ID)
				due = append(due, &recordv1.NodeRevocation{Header: header, NodeId: old.ID, Reason: "replaced"})
			}
		}
	}
	return due, obstacles, ctx.Err()
}

// obstacleToRetiring returns what must happen before old is revoked, or "".
func (s *Run) obstacleToRetiring(ctx context.Context, old founding.Node, successor plannedNode) string {
	runsBeside := old.Role == recordv1.Role(successor.Role) && old.Address != successor.Address
	switch {
	case s.ledger.Config.Replica(old.ID) != nil:
		return "the change that removes " + old.ID + " from the quorum"
	case !s.ledger.isRevocable(old.ID):
		return ""
	case !s.answers(ctx, old):
		s.user.Say("%s does not answer, so it counts as stopped or lost", old.ID)
		return ""
	case old.Role == recordv1.Role_ROLE_ENDORSER && runsBeside:
		return s.obstacleToTakingOver(ctx, old, founding.Node{ID: successor.ID, Address: successor.Address})
	case old.Role == recordv1.Role_ROLE_GATEWAY:
		return fmt.Sprintf("the stop of %s, once it has had a minute to announce its successor to the meters "+
			"(systemctl disable --now %s), and then \"lacre network sync\"", old.ID, unitOf(old.Role, old.ID))
	}
	return fmt.Sprintf("the stop of %s (systemctl disable --now %s)", old.ID, unitOf(old.Role, old.ID))
}

// obstacleToTakingOver returns what an endorser lacks to do the work of a running one, or "".
func (s *Run) obstacleToTakingOver(ctx context.Context, old, successor founding.Node) string {
	needed, err := s.modulesOf(ctx, old)
	if err != nil {
		return fmt.Sprintf("the list of the modules of %s (%v)", old.ID, err)
	}
	installed, _ := s.modulesOf(ctx, successor) // awaitNodes reports a node that does not run
	for id, name := range needed {
		if _, ok := installed[id]; !ok {
			return fmt.Sprintf("the module %.40q at %s (\"lacre module install\", at a gateway)", name, successor.ID)
		}
	}
	unaware := s.unawareOf(successor.ID)
	for _, node := range s.ledger.registered {
		if node.Role == recordv1.Role_ROLE_GATEWAY && !node.Ended && slices.Contains(unaware, node.Organisation) {
			return fmt.Sprintf("%s, which does not know %s yet", node.ID, successor.ID)
		}
	}
	return ""
}

// modulesOf returns the names of an endorser's modules, by digest.
func (s *Run) modulesOf(ctx context.Context, endorser founding.Node) (map[string]string, error) {
	registered, _ := s.ledger.node(endorser.ID)
	return s.desk.Nodes.Modules(ctx, endorser.Address, registered.SPKI)
}

// handOverEvidence moves the evidence of a stopped gateway of this machine to its successor. It is the only copy.
func (s *Run) handOverEvidence(ctx context.Context, old founding.Node, successor plannedNode) error {
	if old.Role != recordv1.Role_ROLE_GATEWAY || old.Role != recordv1.Role(successor.Role) || !s.dir.hasNode(old.ID) {
		return nil
	}
	var before, after ingest.Config
	if err := config.Load(founding.ConfigPath(s.dir.path, old.ID), &before); err != nil {
		return err
	}
	if err := config.Load(founding.ConfigPath(s.dir.path, successor.ID), &after); err != nil {
		return err
	}
	from := before.Evidence.Store
	to := after.Evidence.Store
	if from == "" || from == to {
		return nil
	}
	if strings.Contains(from, "://") || !isWithin(from, founding.NodeDir(s.dir.path, old.ID)) {
		return remedy.With(fmt.Errorf("%s keeps its evidence in a store that %s does not use", old.ID, successor.ID),
			"copy the setting evidence.store to "+founding.ConfigPath(s.dir.path, successor.ID))
	}
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return nil // an earlier run has moved it
	}
	if s.answers(ctx, founding.Node{ID: old.ID, Address: before.Server.Listen}) { // its public address may have moved
		return fmt.Errorf("%s still runs on this machine: stop it, so that its evidence can be moved", old.ID)
	}
	if err := portable.Rename(from, to); err != nil {
		return remedy.With(fmt.Errorf("the evidence of %s was not moved: %w", old.ID, err),
			"stop both gateways, move its files to the store of "+successor.ID+", and remove the old directory")
	}
	s.user.Say("moved the evidence of %s to %s", old.ID, to)
	return errors.Join(durable.SyncDir(filepath.Dir(to)), durable.SyncDir(filepath.Dir(from)))
}
