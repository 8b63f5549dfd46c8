package state

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
)

// BlockRef describes one applied block.
type BlockRef struct {
	Height            uint64
	Header            digest.Digest // digest of the BlockHeader record's exact bytes
	BlockTimeUnixNano int64         // the block's time (rule C4)
	FirstIndex        uint64        // index of the block's first leaf
	Size              uint64        // tree size after the block's header leaf
	Root              digest.Digest // RFC 6962 root at Size
	Config            digest.Digest // configuration in force after the block
	Admin             digest.Digest // running digest of administrative records (rule S6)
	CertifiedHeight   uint64        // the height certified by the certificate in this block's header
}

// View gives the transition read access to the ledger up to the newest applied block. Reads must be repeatable
// while a block is being built. A read error stops the node and never determines an outcome.
type View interface {
	// Get returns the state value under key, or nil if there is none. The caller must not modify the bytes.
	Get(key []byte) ([]byte, error)
	// Block returns the block at a height. It returns ok == false if the height is above the newest block.
	Block(height uint64) (ref BlockRef, ok bool, err error)
	// Record returns the exact bytes of the leaf at an index below the tree's size. Rule S11 limits its use.
	Record(index uint64) ([]byte, error)
}

// Remembering is a View that caches decoded values between uses.
type Remembering interface {
	View
	// Memory returns the cache, which all views of a ledger share.
	Memory() *Memory
}

// Scanner is a View that can list its keys. The transition needs one for a single block: the first after a
// configuration raised the record version to RegisterSince.
type Scanner interface {
	View
	// Scan calls the callback for each key that has the prefix and is not less than the given start key. It visits the
	// keys in order until the callback returns false. The slices are valid only during the call.
	Scan(prefix, from []byte, visit func(key, value []byte) bool) error
}

// Write sets one state value. A block's writes are sorted by key, and each key appears once. Values are never empty
// and never deleted.
type Write struct {
	Key   []byte
	Value []byte
}

// fetch returns a state value, or nil if there is none.
func fetch(view View, key string) ([]byte, error) {
	value, err := view.Get([]byte(key))
	if err != nil {
		return nil, fmt.Errorf("read state %q: %w", key, err)
	}
	return value, nil
}

// load decodes a state value into m. Unlike a reader, it uses no cache.
func load(view View, key string, m proto.Message) (found bool, err error) {
	value, err := fetch(view, key)
	if err != nil || value == nil {
		return false, err
	}
	if err := proto.Unmarshal(value, m); err != nil {
		return false, corrupt("%q: %w", key, err)
	}
	return true, nil
}
