package safepath

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Open opens a regular file for reading.
func Open(path string) (*os.File, error) {
	path, err := Resolve(path)
	if err != nil {
		return nil, err
	}
	parent, err := openResolved(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer parent.Close() //nolint:errcheck // nothing was written.

	file, err := parent.OpenFile(filepath.Base(path), os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe must not block
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", path)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// OpenDir opens a directory.
func OpenDir(dir string) (*os.Root, error) {
	dir, err := Resolve(dir)
	if err != nil {
		return nil, err
	}
	return openResolved(dir)
}

// MakeDir is like OpenDir, but first creates the missing directories. It does not create the target of a link, which
// may be on a disk that is not mounted.
func MakeDir(dir string, mode fs.FileMode) (*os.Root, error) {
	root, err := OpenDir(dir)
	if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return root, err
	}
	parent, err := MakeDir(filepath.Dir(dir), mode)
	if err != nil {
		return nil, err
	}
	err = errors.Join(parent.Mkdir(filepath.Base(dir), mode), parent.Close())
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return OpenDir(dir)
}

// openResolved opens each directory of a path within its parent, so a new link cannot lead out of that parent.
func openResolved(dir string) (*os.Root, error) {
	if dir == filepath.Dir(dir) || os.Geteuid() != 0 { // other users may be unable to read the parents
		return os.OpenRoot(dir)
	}
	parent, err := openResolved(filepath.Dir(dir))
	if err != nil {
		return nil, err
	}
	defer parent.Close() //nolint:errcheck // nothing was written.
	root, err := parent.OpenRoot(filepath.Base(dir))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return root, nil
}
