package outbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

// Files is the interface between an outbox and its directory. Names are relative and use slashes. Methods may be
// called concurrently for different names.
type Files interface {
	// MakeDir durably creates a directory unless it exists.
	MakeDir(name string) error
	// List returns the files of a directory, sorted by name.
	List(dir string) ([]File, error)
	// Read returns a file's content. The error matches fs.ErrNotExist if there is no such file.
	Read(name string) ([]byte, error)
	// Write replaces a file's content. If it returns nil, the content is durable. The directory entry is durable
	// only after SyncDir.
	Write(name string, parts ...[]byte) error
	// Overwrite is like Write, but reuses the file's space on disk instead of freeing it first.
	Overwrite(name string, content []byte) error
	// Rename moves a file atomically, replacing any existing target. The move is durable after SyncDir on both
	// directories.
	Rename(from, to string) error
	// Remove deletes a file. The deletion is durable after SyncDir.
	Remove(name string) error
	// SyncDir makes all entries of a directory durable.
	SyncDir(dir string) error
}

// File is one entry of a directory.
type File struct {
	Name string
	Size int64 // bytes
}

// Dir is a real directory, held under an exclusive lock until Close.
type Dir struct {
	path string
	lock *os.File // held open until Close
}

// ErrLocked means that this or another process already has the directory open.
var ErrLocked = errors.New("outbox directory is in use")

// OpenDir creates the directory if need be and locks it.
func OpenDir(path string) (*Dir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("outbox directory: %w", err)
	}
	lock, err := os.OpenFile(filepath.Join(path, "LOCK"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("outbox lock: %w", err)
	}
	if err := portable.TryLock(lock); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %s: %w; end the program that has it open", ErrLocked, path, err),
			lock.Close())
	}
	return &Dir{path: path, lock: lock}, nil
}

// Close releases the lock.
func (d *Dir) Close() error { return d.lock.Close() }

// Path returns the file system path for name.
func (d *Dir) Path(name string) string { return filepath.Join(d.path, filepath.FromSlash(name)) }

// MakeDir implements Files.
func (d *Dir) MakeDir(name string) error {
	err := os.Mkdir(d.Path(name), 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return d.SyncDir(".")
}

// List implements Files.
func (d *Dir) List(dir string) ([]File, error) {
	entries, err := os.ReadDir(d.Path(dir))
	if err != nil {
		return nil, err
	}
	files := make([]File, 0, len(entries))
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // the file was removed after the directory was read
		}
		if err != nil {
			return nil, err
		}
		files = append(files, File{Name: e.Name(), Size: info.Size()})
	}
	return files, nil
}

// Read implements Files.
func (d *Dir) Read(name string) ([]byte, error) { return portable.ReadFile(d.Path(name)) }

// Write implements Files.
func (d *Dir) Write(name string, parts ...[]byte) (err error) {
	f, err := os.OpenFile(d.Path(name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for _, part := range parts {
		if _, err := f.Write(part); err != nil {
			return err
		}
	}
	return f.Sync()
}

// Overwrite implements Files.
func (d *Dir) Overwrite(name string, content []byte) (err error) {
	f, err := os.OpenFile(d.Path(name), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := f.Write(content); err != nil {
		return err
	}
	if err := f.Truncate(int64(len(content))); err != nil {
		return err
	}
	return f.Sync()
}

// Rename implements Files.
func (d *Dir) Rename(from, to string) error { return portable.RenameFile(d.Path(from), d.Path(to)) }

// Remove implements Files.
func (d *Dir) Remove(name string) error { return portable.Remove(d.Path(name)) }

// SyncDir implements Files.
func (d *Dir) SyncDir(dir string) error { return portable.SyncDir(d.Path(dir)) }
