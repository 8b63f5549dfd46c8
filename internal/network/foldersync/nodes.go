package foldersync

import (
	"bytes"
	"context"
	"crypto"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// This file carries out the organisation's nodePlan (docs/adr/0061). A new node is registered, the other organisations
// learn its address, and its operator starts it. A replica then joins the quorum (quorum.go). Finally, the
// nodes that it replaces are revoked (retire.go).

// A nodeMessage is the payload of a registration or a revocation.
type nodeMessage interface {
	proto.Message
	GetHeader() *recordv1.StatementHeader
	GetNodeId() string
}

// A nodeRun is the part of a run that registers and revokes nodes.
type nodeRun struct {
	*Run
	ledger *ledgerView
}

// advanceNodes signs and submits the registrations and revocations that are due, and awaits what the plan still needs.
func advanceNodes(ctx context.Context, run *Run, ledger *ledgerView) error {
	r := &nodeRun{Run: run, ledger: ledger}
	r.folder.forgetAbandonedStatements(ledger.Config.NetworkID)
	registrations, err := r.dueRegistrations()
	if err != nil {
		return err
	}
	revocations, obstacles, err := r.dueRevocations(ctx)
	if err != nil {
		return err
	}

	if err := r.signNodeStatements(ctx, slices.Concat(registrations, revocations)); err != nil {
		return err
	}
	if err := r.submitNodeStatements(ctx); err != nil {
		return err
	}

	if len(r.plan.Nodes) == 0 {
		return nil
	}
	isUnregistered := func(node plannedNode) bool { return r.ledger.states[node.ID] == nil }
	if !slices.ContainsFunc(r.plan.Nodes, isUnregistered) { // no node should be stopped before it has a successor
		r.await(obstacles...)
	}
	r.awaitNodes(ctx)
	if slices.ContainsFunc(r.plan.Nodes, r.needsStatement) {
		return nil
	}
	return r.dir.removePlan()
}

// needsStatement reports whether the ledger still lacks something that the plan has for node.
func (r *nodeRun) needsStatement(node plannedNode) bool {
	_, registered := r.ledger.node(node.ID)
	isRevocable := func(old founding.Node) bool { return r.ledger.isRevocable(old.ID) }
	replacing := r.ledger.isActive(node.ID) && slices.ContainsFunc(node.Replaces, isRevocable)
	return !registered || r.ledger.isCandidate(node.ID) || replacing
}

// dueRegistrations returns the registrations to sign. It creates the data directory of each new replica.
func (r *nodeRun) dueRegistrations() ([]nodeMessage, error) {
	var due []nodeMessage
	for _, node := range r.plan.Nodes {
		_, registered := r.ledger.node(node.ID)
		if registered && !r.ledger.isOvertaken(node.ID) || r.hasSignedStatement(node.ID) {
			continue
		}
		registration, err := r.dir.member.Registration(&node.MemberNode)
		if err != nil {
			return nil, err
		}
		registration.Header = r.ledger.nextHeader(node.ID)
		if registered {
			r.user.Say("the network has changed since %s was registered, so it must be registered again", node.ID)
			registration.TlsSpki = r.ledger.states[node.ID].GetTlsSpki()
		} else if err := JoinLedger(r.dir.path, node.MemberNode, r.ledger.Config.NetworkID); err != nil {
			return nil, err
		}
		due = append(due, registration)
	}
	return due, nil
}

// isMember reports whether the configuration in force has the organisation.
func (r *nodeRun) isMember() bool {
	return r.ledger.Config.Organisation(r.dir.organisation()) != nil
}

// hasSignedStatement reports whether a statement about one of the organisation's nodes only needs to be submitted.
func (r *nodeRun) hasSignedStatement(nodeID string) bool {
	if !r.isMember() { // the ledger cannot check the registrations yet, and they are all signed together
		return len(r.plan.Statements) > 0
	}
	return slices.ContainsFunc(r.folder.nodeStatements, func(n *nodeStatement) bool {
		return n.nodeID == nodeID && r.ledger.isPending(n)
	})
}

// signNodeStatements shows statements and, if the user agrees, signs, stores and publishes them.
func (r *nodeRun) signNodeStatements(ctx context.Context, messages []nodeMessage) error {
	if len(messages) == 0 {
		return nil
	}
	var drafts []*envelope.Envelope
	var questions []statement.Question
	for _, message := range messages {
		draft, err := r.draftNodeStatement(message)
		if err != nil {
			return err
		}
		r.desk.Display.NodeStatement(ctx, draft)
		drafts = append(drafts, draft)
		_, revokes := message.(*recordv1.NodeRevocation)
		if revokes && r.ledger.states[message.GetNodeId()].GetRole() == int32(recordv1.Role_ROLE_GATEWAY) {
			questions = append(questions, GatewayRevocation(message.GetNodeId()))
		}
	}
	agreed, err := r.askToSign(questions...)
	if err != nil || !agreed {
		return err
	}
	if err := r.signWithRootKey(ctx, drafts); err != nil {
		return err
	}
	for _, draft := range drafts {
		signed, err := draft.Encode()
		if err != nil {
			return err
		}
		r.plan.Statements = append(r.plan.Statements, signed)
	}
	if err := r.dir.writePlan(r.plan); err != nil {
		return err
	}
	return r.publishPlan()
}

// draftNodeStatement returns a statement that lacks only the signature of the root key.
func (r *nodeRun) draftNodeStatement(message nodeMessage) (*envelope.Envelope, error) {
	_, draft, err := statement.NewDraft(message)
	if err != nil {
		return nil, err
	}
	if _, isRegistration := message.(*recordv1.NodeRegistration); !isRegistration {
		return draft, nil
	}
	path := r.dir.nodeFile(message.GetNodeId(), "signing.pem")
	key, err := identity.ReadKey(path)
	if err != nil {
		return nil, err
	}
	return draft, signers.Sign(nil, draft, path, key)
}

// signWithRootKey signs drafts with the one of the given keys that is the organisation's root key.
func (r *nodeRun) signWithRootKey(ctx context.Context, drafts []*envelope.Envelope) error {
	found := false
	err := r.desk.Keys.Each(ctx, r.givenKeysOrRoot(), func(name string, key crypto.Signer) error {
		public, err := statement.VerifierKey(key.Public())
		if err != nil || !bytes.Equal(public.Bytes(), r.dir.rootKeyIn(r.ledger.Config)) {
			return err
		}
		found = true
		for _, draft := range drafts {
			if err := signers.Sign(nil, draft, name, key); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && !found {
		return usage("not signed: give the current root key of %s with --key or --signer", r.dir.organisation())
	}
	return err
}

// submitNodeStatements submits the folder's pending registrations and revocations of any organisation. A new machine
// cannot submit its own if the network has lost its approval service, but any replica can.
func (r *nodeRun) submitNodeStatements(ctx context.Context) error {
	var submitted []*nodeStatement
	for _, n := range r.folder.nodeStatements {
		if !r.ledger.isPending(n) {
			continue
		}
		err := r.desk.Ledger.SubmitToReplica(ctx, n.signed)
		isRefused := rpcerror.IsPermanent(err)
		if err != nil {
			err = r.desk.Ledger.Submit(ctx, n.signed)
		}
		if err == nil {
			r.user.Say("submitted %s", n)
			submitted = append(submitted, n)
			continue
		}
		r.user.Say("%s was not submitted: %v", n, err)
		if !isRefused && r.isUnavailable(err) {
			r.await("the submission of the folder's statements, once the ledger certifies blocks again")
		}
		if r.desk.Ledger.Unreached(err) {
			break
		}
	}
	if len(submitted) == 0 {
		return ctx.Err()
	}
	return r.ledger.rereadUntil(ctx, func() bool { return !slices.ContainsFunc(submitted, r.ledger.isPending) })
}

// isUnavailable reports whether a submission failed because of the network's state, and not for its content.
func (r *nodeRun) isUnavailable(err error) bool {
	why := reason.Of(err)
	return r.desk.Ledger.Unreached(err) || why == reason.NotLeader || why == reason.NotReady ||
		why == reason.NotCertified
}

// unawareOf returns the other organisations that have published no address file that lists a node.
func (r *nodeRun) unawareOf(nodeID string) []string {
	aware := map[string]bool{r.dir.organisation(): true}
	for _, file := range r.folder.authenticAddressFiles(r.ledger) {
		if _, err := file.Book.Node(nodeID); err == nil {
			aware[file.Organisation] = true
		}
	}
	var unaware []string
	for _, node := range r.ledger.registered { // an organisation without nodes needs no address
		if !node.Ended && !aware[node.Organisation] {
			unaware = append(unaware, node.Organisation)
		}
	}
	slices.Sort(unaware)
	return slices.Compact(unaware)
}

// awaitNodes awaits the other organisations that must submit or learn the planned nodes, and the nodes' start.
func (r *nodeRun) awaitNodes(ctx context.Context) {
	if !r.isMember() {
		return // the change that adds the organisation is awaited
	}
	var unaware, units []string
	for _, node := range r.plan.Nodes {
		if r.hasSignedStatement(node.ID) {
			r.await(awaitSubmission)
		}
		if !r.ledger.isActive(node.ID) {
			continue
		}
		unaware = append(unaware, r.unawareOf(node.ID)...)
		if !r.ledger.answers(ctx, founding.Node{ID: node.ID, Address: node.Address}) {
			units = append(units, unitOf(recordv1.Role(node.Role), node.ID))
		}
	}
	if len(unaware) > 0 {
		slices.Sort(unaware)
		r.await(`"lacre network sync" at ` + strings.Join(slices.Compact(unaware), ", "))
	}
	if len(units) > 0 {
		r.await(fmt.Sprintf("the start of your nodes (systemctl enable --now %s)", strings.Join(units, " ")))
	}
}

// awaitSubmission is awaited for a signed statement that this machine could not submit.
const awaitSubmission = `"lacre network sync" at an organisation with a running replica, to submit what you signed`

// unitOf returns the name of a node's systemd unit.
func unitOf(role recordv1.Role, nodeID string) string { return founding.Program(role) + "@" + nodeID }
