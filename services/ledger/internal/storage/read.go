package storage

import (
	"bytes"
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"go.etcd.io/bbolt"
)

// Range returns the compact range of the whole tree, to build the next block on.
func (s *reader) Range() (*tlog.Range, error) {
	return tlog.RangeAt(s, s.recent.Load().tip.size)
}

// Get returns the state value under key, or nil if there is none. The caller must not modify it.
func (s *reader) Get(key []byte) ([]byte, error) {
	if s.staleErr != nil {
		return nil, s.staleErr
	}
	if value, _ := s.hot.get(key); value != nil {
		return value, nil
	}
	var value []byte
	err := view(s.db, func(tx *bbolt.Tx) error {
		b, err := stateValue(tx, key)
		value = clone(b)
		return err
	})
	if err == nil && value == nil && s.base.Height > 0 {
		err = s.leftOut(key)
	}
	return value, err
}

// Scan visits the state under a prefix in key order, until the callback returns false. It starts at the first key at
// or above the given start key, and reads a single snapshot. Key and value are valid only during the visit. A long
// scan prevents bbolt from reusing that snapshot's pages and from remapping, so read large sets in several scans.
func (s *reader) Scan(prefix, from []byte, visit func(key, value []byte) bool) error {
	start := prefix
	if bytes.Compare(from, prefix) > 0 {
		start = from
	}
	return view(s.db, func(tx *bbolt.Tx) error {
		b, err := tableState.in(tx)
		if err != nil {
			return err
		}
		changed, err := changesUnder(tx, prefix, start)
		if err != nil {
			return err
		}
		merged := changed.among(visit)
		pages := pagesFrom(tx, prefix, start)
		c := b.Cursor()
		for key, sealed := c.Seek(start); key != nil && bytes.HasPrefix(key, prefix); key, sealed = c.Next() {
			value, err := openState(tx, key, sealed)
			if err != nil {
				return err
			}
			if proceed, err := pages.before(key, merged); err != nil || !proceed || !merged(key, value) {
				return err
			}
		}
		if proceed, err := pages.before(nil, merged); err != nil || !proceed {
			return err
		}
		changed.before(nil, visit)
		return nil
	})
}

// Block returns the block at a height; ok is false above the newest.
func (s *reader) Block(height uint64) (ref state.BlockRef, ok bool, err error) {
	r := s.recent.Load()
	if height >= r.tip.blocks {
		return state.BlockRef{}, false, nil
	}
	if height < s.base.Height {
		return s.base.block(height)
	}
	err = s.withBlock(r, height, func(b *blockValue, _ [][]byte) error {
		ref = b.ref
		return nil
	})
	return ref, err == nil, err
}

// HeightOf returns the height of the block that contains a leaf, or ErrNotStored if the leaf is not committed.
func (s *reader) HeightOf(index uint64) (uint64, error) {
	var height uint64
	err := s.withBlockOf(index, func(b *blockValue, _ [][]byte) error {
		height = b.ref.Height
		return nil
	})
	return height, err
}

// LeafHash returns the RFC 6962 hash of a leaf, or ErrNotStored if the leaf is not committed.
func (s *reader) LeafHash(index uint64) (digest.Digest, error) {
	return s.Node(tlog.NodeID{Level: 0, Index: index})
}

// Node returns the root of a perfect subtree, which may be a single leaf, or ErrNotStored if the subtree is
// incomplete. Proofs for any tree size are built from these nodes.
func (s *reader) Node(id tlog.NodeID) (digest.Digest, error) {
	r := s.recent.Load()
	if id.Level >= 63 || id.Index >= r.tip.size>>id.Level {
		return digest.Zero, fmt.Errorf("node %d/%d of %d leaves: %w", id.Level, id.Index, r.tip.size, ErrNotStored)
	}
	if hash, ok := r.node(id); ok {
		return hash, nil
	}
	if hash, ok := s.base.nodes[id]; ok {
		return hash, nil
	}
	var hash digest.Digest
	var cold bool
	err := s.withBlockOf(lastLeaf(id), func(b *blockValue, _ [][]byte) error {
		if cold = b.cold != nil; !cold {
			hash = b.node(id)
		}
		return nil
	})
	if cold {
		return s.coldNode(id)
	}
	return hash, err
}

// Record returns the exact bytes of a leaf, which the caller must not modify. The error is ErrNotStored if the leaf
// is not committed, and a *DataLossError if it is damaged. If the leaf is in cold storage and cannot be read there,
// the error is NOT_READY (see tile); that also applies to its hashes and to its block's certificate.
func (s *reader) Record(index uint64) ([]byte, error) {
	if leaf, ok := s.base.Records[index]; ok {
		return leaf, nil
	}
	var leaf []byte
	var at placed
	var height uint64
	var cold bool
	err := s.withBlockOf(index, func(b *blockValue, leaves [][]byte) (err error) {
		height = b.ref.Height
		cold = b.cold != nil
		if cold {
			return nil
		}
		i := int(index - b.ref.FirstIndex)
		if leaves != nil {
			leaf = leaves[i]
			return nil
		}
		at, err = b.placeOf(i)
		return err
	})
	if cold {
		return s.coldRecord(index)
	}
	if err != nil || leaf != nil {
		return leaf, err
	}
	r := s.frames(true)
	defer r.close()
	leaf, err = r.read(at.leaf, kindRecord, index)
	return sound(leaf, height, err)
}

