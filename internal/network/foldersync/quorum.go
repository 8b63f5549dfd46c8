package foldersync

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/netdir"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// draftQuorumChange drafts and signs the change that adds the planned replicas to the quorum, and removes those that
// they replace. It does so only once they follow the ledger, because nothing is recorded after such a change until a
// quorum of the new configuration has certified it. It returns nil if it has signed nothing.
func (r *changeRun) draftQuorumChange(ctx context.Context, inForce *signers.Basis,
	pending []*envelope.Envelope) (*envelope.Envelope, error) {
	var order change.Order
	for _, node := range r.plan.Nodes {
		addsNode := func(e *envelope.Envelope) bool { return r.canAdd(ctx, e, node, inForce) }
		if !r.ledger.isCandidate(node.ID) || slices.ContainsFunc(pending, addsNode) {
			continue
		}
		if r.ledger.isOvertaken(node.ID) {
			r.await(node.ID + ", which must fetch the ledger")
			return nil, nil
		}
		if err := r.waitUntilFollowing(ctx, node.MemberNode); err != nil {
			r.await(fmt.Sprintf("%s, which must fetch the ledger (%v)", node.ID, err))
			return nil, ctx.Err()
		}
		order.AddReplicas = append(order.AddReplicas, memberWith(r.dir.organisation(), node.MemberNode))
		for _, old := range node.Replaces {
			if inForce.Config.Replica(old.ID) != nil {
				order.RemoveReplicas = append(order.RemoveReplicas, old.ID)
			}
		}
	}
	if len(order.AddReplicas) == 0 {
		return nil, nil
	}
	order.AddReplicas = append(order.AddReplicas, r.otherCandidates(ctx)...)

	config, err := change.Draft(inForce.Config, order, time.Now())
	if err != nil {
		return nil, err
	}
	_, draft, err := statement.NewDraft(config)
	if err != nil {
		return nil, err
	}
	r.desk.Display.Losses(ctx, inForce.Config, config)
	if err := r.desk.Display.Change(ctx, draft, r.ledger.Basis); err != nil {
		return nil, err
	}
	agreed, err := r.askToSign()
	if err != nil || !agreed {
		return nil, err
	}
	return draft, r.signOwnChange(ctx, inForce, draft)
}

// signOwnChange signs, stores and publishes a change that this run has drafted.
func (r *changeRun) signOwnChange(ctx context.Context, inForce *signers.Basis, draft *envelope.Envelope) error {
	keys, _, err := r.keysFor(inForce, draft)
	if err != nil {
		return err
	}
	if err := r.signWith(ctx, keys, inForce, draft); err != nil {
		return err
	}
	r.plan.Change, err = draft.Encode()
	if err != nil {
		return err
	}
	if err := r.dir.writePlan(r.plan); err != nil {
		return err
	}
	return r.publishPlan()
}

// isOwnChange reports whether the organisation drafted a change itself, according to its directory.
func (r *changeRun) isOwnChange(e *envelope.Envelope) bool {
	own, err := statement.ParseDraft(r.plan.Change)
	return err == nil && own.Digest() == e.Digest()
}

// canAdd reports whether a pending change makes another draft for node unnecessary. A member must have signed the
// change, it must swap the replicas as planned, and any other replica that it adds must still run.
func (r *changeRun) canAdd(ctx context.Context, e *envelope.Envelope, node plannedNode, inForce *signers.Basis) bool {
	message, _ := configdiff.ConfigurationOf(e) // pendingChanges has checked the change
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
		if other, err := r.book.learnt.Book.Node(id); err != nil || !r.ledger.answers(ctx, other) {
			return false
		}
	}
	hasSigned := func(o *recordv1.Organisation) bool { return !lacksSignature(e, inForce.Keys(e), o.GetRootKey()) }
	return slices.ContainsFunc(inForce.Config.Message.GetOrganisations(), hasSigned)
}

// otherCandidates returns one replica that follows the ledger for each other organisation that has none in the quorum.
// After a recovery, one change can then add all new replicas. Their organisations agree by signing with their keys.
func (r *changeRun) otherCandidates(ctx context.Context) []*founding.Member {
	represented := map[string]bool{r.dir.organisation(): true}
	for _, replica := range r.ledger.Config.Message.GetReplicas() {
		represented[replica.GetOrganisation()] = true
	}
	var candidates []*founding.Member
	for _, file := range r.folder.members {
		organisation := file.member.Organisation
		for _, node := range file.member.Nodes {
			if represented[organisation] || !r.ledger.confirms(file.member, node) {
				continue
			}
			canFollow := r.ledger.isCandidate(node.ID) && !r.ledger.isOvertaken(node.ID)
			if canFollow && r.waitUntilFollowing(ctx, node) == nil {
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
func (r *changeRun) waitUntilFollowing(ctx context.Context, replica founding.MemberNode) error {
	network, err := netdir.Load(r.dir.path)
	if err != nil {
		return err
	}
	node, err := network.Node(replica.ID)
	if err != nil {
		return err
	}
	startedBy := time.Now().Add(startWithin)
	for !r.ledger.answers(ctx, node) {
		if time.Now().After(startedBy) || sleep.For(ctx, rereadEvery) != nil {
			return fmt.Errorf("it does not answer at %s", node.Address)
		}
	}
	limit, err := r.desk.Ledger.Limit()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if r.desk.Nodes.WaitReady(ctx, node.ID) != nil {
		return fmt.Errorf("it is not ready after %s; \"lacre doctor --details\" shows its progress", limit)
	}
	return nil
}
