//go:build unix

package portable

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// TryLock takes an exclusive lock on file without waiting. It returns ErrLocked if the file is already locked.
func TryLock(file *os.File) error { return lock(file, unix.LOCK_EX) }

// TryLockShared is like TryLock but conflicts only with an exclusive lock.
func TryLockShared(file *os.File) error { return lock(file, unix.LOCK_SH) }

func lock(file *os.File, kind int) error {
	for {
		err := unix.Flock(int(file.Fd()), kind|unix.LOCK_NB)
		if errors.Is(err, unix.EWOULDBLOCK) {
			return ErrLocked
		}
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error {
	handle, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(handle.Sync(), handle.Close())
}

// Rename is os.Rename for files that another process or goroutine may be reading.
func Rename(from, to string) error { return os.Rename(from, to) }

// RenameFile is like Rename for a file that is not a directory. It saves the call that examines the target.
func RenameFile(from, to string) error {
	err := unix.Rename(from, to)
	for errors.Is(err, unix.EINTR) {
		err = unix.Rename(from, to)
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

// Remove is os.Remove for a file that another process or goroutine may be reading.
func Remove(path string) error { return os.Remove(path) }

// CreateScratch creates a file for reading and writing, which must not exist. The file disappears when it is closed or
// the process ends, even if the process is killed.
func CreateScratch(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// ReadFile is os.ReadFile for a file that another process or goroutine may be renaming.
func ReadFile(path string) ([]byte, error) { return os.ReadFile(path) }

// LinkOrMove atomically gives a file a new name, which must not exist. The old name may remain.
func LinkOrMove(from, to string) error { return os.Link(from, to) }

// Stat returns the status of the file at path, following symbolic links.
func Stat(path string) (Status, error) {
	var stat unix.Stat_t
	err := unix.Stat(path, &stat)
	return statusOf(&stat), err
}

// StatFile returns the status of an open file.
func StatFile(file *os.File) (Status, error) {
	var stat unix.Stat_t
	err := unix.Fstat(int(file.Fd()), &stat)
	return statusOf(&stat), err
}

func statusOf(stat *unix.Stat_t) Status {
	return Status{
		Device:           uint64(stat.Dev), //nolint:unconvert // its type depends on the system.
		Inode:            stat.Ino,
		SizeBytes:        stat.Size,
		ModifiedUnixNano: stat.Mtim.Nano(),
		ChangedUnixNano:  stat.Ctim.Nano(),
	}
}

// Space returns the bytes available to this process on a directory's file system, and the file system's total size.
func Space(dir string) (freeBytes, totalBytes uint64, err error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return 0, 0, err
	}
	size := uint64(stat.Bsize) // the type of Bsize differs between systems
	return stat.Bavail * size, stat.Blocks * size, nil
}
