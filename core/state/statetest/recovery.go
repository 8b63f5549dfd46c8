package statetest

import (
	"crypto"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// nextConfig returns a copy of the configuration in force as its own successor, and the original root keys.
func (n *Network) nextConfig() (next *recordv1.NetworkConfig, roots []crypto.Signer) {
	n.TB.Helper()
	config, err := state.GetConfig(n.Store)
	n.must(err)
	next = proto.CloneOf(config.Message)
	next.Header = n.Header(record.SubjectNetwork)
	next.Recovery = nil
	next.KeptNodes = nil
	for _, o := range next.GetOrganisations() {
		roots = append(roots, Root(o.GetId()))
	}
	return next, roots
}

// ReplaceRootKeys records a configuration that replaces every root key and nothing else. The network's other methods
// still sign with the original keys.
func (n *Network) ReplaceRootKeys() {
	n.TB.Helper()
	next, signers := n.nextConfig()
	for _, o := range next.GetOrganisations() {
		key := Root("new/" + o.GetId())
		o.RootKey = Tagged(signature.Ed25519, key)
		signers = append(signers, key)
	}
	if next.GetRecordVersion() >= 2 {
		next.KeptNodes = n.allNodes()
	}
	n.Accept(n.Sign(next, signers...))
	n.Config = next
}

// allNodes lists the registrations of all nodes.
func (n *Network) allNodes() (kept []*recordv1.KeptNode) {
	n.TB.Helper()
	for _, w := range n.Store.Writes() {
		if id, ok := strings.CutPrefix(string(w.Key), state.PrefixNode); ok {
			node, err := state.GetNode(n.Store, id)
			n.must(err)
			kept = append(kept, &recordv1.KeptNode{NodeId: id, Registration: node.GetLast().GetDigest()})
		}
	}
	slices.SortFunc(kept, func(a, b *recordv1.KeptNode) int { return strings.Compare(a.GetNodeId(), b.GetNodeId()) })
	return kept
}

// Recover continues the ledger after its newest block with a recovery that gives every replica new keys (rule C8).
// Recovering a clone drops the blocks that the original has made since. The given root keys sign it, or else all
// the original ones.
func (n *Network) Recover(roots ...crypto.Signer) {
	n.TB.Helper()
	head := n.Store.Head()
	at := &recordv1.RecoveryPoint{Height: head.Height, Header: head.Header.Bytes(), Size: head.Size,
		Root: head.Root.Bytes()}
	next, signers := n.nextConfig()
	if len(roots) > 0 {
		signers = slices.Clone(roots)
	}
	next.Recovery = &recordv1.Recovery{Height: at.Height, Header: at.Header, Size: at.Size, Root: at.Root,
		OrderingIndex: 1}
	next.Replicas = nil

	var renewed []Replica
	for _, old := range n.Replicas {
		r := old
		r.Cosigner = Key(fmt.Sprintf("cosigner/%s/%s", r.ID, head.Header))
		r.Log = Key(fmt.Sprintf("log/%s/%s", r.ID, head.Header))
		entry := r.Message()
		lock, err := record.SignStatement(record.TypeRecoveryLock, wire.MustEncode(&recordv1.RecoveryLock{
			NetworkId: n.ID.Bytes(), Config: head.Config.Bytes(), NodeId: r.ID, Locked: at, Head: at,
			CosignerKey: entry.CosignerKey, LogKey: entry.LogKey}), old.Cosigner)
		n.must(err)
		next.Recovery.Locks = append(next.Recovery.Locks, &recordv1.Envelope{PayloadType: lock.PayloadType,
			Payload: lock.Payload, Signatures: []*recordv1.EnvelopeSignature{{KeyId: lock.Signatures[0].KeyID,
				Signature: lock.Signatures[0].Sig}}})
		next.Replicas = append(next.Replicas, entry)
		signers = append(signers, r.Cosigner, r.Log)
		renewed = append(renewed, r)
	}

	block, err := state.BeginRecovery(n.Store, head, n.options())
	n.must(err)
	outcomes, err := block.Submit(Parse([][]byte{n.Sign(next, signers...)}, nil))
	n.must(err)
	if o := outcomes[0]; !o.Accepted {
		n.TB.Fatalf("the recovery is refused: %s: %s", o.Reason, o.Detail)
	}
	n.apply(block)
	n.Config = next
	n.Replicas = renewed
}
