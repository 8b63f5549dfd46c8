package follower

import (
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
)

// signaturesKept lets a certificate that comes with a block and again in a later header cost its verification once.
const signaturesKept = 1 << 12

// Chain verifies a ledger for a program that reads its blocks by itself, from one replica: it does what a Follower
// does, with the same bounds, and asks nobody. Records that are no statements may come as hashes; that the ledger took
// them by its rules is then the word of the quorum that certified them. One goroutine uses it.
type Chain struct{ chain *chain }

// NewChain begins before the genesis block of a network.
func NewChain(networkID digest.Digest) *Chain {
	return &Chain{newChain(networkID, signature.NewCache(signaturesKept))}
}

// OpenChain goes on from what Kept gave. The bytes are as trustworthy as the place where they were.
func OpenChain(kept []byte, networkID digest.Digest) (*Chain, error) {
	c := NewChain(networkID)
	s, tree, err := decode(kept, networkID, c.chain.verifier)
	if err != nil {
		return nil, err
	}
	c.chain.certified, c.chain.tree = s, tree
	return c, nil
}

// Next is the height of the block that it takes next.
func (c *Chain) Next() uint64 { return c.chain.next() }

// Add takes the next block, whose header comes last and in full. An error means that it is not of this ledger; the
// chain is of no use then. At most 1,024 blocks in a row may come without a certificate.
func (c *Chain) Add(height uint64, leaves []state.Leaf, certificate []byte) error {
	_, err := c.chain.take(height, leaves, certificate)
	return err
}

// Newest is the state after the newest block, certified or not; nil before the first. It is good until the next Add.
func (c *Chain) Newest() *Snapshot { return c.chain.top() }

// Certified is the newest state that a certificate covers; nil before the first. It never changes.
func (c *Chain) Certified() *Snapshot { return c.chain.certified }

// Kept is the certified part, for OpenChain; nil before the first certificate.
func (c *Chain) Kept() []byte {
	if c.chain.certified == nil {
		return nil
	}
	return encode(c.chain.networkID, c.chain.certified, c.chain.tree)
}
