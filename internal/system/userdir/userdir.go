// Package userdir lists directories that may have been on a user's USB stick, shared folder or computer.
//
// Invariant: a listing never contains the files that macOS adds to a directory. Other hidden files are listed.
package userdir

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

// macNames lists what macOS creates in a folder or at the top of a medium.
var macNames = []string{".DS_Store", ".fseventsd", ".Spotlight-V100", ".TemporaryItems", ".Trashes", "__MACOSX"}

// IsMetadata reports whether a file or a directory with this name is one that macOS adds. On a file system without
// extended attributes, such as FAT, macOS stores those of NAME in the file ._NAME.
func IsMetadata(name string) bool {
	return strings.HasPrefix(name, "._") || slices.Contains(macNames, name)
}

// ReadDir is like portable.ReadDir but omits metadata.
func ReadDir(dir string) ([]os.DirEntry, error) {
	entries, err := portable.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e os.DirEntry) bool { return IsMetadata(e.Name()) }), err
}

// Glob returns the names in dir that match pattern, except metadata. The names are relative to dir, and have slashes.
// Like fs.Glob, it ignores directories that it cannot read. It returns nothing for a malformed pattern.
func Glob(dir, pattern string) []string {
	names, _ := fs.Glob(os.DirFS(dir), pattern)
	return slices.DeleteFunc(names, func(name string) bool { return IsMetadata(path.Base(name)) })
}
