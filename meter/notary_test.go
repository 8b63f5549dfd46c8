package meter

import (
	"crypto/ed25519"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/wire"
	ingestv1 "github.com/lacre-metrology/lacre/gen/lacre/ingest/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testrand"
)

// notary is a ledger as far as a meter can see one: a log, and 3 of 4 replicas
// that certify it. It is honest; gateways are not.
type notary struct {
	genesis  digest.Digest
	origin   string
	logKey   ed25519.PrivateKey
	replicas []ed25519.PrivateKey
	policy   *tlog.Policy
	bundle   *trust.Bundle

	mu     sync.Mutex // guards the rest
	log    *tlog.Range
	nodes  map[tlog.NodeID]digest.Digest
	leaves [][]byte
	blocks uint64                   // sealed; the newest has this height less one
	clock  uint64                   // Unix seconds of the next cosignatures
	done   map[digest.Digest][]byte // receipts given
	newest map[string]uint64        // a meter's highest counter
	taken  map[link]digest.Digest   // sample by meter and counter
	leafOf map[link]uint64
	pulse  map[string]uint64 // the leaf of a meter's newest heartbeat
	double []link            // counters that came with two samples: equivocations
}

// link is a place in a meter's chain.
type link struct {
	meter   string
	counter uint64
}

func newNotary(t testing.TB) *notary {
	t.Helper()
	n := &notary{
		genesis: digest.Plain([]byte(t.Name())), log: tlog.NewRange(),
		nodes: map[tlog.NodeID]digest.Digest{}, clock: 1_700_000_000, done: map[digest.Digest][]byte{},
		newest: map[string]uint64{}, taken: map[link]digest.Digest{}, leafOf: map[link]uint64{}, pulse: map[string]uint64{},
	}
	origin, err := tlog.Origin("test.lacre", n.genesis)
	must(t, err)
	n.origin = origin
	n.logKey = newEd25519(t)
	logKey, err := tlog.NewVerifierKey(origin, tlog.LogKey, n.logKey.Public().(ed25519.PublicKey))
	must(t, err)
	var replicas []tlog.VerifierKey
	for i := range 4 {
		private := newEd25519(t)
		key, err := tlog.NewVerifierKey(fmt.Sprintf("replica-%d", i), tlog.CosignerKey, private.Public().(ed25519.PublicKey))
		must(t, err)
		n.replicas, replicas = append(n.replicas, private), append(replicas, key)
	}
	n.policy, err = tlog.NewQuorumPolicy([]tlog.VerifierKey{logKey}, replicas, 3)
	must(t, err)
	n.bundle, err = trust.New(trust.Epoch{Policy: n.policy})
	must(t, err)
	must(t, n.seal()) // the genesis block
	return n
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newEd25519(t testing.TB) ed25519.PrivateKey {
	t.Helper()
	return testrand.Ed25519(t)
}

// Node implements tlog.Nodes.
func (n *notary) Node(id tlog.NodeID) (digest.Digest, error) { return n.nodes[id], nil }

// certificate certifies the log as it is; the caller holds mu.
func (n *notary) certificate() (*tlog.Certificate, error) { return n.certificateAt(n.clock) }

func (n *notary) certificateAt(unix uint64) (*tlog.Certificate, error) {
	checkpoint := tlog.Checkpoint{Origin: n.origin, Size: n.log.Size(), Root: n.log.Root()}
	logSignature, err := tlog.SignLog(n.logKey, checkpoint)
	if err != nil {
		return nil, err
	}
	var cosignatures []tlog.Cosignature
	for i, key := range n.replicas[1:] {
		c, err := tlog.Cosign(key, fmt.Sprintf("replica-%d", i+1), checkpoint, unix)
		if err != nil {
			return nil, err
		}
		cosignatures = append(cosignatures, c)
	}
	return n.policy.Assemble(checkpoint, logSignature, cosignatures)
}

// receipt records a sample and certifies it; the same sample gives the same receipt.
func (n *notary) receipt(request *ingestv1.SubmitRequest) ([]byte, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s, err := sample.Parse(request.GetHeader())
	if err != nil {
		return nil, err
	}
	if old, ok := n.done[s.Digest]; ok {
		return old, nil
	}
	at := link{s.MeterID, s.Counter}
	if _, used := n.taken[at]; used {
		n.double = append(n.double, at)
		return nil, fmt.Errorf("equivocation: counter %d of %s came with two samples", s.Counter, s.MeterID)
	}
	leaf, err := measurement(request, s)
	if err != nil {
		return nil, err
	}
	if err := n.seal(leaf); err != nil {
		return nil, err
	}
	text, err := n.prove(n.log.Size() - 2)
	n.done[s.Digest], n.taken[at], n.leafOf[at] = text, s.Digest, n.log.Size()-2
	n.newest[s.MeterID] = max(n.newest[s.MeterID], s.Counter)
	return text, err
}

// measurement is a well-formed leaf; what it names besides the sample is made
// up, for a receipt does not prove it.
func measurement(request *ingestv1.SubmitRequest, s *sample.Sample) ([]byte, error) {
	some := digest.Of(digest.Statement, []byte("made up"))
	c := claim.Claim{
		NetworkID: s.NetworkID, Sample: s.Digest, Algorithm: some, Registration: some,
		ProfileVersion: claim.ProfileVersion, FuelLimit: 2, FuelUsed: 1, Input: some,
		Result: make([]byte, 8), // valid, without values
	}
	b, err := c.Encode()
	if err != nil {
		return nil, err
	}
	return record.Encode(&recordv1.Record{Body: &recordv1.Record_Measurement{Measurement: &recordv1.Measurement{
		Header: request.GetHeader(), Signature: request.GetSignature(), Claim: b, EndorsementSet: some[:],
		Approval: some[:], Config: some[:], Disposition: recordv1.Disposition_DISPOSITION_ON_TIME,
	}}})
}

// seal makes a block of leaves and its header; the caller holds mu.
func (n *notary) seal(leaves ...[]byte) error {
	header, err := headerOf(n.blocks)
	if err != nil {
		return err
	}
	for _, leaf := range append(leaves, header) {
		n.append(leaf)
	}
	n.blocks++
	return nil
}

// append puts a leaf into the log; the caller holds mu and will seal.
func (n *notary) append(leaf []byte) (index uint64) {
	n.leaves = append(n.leaves, leaf)
	n.log.AppendVisit([]digest.Digest{tlog.LeafHash(leaf)}, func(id tlog.NodeID, h digest.Digest) { n.nodes[id] = h })
	return n.log.Size() - 1
}

// prove proves a leaf in the log as it is; the caller holds mu.
func (n *notary) prove(index uint64) ([]byte, error) {
	certificate, err := n.certificate()
	if err != nil {
		return nil, err
	}
	path, err := tlog.InclusionProof(n, index, n.log.Size())
	if err != nil {
		return nil, err
	}
	proof, err := tlog.NewProof(n.leaves[index], index, path, certificate)
	if err != nil {
		return nil, err
	}
	return proof.Text(), nil
}

// head answers as a gateway that follows the ledger.
func (n *notary) head() (*ingestv1.GetHeadResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	text, err := n.prove(n.log.Size() - 1)
	return &ingestv1.GetHeadResponse{Proof: text}, err
}

// now is the newest certificate, refreshed at a moment.
func (n *notary) now(moment time.Time) ([]byte, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	certificate, err := n.certificateAt(uint64(moment.Unix()))
	if err != nil {
		return nil, err
	}
	return certificate.Text(), nil
}

// place answers as a gateway that asks replicas where a meter stands.
func (n *notary) place(r *ingestv1.GetHeadRequest) (*ingestv1.MeterPlace, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := &ingestv1.MeterPlace{Told: true, Config: limits}
	counter := r.GetCounter()
	if counter == 0 {
		counter = n.newest[r.GetMeterId()]
	}
	leaves := []uint64{}
	if leaf, ok := n.leafOf[link{r.GetMeterId(), counter}]; ok {
		leaves = append(leaves, leaf)
	}
	if leaf, ok := n.pulse[r.GetMeterId()]; ok && r.GetCounter() == 0 {
		leaves = append(leaves, leaf)
	}
	for _, leaf := range leaves {
		text, err := n.prove(leaf)
		if err != nil {
			return nil, err
		}
		p.Proofs = append(p.Proofs, text)
	}
	return p, nil
}

// limits is a configuration of which only the bound for the future matters.
var limits = wire.MustEncode(&recordv1.NetworkConfig{
	Limits: &recordv1.Limits{FutureBoundNano: int64(10 * time.Second)},
})

// blockTime is that of every block.
var blockTime = time.Unix(1_699_999_990, 0)

// headerOf is the header record of a block. It says no more than a meter reads.
func headerOf(height uint64) ([]byte, error) {
	config := record.StatementDigest(record.TypeNetworkConfig, limits)
	return record.Encode(&recordv1.Record{Body: &recordv1.Record_BlockHeader{BlockHeader: &recordv1.BlockHeader{
		Version: 1, Height: height, BlockTimeUnixNano: blockTime.UnixNano(), Config: config[:],
	}}})
}

// blockOf is what a sample names that knows a block.
func blockOf(height uint64) digest.Digest {
	header, err := headerOf(height)
	if err != nil {
		panic(err) // cannot be: a header of two numbers
	}
	return record.HeaderDigest(header)
}
