package portable

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

// TryLock takes an exclusive lock on file without waiting.
func TryLock(file *os.File) error { return lock(file, windows.LOCKFILE_EXCLUSIVE_LOCK) }

// TryLockShared takes a shared lock on file without waiting.
func TryLockShared(file *os.File) error { return lock(file, 0) }

// lock locks one byte far beyond the end of file, because other processes cannot read a locked range.
func lock(file *os.File, kind uint32) error {
	position := &windows.Overlapped{OffsetHigh: math.MaxInt32}
	err := windows.LockFileEx(windows.Handle(file.Fd()), kind|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, position)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// SyncDir flushes a directory. It does nothing on a file system that cannot, such as some network shares.
func SyncDir(dir string) error {
	// A flush needs the right to add either files or subdirectories.
	handle, err := open(dir, windows.FILE_WRITE_DATA)
	if errors.Is(err, fs.ErrPermission) {
		handle, err = open(dir, windows.FILE_APPEND_DATA)
	}
	if err != nil {
		return err
	}
	err = handle.Sync()
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, windows.ERROR_INVALID_FUNCTION) {
		err = nil
	}
	return errors.Join(err, handle.Close())
}

// open opens an existing file or directory with the given access rights.
func open(path string, access uint32) (*os.File, error) {
	return createFile(path, access, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS)
}

func createFile(path string, access uint32, security *windows.SecurityAttributes,
	disposition, flags uint32) (*os.File, error) {
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	handle, err := windows.CreateFile(name, access, share, security, disposition, flags, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}

// Rename is like os.Rename but waits briefly while either file is in use.
func Rename(from, to string) error { return move(from, to, windows.MOVEFILE_REPLACE_EXISTING) }

// RenameFile is like Rename for a file that is not a directory.
func RenameFile(from, to string) error { return Rename(from, to) }

// LinkOrMove moves the file, because FAT and many network shares have no hard links.
func LinkOrMove(from, to string) error { return move(from, to, 0) }

func move(from, to string, flags uint32) error {
	source, sourceErr := windows.UTF16PtrFromString(from)
	target, targetErr := windows.UTF16PtrFromString(to)
	err := errors.Join(sourceErr, targetErr)
	if err == nil {
		err = retry(func() error { return windows.MoveFileEx(source, target, flags|windows.MOVEFILE_WRITE_THROUGH) })
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

// Remove is like os.Remove but waits briefly while the file is in use.
func Remove(path string) error {
	return retry(func() error { return os.Remove(path) })
}

// CreateScratch creates a file that keeps its name until it is closed, and inherits its folder's permissions.
func CreateScratch(path string) (*os.File, error) {
	const access = windows.GENERIC_READ | windows.GENERIC_WRITE
	return createFile(path, access, nil, windows.CREATE_NEW, windows.FILE_FLAG_DELETE_ON_CLOSE)
}

// ReadFile is like os.ReadFile but waits briefly while the file is being renamed or removed.
func ReadFile(path string) (content []byte, err error) {
	err = retry(func() error {
		content, err = os.ReadFile(path)
		return err
	})
	return content, err
}

// retry repeats operation for about two seconds while it fails because a file is in use. Windows cannot rename,
// replace or remove a file that a reader has open, and virus scanners open every new file.
func retry(operation func() error) error {
	for delay := time.Millisecond; ; delay += delay / 4 {
		err := operation()
		inUse := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
		if !inUse || delay > time.Second/2 {
			return err
		}
		time.Sleep(delay) //nolint:forbidigo // Windows has no event for the closing of another process's file.
	}
}

// Stat returns the status of the file at path.
func Stat(path string) (Status, error) {
	file, err := open(path, windows.FILE_READ_ATTRIBUTES)
	if err != nil {
		return Status{}, err
	}
	status, err := StatFile(file)
	return status, errors.Join(err, file.Close())
}

// StatFile returns the status of an open file.
func StatFile(file *os.File) (Status, error) {
	handle := windows.Handle(file.Fd())
	var info windows.ByHandleFileInformation
	if err := windows.GetFileInformationByHandle(handle, &info); err != nil {
		return Status{}, err
	}
	var basic struct { // FILE_BASIC_INFO
		_       [3]int64
		changed windows.Filetime
		_       [2]uint32
	}
	buffer := (*byte)(unsafe.Pointer(&basic)) //nolint:gosec // the call takes an untyped buffer.
	err := windows.GetFileInformationByHandleEx(handle, windows.FileBasicInfo, buffer, uint32(unsafe.Sizeof(basic)))
	if err != nil {
		return Status{}, err
	}
	if basic.changed == (windows.Filetime{}) { // FAT does not record this time
		basic.changed = info.LastWriteTime
	}
	return Status{
		Device:           uint64(info.VolumeSerialNumber),
		Inode:            uint64(info.FileIndexHigh)<<32 | uint64(info.FileIndexLow),
		SizeBytes:        int64(info.FileSizeHigh)<<32 | int64(info.FileSizeLow),
		ModifiedUnixNano: info.LastWriteTime.Nanoseconds(),
		ChangedUnixNano:  basic.changed.Nanoseconds(),
	}, nil
}

// Space returns the free and total bytes of a directory's volume, within the user's quota.
func Space(dir string) (freeBytes, totalBytes uint64, err error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, 0, err
	}
	err = windows.GetDiskFreeSpaceEx(name, &freeBytes, &totalBytes, nil)
	return freeBytes, totalBytes, err
}
