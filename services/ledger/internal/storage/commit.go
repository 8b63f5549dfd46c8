package storage

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"go.etcd.io/bbolt"
)

// Commit makes a batch durable: once it returns nil, the whole batch survives a power cut. Calls are serialised.
// Any error poisons the store, because the contents of the disk are then unknown: every further write fails with
// *PoisonedError until the store is reopened. After reopening, the batch is either complete or absent. The error is
// a *BatchError if the batch does not extend what is committed, and has reason.DataLoss if store.db or the newest
// segment was deleted or replaced.
//
// Every block has its own flush and its own transaction. Sharing the flush and the transaction among sixteen blocks
// raises a network's throughput by 4 to 15 %, but a replica would then sign blocks that exist only in its ordering
// log, which violates rule C2. Sharing only the transaction gains 3.5 %, and part of that would be spent on a separate
// log that can distinguish a damaged last block from an interrupted one.
func (s *writer) Commit(b Batch) error {
	return s.write(func() error { return s.commit(&b) })
}

// Flushed returns when a write last reached the disk, or the zero time. A commit consists of two writes, and may wait
// for those of other callers.
func (s *writer) Flushed() time.Time {
	if at := s.flushed.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

func (s *writer) noteFlush() {
	now := time.Now()
	s.flushed.Store(&now)
}

// write serialises writers and poisons the store on failure.
func (s *writer) write(f func() error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.writeLocked(f)
}

// writeLocked is like write for a caller that holds s.writing.
func (s *writer) writeLocked(f func() error) error {
	switch {
	case s.closed:
		return ErrClosed
	case s.tail == nil:
		return ErrReadOnly
	case s.failed != nil:
		return &PoisonedError{Cause: s.failed}
	}
	for _, step := range []func() error{s.checkInPlace, s.checkNotOverwritten, f} {
		if s.failed = step(); s.failed != nil {
			break
		}
	}
	return s.failed
}

func (s *writer) commit(b *Batch) error {
	next := s.tip
	if err := checkBatch(b, &next); err != nil {
		return err
	}
	values, added, err := s.appendBlocks(b.Blocks)
	if err != nil {
		return err
	}
	s.noteFlush()
	for i := range b.Blocks {
		block := &b.Blocks[i]
		next.blocks, next.size = next.blocks+1, block.Ref.Size
		if block.Lacking > 0 {
			next.lacking, next.prunedBelow = next.lacking+uint64(block.Lacking), max(next.prunedBelow, next.blocks)
		}
		if !block.Lock.IsZero() {
			next.lock, next.cosignature = block.Lock, block.Cosignature
		}
	}
	next.end, next.applied = s.tail.end, b.AppliedIndex

	var merged []state.Write
	err = s.update(func(tx *bbolt.Tx) (err error) {
		merged, err = s.putWrites(tx, b.Blocks, &next)
		return errors.Join(err, putBlocks(tx, values, added), putEntries(tx, b.Entries, &next), next.write(tx))
	})
	if err != nil {
		return err
	}
	rolled := next.end.segment > s.tip.end.segment // an expiry of raw vectors also requires maintenance
	for i := range b.Blocks {
		s.hot.write(b.Blocks[i].Writes)
		rolled = rolled || slices.ContainsFunc(b.Blocks[i].Writes,
			func(w state.Write) bool { return string(w.Key) == state.KeyExpiry })
	}
	s.hot.merged(merged)
	s.publish(next, added)
	if rolled {
		select {
		case s.full <- struct{}{}:
		default: // a signal is already pending
		}
	}
	return nil
}

// publish makes a committed tip visible to readers.
func (s *writer) publish(t tip, added []*recentBlock) {
	s.tip = t
	s.recent.Store(s.recent.Load().with(t, added, s.options.CacheBytes))
}

// update runs f in the one write transaction of a commit.
func (s *writer) update(f func(tx *bbolt.Tx) error) error {
	defer s.interruptCopies()()
	return guarded(func() error {
		tx, err := s.db.Begin(true)
		if err != nil {
			return fmt.Errorf("begin: %w", err)
		}
		defer tx.Rollback() //nolint:errcheck // a no-op after a commit, and a failure cannot be handled.
		forgetAllocations(tx)
		sizeBefore := tx.Size()
		id := tx.ID()
		if err := f(tx); err != nil {
			return err
		}
		if err := s.options.disk.CommitTx(tx); err != nil {
			return fmt.Errorf("commit %s: %w", dbName, err)
		}
		s.noteFlush()
		s.transaction = id
		if err := s.checkInPlace(); err != nil { // a commit to a deleted file succeeds, but is not durable
			return err
		}
		return recordAllocations(s.db, sizeBefore)
	})
}

// appendBlocks writes the blocks' frames and makes them durable. It returns the block values, ready to be sealed,
// and the entries for the cache of recent blocks.
func (s *writer) appendBlocks(blocks []Block) (values [][]byte, added []*recentBlock, err error) {
	for i := range blocks {
		b := &blocks[i]
		leaf, raw := make([]frame, len(b.Leaves)), make([]frame, len(b.Leaves))
		vectors := b.RawVectors
		for j := range b.Leaves {
			index := b.Ref.FirstIndex + uint64(j)
			if leaf[j], err = s.tail.append(kindRecord, index, b.Leaves[j]); err != nil {
				return nil, nil, err
			}
			if len(vectors) == 0 || vectors[0].Leaf != j {
				continue
			}
			if raw[j], err = s.tail.append(kindRawVector, index, vectors[0].Bytes); err != nil {
				return nil, nil, err
			}
			vectors = vectors[1:]
		}
		value, decoded, err := encodeBlock(b, leaf, raw)
		if err != nil {
			return nil, nil, err
		}
		values = append(values, value)
		added = append(added, &recentBlock{value: decoded, leaves: b.Leaves})
	}
	if len(blocks) == 0 {
		return nil, nil, nil
	}
	return values, added, s.tail.sync()
}

func putBlocks(tx *bbolt.Tx, values [][]byte, added []*recentBlock) error {
	blocks, err := tableBlocks.in(tx)
	if err != nil {
		return err
	}
	firsts, err := tableFirsts.in(tx)
	if err != nil {
		return err
	}
	for i, b := range added {
		height := number(b.value.ref.Height)
		if err := tableBlocks.put(blocks, height, values[i]); err != nil {
			return err
		}
		if err := tableFirsts.put(firsts, number(b.value.ref.FirstIndex), sealable(height)); err != nil {
			return err
		}
	}
	return nil
}

// putState writes the state's tables. It is faster if the keys are in ascending order.
func putState(tx *bbolt.Tx, writes []state.Write, t *tip) error {
	b, err := tableState.in(tx)
	if err != nil {
		return err
	}
	pages, err := tablePages.in(tx)
	if err != nil {
		return err
	}
	template, err := addTemplate(tx, writes, t)
	if err != nil {
		return err
	}
	newest := pages.Cursor() // shared by all writes, because each cursor allocates
	for _, w := range writes {
		if meter, number, ok := state.SplitPageKey(w.Key); ok {
			if err := putPage(b, newest, w, meter, number, t); err != nil {
				return err
			}
			continue
		}
		if b.Get(w.Key) == nil {
			t.stateKeys++
		}
		if err := tableState.put(b, w.Key, sealable(compress(w, template, t.templates))); err != nil {
			return err
		}
	}
	return nil
}

// putEntries keeps the digests of the newest entriesKept applied indices.
func putEntries(tx *bbolt.Tx, entries []Entry, t *tip) error {
	b, err := tableEntries.in(tx)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := tableEntries.put(b, number(e.Index), sealable(e.Digest[:])); err != nil {
			return err
		}
		t.entries++
	}
	if t.applied < entriesKept {
		return nil
	}
	oldest := number(t.applied - entriesKept + 1)
	c := b.Cursor()
	// Restart after each deletion, because a bbolt cursor may skip the key that follows a deleted one.
	for key, _ := c.First(); key != nil && bytes.Compare(key, oldest) < 0; key, _ = c.First() {
		if err := c.Delete(); err != nil {
			return fmt.Errorf("drop the digest of entry %x: %w", key, err)
		}
		t.entries--
	}
	return nil
}

// RefreshCosignature replaces the newest cosignature with one over the same checkpoint that has a newer time stamp
// (rule C2). The change is durable on return; errors are as in Commit.
func (s *writer) RefreshCosignature(lock Lock, cosignature []byte) error {
	return s.write(func() error {
		next := s.tip
		if lock.IsZero() || lock != next.lock {
			return &BatchError{Height: lock.Height, Problem: fmt.Sprintf(
				"a refreshed cosignature is over height %d, size %d, root %s, the lock is height %d, size %d, root %s",
				lock.Height, lock.Size, lock.Root, next.lock.Height, next.lock.Size, next.lock.Root)}
		}
		if len(cosignature) == 0 || len(cosignature) > maxCosignatureBytes {
			return &BatchError{Height: lock.Height, Problem: fmt.Sprintf(
				"a refreshed cosignature has %d bytes, want 1 to %d", len(cosignature), maxCosignatureBytes)}
		}
		next.cosignature = clone(cosignature)
		if err := s.update(next.write); err != nil {
			return err
		}
		s.publish(next, nil)
		return nil
	})
}
