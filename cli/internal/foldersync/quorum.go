package foldersync

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/sleep"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// draftQuorumChange drafts and signs the change that adds the planned replicas to the quorum, and removes those that
// they replace. It does so only once they follow the ledger, because nothing is recorded after such a change until a
// quorum of the new configuration has certified it. It returns nil if it has signed nothing.
func (s *Run) draftQuorumChange(ctx context.Context, inForce *signers.Basis,
	pending []*envelope.Envelope) (*envelope.Envelope, error) {
	var order change.Order
	for _, node := range s.plan.Nodes {
		addsNode := func(e *envelope.Envelope) bool { return s.canAdd(ctx, e, node, inForce) }
		if !s.ledger.isCandidate(node.ID) || slices.ContainsFunc(pending, addsNode) {
			continue
		}
		if s.ledger.isOvertaken(node.ID) {
			s.await(node.ID + ", which must fetch the ledger")
			return nil, nil
		}
		if err := s.waitUntilFollowing(ctx, node.MemberNode); err != nil {
			s.await(fmt.Sprintf("%s, which must fetch the ledger (%v)", node.ID, err))
			return nil, ctx.Err()
		}
		order.AddReplicas = append(order.AddReplicas, memberWith(s.dir.organisation(), node.MemberNode))
		for _, old := range node.Replaces {
			if inForce.Config.Replica(old.ID) != nil {
				order.RemoveReplicas = append(order.RemoveReplicas, old.ID)
			}
		}
	}
	if len(order.AddReplicas) == 0 {
		return nil, nil
	}
	order.AddReplicas = append(order.AddReplicas, s.otherCandidates(ctx)...)

	config, err := change.Draft(inForce.Config, order, time.Now())
	if err != nil {
		return nil, err
	}
	_, draft, err := statement.NewDraft(config)
	if err != nil {
		return nil, err
	}
	s.desk.Display.Losses(ctx, inForce.Config, config)
	if err := s.desk.Display.Change(ctx, draft, s.ledger.Basis); err != nil {
		return nil, err
	}
	agreed, err := s.askToSign()
	if err != nil || !agreed {
		return nil, err
	}
	return draft, s.signOwnChange(ctx, inForce, draft)
}

// signOwnChange signs, stores and publishes a change that this run has drafted.
func (s *Run) signOwnChange(ctx context.Context, inForce *signers.Basis, draft *envelope.Envelope) error {
	keys, _, err := s.keysFor(inForce, draft)
	if err != nil {
		return err
	}
	if err := s.signWith(ctx, keys, inForce, draft); err != nil {
		return err
	}
	s.plan.Change, err = draft.Encode()
	if err != nil {
		return err
	}
	if err := s.dir.writePlan(s.plan); err != nil {
		return err
	}
	return s.publishPlan()
}

// isOwnChange reports whether the organisation drafted a change itself, according to its directory.
func (s *Run) isOwnChange(e *envelope.Envelope) bool {
	own, err := statement.ParseDraft(s.plan.Change)
	return err == nil && own.Digest() == e.Digest()
}

// canAdd reports whether a pending change makes another draft for node unnecessary. A member must have signed the
// change, it must swap the replicas as planned, and any other replica that it adds must still run.
func (s *Run) canAdd(ctx context.Context, e *envelope.Envelope, node plannedNode, inForce *signers.Basis) bool {
	message, _ := drafting.ConfigurationOf(e) // pendingChanges has checked the change
	next := &state.Config{Message: message}
	stays := func(old founding.Node) bool { return next.Replica(old.ID) != nil }
	if next.Replica(node.ID) == nil || slices.ContainsFunc(node.Replaces, stays) {
		return false
	}
	for _, replica := range message.GetReplicas() {
		id := replica.GetNodeId()
		if id == node.ID || inForce.Config.Replica(id) != nil {
			continue
		}
		if other, err := s.learnt.Book.Node(id); err != nil || !s.answers(ctx, other) {
			return false
		}
	}
	hasSigned := func(o *recordv1.Organisation) bool { return !lacksSignature(e, inForce.Keys(e), o.GetRootKey()) }
	return slices.ContainsFunc(inForce.Config.Message.GetOrganisations(), hasSigned)
}

// otherCandidates returns one replica that follows the ledger for each other organisation that has none in the quorum.
// After a recovery, one change can then add all new replicas. Their organisations agree by signing with their keys.
func (s *Run) otherCandidates(ctx context.Context) []*founding.Member {
	represented := map[string]bool{s.dir.organisation(): true}
	for _, replica := range s.ledger.Config.Message.GetReplicas() {
		represented[replica.GetOrganisation()] = true
	}
	var candidates []*founding.Member
	for _, file := range s.folder.members {
		organisation := file.member.Organisation
		for _, node := range file.member.Nodes {
			if represented[organisation] || !s.ledger.confirms(file.member, node) {
				continue
			}
			canFollow := s.ledger.isCandidate(node.ID) && !s.ledger.isOvertaken(node.ID)
			if canFollow && s.waitUntilFollowing(ctx, node) == nil {
				candidates = append(candidates, memberWith(organisation, node))
				represented[organisation] = true
			}
		}
	}
	return candidates
}

func memberWith(organisation string, node founding.MemberNode) *founding.Member {
	return &founding.Member{Organisation: organisation, Nodes: []founding.MemberNode{node}}
}

// startWithin is how long a replica that was just started may take to listen.
const startWithin = 5 * time.Second

// waitUntilFollowing waits, at most for --timeout, until a running replica follows the ledger.
func (s *Run) waitUntilFollowing(ctx context.Context, replica founding.MemberNode) error {
	network, err := netdir.Load(s.dir.path)
	if err != nil {
		return err
	}
	node, err := network.Node(replica.ID)
	if err != nil {
		return err
	}
	startedBy := time.Now().Add(startWithin)
	for !s.answers(ctx, node) {
		if time.Now().After(startedBy) || sleep.For(ctx, rereadEvery) != nil {
			return fmt.Errorf("it does not answer at %s", node.Address)
		}
	}
	limit, err := s.desk.Ledger.Limit()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if s.desk.Nodes.WaitReady(ctx, node.ID) != nil {
		return fmt.Errorf("it is not ready after %s; \"lacre doctor --details\" shows its progress", limit)
	}
	return nil
}
