package foldersync

import (
	"bytes"
	"context"
	"crypto"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/identity"
)

// This file carries out the organisation's nodePlan (docs/adr/0061). A new node is registered, the other organisations
// learn its address, and its operator starts it. A replica then joins the quorum (networksyncquorum.go). Finally, the
// nodes that it replaces are revoked (networksyncretire.go).

// A nodeMessage is the payload of a registration or a revocation.
type nodeMessage interface {
	proto.Message
	GetHeader() *recordv1.StatementHeader
	GetNodeId() string
}

// advanceNodes signs and submits the registrations and revocations that are due, and awaits what the plan still needs.
func (s *Run) advanceNodes(ctx context.Context) error {
	registrations, err := s.dueRegistrations()
	if err != nil {
		return err
	}
	revocations, obstacles, err := s.dueRevocations(ctx)
	if err != nil {
		return err
	}
	if err := s.signNodeStatements(ctx, slices.Concat(registrations, revocations)); err != nil {
		return err
	}
	if err := s.submitNodeStatements(ctx); err != nil {
		return err
	}
	if len(s.plan.Nodes) == 0 {
		return nil
	}
	isUnregistered := func(node plannedNode) bool { return s.ledger.states[node.ID] == nil }
	if !slices.ContainsFunc(s.plan.Nodes, isUnregistered) { // no node should be stopped before it has a successor
		s.await(obstacles...)
	}
	s.awaitNodes(ctx)
	if slices.ContainsFunc(s.plan.Nodes, s.needsStatement) {
		return nil
	}
	return s.dir.removePlan()
}

// needsStatement reports whether the ledger still lacks something that the plan has for node.
func (s *Run) needsStatement(node plannedNode) bool {
	_, registered := s.ledger.node(node.ID)
	isRevocable := func(old founding.Node) bool { return s.ledger.isRevocable(old.ID) }
	replacing := s.ledger.isActive(node.ID) && slices.ContainsFunc(node.Replaces, isRevocable)
	return !registered || s.ledger.isCandidate(node.ID) || replacing
}

// dueRegistrations returns the registrations to sign. It creates the data directory of each new replica.
func (s *Run) dueRegistrations() ([]nodeMessage, error) {
	var due []nodeMessage
	for _, node := range s.plan.Nodes {
		_, registered := s.ledger.node(node.ID)
		if registered && !s.ledger.isOvertaken(node.ID) || s.hasSignedStatement(node.ID) {
			continue
		}
		registration, err := s.dir.member.Registration(&node.MemberNode)
		if err != nil {
			return nil, err
		}
		registration.Header = s.nextHeader(node.ID)
		if registered {
			s.user.Say("the network has changed since %s was registered, so it must be registered again", node.ID)
			registration.TlsSpki = s.ledger.states[node.ID].GetTlsSpki()
		} else if err := JoinLedger(s.dir.path, node.MemberNode, s.ledger.Config.NetworkID); err != nil {
			return nil, err
		}
		due = append(due, registration)
	}
	return due, nil
}

// nextHeader returns the header of the next statement about a node.
func (s *Run) nextHeader(nodeID string) *recordv1.StatementHeader {
	last := s.ledger.states[nodeID].GetLast()
	return &recordv1.StatementHeader{
		NetworkId:        s.ledger.Config.NetworkID.Bytes(),
		Subject:          record.SubjectNode(nodeID),
		Sequence:         last.GetSequence() + 1,
		Predecessor:      last.GetDigest(),
		IssuedAtUnixNano: time.Now().UnixNano(),
	}
}

// isMember reports whether the configuration in force has the organisation.
func (s *Run) isMember() bool {
	return s.ledger.Config.Organisation(s.dir.organisation()) != nil
}

// hasSignedStatement reports whether a statement about one of the organisation's nodes only needs to be submitted.
func (s *Run) hasSignedStatement(nodeID string) bool {
	if !s.isMember() { // the ledger cannot check the registrations yet, and they are all signed together
		return len(s.plan.Statements) > 0
	}
	return slices.ContainsFunc(s.folder.nodeStatements, func(n *nodeStatement) bool {
		return n.nodeID == nodeID && s.ledger.isPending(n)
	})
}