// RawVector returns the raw vector of the measurement at an index. The error is:
//   - ErrNoRawVector if the leaf has no raw vector;
//   - ErrNotStored if the leaf is not committed;
//   - a *reason.Error with RAW_VECTOR_EXPIRED if the vector was deleted under an expiry decision in the state;
//   - a *reason.Error with NOT_READY if a running replica finds the vector's cold object damaged or missing;
//   - otherwise a *DataLossError if the vector is damaged, or missing without such a decision.
func (s *reader) RawVector(index uint64) (_ []byte, failed error) {
	defer func() { failed = s.surviveRaw(failed) }()
	var at placed
	var height uint64
	var cold *blockValue
	err := s.withBlockOf(index, func(b *blockValue, _ [][]byte) (err error) {
		height = b.ref.Height
		if b.cold != nil {
			cold = b // it aliases nothing
			return nil
		}
		at, err = b.placeOf(int(index - b.ref.FirstIndex))
		return err
	})
	if cold != nil {
		return s.coldRawVector(cold, index)
	}
	if err != nil {
		return nil, err
	}
	if at.raw.length == 0 {
		return nil, s.without(height, index)
	}
	r := s.frames(true)
	defer r.close()
	raw, err := r.read(at.raw, kindRawVector, index)
	if isNotLocal(err) {
		err = s.absent(height, index, err)
	}
	return sound(raw, height, err)
}

// without returns the error that explains why a leaf was committed without a raw vector.
func (s *reader) without(height, index uint64) error {
	t := s.recent.Load().tip
	if height < t.prunedBelow { // at other heights, a leaf without a raw vector cannot be a measurement
		leaf, err := s.Record(index)
		if err != nil {
			return err
		}
		if t.lacks(height, leaf) {
			return s.absent(height, index, errNeverStored)
		}
	}
	return fmt.Errorf("record %d: %w", index, ErrNoRawVector)
}

// Stored is a whole block, in the form that another replica or an auditor needs.
type Stored struct {
	Ref        state.BlockRef
	Leaves     [][]byte    // exact bytes, the header last
	RawVectors []RawVector // ascending by leaf; an expired vector has no bytes
}

// Load returns a whole block with its bytes, or ErrNotStored if the block is not committed.
func (s *reader) Load(height uint64) (_ Stored, failed error) {
	defer func() { failed = s.surviveRaw(failed) }()
	value, leaves, err := s.copyBlock(height)
	if err != nil {
		return Stored{}, err
	}
	if value.cold != nil {
		return s.loadCold(&value)
	}
	out := Stored{Ref: value.ref, Leaves: leaves}
	height, t := value.ref.Height, s.recent.Load().tip
	err = s.eachFrame(&value, func(i int, p placed, r *frames) error {
		index := value.ref.FirstIndex + uint64(i)
		if leaves == nil {
			leaf, err := r.read(p.leaf, kindRecord, index)
			if err != nil {
				return err
			}
			out.Leaves = append(out.Leaves, leaf)
		}
		var raw []byte
		var err error
		switch {
		case p.raw.length > 0:
			raw, err = r.read(p.raw, kindRawVector, index)
		case t.lacks(height, out.Leaves[i]):
			err = errNeverStored
		default:
			return nil
		}
		if isNotLocal(err) {
			err = s.absent(height, index, err)
		}
		if err != nil && reason.Of(err) != reason.RawVectorExpired {
			return err
		}
		out.RawVectors = append(out.RawVectors, RawVector{Leaf: i, Bytes: raw})
		return nil
	})
	return out, err
}

// Leaves returns the exact bytes of a block's leaves, with the header last, or ErrNotStored if the block is not
// committed.
func (s *reader) Leaves(height uint64) ([][]byte, error) {
	value, leaves, err := s.copyBlock(height)
	if err != nil || leaves != nil {
		return leaves, err
	}
	if value.cold != nil {
		return s.coldRecords(value.ref.FirstIndex, value.ref.Size)
	}
	err = s.eachFrame(&value, func(i int, p placed, r *frames) error {
		leaf, err := r.read(p.leaf, kindRecord, value.ref.FirstIndex+uint64(i))
		leaves = append(leaves, leaf)
		return err
	})
	return leaves, err
}

// CosignatureAt returns the exact signature lines that this replica committed with a block, or nil if it did not
// sign the block. Rule C2 requires it to serve the same bytes again. For the newest lock, the result is the
// refreshed cosignature.
func (s *reader) CosignatureAt(height uint64) ([]byte, error) {
	r := s.recent.Load()
	if !r.tip.lock.IsZero() && r.tip.lock.Height == height {
		return clone(r.tip.cosignature), nil
	}
	var out []byte
	var cold *blockValue
	err := s.withBlock(r, height, func(b *blockValue, _ [][]byte) error {
		if b.cold != nil {
			cold = b
		}
		if len(b.cosignature) > 0 {
			out = clone(b.cosignature)
		}
		return nil
	})
	if cold != nil {
		signed, err := s.coldSigned(cold)
		return signed.cosignature, err
	}
	return out, err
}

// EntryDigest returns the digest of an applied entry of the ordering log; ok is
// false if the index was never applied here or is older than the newest 16,384.
func (s *reader) EntryDigest(index uint64) (d digest.Digest, ok bool, err error) {
	err = view(s.db, func(tx *bbolt.Tx) error {
		b, err := tableEntries.get(tx, number(index))
		if err != nil || b == nil {
			return err
		}
		d, err = digest.FromBytes(b)
		ok = err == nil
		return err
	})
	return d, ok, err
}
