package state

import (
	"bytes"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/internal/trie"
	"github.com/lacre-metrology/lacre/core/reason"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// ScanSnapshot visits the state values that later blocks can depend on, from record version 5 (rule S11). It leaves
// out two parts that grow with the ledger: the register's tree, which a RegisterBuilder regenerates, and the pages of
// counters that can never be written again. Keys are visited in ascending order, except that a meter's pages follow
// its chain. The slices are valid only during the call.
func ScanSnapshot(view Scanner, visit func(key, value []byte) error) error {
	for _, keys := range []KeyRange{{Until: PrefixPage}, {From: WithPrefix(PrefixPage).Until, Until: PrefixTree}} {
		var failed error
		err := view.Scan(nil, []byte(keys.From), func(key, value []byte) bool {
			if string(key) >= keys.Until {
				return false
			}
			failed = visit(key, value)
			if meter, ok := bytes.CutPrefix(key, []byte(PrefixChain)); ok && failed == nil {
				failed = visitOpenPages(view, string(meter), value, visit)
			}
			return failed == nil
		})
		if err != nil {
			return err
		}
		if failed != nil {
			return failed
		}
	}
	return nil
}

// visitOpenPages visits the pages of a meter that a new sample can change: the page of its newest counter, and the
// pages at both ends of each gap. The pages in between are empty.
func visitOpenPages(view View, meter string, encodedChain []byte, visit func(key, value []byte) error) error {
	var chain statev1.MeterChain
	if err := proto.Unmarshal(encodedChain, &chain); err != nil {
		return corrupt("chain of meter %s: %w", meter, err)
	}
	keys := []string{PageKey(meter, chain.GetNewestCounter())}
	for _, gap := range chain.GetMissing() {
		keys = append(keys, PageKey(meter, gap.GetFirst()), PageKey(meter, gap.GetLast()))
	}
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		page, err := view.Get([]byte(key))
		if err == nil && page != nil {
			err = visit([]byte(key), page)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// OmittedFromSnapshot reports whether a key may have had a value that the snapshot at a height left out. The view is
// the state that began with that snapshot, and has no value for the key.
func OmittedFromSnapshot(view View, key []byte, height uint64) (bool, error) {
	if bytes.HasPrefix(key, []byte(prefixRoot)) {
		return string(key) < numbered(prefixRoot, height), nil
	}
	meter, page, ok := SplitPageKey(key)
	if !ok {
		return false, nil
	}
	chain, err := GetMeterChain(view, string(meter[len(PrefixPage):len(meter)-1]))
	return err == nil && !PageIsOpen(chain, page), err
}

// WritesDigest returns the digest of a block's writes, which its header combines with the root of the register. The
// error has reason.UnsupportedVersion if the block's header does not commit to the register.
func WritesDigest(view View, height uint64) (digest.Digest, error) {
	writes, _, ok, err := storedRegister{view}.root(height)
	if err == nil && !ok {
		err = reason.New(reason.UnsupportedVersion,
			"block %d does not commit to the register; only blocks under record version %d or later do", height,
			RegisterSince)
	}
	return writes, err
}

// rebuiltVersion is the first version of the chunks that a RegisterBuilder writes. No block has such a height.
const rebuiltVersion = 1 << 63

// RegisterBuilder regenerates the register's tree from the values of a snapshot, in parts, so that memory stays
// bounded. The zero value is ready to use.
type RegisterBuilder struct {
	root  trie.Ref
	parts uint64
	last  string // the greatest key so far
}

// Add adds those of the values that belong to the register. Their keys must ascend, across calls too. It returns
// writes that the view must contain at the next call.
func (b *RegisterBuilder) Add(view View, values []Write) ([]Write, error) {
	var entries []trie.Entry
	for _, w := range values {
		key := string(w.Key)
		if !InRegister(key) {
			continue
		}
		if key <= b.last {
			return nil, fmt.Errorf("key %q of the register is out of order after %q", key, b.last)
		}
		b.last = key
		entries = append(entries, trie.Entry{Key: key, Value: trie.ValueDigest(w.Value)})
	}
	version := rebuiltVersion + b.parts
	root, chunks, err := trie.Update(storedRegister{view}, b.root, version, entries, trie.Plain)
	if err != nil {
		return nil, err
	}
	b.root, b.parts = root, b.parts+1
	writes := make([]Write, len(chunks))
	for i, chunk := range chunks {
		writes[i] = Write{Key: chunkKey(version, uint64(i)), Value: chunk}
	}
	return writes, nil
}

// Finish checks the register against a block's header, given the block's WritesDigest. The caller must verify that
// the header is certified. Finish returns the last write, which lets the next block build on the tree.
func (b *RegisterBuilder) Finish(header *recordv1.BlockHeader, writes digest.Digest) (Write, error) {
	if got := commitment(writes, b.root.Hash); !bytes.Equal(got[:], header.GetWrites()) {
		return Write{}, fmt.Errorf("the register gives %s, but the header of block %d has %s", got.Short(),
			header.GetHeight(), shortOf(header.GetWrites()))
	}
	return Write{Key: []byte(numbered(prefixRoot, header.GetHeight())), Value: b.root.Append(writes.Bytes())}, nil
}