// signNodeStatements shows statements and, if the user agrees, signs, stores and publishes them.
func (s *Run) signNodeStatements(ctx context.Context, messages []nodeMessage) error {
	if len(messages) == 0 {
		return nil
	}
	var drafts []*envelope.Envelope
	for _, message := range messages {
		draft, err := s.draftNodeStatement(message)
		if err != nil {
			return err
		}
		s.user.Say("%s", strings.TrimSpace(drafting.Brief(ctx, draft, nil)))
		drafts = append(drafts, draft)
	}
	agreed, err := s.askToSign()
	if err != nil || !agreed {
		return err
	}
	if err := s.signWithRootKey(ctx, drafts); err != nil {
		return err
	}
	for _, draft := range drafts {
		signed, err := draft.Encode()
		if err != nil {
			return err
		}
		s.plan.Statements = append(s.plan.Statements, signed)
	}
	if err := s.dir.writePlan(s.plan); err != nil {
		return err
	}
	return s.publishPlan()
}

// draftNodeStatement returns a statement that lacks only the signature of the root key.
func (s *Run) draftNodeStatement(message nodeMessage) (*envelope.Envelope, error) {
	_, draft, err := statement.NewDraft(message)
	if err != nil {
		return nil, err
	}
	if _, isRegistration := message.(*recordv1.NodeRegistration); !isRegistration {
		return draft, nil
	}
	path := s.dir.nodeFile(message.GetNodeId(), "signing.pem")
	key, err := identity.ReadKey(path)
	if err != nil {
		return nil, err
	}
	return draft, signers.Sign(nil, draft, path, key)
}

// askToSign reports whether the user agrees to sign what this run has drafted and shown. Such a draft has not been in
// the folder, so there is no fingerprint to compare.
func (s *Run) askToSign() (bool, error) {
	if s.givenKeysOrRoot().isEmpty() {
		s.await("your signature: give the root key with --key or --signer")
		return false, nil
	}
	agreed, err := s.user.AskYes("To sign this for " + s.dir.organisation() + ", type yes:\n")
	if !agreed {
		s.await("your signature")
	}
	return agreed, err
}

// signWithRootKey signs drafts with the one of the given keys that is the organisation's root key.
func (s *Run) signWithRootKey(ctx context.Context, drafts []*envelope.Envelope) error {
	found := false
	err := s.desk.Keys.Each(ctx, s.givenKeysOrRoot(), func(name string, key crypto.Signer) error {
		public, err := statement.VerifierKey(key.Public())
		if err != nil || !bytes.Equal(public.Bytes(), s.dir.rootKeyIn(s.ledger.Config)) {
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
		return usage("not signed: give the current root key of %s with --key or --signer", s.dir.organisation())
	}
	return err
}

// publishPlan publishes what the organisation has signed for its plan.
func (s *Run) publishPlan() error {
	for _, signed := range s.plan.Statements {
		if err := s.folder.publish(s.dir.organisation()+"-node.dsse", signed); err != nil {
			return err
		}
	}
	if s.plan.Change == nil {
		return nil
	}
	return s.folder.publish(s.dir.organisation()+".dsse", s.plan.Change)
}

// awaitNodes awaits the other organisations that must submit or learn the planned nodes, and the nodes' start.
func (s *Run) awaitNodes(ctx context.Context) {
	if !s.isMember() {
		return // the change that adds the organisation is awaited
	}
	var unaware, units []string
	for _, node := range s.plan.Nodes {
		if s.hasSignedStatement(node.ID) {
			s.await(awaitSubmission)
		}
		if !s.ledger.isActive(node.ID) {
			continue
		}
		unaware = append(unaware, s.unawareOf(node.ID)...)
		if !s.answers(ctx, founding.Node{ID: node.ID, Address: node.Address}) {
			units = append(units, unitOf(recordv1.Role(node.Role), node.ID))
		}
	}
	if len(unaware) > 0 {
		slices.Sort(unaware)
		s.await(`"lacre network sync" at ` + strings.Join(slices.Compact(unaware), ", "))
	}
	if len(units) > 0 {
		s.await(fmt.Sprintf("the start of your nodes (systemctl enable --now %s)", strings.Join(units, " ")))
	}
}

// awaitSubmission is awaited for a signed statement that this machine could not submit.
const awaitSubmission = `"lacre network sync" at an organisation with a running replica, to submit what you signed`

// unitOf returns the name of a node's systemd unit.
func unitOf(role recordv1.Role, nodeID string) string { return founding.Program(role) + "@" + nodeID }
