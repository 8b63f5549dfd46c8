package audit

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/kept"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
)

// State is a ledger replayed up to some block. It holds the state values, a reference and a leaf digest for
// each block, and the compact range of the tree. Save it with Bytes to audit only newer blocks later. A
// saved state is only as trustworthy as its storage.
type State struct {
	values          map[string][]byte
	memory          *state.Memory    // caches decoded values
	blocks          []state.BlockRef // by height
	leaves          []digest.Digest  // digest of each block's leaf hashes, to check blocks that are re-read
	tree            *tlog.Range
	certified       bool
	certifiedHeight uint64
	past            past // results of earlier audits
}

// memoryBytes limits the cache of decoded values. It is enough for about 30,000
// meters, which take about 100 MiB when decoded.
const memoryBytes = 16 << 20

// digestOf returns the plain SHA-256 of a block's leaf hashes.
func digestOf(leafHashes []digest.Digest) digest.Digest {
	h := sha256.New()
	for i := range leafHashes {
		h.Write(leafHashes[i][:])
	}
	return digest.Digest(h.Sum(nil))
}

// NewState returns the state before the first block.
func NewState() *State {
	return &State{values: make(map[string][]byte), memory: state.NewMemory(memoryBytes), tree: tlog.NewRange()}
}

// Next returns the height of the next block to replay.
func (s *State) Next() uint64 { return uint64(len(s.blocks)) }

// Settled reports whether a certificate covers all blocks of s. A caller that
// counts certified blocks can resume only from a settled state.
func (s *State) Settled() bool { return s.certified && s.certifiedHeight+1 == s.Next() }

// ViewFrom returns a view of s for the transition. The view re-reads records from
// source, and returns an error if they differ from the replayed ones. It is not
// safe for concurrent use.
func (s *State) ViewFrom(ctx context.Context, source Source) state.View {
	return &view{State: s, ctx: ctx, source: source}
}

// Head returns the newest replayed block, or the zero value if there is none.
func (s *State) Head() state.BlockRef {
	if len(s.blocks) == 0 {
		return state.BlockRef{}
	}
	return s.blocks[len(s.blocks)-1]
}

// HeightOf returns the height of the replayed block that contains a leaf.
func (s *State) HeightOf(index uint64) uint64 {
	at, _ := slices.BinarySearchFunc(s.blocks, index, func(b state.BlockRef, index uint64) int {
		return cmp.Compare(b.Size, index+1) // the first block that ends after the leaf
	})
	return uint64(at)
}

// View returns the state after the newest block. The view cannot read records.
func (s *State) View() state.View { return recordless{&view{State: s}} }

// recordless is a view without a source.
type recordless struct{ *view }

// Record implements state.View.
func (recordless) Record(index uint64) ([]byte, error) {
	return nil, reason.New(reason.NotFound, "the state of an audit has no records, but record %d was requested", index)
}

// Again re-reads the blocks of s from a source and calls the callback for each in
// order. It first checks that the block is the one that was replayed, which costs
// one hash per leaf and no signature verification. The block's certificate is not
// checked. Again returns an error if the source fails or returns different blocks
// than before.
func (s *State) Again(ctx context.Context, source Source, visit func(b *Block)) error {
	height := uint64(0)
	for b, err := range source.Blocks(ctx, 0) {
		if err == nil {
			err = cmp.Or(ctx.Err(), s.same(b, height))
		}
		if err != nil {
			return fmt.Errorf("audit: read block %d again: %w", height, err)
		}
		visit(b)
		if height++; height == s.Next() {
			return nil
		}
	}
	return fmt.Errorf("audit: read block %d again: the source no longer has it", height)
}

// same returns an error unless b is the block that was replayed at height.
func (s *State) same(b *Block, height uint64) error {
	hashes := make([]digest.Digest, len(b.Leaves))
	for i, leaf := range b.Leaves {
		hashes[i] = tlog.LeafHash(leaf)
	}
	if b.Height != height || digestOf(hashes) != s.leaves[height] {
		return fmt.Errorf("the source sent a different block %d this time", b.Height)
	}
	return nil
}

