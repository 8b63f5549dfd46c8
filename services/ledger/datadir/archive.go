package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/internal/cold"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// Archive is a replica's data directory, or a copy of one, open for reading by
// an auditor. No process may write to the directory meanwhile: stop the replica,
// or copy the directory. It is safe for concurrent use.
type Archive struct {
	store *storage.Store
	cold  *cold.Bucket // nil if cold storage is not read
}

// ArchiveOptions controls how cold storage is read. With the zero value it is not read, unless the directory is a
// backup with its own copy (backup.ReceiveWithCold): reading a raw vector or a record that is in cold storage fails
// with NOT_READY, and so does Verify.
type ArchiveOptions struct {
	Cold     string // a directory or URL, as in the replica's configuration
	SkipCold bool   // Verify skips raw vectors and records in cold storage, and counts them
}

// OpenArchive opens the data directory of a replica (Config.DataDir) without changing it, even if it is damaged.
// Verify then lists the damage, and reads of damaged data fail. If even the index of the stored bytes is
// inconsistent, the error is a *reason.Error of DATA_LOSS.
func OpenArchive(dir string) (*Archive, error) { return OpenArchiveWith(dir, ArchiveOptions{}) }

// OpenArchiveWith is like OpenArchive but takes options for cold storage.
func OpenArchiveWith(dir string, o ArchiveOptions) (_ *Archive, err error) {
	c := replica.Config{DataDir: dir}
	if _, err := os.Stat(c.StoreDir()); err != nil { // a wrong path is not data loss
		return nil, fmt.Errorf("%s is not the data directory of a replica: %w", dir, err)
	}
	a := new(Archive)
	options := storage.Options{SkipCold: o.SkipCold}
	if o.Cold == "" {
		o.Cold = backup.ColdCopy(dir)
	}
	if o.Cold != "" {
		if a.cold, err = cold.OpenExisting(o.Cold); err != nil {
			return nil, err
		}
		options.Cold = a.cold
	}
	if a.store, err = storage.OpenDamaged(c.StoreDir(), options); err != nil {
		return nil, errors.Join(fmt.Errorf("open %s: %w", dir, storage.AsReason(err)), a.closeCold())
	}
	return a, nil
}

func (a *Archive) closeCold() error {
	if a.cold == nil {
		return nil
	}
	return a.cold.Close()
}

// Close releases the directory.
func (a *Archive) Close() error { return errors.Join(a.store.Close(), a.closeCold()) }

// Blocks returns the number of blocks. Heights run from 0 to Blocks()-1.
func (a *Archive) Blocks() uint64 {
	head, ok := a.store.Head()
	if !ok {
		return 0
	}
	return head.Height + 1
}

// Header returns the digest of a block's header. Unlike Block, it needs no cold storage.
func (a *Archive) Header(height uint64) (digest.Digest, error) {
	ref, ok, err := a.store.Block(height)
	if err == nil && !ok {
		err = fmt.Errorf("block %d: %w", height, storage.ErrNotStored)
	}
	return ref.Header, storage.AsReason(err)
}

// ArchivedBlock is one block as stored in the directory.
type ArchivedBlock struct {
	Height      uint64
	Leaves      [][]byte // exact bytes, the header last
	RawVectors  [][]byte // indexed like Leaves; nil for other leaves, and if the vector is lost or expired
	Certificate []byte   // certificate of exactly this height; nil if there is none
}

// Block reads a block. A damaged raw vector is returned as nil. Any other damage is a *reason.Error of DATA_LOSS.
func (a *Archive) Block(height uint64) (*ArchivedBlock, error) {
	b := &ArchivedBlock{Height: height}
	stored, err := a.store.Load(height)
	if err == nil {
		b.Leaves, b.RawVectors = stored.Leaves, make([][]byte, len(stored.Leaves))
		for _, v := range stored.RawVectors {
			b.RawVectors[v.Leaf] = v.Bytes
		}
	} else if err := a.salvage(b); err != nil {
		return nil, storage.AsReason(err)
	}
	if b.Certificate, err = a.store.Certificate(height); err != nil {
		return nil, storage.AsReason(err)
	}
	return b, nil
}

