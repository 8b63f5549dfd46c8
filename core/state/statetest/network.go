package statetest

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"fmt"
	"math/big"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// GenesisUnix is the time of every genesis block, in seconds.
const GenesisUnix = 1_767_225_600 // 2026-01-01

// Second is one second in nanoseconds, the ledger's unit of time.
const Second = int64(1_000_000_000)

// Node is a registered node with its signing key.
type Node struct {
	ID           string
	Organisation string
	Role         recordv1.Role
	Key          ed25519.PrivateKey
}

// Replica is a node of the quorum with its keys for checkpoints.
type Replica struct {
	Node
	Cosigner ed25519.PrivateKey
	Log      ed25519.PrivateKey
}

// Options configure a network. The default has four organisations.
type Options struct {
	Organisations int // number of organisations, each with one replica and one endorser; 0 means 4
	Limits        *recordv1.Limits
	Policy        policy.Policy // the zero value requires any 2 organisations, or 1 if there is only one
	RecordVersion uint32        // record version of the genesis block; 0 means the newest
	Ordering      recordv1.Ordering
}

// Network is a network in memory.
type Network struct {
	TB        testing.TB
	Store     *Store
	ID        digest.Digest
	Config    *recordv1.NetworkConfig // the configuration in force
	Replicas  []Replica               // the replicas of the configuration in force
	Endorsers []Node
	Gateway   Node
	Policy    policy.Policy
	Module    []byte
	Algorithm digest.Digest
	Approval  digest.Digest // statement digest of the approval in force
	NowUnix   int64         // timestamp for the next certificate, in seconds
	Verifier  signature.Verifier

	CompactTree bool // later blocks store the register's tree as a replica does; see state.Options
}

// Key derives an Ed25519 key from a name.
func Key(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte("statetest/" + name))
	return ed25519.NewKeyFromSeed(seed[:])
}

// P256Key derives an ECDSA P-256 key from a name.
func P256Key(name string) *ecdsa.PrivateKey {
	for i := 0; ; i++ {
		seed := sha256.Sum256([]byte(fmt.Sprintf("statetest/p256/%s/%d", name, i)))
		key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), new(big.Int).SetBytes(seed[:]).FillBytes(make([]byte, 32)))
		if err == nil {
			return key
		}
	}
}

// Root returns the root key of an organisation.
func Root(organisation string) ed25519.PrivateKey { return Key("root/" + organisation) }

// Body returns the key of the notified body "nb".
func Body() ed25519.PrivateKey { return Key("body/nb") }

// Maker returns the manufacturer's key.
func Maker() ed25519.PrivateKey { return Key("maker") }

// Tagged returns a signer's public key in the form used on the ledger.
func Tagged(kind signature.Kind, signer crypto.Signer) []byte {
	key, err := signature.KeyOf(kind, signer.Public())
	if err != nil {
		panic(err)
	}
	return key.Bytes()
}

// OrganisationID returns the id of the i-th organisation, counting from 0.
func OrganisationID(i int) string { return fmt.Sprintf("org-%02d", i) }