// Keys returns the state's keys that have a prefix, in ascending order.
func (s *State) Keys(prefix string) []string {
	var keys []string
	for k := range s.values { // order is restored below
		if strings.HasPrefix(k, prefix) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}

func (s *State) clone() *State {
	return &State{values: maps.Clone(s.values), memory: s.memory, blocks: slices.Clone(s.blocks),
		leaves: slices.Clone(s.leaves), tree: s.tree.Clone(),
		certified: s.certified, certifiedHeight: s.certifiedHeight, past: s.past}
}

// Follow replays the next block from a replica's administrative view, without
// validating measurements. An error means that the block does not belong to this
// ledger.
func (s *State) Follow(leaves []state.Leaf, verifier signature.Verifier) (state.BlockRef, error) {
	sealed, err := state.ReplayAdministrative(s.View(), s.Head(), state.Options{Verifier: verifier}, leaves)
	if err != nil {
		return state.BlockRef{}, err
	}
	return s.apply(sealed)
}

// Extend replays the next block in full, as Run does, but without raw vectors. An error means that it is not a block
// of this ledger, or that the source could not be read again.
func (s *State) Extend(ctx context.Context, source Source, b *Block, verifier signature.Verifier) (state.BlockRef,
	error) {
	sealed, err := state.Replay(s.ViewFrom(ctx, source), s.Head(), state.Options{Verifier: verifier}, b.Leaves,
		func(int) (state.RawVector, bool) { return state.RawVector{}, false })
	if err != nil {
		return state.BlockRef{}, err
	}
	return s.apply(sealed)
}

// Tree returns a copy of the state's tree.
func (s *State) Tree() *tlog.Range { return s.tree.Clone() }

// apply adds a replayed block to the state.
func (s *State) apply(b *state.Sealed) (state.BlockRef, error) {
	ref, _, err := b.Extend(s.tree)
	if err != nil {
		return ref, err
	}
	for _, w := range b.Writes {
		s.values[string(w.Key)] = bytes.Clone(w.Value)
	}
	s.blocks, s.leaves = append(s.blocks, ref), append(s.leaves, digestOf(b.LeafHashes))
	return ref, nil
}

// certify notes that a certificate covers the tree up to a height.
func (s *State) certify(height uint64) {
	s.certified, s.certifiedHeight = true, max(s.certifiedHeight, height)
}

// Memory implements state.Remembering.
func (s *State) Memory() *state.Memory { return s.memory }

// view is the state as the transition reads it; records come from the source.
type view struct {
	*State
	ctx    context.Context
	source Source
	again  *Block // the most recently re-read block
}

// sourceError marks a read failure, which ends the audit and is never reported
// as a defect in the ledger.
type sourceError struct{ err error }

func (e *sourceError) Error() string { return e.err.Error() }
func (e *sourceError) Unwrap() error { return e.err }

// Get implements state.View.
func (v *view) Get(key []byte) ([]byte, error) { return v.values[string(key)], nil }

// Scan implements state.Scanner.
func (v *view) Scan(prefix, from []byte, visit func(key, value []byte) bool) error {
	for _, key := range v.Keys(string(prefix)) {
		if key >= string(from) && !visit([]byte(key), v.values[key]) {
			break
		}
	}
	return nil
}

// Block implements state.View.
func (v *view) Block(height uint64) (state.BlockRef, bool, error) {
	if height >= v.Next() {
		return state.BlockRef{}, false, nil
	}
	return v.blocks[height], true, nil
}

// Record implements state.View. It checks the re-read block against the replayed
// one, because the transition depends on earlier leaves, for example to check a
// canary's verdicts.
func (v *view) Record(index uint64) ([]byte, error) {
	height := v.HeightOf(index)
	if height == v.Next() {
		return nil, &sourceError{fmt.Errorf("record %d was requested, but the blocks end before record %d", index,
			v.tree.Size())}
	}
	if v.again == nil || v.again.Height != height {
		b, err := v.read(height)
		if err != nil {
			return nil, &sourceError{fmt.Errorf("read block %d again: %w", height, err)}
		}
		v.again = b
	}
	return v.again.Leaves[index-v.blocks[height].FirstIndex], nil
}

// read reads one replayed block again.
func (v *view) read(height uint64) (*Block, error) {
	for b, err := range v.source.Blocks(v.ctx, height) {
		if err == nil {
			err = v.same(b, height)
		}
		if err != nil {
			return nil, err
		}
		return b, nil
	}
	return nil, errors.New("the source no longer has it")
}

// The v3 format adds the results of earlier audits to the v2 format, which is only read.
const (
	stateMagic = "lacre/audit-state/v2\n"
	pastMagic  = "lacre/audit-state/v3\n"
)

// ErrState indicates that the input was not written by State.Bytes.
var ErrState = errors.New("not the state of an audit")

// Bytes returns the canonical encoding of the state (see core/kept).
func (s *State) Bytes() []byte { return s.encode(pastMagic) }

// encode returns the state in the format with the given magic. ParseState needs both formats to check that its input
// is canonical.
func (s *State) encode(magic string) []byte {
	w := kept.NewWriter(magic)
	w.Values(s.values)
	w.Number(uint64(len(s.blocks)))
	for i, r := range s.blocks {
		w.Block(r, s.leaves[i])
	}
	w.Field(s.tree.Bytes())
	if s.certified {
		w.Number(s.certifiedHeight + 1)
	} else {
		w.Number(0)
	}
	if magic == pastMagic {
		w.Field(s.past.bytes())
	}
	return w.Bytes()
}

// ParseState decodes the output of Bytes. Its errors wrap ErrState.
func ParseState(b []byte) (*State, error) {
	magic := stateMagic
	if bytes.HasPrefix(b, []byte(pastMagic)) {
		magic = pastMagic
	}
	r, err := kept.Open(magic, b)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	s := NewState()
	s.values = r.Values()
	for range r.Count(kept.BlockSize(1)) {
		var leaves digest.Digest
		s.blocks = append(s.blocks, r.Block(&leaves))
		s.leaves = append(s.leaves, leaves)
	}
	if s.tree, err = tlog.ParseRange(r.Field()); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	if plusOne := r.Number(); plusOne > 0 {
		s.certified, s.certifiedHeight = true, plusOne-1
	}
	if magic == stateMagic {
		s.past.Unknown = true
	} else if err := json.Unmarshal(r.Field(), &s.past); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	if err := r.End(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrState, err)
	}
	if len(s.blocks) == 0 || s.Head().Height+1 != s.Next() || s.Head().Size != s.tree.Size() {
		return nil, fmt.Errorf("%w: its parts do not match", ErrState)
	}
	if !bytes.Equal(s.encode(magic), b) { // overlong numbers, unsorted or duplicate keys
		return nil, fmt.Errorf("%w: not in its canonical form", ErrState)
	}
	return s, nil
}
