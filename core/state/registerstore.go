package state

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/internal/trie"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// The register's tree is stored in the state under PrefixTree, so a host makes it durable with the block's other
// writes and needs no special code for it. The tree's keys sort after all others. No header covers their layout, and
// they are never overwritten.
const (
	prefixChunk    = PrefixTree + "c" // 0, height in 8 bytes, position in 4 bytes -> nodes that the block created
	prefixReplaced = PrefixTree + "o" // digest of a value, 32 bytes -> the value, once a statement has replaced it
	prefixRoot     = PrefixTree + "r" // 0, height in 8 bytes -> digest of the block's writes, and the root after it
)

func chunkKey(height, position uint64) []byte {
	return binary.BigEndian.AppendUint32([]byte(numbered(prefixChunk, height)), uint32(position))
}

func replacedKey(value digest.Digest) []byte { return append([]byte(prefixReplaced), value[:]...) }

// storedRegister reads every version of the register from a view.
type storedRegister struct{ view View }

// Chunk implements trie.Store.
func (s storedRegister) Chunk(height, position uint64) ([]byte, error) {
	return s.view.Get(chunkKey(height, position))
}

// root returns the two digests that a block's header commits to: the digest of the block's writes and the register's
// root. It returns ok == false if the block's record version has no register.
func (s storedRegister) root(height uint64) (writes digest.Digest, root trie.Ref, ok bool, err error) {
	value, err := s.view.Get([]byte(numbered(prefixRoot, height)))
	if err != nil || value == nil {
		return writes, root, false, err
	}
	if root, err = trie.ParseRef(value[copy(writes[:], value):]); err != nil {
		return writes, root, false, corrupt("root of the register after block %d: %w", height, err)
	}
	return writes, root, true, nil
}

// value returns the value of a leaf in any version of the register. It reads the view up to twice. A database commit
// between the two reads is harmless, because the commit that replaces a value also stores the old value.
func (s storedRegister) value(e trie.Entry) ([]byte, error) {
	for _, key := range [][]byte{[]byte(e.Key), replacedKey(e.Value)} {
		value, err := s.view.Get(key)
		if err != nil || trie.ValueDigest(value) == e.Value {
			return value, err
		}
	}
	return nil, corrupt("the value %s of %q is missing", e.Value.Short(), e.Key)
}

// sealRegister updates the register's tree. It returns the block's writes, including those under PrefixTree, and the
// value of the header's Writes field.
func (b *Block) sealRegister() ([]Write, digest.Digest, error) {
	stored := storedRegister{b.view}
	var root trie.Ref
	var before map[string]digest.Digest // entries that the tree does not have yet
	if b.height > 0 {
		var exists bool
		var err error
		if _, root, exists, err = stored.root(b.height - 1); err == nil && !exists {
			before, err = b.collectRegister()
		}
		if err != nil {
			return nil, digest.Zero, err
		}
	}
	writes, err := b.writes()
	if err != nil {
		return nil, digest.Zero, err
	}
	written := DigestWrites(writes)
	entries, replaced, err := stored.changes(writes, before)
	if err != nil {
		return nil, digest.Zero, err
	}
	layout := trie.Plain
	if b.compactTree {
		layout = trie.Compact
	}
	root, chunks, err := trie.Update(stored, root, b.height, entries, layout)
	if err != nil {
		return nil, digest.Zero, err
	}
	for i, chunk := range chunks {
		writes = append(writes, Write{Key: chunkKey(b.height, uint64(i)), Value: chunk})
	}
	writes = append(append(writes, replaced...),
		Write{Key: []byte(numbered(prefixRoot, b.height)), Value: root.Append(written.Bytes())})
	return writes, commitment(written, root.Hash), nil
}