// New returns a network with its genesis block applied and nothing approved yet.
func New(tb testing.TB, o Options) *Network {
	tb.Helper()
	o.Organisations = cmp.Or(o.Organisations, 4)
	if o.Limits == nil {
		o.Limits = &recordv1.Limits{
			LatenessBoundNano: 24 * 3600 * Second, FutureBoundNano: 10 * Second,
			MaxMissingRanges: 8, MaxUncertifiedBlocks: 8,
		}
	}
	o.RecordVersion = cmp.Or(o.RecordVersion, state.RecordVersion)
	n := &Network{
		TB: tb, Store: NewStore(), NowUnix: GenesisUnix, Policy: o.Policy,
		Gateway: Node{ID: "gateway-00", Organisation: OrganisationID(0), Role: recordv1.Role_ROLE_GATEWAY,
			Key: Key("node/gateway-00")},
		Module: []byte("statetest module"),
	}
	n.Algorithm = digest.Plain(n.Module)
	q := o.Organisations - tlog.MaxFaulty(o.Organisations)
	config := &recordv1.NetworkConfig{
		Header: &recordv1.StatementHeader{Subject: record.SubjectNetwork, Sequence: 1,
			IssuedAtUnixNano: GenesisUnix * Second},
		Name: "test.lacre", Quorum: uint32(q), Limits: o.Limits, RecordVersion: o.RecordVersion, Ordering: o.Ordering,
		NotifiedBodies: []*recordv1.NotifiedBody{{Id: "nb", Keys: [][]byte{Tagged(signature.Ed25519, Body())}, Threshold: 1,
			Organisation: OrganisationID(0)}},
	}
	var leaves []policy.Policy
	for i := range o.Organisations {
		org := OrganisationID(i)
		leaves = append(leaves, policy.Organisation(org))
		config.Organisations = append(config.Organisations, &recordv1.Organisation{Id: org,
			RootKey: Tagged(signature.Ed25519, Root(org))})
		r := NewReplica(fmt.Sprintf("replica-%02d", i), org)
		n.Replicas = append(n.Replicas, r)
		config.Replicas = append(config.Replicas, r.Message())
		id := fmt.Sprintf("endorser-%02d", i)
		n.Endorsers = append(n.Endorsers, Node{ID: id, Organisation: org, Role: recordv1.Role_ROLE_ENDORSER,
			Key: Key("node/" + id)})
	}
	if n.Policy.Threshold == 0 && n.Policy.Organisation == "" {
		n.Policy = policy.OutOf(min(2, len(leaves)), leaves...)
	}
	n.Config = config
	records := n.GenesisRecords()
	block, err := state.Genesis(records, GenesisUnix*Second, n.options())
	if err != nil {
		tb.Fatalf("genesis: %v", err)
	}
	n.apply(block)
	return n
}

// NewReplica returns a replica with keys derived from its id.
func NewReplica(id, organisation string) Replica {
	return Replica{
		Node:     Node{ID: id, Organisation: organisation, Role: recordv1.Role_ROLE_REPLICA, Key: Key("node/" + id)},
		Cosigner: Key("cosigner/" + id), Log: Key("log/" + id),
	}
}

// Message returns the replica's entry for a configuration.
func (r Replica) Message() *recordv1.Replica {
	return &recordv1.Replica{
		NodeId: r.ID, Organisation: r.Organisation,
		CosignerKey: Tagged(signature.Ed25519, r.Cosigner), LogKey: Tagged(signature.Ed25519, r.Log),
	}
}

// GenesisRecords returns the network's first records: the configuration, signed by all organisations, and the
// registrations of its nodes. It sets n.ID.
func (n *Network) GenesisRecords() [][]byte {
	var roots []crypto.Signer
	for _, o := range n.Config.Organisations {
		roots = append(roots, Root(o.Id))
	}
	e, err := record.NewStatement(n.Config, roots...)
	n.must(err)
	n.ID = e.Digest()
	leaf, err := record.FromEnvelope(e)
	n.must(err)
	records := [][]byte{leaf}
	nodes := append([]Node{n.Gateway}, n.Endorsers...)
	for _, r := range n.Replicas {
		nodes = append(nodes, r.Node)
	}
	for _, node := range nodes {
		records = append(records, n.Sign(n.Registration(node, 1, digest.Zero), Root(node.Organisation)))
	}
	return records
}

// SPKI returns a stand-in for the digest of a TLS key. Test data recorded from old versions depends on its value.
func SPKI(id string) digest.Digest { return digest.Plain([]byte("lacre/spki/v1\x00" + id)) }

// Registration returns the registration of a node at the given position in its chain.
func (n *Network) Registration(node Node, sequence uint64, predecessor digest.Digest) *recordv1.NodeRegistration {
	spki := SPKI(node.ID)
	h := &recordv1.StatementHeader{
		NetworkId: n.ID[:], Subject: record.SubjectNode(node.ID), Sequence: sequence, IssuedAtUnixNano: n.NowUnix * Second,
	}
	if !predecessor.IsZero() {
		h.Predecessor = predecessor[:]
	}
	return &recordv1.NodeRegistration{
		Header: h, NodeId: node.ID, Organisation: node.Organisation, Role: node.Role,
		Key: Tagged(signature.Ed25519ZIP215, node.Key), TlsSpki: spki[:],
	}
}

