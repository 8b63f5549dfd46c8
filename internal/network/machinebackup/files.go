package machinebackup

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/internal/system/safepath"
)

const separator = string(filepath.Separator)

// within reports whether path is dir or is below it. Both must be clean.
func within(dir, path string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, separator)+separator)
}

// exists reports whether path exists. If that is unknown, it returns true, so that reading the path shows the error.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// resolved returns path without symbolic links, or unchanged if it does not exist.
func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// planned returns the index of a path in a plan. Unlike resolved, it stops at a link that a service made.
func planned(path string) string {
	if target, err := safepath.Resolve(path); err == nil {
		return target
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(planned(parent), filepath.Base(path))
	}
	return path
}

// nameOf returns the name in a generation of an absolute path. root is the organisation's directory.
func nameOf(root, path string) string {
	if within(root, path) {
		return filepath.Join(insideArea, strings.TrimPrefix(path, root))
	}
	return filepath.Join(outsideArea, path)
}

// pathOf is the inverse of nameOf.
func pathOf(root, name string) string {
	if within(insideArea, name) {
		return filepath.Join(root, strings.TrimPrefix(name, insideArea))
	}
	return strings.TrimPrefix(name, outsideArea)
}

func hashFile(path string) (string, error) { return hashOf(fileOpener(path)) }

func hashOf(open opener) (string, error) {
	file, err := open()
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return hex.EncodeToString(sum.Sum(nil)), errors.Join(err, file.Close())
}

// An opener opens a file or an object for reading.
type opener func() (io.ReadCloser, error)

func fileOpener(path string) opener {
	return func() (io.ReadCloser, error) { return os.Open(path) }
}

// serviceOpener is like fileOpener, for a file that a service's user can replace.
func serviceOpener(path string) opener {
	return func() (io.ReadCloser, error) { return safepath.Open(path) }
}

// copyNew copies a source to a new, private file, syncs that file, and returns the SHA-256 of what it read.
func copyNew(path string, open opener) (string, error) {
	source, err := open()
	if err != nil {
		return "", err
	}
	defer source.Close()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	_, err = io.Copy(io.MultiWriter(file, sum), source)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return "", errors.Join(err, os.Remove(path))
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// linkOrCopy creates a hard link, or a copy on a file system that has no links.
func linkOrCopy(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	if os.Link(from, to) == nil {
		return nil
	}
	_, err := copyNew(to, fileOpener(from))
	return err
}
