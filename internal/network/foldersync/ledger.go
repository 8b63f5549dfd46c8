package foldersync

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
)

// A ledgerView describes the network's members on the certified ledger. The files of a shared folder are checked
// against it.
type ledgerView struct {
	*signers.Basis
	registered []founding.Registered    // every node that was ever registered
	states     map[string]*statev1.Node // by node id

	source Ledger
	nodes  Nodes
}

// readLedgerView extends the trust bundle of source's directory, and reads the certified ledger.
func readLedgerView(ctx context.Context, source Ledger, nodes Nodes) (*ledgerView, error) {
	snapshot, registered, err := source.Read(ctx)
	if err != nil {
		return nil, err
	}
	view := &ledgerView{
		Basis:  signers.InForce(snapshot),
		states: make(map[string]*statev1.Node),
		source: source,
		nodes:  nodes,
	}
	for _, node := range registered {
		recorded, err := state.GetNode(snapshot, node.ID)
		if err != nil {
			return nil, err
		}
		if recorded != nil {
			view.registered = append(view.registered, node)
			view.states[node.ID] = recorded
		}
	}
	return view, nil
}

// readLedgerViewAt is like readLedgerView, but asks the replicas of an address file without presenting a key. It
// fails unless the ledger, checked against trusted, shows that the file is authentic. The view cannot be reread.
func readLedgerViewAt(ctx context.Context, desk Desk, file *addressFile, trusted *trust.Bundle) (*ledgerView, error) {
	dir, err := os.MkdirTemp("", "lacre-sync")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // it has only public files.
	book, err := json.Marshal(file.Book)
	if err != nil {
		return nil, err
	}
	for name, content := range map[string][]byte{founding.BookFile: book, founding.TrustFile: trusted.Bytes()} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return nil, err
		}
	}
	view, err := readLedgerView(ctx, desk.Ledger.At(dir), desk.Nodes)
	if err != nil {
		return nil, err
	}
	if !view.isAuthentic(file) {
		return nil, errors.New("no node in force has signed the address file")
	}
	return view, nil
}

// answers reports whether node proves its registered key at its address.
func (v *ledgerView) answers(ctx context.Context, node founding.Node) bool {
	registered, ok := v.node(node.ID)
	return ok && node.Address != "" && v.nodes.Answers(ctx, node.Address, registered.SPKI)
}

// isOlder reports whether a registered node was registered before another, which may not be registered yet.
func (v *ledgerView) isOlder(id, otherID string) bool {
	other := v.states[otherID]
	return other == nil || v.states[id].GetRegistrationIndex() < other.GetRegistrationIndex()
}

// nextHeader returns the header of the next statement about a node.
func (v *ledgerView) nextHeader(nodeID string) *recordv1.StatementHeader {
	last := v.states[nodeID].GetLast()
	return &recordv1.StatementHeader{
		NetworkId:        v.Config.NetworkID.Bytes(),
		Subject:          record.SubjectNode(nodeID),
		Sequence:         last.GetSequence() + 1,
		Predecessor:      last.GetDigest(),
		IssuedAtUnixNano: time.Now().UnixNano(),
	}
}

// node returns a node that was ever registered, and reports whether there is one.
func (v *ledgerView) node(id string) (founding.Registered, bool) {
	i := slices.IndexFunc(v.registered, func(r founding.Registered) bool { return r.ID == id })
	if i < 0 {
		return founding.Registered{}, false
	}
	return v.registered[i], true
}

// isActive reports whether a node is registered and has not ended. A replica ends when it leaves the quorum.
func (v *ledgerView) isActive(id string) bool {
	node, ok := v.node(id)
	return ok && !node.Ended
}

// isRevocable reports whether a node's registration is in force, as it still is after a replica has left the quorum.
func (v *ledgerView) isRevocable(id string) bool {
	node := v.states[id]
	return node != nil && v.Config.Organisation(node.GetOrganisation()) != nil && v.Config.Lapsed(node) == nil
}

// isCandidate reports whether a node is a replica that is registered, but not in the quorum yet.
func (v *ledgerView) isCandidate(id string) bool {
	node, _ := v.node(id)
	return node.Role == recordv1.Role_ROLE_REPLICA && !node.Ended && v.Config.Replica(id) == nil
}

