package durable

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

// LockName is the file inside a data directory that carries its lock.
const LockName = "LOCK"

// Lock is a process's exclusive lock on a data directory. The kernel releases it when the process ends for any
// reason, so a crash never leaves a directory that must be unlocked by hand.
type Lock struct {
	file *os.File // stays open until Unlock
}

// LockedError reports that another process holds the directory's lock.
type LockedError struct {
	Dir    string // the directory that the caller tried to lock
	Holder string // the holder's own description, such as "lacre dev (pid 4711)"; "unknown" if it wrote none
}

// Error names the directory and its holder.
func (e *LockedError) Error() string {
	return fmt.Sprintf("data directory %s is in use by %s", e.Dir, e.Holder)
}

// LockDir takes the exclusive lock on dir, which must exist, without waiting. holder describes this process in the
// error that later callers get, such as "ledger replica r1"; LockDir adds the process id. The error is a *LockedError
// if the directory is already locked, even by this process.
func LockDir(dir, holder string) (*Lock, error) {
	path := filepath.Join(dir, LockName)
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock directory: %w", err)
	}
	if err := portable.TryLock(file); err != nil {
		defer file.Close() //nolint:errcheck // nothing was written, and the lock error matters more.
		if errors.Is(err, portable.ErrLocked) {
			return nil, &LockedError{Dir: dir, Holder: readHolder(path)}
		}
		return nil, fmt.Errorf("lock directory %s: %w", dir, err)
	}
	// The text is used only in the error above. It need not be durable, and stale text is never relied on.
	err = file.Truncate(0)
	if err == nil {
		_, err = fmt.Fprintf(file, "%s (pid %d)\n", strings.TrimSpace(holder), os.Getpid())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock directory %s: %w", dir, err), file.Close())
	}
	return &Lock{file: file}, nil
}

// Unlock releases the directory. The LOCK file stays: removing it would let two processes lock two different files of
// that name.
func (l *Lock) Unlock() error {
	return l.file.Close()
}

func readHolder(path string) string {
	text, err := os.ReadFile(path)
	if holder := strings.TrimSpace(string(text)); err == nil && holder != "" {
		return holder
	}
	return "unknown"
}
