package storage

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Importer creates a partial store from a snapshot. The directory is not a valid store until Finish returns, and must
// be removed after a failure or a crash.
type Importer struct {
	store *Store
	file  *os.File // the references
	refs  *bufio.Writer
}

// NewImporter begins a partial store in a new directory.
func NewImporter(dir string, options Options) (*Importer, error) {
	store, err := Open(dir, options)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(dir, refsName), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return &Importer{store: store, file: file, refs: bufio.NewWriterSize(file, flushBytes)}, nil
}

// View returns the state that was imported so far.
func (m *Importer) View() state.View { return m.store }

// PutState adds state values. It is faster if the keys ascend.
func (m *Importer) PutState(values []state.Write) error {
	s := m.store
	return s.write(func() error {
		return s.update(func(tx *bbolt.Tx) error { return putState(tx, values, &s.tip) })
	})
}

// PutRef adds the reference of the next block, beginning with the genesis block and ending before the base.
func (m *Importer) PutRef(ref state.BlockRef) error {
	sealed := AppendRef(newSealBuffer(RefBytes), ref)
	binary.BigEndian.PutUint32(sealed, tableBlocks.crc(number(ref.Height), sealed[sealBytes:]))
	_, err := m.refs.Write(sealed)
	return err
}

// Finish stores the block after which the snapshot was taken, and its certificate, and makes everything durable. The
// block has no writes, because the state already contains them.
func (m *Importer) Finish(base Base, block Block, certificate []byte) error {
	s := m.store
	encoded, err := encodeBase(base)
	if err != nil {
		return err
	}
	err = errors.Join(m.refs.Flush(), m.file.Sync(), durable.WriteFile(filepath.Join(s.dir, baseName), encoded, 0o600))
	if err != nil {
		return err
	}
	s.tip.base = base.Height
	s.tip.blocks = base.Height
	s.tip.size = base.FirstIndex
	if err := s.Commit(Batch{Blocks: []Block{block}}); err != nil {
		return err
	}
	return s.PutCertificates([]Certificate{{Height: base.Height, Note: certificate}})
}

// Close releases the directory.
func (m *Importer) Close() error { return errors.Join(m.file.Close(), m.store.Close()) }

// PlaceRawVectors assigns raw vectors, which come in the order of the measurements, to a block's leaves. It fails
// unless each measurement has the vector that its meter signed.
func PlaceRawVectors(leaves, raw [][]byte) ([]RawVector, error) {
	var vectors []RawVector
	for i, leaf := range leaves {
		want, measurement := rawDigest(leaf)
		if !measurement {
			continue
		}
		if len(raw) == 0 || digest.Of(digest.RawVector, raw[0]) != want {
			return nil, fmt.Errorf("leaf %d of the block lacks the raw vector %s", i, want.Short())
		}
		vectors, raw = append(vectors, RawVector{Leaf: i, Bytes: raw[0]}), raw[1:]
	}
	return vectors, nil
}

// TakeOver prepares the store to replace another store of the same replica. It adopts the other's lock, cosignature
// and promise not to sign (rules C1 and C7), and its applied index and entry digests (rules R2 and R4), in one
// transaction. This store must contain the other's newest block, and nothing else may write to either store.
func (s *Store) TakeOver(other *Store) error {
	theirs, _ := other.Head()
	ours, _, err := s.Block(theirs.Height)
	if err != nil {
		return err
	}
	if ours != theirs {
		return &BatchError{Height: theirs.Height, Problem: fmt.Sprintf(
			"it has root %s in the store that is being replaced, and %s here", theirs.Root, ours.Root)}
	}
	var entries []Entry
	err = view(other.db, func(tx *bbolt.Tx) error {
		b, err := tableEntries.in(tx)
		if err != nil {
			return err
		}
		return b.ForEach(func(key, sealed []byte) error {
			if err := checkValue(tableEntries, key, sealed); err != nil {
				return err
			}
			entries = append(entries, Entry{Index: binary.BigEndian.Uint64(key), Digest: digest.Digest(sealed[sealBytes:])})
			return nil
		})
	})
	if err != nil {
		return err
	}
	from := other.recent.Load().tip
	return s.write(func() error {
		next := s.tip
		next.lock = from.lock
		next.cosignature = slices.Clone(from.cosignature)
		next.quiet = from.quiet
		next.applied, next.entries = from.applied, 0
		err := s.update(func(tx *bbolt.Tx) error {
			if err := tx.DeleteBucket([]byte(tableEntries)); err != nil {
				return fmt.Errorf("drop table %s: %w", tableEntries, err)
			}
			if _, err := tx.CreateBucket([]byte(tableEntries)); err != nil {
				return fmt.Errorf("create table %s: %w", tableEntries, err)
			}
			return errors.Join(putEntries(tx, entries, &next), next.write(tx))
		})
		if err == nil {
			s.publish(next, nil)
		}
		return err
	})
}
