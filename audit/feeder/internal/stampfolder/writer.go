package stampfolder

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Writer adds stamps to a folder on disk. The caller ensures that a folder has only one Writer. A Writer is not safe
// for concurrent use.
type Writer struct {
	index          // of all stamps in the folder
	dir            string
	publishedCount int               // number of stamps that IndexFile lists
	newest         *tlog.Certificate // of the newest stamp; nil if there is none
}

// OpenWriter creates dir if necessary, checks every stamp in it, and rewrites the index, which may lack stamps after a
// crash. Damage is an error, because a new stamp would otherwise overwrite evidence or cease to cover it.
func OpenWriter(dir string) (*Writer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // a web server reads it.
		return nil, err
	}
	w := &Writer{index: newIndex(), dir: dir}
	if err := w.rebuildIndex(); err != nil {
		return nil, remedy.With(fmt.Errorf("%s is damaged: %w", dir, err), "restore the folder from a backup")
	}
	if err := w.writeIndex(); err != nil {
		return nil, err
	}
	if err := durable.SyncDir(filepath.Dir(dir)); err != nil { // dir may be new
		return nil, err
	}
	return w, nil
}

// rebuildIndex fills the index in memory from the stamps' files, and compares it with IndexFile.
func (w *Writer) rebuildIndex() error {
	files := newDiskSource(w.dir)
	statements, err := fs.Glob(os.DirFS(w.dir), statementPattern)
	if err != nil {
		return err
	}
	// The statements are only counted. A gap in their numbers shows as a missing file.
	for number := range len(statements) {
		stamp, err := files.readStamp(number, renewal.MaxResponses)
		if err != nil {
			return fmt.Errorf("time stamp %d: %w", number, err)
		}
		entry, err := w.checkNext(stamp)
		if err != nil {
			return fmt.Errorf("time stamp %d: %w", number, err)
		}
		w.add(entry)
		w.newest = stamp.Certificate
	}

	// No stamp covers the newest one, so only IndexFile can reveal that it was lost.
	published, err := files.readFile(IndexFile, maxIndexBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !bytes.HasPrefix(w.indexText(), published) {
		return fmt.Errorf("the index does not match the %d stamps in the folder", w.Len())
	}
	return nil
}

// NextStatement returns the statement for the next stamp. certificateText is the certificate of the checkpoint to
// stamp, with any witnesses' cosignatures.
func (w *Writer) NextStatement(certificateText []byte) []byte {
	return renewal.Statement(w.tree.Size(), w.tree.Root(), certificateText)
}

// Append checks and stores the next stamp. Readers see it only after PublishIndex.
func (w *Writer) Append(stamp *renewal.Stamp) error {
	entry, err := w.checkNext(stamp)
	if err != nil {
		return fmt.Errorf("time stamp %d: %w", stamp.Number, err)
	}
	number := w.Len()
	if err := w.removeLeftovers(number); err != nil {
		return err
	}
	for position, response := range stamp.Responses {
		if err := w.writeFile(responseFile(number, position), response); err != nil {
			return err
		}
	}
	// This write commits the stamp. After a crash before it, the responses are leftovers. After a crash that follows
	// it, OpenWriter finds the stamp and adds it to the index.
	if err := w.writeFile(statementFile(number), stamp.Statement); err != nil {
		return err
	}
	w.add(entry)
	w.newest = stamp.Certificate
	return nil
}

// NewestCertificate returns the certificate in the newest stamp, or nil if there is no stamp.
func (w *Writer) NewestCertificate() *tlog.Certificate { return w.newest }

// removeLeftovers removes the files of a failed attempt to store a stamp, which could otherwise be read as part of the
// new stamp with that number. It removes the statement first, because a statement without responses counts as damage.
func (w *Writer) removeLeftovers(number int) error {
	names := []string{statementFile(number)}
	for position := range renewal.MaxResponses {
		names = append(names, responseFile(number, position))
	}
	for _, name := range names {
		err := os.Remove(filepath.Join(w.dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// PublishIndex rewrites IndexFile if it lacks any stamp.
func (w *Writer) PublishIndex() error {
	if w.publishedCount == w.Len() {
		return nil
	}
	return w.writeIndex()
}

func (w *Writer) writeIndex() error {
	if err := w.writeFile(IndexFile, w.indexText()); err != nil {
		return err
	}
	w.publishedCount = w.Len()
	return nil
}

// WriteRetirements replaces RetirementsFile. It does not check content.
func (w *Writer) WriteRetirements(content []byte) error {
	return w.writeFile(RetirementsFile, content)
}

func (w *Writer) writeFile(name string, content []byte) error {
	return durable.WriteFile(filepath.Join(w.dir, name), content, 0o644)
}
