//go:build unix

package portable

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// CreateTemp is like os.CreateTemp for a file to which the caller will give the stated mode. The pattern must contain
// one "*".
func CreateTemp(dir, pattern string, _ fs.FileMode) (*os.File, error) {
	return os.CreateTemp(dir, pattern)
}

// CheckPrivate returns an error, with a remedy, if other users have access to the file at path, which info describes.
func CheckPrivate(path string, info fs.FileInfo) error {
	if info.Mode()&groupAndOthers == 0 {
		return nil
	}
	return fmt.Errorf("%s has mode %04o, so other users have access to it; run chmod 600 on it. That has no effect "+
		"on a file system without modes, such as FAT or a Windows drive in WSL (/mnt/c): use a folder in your home "+
		"directory (~) instead", path, info.Mode().Perm())
}

// Perm returns the mode for a file that replaces the given one.
func Perm(_ string, info fs.FileInfo) fs.FileMode { return info.Mode().Perm() }

// Owner returns the user and group ids of a file, or -1 for each if the system has none.
func Owner(info fs.FileInfo) (uid, gid int) {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(stat.Uid), int(stat.Gid)
	}
	return -1, -1
}

// CheckWritable returns an error unless this process may create files in dir. It writes nothing.
func CheckWritable(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }
