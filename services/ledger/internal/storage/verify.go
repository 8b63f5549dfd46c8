package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/tlog"
)

const (
	// maxProblems is the number of problems after which a verification stops.
	maxProblems = 1000
)

// Progress reports the progress of a verification.
type Progress struct {
	Blocks uint64 // number of blocks checked so far
	Of     uint64 // number of blocks that were committed when the verification began
	Bytes  int64  // bytes of frames that were re-hashed
}

// Report is what a verification found.
type Report struct {
	Blocks     uint64
	Records    uint64
	RawVectors uint64
	Bytes      int64            // bytes of records and raw vectors that were re-hashed
	Values     uint64           // number of values whose seals were checked
	Cold       uint64           // raw vectors in cold storage; included in RawVectors if they were read
	Skipped    uint64           // raw vectors in cold storage that were not read (Options.SkipCold)
	Expired    Expired          // not included in RawVectors
	Problems   []*DataLossError // in order of discovery, at most 1,000

	ColdRecords    uint64 // records that were read from cold storage; included in Records
	SkippedRecords uint64 // records that were not read, nor their raw vectors (Options.SkipCold); included in Records
}

// Expired describes the raw vectors that were deleted under expiry decisions in the state.
type Expired struct {
	RawVectors uint64
	From, To   uint64 // the first and the last block that lack a raw vector
}

func (e *Expired) add(height uint64) {
	if e.RawVectors == 0 {
		e.From = height
	}
	e.RawVectors, e.To = e.RawVectors+1, height
}

// Err returns all problems joined into one error, or nil if there are none.
func (r *Report) Err() error {
	errs := make([]error, len(r.Problems))
	for i, p := range r.Problems {
		errs[i] = p
	}
	return errors.Join(errs...)
}

func (r *Report) add(problems ...*DataLossError) {
	for _, p := range problems {
		// Skip duplicates: a damaged value found by the page walk is found again when its block is read.
		known := func(q *DataLossError) bool {
			return p.File == dbName && q.File == dbName && q.What == p.What && q.Height == p.Height
		}
		if p != nil && len(r.Problems) < maxProblems && !slices.ContainsFunc(r.Problems, known) {
			r.Problems = append(r.Problems, p)
		}
	}
}

// Verify re-hashes every stored byte. It checks frames against leaf hashes, leaf hashes against tree nodes and
// roots, raw vectors against the digests in their measurements, headers against their chain, every other value
// against its seal, and the structure of store.db. It runs concurrently with commits and covers what was committed
// when it began. progress may be nil.
//
// Problems with the data are in the report, not in the error. The error is the context's error or ErrClosed.
func (s *Store) Verify(ctx context.Context, progress func(Progress)) (*Report, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	v := &verification{store: s, report: &Report{}, progress: progress}
	return v.report, v.run(ctx)
}

type verification struct {
	store    *Store
	report   *Report
	progress func(Progress)
	tip      tip
}

// found adds err to the report if it is a *DataLossError, and returns it otherwise.
func (v *verification) found(err error) error {
	if err == nil {
		return nil
	}
	var lost *DataLossError
	if !errors.As(err, &lost) {
		return err
	}
	v.report.add(lost)
	return nil
}

func (v *verification) run(ctx context.Context) error {
	if base := v.store.base.Height; base > 0 {
		return incomplete(base)
	}
	walk, err := v.store.checkLivePages(ctx)
	if ctx.Err() != nil {
		return fmt.Errorf("verify %s: %w", dbName, ctx.Err())
	}
	if err != nil {
		// Stop here, because bbolt may loop forever on damaged pages.
		return v.found(err)
	}
	v.report.Values = walk.values
	v.report.add(walk.problems...)
	err = view(v.store.db, func(tx *bbolt.Tx) (err error) {
		v.tip, err = readTip(tx)
		return err
	})
	if err != nil {
		return v.found(err)
	}
	if err := v.blocks(ctx); err != nil {
		return err
	}
	return v.packedFiles(ctx)
}

