package feeder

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
func (t *Timestamps) next(s *renewal.Stamp) (indexEntry, error) {
	e := indexEntry{size: s.Certificate.Checkpoint.Size, hash: s.Hash()}
	if s.Number != t.tree.Size() || s.Earlier != t.tree.Root() {
		return e, errors.New("it does not cover the earlier stamps")
	}
	for i, response := range s.Responses {
		token, err := timestamp.Parse(s.Statement, response)
		if err != nil {
			return e, err
		}
		if i == 0 {
			e.dateUnix = token.Date.Unix()
		}
		e.signers = append(e.signers, digest.Plain(token.Signer.Raw).String()[:16])
	}
	return e, nil
}

// stampFolder is a folder of time stamps that this process writes.
type stampFolder struct {
	*Timestamps
	dir string
}

// openStampFolder checks every stamp in a folder, and adds those that the index lacks after a crash. Damage is an
// error, because a new stamp would otherwise overwrite evidence or cease to cover it.
func openStampFolder(dir string) (*stampFolder, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // a web server reads it.
		return nil, err
	}
	f := &stampFolder{newTimestamps(os.DirFS(dir)), dir}
	if err := f.scan(); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w\n       Remedy: restore the folder from a backup", dir, err)
	}
	return f, errors.Join(f.write(indexFile, f.index()), durable.SyncDir(filepath.Dir(dir)))
}

func (f *stampFolder) scan() error {
	statements, err := fs.Glob(os.DirFS(f.dir), "[0-9][0-9][0-9][0-9][0-9]*[0-9].txt")
	if err != nil {
		return err
	}
	for number := range statements {
		var e indexEntry
		s, err := f.load(number, renewal.MaxResponses)
		if err == nil {
			e, err = f.next(s)
		}
		if err != nil {
			return fmt.Errorf("time stamp %d: %w", number, err)
		}
		f.add(e)
	}
	listed, err := f.read(indexFile, maxIndexBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !bytes.HasPrefix(f.index(), listed) {
		return fmt.Errorf("the index does not match the %d stamps in the folder", f.Len())
	}
	return nil
}

func (f *stampFolder) write(name string, content []byte) error {
	return durable.WriteFile(filepath.Join(f.dir, name), content, 0o644)
}

// append stores the next stamp, but does not write the index. The statement is written last, and commits the stamp.
func (f *stampFolder) append(s *renewal.Stamp) error {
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
		if err := f.write(responseFile(f.Len(), i), response); err != nil {
			return err
		}
	}
	if err := f.write(statementFile(f.Len()), s.Statement); err != nil {
		return err
	}
	f.add(e)
	return nil
}

// CopyTo checks the stamps and copies them, with the retirements file, into a folder that is new or has an older copy.
// The feeder may be running meanwhile.
func (t *Timestamps) CopyTo(dir string) error {
	copied, err := openStampFolder(dir)
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(t.index(), copied.index()) {
		return fmt.Errorf("%s has time stamps that the source lacks; copy into an empty folder", dir)
	}
	for number := copied.Len(); number < t.Len(); number++ {
		s, err := t.stamp(number)
		if err == nil {
			err = copied.append(s)
		}
		if err != nil {
			return err
		}
	}
	retirements, err := t.read(retirementsFile, renewal.MaxBytes)
	if err == nil {
		err = copied.write(retirementsFile, retirements)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return copied.write(indexFile, copied.index())
}