// salvage reads a partly damaged block, one raw vector at a time.
func (a *Archive) salvage(b *ArchivedBlock) error {
	ref, ok, err := a.store.Block(b.Height)
	if err == nil && !ok {
		err = fmt.Errorf("block %d: %w", b.Height, storage.ErrNotStored)
	}
	if err != nil {
		return err
	}
	if b.Leaves, err = a.store.Leaves(b.Height); err != nil {
		return err
	}
	b.RawVectors = make([][]byte, len(b.Leaves))
	for i, leaf := range b.Leaves {
		if r, err := record.Parse(leaf); err != nil || r.GetMeasurement() == nil {
			continue
		}
		raw, err := a.store.RawVector(ref.FirstIndex + uint64(i))
		lost := (*storage.DataLossError)(nil)
		if err != nil && !errors.As(err, &lost) && reason.Of(err) != reason.RawVectorExpired {
			return err
		}
		b.RawVectors[i] = raw
	}
	return nil
}

// Record reads the exact bytes of a leaf.
func (a *Archive) Record(index uint64) ([]byte, error) {
	leaf, err := a.store.Record(index)
	return leaf, storage.AsReason(err)
}

// Node returns a node's registration after the directory's newest block, or nil if it has none.
func (a *Archive) Node(id string) (*statev1.Node, error) {
	node, err := state.GetNode(a.store, id)
	return node, storage.AsReason(err)
}

// ArchiveReport is what Verify found.
type ArchiveReport struct {
	Blocks     uint64 `json:"blocks"`
	Records    uint64 `json:"records"`
	RawVectors uint64 `json:"raw_vectors"`
	Bytes      int64  `json:"bytes"`  // bytes of records and raw vectors that were re-hashed
	Values     uint64 `json:"values"` // number of values whose seals were checked
	Cold       uint64 `json:"raw_vectors_in_cold_storage"`
	// raw vectors in cold storage that were not read; not included in RawVectors
	Skipped uint64 `json:"raw_vectors_not_read"`
	// Expired counts the raw vectors that were dropped under decisions on the ledger, in the blocks from ExpiredFrom
	// to ExpiredTo. RawVectors does not count them.
	Expired     uint64   `json:"raw_vectors_expired"`
	ExpiredFrom uint64   `json:"raw_vectors_expired_from_height"`
	ExpiredTo   uint64   `json:"raw_vectors_expired_to_height"`
	Problems    []string `json:"problems"` // what is missing or damaged, and where

	ColdRecords uint64 `json:"records_in_cold_storage"` // records that were read there
	// records that were not read, nor their raw vectors, because their blocks are in cold storage
	SkippedRecords uint64 `json:"records_not_read"`
}

// Verify re-hashes every stored byte. It calls progress, which may be nil, with the number of blocks done and the
// total. Damage is listed in the report, not returned as the error.
func (a *Archive) Verify(ctx context.Context, progress func(done, of uint64)) (*ArchiveReport, error) {
	found, err := a.store.Verify(ctx, func(p storage.Progress) {
		if progress != nil {
			progress(p.Blocks, p.Of)
		}
	})
	if err != nil {
		return nil, err
	}
	report := &ArchiveReport{
		Blocks: found.Blocks, Records: found.Records, RawVectors: found.RawVectors, Bytes: found.Bytes,
		Values: found.Values, Cold: found.Cold, Skipped: found.Skipped,
		Expired: found.Expired.RawVectors, ExpiredFrom: found.Expired.From, ExpiredTo: found.Expired.To,
		Problems: []string{}, ColdRecords: found.ColdRecords, SkippedRecords: found.SkippedRecords,
	}
	for _, p := range found.Problems {
		report.Problems = append(report.Problems, p.Error())
	}
	return report, nil
}