// Header returns the header of the next statement on a subject.
func (n *Network) Header(subject string) *recordv1.StatementHeader {
	sequence, predecessor, err := state.NextStatement(n.Store, subject)
	n.must(err)
	h := &recordv1.StatementHeader{
		NetworkId: n.ID.Bytes(), Subject: subject, Sequence: sequence, IssuedAtUnixNano: n.NowUnix * Second,
	}
	if !predecessor.IsZero() {
		h.Predecessor = predecessor.Bytes()
	}
	return h
}

// Sign signs a protobuf statement and returns its leaf.
func (n *Network) Sign(m proto.Message, signers ...crypto.Signer) []byte {
	e, err := record.NewStatement(m, signers...)
	n.must(err)
	leaf, err := record.FromEnvelope(e)
	n.must(err)
	return leaf
}

// Terms returns the next approval of the network's module, with 2 parameters and 3 values.
func (n *Network) Terms() *approval.Approval {
	sequence, predecessor, err := state.NextStatement(n.Store, record.SubjectAlgorithm(n.Algorithm))
	n.must(err)
	maker, err := signature.KeyOf(signature.Ed25519, Maker().Public())
	n.must(err)
	return &approval.Approval{
		Module: n.Algorithm, NetworkID: n.ID, Sequence: sequence, Predecessor: predecessor, IssuedAtUnix: n.NowUnix,
		NotifiedBody: "nb", Manufacturer: approval.Manufacturer{Name: "Maker", Key: maker},
		ModuleName: "test", ModuleVersion: "1.0.0", ProfileVersion: claim.ProfileVersion, FuelLimit: 1_000_000,
		Schema: approval.Schema{
			Parameters: []approval.Field{{Name: "spacing", Unit: "um"}, {Name: "threshold", Unit: "permille"}},
			Values: []approval.Field{{Name: "speed", Unit: "km/h", Scale: -3}, {Name: "length", Unit: "mm"},
				{Name: "direction", Unit: "1"}},
			Refusals: []approval.Refusal{{Code: 1, Name: "MALFORMED_INPUT"}, {Code: 2, Name: "LOW_SNR"}},
		},
		Policy: n.Policy, NotBeforeUnix: GenesisUnix - 86_400, NotAfterUnix: GenesisUnix + 365*86_400,
		TestReport: digest.Plain([]byte("test report")), Disclosure: approval.Public,
	}
}

// SignApproval signs an approval and returns its leaf.
func (n *Network) SignApproval(a *approval.Approval, signers ...crypto.Signer) []byte {
	payload, err := a.Encode()
	n.must(err)
	e, err := record.SignStatement(record.TypeApproval, payload, signers...)
	n.must(err)
	leaf, err := record.FromEnvelope(e)
	n.must(err)
	return leaf
}

// Approve records the approval of the network's module.
func (n *Network) Approve() {
	n.TB.Helper()
	leaf := n.SignApproval(n.Terms(), Body(), Maker())
	n.Accept(leaf)
	value, err := state.GetAlgorithm(n.Store, n.Algorithm)
	n.must(err)
	n.Approval = digest.Digest(value.GetApproval())
}

// ApproveAnother records the approval of a second module on the same terms and returns the module's digest. Meters
// still use the network's original module.
func (n *Network) ApproveAnother(name string) digest.Digest {
	n.TB.Helper()
	other := *n
	other.Algorithm = digest.Plain([]byte(name))
	n.Accept(other.SignApproval(other.Terms(), Body(), Maker()))
	return other.Algorithm
}

func (n *Network) options() state.Options {
	return state.Options{Verifier: n.Verifier, CompactTree: n.CompactTree}
}

