package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// RestoringFile returns the path of the file in a data directory that records a fetch in progress.
func RestoringFile(dir string) string { return filepath.Join(dir, "restoring") }

// errRestored is the result for an entry whose effects came with a restoration.
var errRestored = errors.New("the entry's block was fetched from another replica")

// restoreMarker records on disk that the blocks up to a pointer are being fetched. Those blocks hold the effects of
// entries that the applied index does not cover yet. If the restoration is interrupted and the log delivers those
// entries after all, they must not be applied a second time (rule R4).
type restoreMarker struct {
	path string
	pointer
}

func openRestoreMarker(dir string) (restoreMarker, error) {
	r := restoreMarker{path: RestoringFile(dir)}
	b, err := os.ReadFile(r.path)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return r, err
	}
	if r.pointer, err = parsePointer(b); err != nil {
		return r, fmt.Errorf("%s: %w", r.path, err)
	}
	return r, nil
}

// begin durably records the start of a restoration.
func (r *restoreMarker) begin(p pointer) error {
	if p.applied <= r.applied {
		return nil
	}
	if err := durable.WriteFile(r.path, p.encode(), 0o600); err != nil {
		return err
	}
	r.pointer = p
	return nil
}

// end removes the record once the restoration's entries count as applied.
func (r *restoreMarker) end(applied uint64) error {
	if r.applied == 0 || applied < r.applied {
		return nil
	}
	return r.remove()
}

func (r *restoreMarker) remove() error {
	if err := os.Remove(r.path); err != nil {
		return err
	}
	r.pointer = pointer{}
	return durable.SyncDir(filepath.Dir(r.path))
}

func (p pointer) encode() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, pointerBytes), p.height)
	b = append(b, p.header[:]...)
	return binary.BigEndian.AppendUint64(b, p.applied)
}

// NoteRestored durably records in a data directory that the store holds the effects of the entries up to the given
// index. It is for a store whose applied index has been reset.
func NoteRestored(dir string, head state.BlockRef, applied uint64) error {
	p := pointer{height: head.Height, header: head.Header, applied: applied}
	return durable.WriteFile(RestoringFile(dir), p.encode(), 0o600)
}

// HeldIndex returns the highest ordering index whose effects a data directory's store is known to hold. That index is
// above the applied one after a restoration.
func HeldIndex(dir string, store *storage.Store) (uint64, error) {
	r, err := openRestoreMarker(dir)
	if head, _ := store.Head(); err != nil || r.height > head.Height {
		return store.AppliedIndex(), err
	}
	return max(r.applied, store.AppliedIndex()), nil
}

// Unfinished reports whether a data directory holds blocks whose entries its store does not count as applied.
func Unfinished(dir string, applied uint64) (bool, error) {
	r, err := openRestoreMarker(dir)
	return r.applied > applied, err
}
