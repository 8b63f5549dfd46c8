package stampfolder

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/audit/timestamp"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// next returns the index entry for a stamp, which must cover all stamps so far.
func (t *Reader) next(s *renewal.Stamp) (Entry, error) {
	e := Entry{Size: s.Certificate.Checkpoint.Size, Hash: s.Hash()}
	if s.Number != t.Tree.Size() || s.Earlier != t.Tree.Root() {
		return e, errors.New("it does not cover the earlier stamps")
	}
	for i, response := range s.Responses {
		token, err := timestamp.Parse(s.Statement, response)
		if err != nil {
			return e, err
		}
		if i == 0 {
			e.DateUnix = token.Date.Unix()
		}
		e.Signers = append(e.Signers, digest.Plain(token.Signer.Raw).String()[:16])
	}
	return e, nil
}

// Writer is a folder of time stamps that this process writes.
type Writer struct {
	*Reader
	dir string
}

// OpenWriter checks every stamp in a folder, and adds those that the index lacks after a crash. Damage is an
// error, because a new stamp would otherwise overwrite evidence or cease to cover it.
func OpenWriter(dir string) (*Writer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // a web server reads it.
		return nil, err
	}
	f := &Writer{newReader(os.DirFS(dir)), dir}
	if err := f.scan(); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w\n       Remedy: restore the folder from a backup", dir, err)
	}
	return f, errors.Join(f.Write(IndexFile, f.Index()), durable.SyncDir(filepath.Dir(dir)))
}

func (f *Writer) scan() error {
	statements, err := fs.Glob(os.DirFS(f.dir), "[0-9][0-9][0-9][0-9][0-9]*[0-9].txt")
	if err != nil {
		return err
	}
	for number := range statements {
		var e Entry
		s, err := f.load(number, renewal.MaxResponses)
		if err == nil {
			e, err = f.next(s)
		}
		if err != nil {
			return fmt.Errorf("time stamp %d: %w", number, err)
		}
		f.add(e)
	}
	listed, err := f.read(IndexFile, maxIndexBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !bytes.HasPrefix(f.Index(), listed) {
		return fmt.Errorf("the index does not match the %d stamps in the folder", f.Len())
	}
	return nil
}

func (f *Writer) Write(name string, content []byte) error {
	return durable.WriteFile(filepath.Join(f.dir, name), content, 0o644)
}

// append stores the next stamp, but does not write the index. The statement is written last, and commits the stamp.
func (f *Writer) Append(s *renewal.Stamp) error {
	e, err := f.next(s)
	if err != nil {
		return fmt.Errorf("time stamp %d: %w", s.Number, err)
	}
	stale := []string{statementFile(f.Len())} // what a failed attempt may have left
	for i := range renewal.MaxResponses {
		stale = append(stale, responseFile(f.Len(), i))
	}
	for _, name := range stale {
		if err := os.Remove(filepath.Join(f.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	for i, response := range s.Responses {
		if err := f.Write(responseFile(f.Len(), i), response); err != nil {
			return err
		}
	}
	if err := f.Write(statementFile(f.Len()), s.Statement); err != nil {
		return err
	}
	f.add(e)
	return nil
}

// CopyTo checks the stamps and copies them, with the retirements file, into a folder that is new or has an older copy.
// The feeder may be running meanwhile.
func (t *Reader) CopyTo(dir string) error {
	copied, err := OpenWriter(dir)
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(t.Index(), copied.Index()) {
		return fmt.Errorf("%s has time stamps that the source lacks; copy into an empty folder", dir)
	}
	for number := copied.Len(); number < t.Len(); number++ {
		s, err := t.Stamp(number)
		if err == nil {
			err = copied.Append(s)
		}
		if err != nil {
			return err
		}
	}
	retirements, err := t.read(RetirementsFile, renewal.MaxBytes)
	if err == nil {
		err = copied.Write(RetirementsFile, retirements)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return copied.Write(IndexFile, copied.Index())
}