// changes returns two sorted lists: the entries that a block sets in the tree, and the writes that preserve the values
// that the block replaces. The entries include those in the given map, which is nil unless the block builds the first
// tree.
func (s storedRegister) changes(writes []Write, before map[string]digest.Digest) ([]trie.Entry, []Write, error) {
	var entries []trie.Entry
	var replaced []Write
	for _, w := range writes {
		key := string(w.Key)
		if !InRegister(key) {
			continue
		}
		if before != nil {
			before[key] = trie.ValueDigest(w.Value)
			continue
		}
		entries = append(entries, trie.Entry{Key: key, Value: trie.ValueDigest(w.Value)})
		old, err := s.view.Get(w.Key)
		if err != nil {
			return nil, nil, fmt.Errorf("read state %q: %w", key, err)
		}
		if old != nil && !bytes.Equal(old, w.Value) {
			replaced = append(replaced, Write{Key: replacedKey(trie.ValueDigest(old)), Value: old})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		entries = append(entries, trie.Entry{Key: key, Value: before[key]})
	}
	slices.SortFunc(replaced, func(x, y Write) int { return bytes.Compare(x.Key, y.Key) })
	return entries, slices.CompactFunc(replaced, func(x, y Write) bool { return bytes.Equal(x.Key, y.Key) }), nil
}

// collectRegister prepares the first block after the record version was raised. It returns the digest of every value
// in the register, and adds the security events and station keys of all earlier blocks to the block's writes.
func (b *Block) collectRegister() (map[string]digest.Digest, error) {
	view, ok := b.view.(Scanner)
	if !ok {
		return nil, fmt.Errorf("block %d is the first that commits to the register, and a %T cannot list its keys",
			b.height, b.view)
	}
	values := map[string]digest.Digest{}
	for _, prefix := range registerPrefixes {
		if err := view.Scan([]byte(prefix), nil, func(key, value []byte) bool {
			values[string(key)] = trie.ValueDigest(value)
			return true
		}); err != nil {
			return nil, fmt.Errorf("list state %q: %w", prefix, err)
		}
	}
	var events []string // encoded indices, which sort like the numbers
	for _, prefix := range []string{PrefixEquivocal, PrefixReport} {
		if err := view.Scan([]byte(prefix), nil, func(_, value []byte) bool {
			events = append(events, string(value))
			return true
		}); err != nil {
			return nil, fmt.Errorf("list state %q: %w", prefix, err)
		}
	}
	slices.Sort(events)
	for _, encoded := range events {
		index, err := decodeIndex("security event", []byte(encoded))
		if err != nil {
			return nil, err
		}
		leaf, err := b.recordAt(index)
		if err != nil {
			return nil, err
		}
		b.putRaw(EventKey(index), tlog.LeafHash(leaf).Bytes())
	}
	return values, b.indexEarlierStationKeys(view)
}

// KeyRange is the state keys from From up to but excluding Until. An empty Until means that there is no upper bound.
type KeyRange struct{ From, Until string }

// OneKey returns the range that contains only key.
func OneKey(key string) KeyRange { return KeyRange{key, key + "\x00"} }

// WithPrefix returns the range of the keys that start with prefix.
func WithPrefix(prefix string) KeyRange {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return KeyRange{prefix, prefix[:i] + string([]byte{prefix[i] + 1})}
		}
	}
	return KeyRange{From: prefix}
}

// Contains reports whether key is in the range.
func (r KeyRange) Contains(key string) bool { return trie.Range(r).Contains(key) }

// CommitsToRegister reports whether the header of a block commits to the register, where c is the configuration in
// force after that block. The block that raises the record version follows the rules of the previous version.
func (c *Config) CommitsToRegister(height uint64) bool { return c.versionOf(height) >= RegisterSince }

// versionOf returns the record version of a block, where c is the configuration in force after that block.
func (c *Config) versionOf(height uint64) uint32 {
	inForce := c.Message
	if c.Height == height && c.Previous != nil {
		inForce = c.Previous
	}
	return inForce.GetRecordVersion()
}

// ProveRegister returns a proof of the given ranges of the register as it was after a block. The view must be that of
// a replica or an auditor: it must have applied the writes of every block.
//
// A proof that reaches maxBytes ends after the current entry, and Register.Missing returns what it leaves out. The
// error has reason.UnsupportedVersion if the block's header does not commit to the register.
func ProveRegister(view View, height uint64, ranges []KeyRange, maxBytes int) ([]byte, error) {
	stored := storedRegister{view}
	writes, root, ok, err := stored.root(height)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, reason.New(reason.UnsupportedVersion,
			"block %d does not commit to the register; only blocks under record version %d or later do", height,
			RegisterSince)
	}
	wanted := make([]trie.Range, len(ranges))
	for i, r := range ranges {
		wanted[i] = trie.Range(r)
	}
	var branches *trie.Branches
	if memory := lookup(view).memory; memory != nil {
		branches = &memory.branches
	}
	return trie.Prove(writes.Bytes(), stored, branches, root, wanted, maxBytes, stored.value)
}

// Missing returns the part of a range that starts at the first key that the proof does not cover. It returns ok ==
// false if the proof covers the whole range.
func (r *Register) Missing(keys KeyRange) (rest KeyRange, ok bool) {
	missing, ok := r.proven.Missing(trie.Range(keys))
	return KeyRange(missing), ok
}

// Each calls the callback for every entry in a range, in key order, until the callback returns an error. It returns an
// error that wraps ErrNotProven, and visits nothing, unless the proof covers the whole range. It does the same for a
// range in which no key belongs to the register, because the proof says nothing about other keys.
func (r *Register) Each(keys KeyRange, visit func(key string, value []byte) error) error {
	if rest, ok := r.Missing(keys); ok {
		return fmt.Errorf("%w %q", ErrNotProven, rest.From)
	}
	if keys.Contains(keys.From) && !InRegister(keys.From) && !slices.ContainsFunc(registerPrefixes, keys.Contains) {
		return fmt.Errorf("%w %q", ErrNotProven, keys.From)
	}
	return r.proven.Each(trie.Range(keys), visit)
}