// packedFiles compares the files of packed segments with their committed digests. Otherwise a change to bytes that
// no block refers to would go unnoticed.
func (v *verification) packedFiles(ctx context.Context) error {
	for n := uint32(1); n <= v.tip.packed; n++ {
		committed, err := v.store.packedSegment(n)
		if err != nil {
			if err := v.found(err); err != nil {
				return err
			}
			continue
		}
		for _, k := range packedKinds {
			if v.store.packed.isDropped(n, k) || k == kindRecord && n <= v.tip.moved.segments {
				continue
			}
			if v.store.packed.isCold(n, k) {
				continue // group and index checksums cover every byte, and the block check reads them all
			}
			name, want := packedName(n, k), committed.file(k)
			got, err := sumFile(ctx, packedPath(v.store.dir, n, k), newPacer(nil))
			if ctx.Err() != nil {
				return fmt.Errorf("verify %s: %w", name, ctx.Err())
			}
			if missing(err) && (v.store.packed.isDropped(n, k) || v.store.packed.isCold(n, k)) {
				continue // dropped or moved meanwhile
			}
			named := slices.ContainsFunc(v.report.Problems, func(p *DataLossError) bool { return p.File == name })
			switch {
			case named || err == nil && got == want:
			case err != nil:
				v.report.add(packedDamage(name, None, "the packed segment cannot be read", err))
			default:
				v.report.add(packedDamage(name, None, fmt.Sprintf("%d bytes with SHA-256 %x were committed, found %d with %x",
					want.bytes, want.digest, got.bytes, got.digest), nil))
			}
		}
	}
	return nil
}

// blocks re-hashes all blocks.
func (v *verification) blocks(ctx context.Context) error {
	check, err := newBlockCheck(v.store, tlog.NewRange(), nil)
	if err != nil {
		return err
	}
	defer check.frames.close()
	first, err := v.coldBlocks(ctx, check)
	if err != nil {
		return v.found(err) // later blocks cannot be located
	}
	for height := first; height < v.tip.blocks; height++ {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("verify block %d of %d: %w", height, v.tip.blocks, err)
		}
		value, err := v.storedBlock(height)
		if err != nil {
			return v.found(err) // later blocks cannot be located without this one
		}
		_, problems := check.block(&value)
		if check.unreachable != nil {
			return check.unreachable
		}
		v.report.add(problems...)
		if v.tip.lock.Height == height && !v.tip.lock.IsZero() {
			v.report.add(lockedBlock(v.tip.lock, &value))
		}
		v.checked(check, check.tree.Size())
		if check.tree.Size() != value.ref.Size || len(v.report.Problems) == maxProblems {
			return nil
		}
	}
	if !v.tip.lock.IsZero() && v.tip.lock.Height >= v.tip.blocks {
		v.report.add(tableMeta.damage(keyTip, fmt.Sprintf("the lock is on height %d, there are %d blocks", v.tip.lock.Height,
			v.tip.blocks)))
	}
	v.report.add(check.tip(&v.tip))
	if o := check.owed; o.RawVectors > 0 {
		v.report.add(&DataLossError{Height: int64(o.From), Index: None, File: dbName, Offset: None, What: fmt.Sprintf(
			"%d raw vectors of blocks %d to %d had expired when the blocks were fetched, and no local block contains the "+
				"decision: the fetch did not finish", o.RawVectors, o.From, o.To)})
	}
	return nil
}

// checked counts a block, after which the tree has the given size.
func (v *verification) checked(check *blockCheck, size uint64) {
	v.report.Blocks++
	v.report.Records = size
	v.report.RawVectors = check.raws
	v.report.Bytes = check.bytes
	v.report.Cold = check.cold
	v.report.Skipped = check.skipped
	v.report.Expired = check.expired
	if v.progress != nil {
		v.progress(Progress{Blocks: v.report.Blocks, Of: v.tip.blocks, Bytes: check.bytes})
	}
}

// storedBlock reads a block from disk, bypassing the cache, and checks that a lookup of its first index finds it.
func (v *verification) storedBlock(height uint64) (blockValue, error) {
	var value blockValue
	err := view(v.store.db, func(tx *bbolt.Tx) (err error) {
		if value, err = readBlock(tx, height); err != nil {
			return err
		}
		value.detach()
		got, err := heightOf(tx, value.ref.FirstIndex)
		if err == nil && got != height {
			err = tableFirsts.damage(number(value.ref.FirstIndex), fmt.Sprintf("leads to block %d, want %d", got, height))
		}
		return err
	})
	return value, err
}

// asDataLoss converts any error to a *DataLossError.
func asDataLoss(err error) *DataLossError {
	if lost, ok := errors.AsType[*DataLossError](err); ok {
		return lost
	}
	return &DataLossError{Height: None, Index: None, File: dbName, Offset: None, What: "cannot be read", Cause: err}
}
