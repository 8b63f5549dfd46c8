package follower

import (
	"fmt"
	"maps"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// refsKept is the number of block references that a view can return. A header can name a certificate at most
// blocks.MaxUncertified blocks back.
const refsKept = 8 * blocks.MaxUncertified

// chain is the follower's ledger: a certified snapshot, and the later blocks that await a certificate. It is owned
// by Run's goroutine.
type chain struct {
	networkID digest.Digest
	verifier  signature.Verifier
	// pin is the head of a state that this follower verified earlier but no longer uses. The followed ledger must
	// contain this block.
	pin    *state.BlockRef
	pinned *Snapshot // the state whose head is pin
	memory *state.Memory
	// remote is passed to every snapshot, starting at the first block that commits to the register. If it is nil,
	// every snapshot holds the whole register.
	remote *remote

	certified *Snapshot
	tree      *tlog.Range // tree of the certified blocks
	// nodesChanged is 1 + the height of the last certified block that changed a node or the configuration. It is 0 if
	// there was none since the saved state.
	nodesChanged uint64

	ahead      *Snapshot       // state including the uncertified blocks; nil if there are none
	aheadTree  *tlog.Range     // nil if ahead is nil
	path       []digest.Digest // inclusion proof of the last leaf of aheadTree, which is a header
	changed    []string        // keys that the uncertified blocks changed and that ahead.values omits
	aheadNodes bool            // the uncertified blocks change a node or the configuration
	private    bool            // ahead.values is a separate copy, not shared with the certified snapshot
}

func newChain(networkID digest.Digest, verifier signature.Verifier) *chain {
	return &chain{networkID: networkID, verifier: verifier, memory: state.NewMemory(memoryBytes), tree: tlog.NewRange()}
}

// next returns the height of the next expected block.
func (c *chain) next() uint64 {
	if top := c.top(); top != nil {
		return top.head.Height + 1
	}
	return 0
}

func (c *chain) top() *Snapshot {
	if c.ahead != nil {
		return c.ahead
	}
	return c.certified
}

// uncertified returns the number of blocks that await a certificate.
func (c *chain) uncertified() uint64 {
	switch {
	case c.ahead == nil:
		return 0
	case c.certified == nil:
		return c.ahead.head.Height + 1
	default:
		return c.ahead.head.Height - c.certified.head.Height
	}
}

// forget drops the uncertified blocks, because another replica may serve different ones.
func (c *chain) forget() {
	c.ahead = nil
	c.aheadTree = nil
	c.path = nil
	c.changed = nil
	c.aheadNodes = false
	c.private = false
}

// add applies one block and returns the new snapshot if a certificate came with
// it. An error means that the replica does not serve this ledger.
func (c *chain) add(b *ledgerv1.StreamBlocksResponse) (*Snapshot, error) {
	leaves, err := blocks.Leaves(b)
	if err != nil {
		return nil, err
	}
	return c.take(b.GetHeight(), leaves, b.GetCertificate())
}

// take is like add, for leaves that are already parsed.
func (c *chain) take(height uint64, leaves []state.Leaf, certificate []byte) (*Snapshot, error) {
	if want := c.next(); height != want {
		return nil, fmt.Errorf("received block %d, expected block %d", height, want)
	}
	if n := c.uncertified(); n > blocks.MaxUncertified {
		return nil, fmt.Errorf("received %d blocks without a certificate", n)
	}
	sealed, err := c.replay(leaves)
	if c.top() == nil && reason.Of(err) == reason.UnsupportedVersion && c.foundedBy(leaves[0].Record) {
		return nil, &outdatedError{err}
	}
	if err != nil {
		return nil, err
	}
	if err := c.extend(sealed); err != nil {
		return nil, err
	}
	if len(certificate) == 0 {
		return nil, nil
	}
	return c.settle(certificate)
}

// replay rebuilds the next block. A chain that fetches on demand applies only the statements on resident keys.
func (c *chain) replay(leaves []state.Leaf) (*state.Sealed, error) {
	top, options := c.top(), state.Options{Verifier: c.verifier}
	switch {
	case top == nil:
		return state.ReplayAdministrative(nil, state.BlockRef{}, options, leaves)
	case top.remote == nil:
		return state.ReplayAdministrative(top, top.head, options, leaves)
	}
	sealed, changed, err := state.ReplayResident(local{top}, top.head, options, leaves)
	c.changed = append(c.changed, changed...)
	return sealed, err
}

// outdatedError reports that the network's genesis configuration requires a later build. Every replica would serve
// the same configuration.
type outdatedError struct{ error }

func (e *outdatedError) Unwrap() error { return e.error }

// foundedBy reports whether a leaf is the configuration whose digest is the network's id.
func (c *chain) foundedBy(leaf []byte) bool {
	r, err := record.Parse(leaf)
	return err == nil && state.NetworkID(r.GetStatement().GetPayload()) == c.networkID
}

// extend appends a block to the chain. It fails for the genesis block of another network, and for a subtree that is
// not part of the tree.
func (c *chain) extend(sealed *state.Sealed) error {
	if c.ahead == nil {
		c.aheadTree = c.tree.Clone()
		c.ahead = &Snapshot{values: map[string][]byte{}, memory: c.memory}
		if c.certified != nil {
			// Values are copied only when something is written: most blocks hold
			// measurements alone.
			c.ahead.values = c.certified.values
			c.ahead.config = c.certified.config
			c.ahead.refs = c.certified.refs
			c.ahead.remote = c.certified.remote
		}
		c.private = c.certified == nil
	}
	s := c.ahead
	var err error
	if s.head, c.path, err = sealed.Extend(c.aheadTree); err != nil {
		return err
	}
	s.leaf, s.header = sealed.Records[len(sealed.Records)-1], sealed.Header
	if c.pin != nil && s.head.Height == c.pin.Height && s.head != *c.pin {
		return twoHistories(&s.head, c.pin)
	}
	s.refs = append(s.refs, s.head)
	s.refs = s.refs[max(0, len(s.refs)-refsKept):]
	if len(sealed.Writes) == 0 {
		return nil
	}
	if !c.private {
		s.values, c.private = maps.Clone(s.values), true
	}
	for _, w := range sealed.Writes {
		key := string(w.Key)
		s.values[key] = w.Value
		if key == state.KeyConfig || strings.HasPrefix(key, state.PrefixNode) {
			c.aheadNodes = true
		}
	}
	config, err := state.GetConfig(s)
	if err != nil {
		return err
	}
	if config.NetworkID != c.networkID {
		return reason.New(reason.WrongNetwork, "the replica serves network %s, expected %s", config.NetworkID,
			c.networkID)
	}
	s.config = config
	return nil
}

// settle checks the certificate of the newest block and publishes the block. A block that contains a configuration
// needs the certificate of both the old and the new quorum (rule C6).
func (c *chain) settle(text []byte) (*Snapshot, error) {
	s := c.ahead
	quorum, certificate, err := s.certified(text, c.verifier)
	if err != nil {
		return nil, err
	}
	if s.proof, err = c.prove(quorum, certificate); err != nil {
		return nil, err
	}
	s.certificate = text
	if c.remote != nil && s.config.CommitsToRegister(s.head.Height) {
		if s.remote == nil { // the replay has reached a block from which proofs are available
			s.values, s.remote = maps.Clone(s.values), c.remote
			maps.DeleteFunc(s.values, func(key string, value []byte) bool { return !staysResident(key, value) })
		}
		c.remote.advance(s.head.Admin, c.changed)
	}
	if c.aheadNodes {
		c.nodesChanged = s.head.Height + 1
	}
	c.certified, c.tree = s, c.aheadTree
	c.forget()
	return s, nil
}

// certified checks that a certificate covers the head and is signed by the quorum in force at that height.
func (s *Snapshot) certified(text []byte, verifier signature.Verifier) (*state.Quorum, *tlog.Certificate, error) {
	certificate, err := tlog.ParseCertificate(text)
	if err != nil {
		return nil, nil, err
	}
	if got := certificate.Checkpoint; got.Size != s.head.Size || got.Root != s.head.Root {
		return nil, nil, fmt.Errorf("certificate has size %d and root %s, but block %d has size %d and root %s",
			got.Size, got.Root.Short(), s.head.Height, s.head.Size, s.head.Root.Short())
	}
	quorum, err := state.QuorumAt(s, s.head.Height)
	if err != nil {
		return nil, nil, err
	}
	if err := quorum.Check(verifier, certificate); err != nil {
		return nil, nil, err
	}
	return quorum, certificate, nil
}

// prove builds the proof of the newest header, given a certificate that the block's quorum accepts. If the block
// contains a configuration, the certificate has the cosignatures of both quorums. A trust bundle expects the old
// quorum for that tree size and allows no surplus cosignatures, so prove keeps only those of the old quorum. If a new
// replica made the log signature, prove returns the previous proof.
func (c *chain) prove(quorum *state.Quorum, certificate *tlog.Certificate) (*tlog.Proof, error) {
	if s := c.ahead; s.config.Height == s.head.Height {
		policies, err := quorum.Policies() // the old policy is first
		if err != nil {
			return nil, err
		}
		if certificate, err = policies[0].Assemble(certificate.Checkpoint, certificate.Log,
			certificate.Cosignatures); err != nil {
			return nil, err
		}
		if policies[0].Check(c.verifier, certificate) != nil {
			if c.certified == nil {
				return nil, nil // HeadProof reports the missing proof
			}
			return c.certified.proof, nil
		}
	}
	return tlog.NewProof(c.ahead.leaf, certificate.Checkpoint.Size-1, c.path, certificate)
}
