package follower

import (
	"context"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/blocks"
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

// ChainAt begins after the block of a snapshot from Prove or At, given that block's certificate. It fetches the whole
// register.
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