func (n *Network) must(err error) {
	n.TB.Helper()
	if err != nil {
		n.TB.Fatal(err)
	}
}

// Certificate returns a certificate for a height, cosigned at NowUnix by the given replicas or, by default, by the
// replicas of the configuration in force. For a block that changed the configuration, pass both the old and the new
// replicas.
func (n *Network) Certificate(height uint64, replicas ...Replica) []byte {
	n.TB.Helper()
	quorum, err := state.QuorumAt(n.Store, height)
	n.must(err)
	if len(replicas) == 0 {
		replicas = n.Replicas
	}
	ref := n.Store.Blocks[height]
	checkpoint := tlog.Checkpoint{Origin: quorum.Origin(), Size: ref.Size, Root: ref.Root}
	log, err := tlog.SignLog(replicas[0].Log, checkpoint)
	n.must(err)
	var cosignatures []tlog.Cosignature
	for _, r := range replicas {
		c, err := tlog.Cosign(r.Cosigner, state.CosignerName(quorum.Origin(), r.ID), checkpoint, uint64(n.NowUnix))
		n.must(err)
		cosignatures = append(cosignatures, c)
	}
	c, err := quorum.Assemble(checkpoint, log, cosignatures)
	n.must(err)
	return c.Text()
}

// Begin starts a block on a fresh certificate of the head.
func (n *Network) Begin() *state.Block {
	n.TB.Helper()
	head := n.Store.Head()
	b, err := state.Begin(n.Store, head, n.options(), head.Height, n.Certificate(head.Height))
	n.must(err)
	return b
}

// Apply seals a block and stores it.
func (n *Network) Apply(b *state.Block) state.BlockRef {
	n.TB.Helper()
	return n.apply(b)
}

func (n *Network) apply(b *state.Block) state.BlockRef {
	sealed, err := b.Seal()
	n.must(err)
	return n.Store.Apply(sealed)
}

// Submit builds a block from one submission and returns the resolved outcomes. A canary reveal that needs proofs is
// submitted again in a second block, as a replica does.
func (n *Network) Submit(records, rawVectors [][]byte) []state.Outcome {
	n.TB.Helper()
	b := n.Begin()
	outcomes, err := b.Submit(Parse(records, rawVectors))
	n.must(err)
	n.apply(b)
	n.Resolve(outcomes)
	if len(outcomes) == 1 && outcomes[0].Open != nil { // a canary reveal
		proofs, refused, err := outcomes[0].Open.Proofs(n.Store, n.Store.Nodes(), n.Store.Head())
		n.must(err)
		if refused != nil {
			return []state.Outcome{*refused}
		}
		b = n.Begin()
		outcomes, err = b.Submit(state.ParseProven(records[0], proofs))
		n.must(err)
		n.apply(b)
	}
	return outcomes
}

// Resolve resolves outcomes in place (rule S11). The store must contain every record that was accepted before them.
func (n *Network) Resolve(outcomes []state.Outcome) {
	n.TB.Helper()
	for i, o := range outcomes {
		var err error
		outcomes[i], err = o.Resolve(n.Store)
		n.must(err)
	}
}

// Parse is like state.ParseSubmission but takes complete raw vectors.
func Parse(records, rawVectors [][]byte) *state.Submission {
	raw := make([]state.RawVector, len(rawVectors))
	for i, v := range rawVectors {
		raw[i] = state.DescribeRaw(v)
	}
	return state.ParseSubmission(records, raw)
}

// Accept records one statement or event in a separate block and returns the leaf's index. It fails the test if the
// record is refused.
func (n *Network) Accept(leaf []byte) uint64 {
	n.TB.Helper()
	o := n.Submit([][]byte{leaf}, nil)[0]
	if !o.Accepted {
		n.TB.Fatalf("refused: %s: %s", o.Reason, o.Detail)
	}
	return o.Index
}

// Clone returns an independent copy for another test.
func (n *Network) Clone(tb testing.TB) *Network {
	c := *n
	c.TB, c.Store = tb, n.Store.Clone()
	return &c
}
