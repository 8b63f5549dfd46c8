// Package portable provides the operations on files and processes that differ between Unix and Windows. The files for
// Unix state each function's contract, and those for Windows state what differs.
//
// Source: POSIX.1-2024, flock(2) and the Win32 API reference.
//
// Invariants:
//   - the system releases a lock when its file is closed or its process ends, even after a crash;
//   - a lock does not prevent another process from reading the file;
//   - a file that CreateTemp makes for a private mode is never accessible to other users, except administrators.
//
// A known hole: CheckPrivate does not read the extended access control lists of macOS.
package portable

import (
	"errors"
	"os"
	"slices"
)

// ErrLocked means that another open file, in this or another process, holds a conflicting lock.
var ErrLocked = errors.New("the file is locked")

// groupAndOthers are the permission bits that a private file does not have.
const groupAndOthers = 0o077

// Status describes a file independently of its name.
type Status struct {
	Device           uint64 // identifies the file system
	Inode            uint64 // identifies the file within its file system
	SizeBytes        int64
	ModifiedUnixNano int64 // the last change of the content; a program can set this time
	ChangedUnixNano  int64 // the last change of the content or the metadata
}

// IsAbsent reports whether path is known not to exist. A dangling link is not absent, and neither is a path that
// cannot be examined.
func IsAbsent(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, os.ErrNotExist)
}

// LostAndFound is the directory that ext4 and some other file systems create on a new disk. Only root can read it.
const LostAndFound = "lost+found"

// ReadDir is like os.ReadDir but omits LostAndFound, so that a new disk is empty.
func ReadDir(dir string) ([]os.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e os.DirEntry) bool { return e.IsDir() && e.Name() == LostAndFound }), err
}
