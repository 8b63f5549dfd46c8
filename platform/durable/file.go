// Package durable writes small files so that a crash leaves the old content or the new, and holds the lock of a data
// directory.
//
// Source: POSIX.1-2024 rename(), fsync() and the Linux manual pages open(2), fsync(2), flock(2).
//
// Invariants:
//   - a reader of a path written by WriteFile sees one complete version, never a mixture;
//   - when WriteFile or CreateFile returns nil, both the content and the directory entry have been synchronised;
//   - at most one process holds a directory's Lock.
//
// A known hole: a disk that acknowledges a flush without performing it breaks the second invariant, and no program
// can detect that. The protection against it is the replicas of other organisations, not this package. On Windows,
// a network share that cannot flush a directory breaks that invariant too, as it does elsewhere after
// AllowUnsyncedDirs.
package durable

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

// WriteFile replaces the content of path atomically and durably. It writes a temporary file in the same directory,
// syncs it, renames it and syncs the directory. The file gets the given mode even if path existed with another.
//
// On error the old content remains, with one exception: if only the last step failed (the directory's fsync), the
// new content is already visible but may not survive a power cut. The caller must treat the outcome as unknown.
func WriteFile(path string, content []byte, mode fs.FileMode) error {
	temporary, err := writeTemporary(path, writing(content), mode)
	if err != nil {
		return err
	}
	if err := portable.Rename(temporary, path); err != nil {
		return errors.Join(fmt.Errorf("replace %s: %w", path, err), portable.Remove(temporary))
	}
	return SyncDir(filepath.Dir(path))
}

// ReplaceFile is like WriteFile for an existing file, and preserves its mode, owner and group. For example, root
// can use it to change a configuration that a service's user reads.
func ReplaceFile(path string, content []byte) error { return ReplaceWith(path, writing(content)) }

// ReplaceWith is like ReplaceFile, but calls write for the content.
func ReplaceWith(path string, write func(io.Writer) error) error {
	standing, err := os.Stat(path)
	if err != nil {
		return err
	}
	temporary, err := writeTemporary(path, write, portable.Perm(path, standing))
	if err != nil {
		return err
	}
	if err = keepOwner(temporary, standing); err == nil {
		err = portable.Rename(temporary, path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("replace %s: %w", path, err), portable.Remove(temporary))
	}
	return SyncDir(filepath.Dir(path))
}

// OwnLike gives the file at path the owner and group of another file, for example when root creates a key for a
// service's user.
func OwnLike(path, other string) error {
	standing, err := os.Stat(other)
	if err != nil {
		return err
	}
	return keepOwner(path, standing)
}

// CreateFile is like WriteFile but fails with an error that matches fs.ErrExist if path exists. Keys are created
// with it, so that no race can overwrite one.
func CreateFile(path string, content []byte, mode fs.FileMode) error {
	temporary, err := writeTemporary(path, writing(content), mode)
	if err != nil {
		return err
	}
	// Link, unlike rename, fails when the target exists.
	err = link(temporary, path)
	if unknown(err) {
		err = createUnlinked(temporary, path, content, mode)
	}
	if removeErr := portable.Remove(temporary); err == nil && !errors.Is(removeErr, fs.ErrNotExist) {
		err = removeErr
	}
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s: %w, and is not overwritten: choose another name, or move it away", path, fs.ErrExist)
	}
	if err != nil {
		return fmt.Errorf("create %s: %w", path, err)
	}
	return SyncDir(filepath.Dir(path))
}

var link = portable.LinkOrMove // tests override it to simulate FAT, which has no hard links

// unknown reports whether err, from an operation on a file that this process owns, means that the file system does
// not support the operation.
func unknown(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM)
}

// createUnlinked finishes CreateFile on a file system without hard links, as on most USB sticks. It renames the
// temporary file if the system can rename without replacing. Otherwise it writes path directly, and a crash may
// leave partial content.
func createUnlinked(temporary, path string, content []byte, mode fs.FileMode) error {
	err := renameNew(temporary, path)
	if !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, syscall.EINVAL) {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// writing returns a function that writes content.
func writing(content []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}
}

// writeTemporary calls write for a temporary file next to path, syncs that file and returns its name. On error it
// leaves no file behind.
func writeTemporary(path string, write func(io.Writer) error, mode fs.FileMode) (_ string, err error) {
	file, err := portable.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*.tmp", mode)
	if err != nil {
		return "", fmt.Errorf("write %s: %w", path, err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("write %s: %w", path, err), os.Remove(file.Name()))
		}
	}()
	err = write(file)
	if err == nil {
		if err = file.Chmod(mode); unknown(err) {
			err = nil // the file system has no modes, as on a USB stick
		}
	}
	if err == nil {
		err = file.Sync()
	}
	return file.Name(), errors.Join(err, file.Close())
}

// Sweep removes the temporary files left by writes to path that a crash interrupted. The caller must be the only
// writer of path, and must not write to it during the call.
func Sweep(path string) error {
	dir := filepath.Dir(path)
	left, err := fs.Glob(os.DirFS(dir), quoteMeta("."+filepath.Base(path))+".*.tmp")
	if err != nil {
		return fmt.Errorf("remove temporary files beside %s: %w", path, err)
	}
	for _, name := range left {
		err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
	}
	return err
}

// quoteMeta escapes a name so that it matches literally in a pattern of fs.Glob. Package filepath has no escapes
// on Windows.
func quoteMeta(name string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(name)
}
