// Package safepath lets root open paths in directories that a service's user can change.
//
// Invariants:
//   - A symbolic link is followed only if root or the calling user owns it.
//   - For root, a link that appears during an open cannot lead out of the directory that contains it.
//
// Known holes: the owner of a directory can rename a trusted link in it, or swap that link while it is read. Hard links
// are left to the kernel's fs.protected_hardlinks. Windows has no numeric owners, so every link is followed there.
package safepath

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

const maxLinkDepth = 40

var errForeignLink = errors.New("another user owns the symbolic link")

// Owner returns the owner of a link. Tests override it, because only root can give a link away.
var Owner = portable.Owner

// Resolve returns the absolute path, without links, of an existing file. It refuses another user's link.
func Resolve(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	if os.Geteuid() < 0 { // Windows
		return filepath.EvalSymlinks(path)
	}
	return resolve("/", path, 0)
}

// resolve follows path from the directory current, which has no links.
func resolve(current, path string, depth int) (string, error) {
	if filepath.IsAbs(path) {
		current = "/"
	}
	for name := range strings.SplitSeq(path, "/") {
		current = filepath.Join(current, name)
		info, err := os.Lstat(current)
		if err == nil && info.Mode()&fs.ModeSymlink != 0 {
			current, err = follow(current, info, depth)
		}
		if err != nil {
			return "", err
		}
	}
	return current, nil
}

func follow(link string, info fs.FileInfo, depth int) (string, error) {
	if uid, _ := Owner(info); uid != 0 && uid != os.Geteuid() {
		return "", remedy.With(fmt.Errorf("%w %s", errForeignLink, link),
			`if you made the link, check its target and run "chown -h root" on the link; otherwise remove it`)
	}
	if depth == maxLinkDepth {
		return "", fmt.Errorf("%s: %w", link, syscall.ELOOP)
	}
	target, err := os.Readlink(link)
	if err != nil {
		return "", err
	}
	return resolve(filepath.Dir(link), target, depth+1)
}

// Check returns an error only if path, which need not exist, leads through another user's link.
func Check(path string) error {
	if _, err := Resolve(path); errors.Is(err, errForeignLink) {
		return err
	}
	return nil
}

// CheckTree is like Check, but also checks the links below a directory.
func CheckTree(dir string) error {
	target, err := Resolve(dir)
	if err != nil {
		return Check(dir)
	}
	return filepath.WalkDir(target, func(path string, d fs.DirEntry, _ error) error {
		if d == nil || d.Type()&fs.ModeSymlink == 0 {
			return nil
		}
		return Check(path)
	})
}