// isOvertaken reports whether the configuration has changed since a candidate was registered. The other replicas
// ignore such a candidate until it is registered again.
func (v *ledgerView) isOvertaken(id string) bool {
	return v.isCandidate(id) && v.states[id].GetRegistrationIndex() < v.Config.Index
}

// isAuthentic reports whether an active node of the file's organisation has signed it.
func (v *ledgerView) isAuthentic(file *addressFile) bool {
	if file.Book.NetworkID != v.Config.NetworkID.String() {
		return false
	}
	return slices.ContainsFunc(v.registered, func(node founding.Registered) bool {
		if node.Ended || node.Organisation != file.Organisation {
			return false
		}
		key, err := signature.ParseKey(v.states[node.ID].GetKey())
		if err == nil && key.Kind() == signature.Ed25519ZIP215 { // an envelope is verified under the strict rules
			key, err = signature.NewKey(signature.Ed25519, key.Raw())
		}
		return err == nil && file.signed.Verify(signature.Direct{}, key) == nil
	})
}

// confirms reports whether the ledger has the root key of a member file, and one of its nodes as the file describes it.
// A member file is signed by the keys that it lists, so anyone can make one.
func (v *ledgerView) confirms(member *founding.Member, node founding.MemberNode) bool {
	claimed := founding.Registered{
		ID:           node.ID,
		Organisation: member.Organisation,
		Role:         recordv1.Role(node.Role),
		SPKI:         node.SPKI,
		Ended:        false,
	}
	rootKey := v.Config.Organisation(member.Organisation).GetRootKey()
	return bytes.Equal(member.RootKey.Bytes(), rootKey) && slices.Contains(v.registered, claimed)
}

// A nodeStatement is a signed registration or revocation of a node.
type nodeStatement struct {
	signed *envelope.Envelope
	nodeID string
	header *recordv1.StatementHeader
	kind   string // "registration" or "revocation"
}

func (n *nodeStatement) String() string { return fmt.Sprintf("the %s of %s", n.kind, n.nodeID) }

// parseNodeStatement decodes the payload of a registration or a revocation. It does not verify the signatures.
func parseNodeStatement(signed *envelope.Envelope) (*nodeStatement, error) {
	parsed := &nodeStatement{signed: signed}
	var message nodeMessage
	// Refuses modules, meters, canaries, retention, oversight, NetworkConfig, NationalTable, Correction, Doubt: they
	// are not about nodes.
	switch signed.PayloadType {
	case record.TypeNodeRegistration:
		parsed.kind = "registration"
		message = new(recordv1.NodeRegistration)
	case record.TypeNodeRevocation:
		parsed.kind = "revocation"
		message = new(recordv1.NodeRevocation)
	default:
		return nil, errors.New("not a statement about a node")
	}
	if err := record.Decode(signed.Payload, record.MaxBytes, message); err != nil {
		return nil, err
	}
	parsed.nodeID = message.GetNodeId()
	parsed.header = message.GetHeader()
	return parsed, record.CheckID(parsed.nodeID)
}

// isPending reports whether a statement is fully signed, and is the next one about its node.
func (v *ledgerView) isPending(n *nodeStatement) bool {
	isForNetwork := bytes.Equal(n.header.GetNetworkId(), v.Config.NetworkID.Bytes())
	isNext := n.header.GetSequence() == v.states[n.nodeID].GetLast().GetSequence()+1
	if !isForNetwork || !isNext {
		return false
	}
	parties, err := v.Parties(n.signed)
	return err == nil && !slices.ContainsFunc(parties, func(p state.Party) bool { return p.Missing > 0 })
}

// rereadEvery is how often the ledger is read while a submission is being certified.
const rereadEvery = 200 * time.Millisecond

// rereadUntil updates v from the ledger until recorded returns true. The replica that answers may be behind the one
// that accepted a submission.
func (v *ledgerView) rereadUntil(ctx context.Context, recorded func() bool) error {
	limit, err := v.source.Limit()
	if err != nil {
		return err
	}
	deadline := time.Now().Add(limit)
	for {
		fresh, err := readLedgerView(ctx, v.source, v.nodes)
		if err != nil {
			return err
		}
		*v = *fresh
		if recorded() {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the submission is not on the certified ledger after %s: run \"lacre status\"", limit)
		}
		if err := sleep.For(ctx, rereadEvery); err != nil {
			return err
		}
	}
}
