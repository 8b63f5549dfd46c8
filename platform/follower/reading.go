package follower

import (
	"context"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// signaturesKept is the size of the signature cache. With it, a certificate that arrives with a block and again in
// a later header is verified only once.
const signaturesKept = 1 << 12

// Chain verifies a ledger for a program that fetches the blocks itself, from one replica. It makes the same checks as
// a Follower, with the same limits, but makes no network calls. Records other than statements may be given as hashes;
// Chain then trusts the certifying quorum that they obeyed the ledger's rules. It is not safe for concurrent use.
type Chain struct{ chain *chain }

// NewChain returns a Chain positioned before the genesis block of a network.
func NewChain(networkID digest.Digest) *Chain {
	return &Chain{newChain(networkID, signature.NewCache(signaturesKept))}
}

// OpenChain resumes from the bytes that Kept returned. They are only as trustworthy as the place where they were
// stored.
func OpenChain(kept []byte, networkID digest.Digest) (*Chain, error) {
	c := NewChain(networkID)
	s, tree, err := decode(kept, networkID, c.chain.verifier)
	if err != nil {
		return nil, err
	}
	c.chain.certified, c.chain.tree = s, tree
	return c, nil
}

// ChainAt returns a Chain positioned after the block of a snapshot from Prove or At. It needs that block's
// certificate, and fetches the whole register.
func ChainAt(ctx context.Context, client ledgerv1.LedgerServiceClient, at *Snapshot,
	certificate []byte) (*Chain, error) {
	c := NewChain(at.config.NetworkID)
	s := &Snapshot{head: at.head, refs: []state.BlockRef{at.head}, config: at.config, leaf: at.leaf, header: at.header,
		values: map[string][]byte{}, memory: c.chain.memory}
	for _, keys := range withoutEvents {
		if err := at.Scan(ctx, keys, func(key string, value []byte) error {
			s.values[key] = value
			return nil
		}); err != nil {
			return nil, err
		}
	}
	leaf, path, err := blocks.At(client, at.head).Record(ctx, at.head.Size-1)
	if err != nil {
		return nil, err
	}
	c.chain.ahead, c.chain.path = s, path
	if _, c.chain.aheadTree, err = blocks.Last(receipt.Prove(leaf, at.head.Size-1, path),
		tlog.Checkpoint{Size: at.head.Size, Root: at.head.Root}); err != nil {
		return nil, err
	}
	if _, err := c.chain.settle(certificate); err != nil {
		return nil, refuted(err)
	}
	return c, nil
}

// Next returns the height of the next expected block.
func (c *Chain) Next() uint64 { return c.chain.next() }

// Add applies the next block, whose last leaf must be its full header. An error means that the block does not
// belong to this ledger, and leaves the chain unusable. At most 1,024 consecutive blocks may lack a certificate.
func (c *Chain) Add(height uint64, leaves []state.Leaf, certificate []byte) error {
	_, err := c.chain.take(height, leaves, certificate)
	return err
}

// Newest returns the state after the newest block, certified or not, or nil before the first block. The result is
// valid until the next Add.
func (c *Chain) Newest() *Snapshot { return c.chain.top() }

// Certified returns the newest certified state, or nil if there is none yet. The result is immutable.
func (c *Chain) Certified() *Snapshot { return c.chain.certified }

// Kept encodes the certified state for OpenChain. It returns nil before the first certificate.
func (c *Chain) Kept() []byte {
	if c.chain.certified == nil {
		return nil
	}
	return encode(c.chain.networkID, c.chain.certified, c.chain.tree)
}
