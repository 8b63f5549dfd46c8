package durable

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

var (
	syncDir      = portable.SyncDir // tests override it to simulate a network share
	warnUnsynced atomic.Pointer[func(dir string)]
)

// AllowUnsyncedDirs lets this process write to file systems that cannot flush a directory, such as some network
// shares. SyncDir then calls warn, possibly concurrently, instead of failing. It still fails in and below a directory
// with a lock or a claim, such as a data directory or an outbox. Services must not call AllowUnsyncedDirs.
func AllowUnsyncedDirs(warn func(dir string)) { warnUnsynced.Store(&warn) }

// SyncDir makes the entries of a directory durable: creations, renames and removals that happened before the call.
// See [AllowUnsyncedDirs] for the only exception.
func SyncDir(dir string) error {
	err := syncDir(dir)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("sync directory %s: %w", dir, err)
	if !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if warn := warnUnsynced.Load(); warn != nil && !inDataDir(dir) {
		(*warn)(dir)
		return nil
	}
	return remedy.With(err, "keep this data on a local disk; this file system cannot flush a directory")
}

// inDataDir reports whether dir or a directory above it has a lock or a claim. It also reports true if the path cannot
// be resolved.
func inDataDir(dir string) bool {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return true
	}
	resolved, err := filepath.EvalSymlinks(dir)
	return err != nil || belowMarker(dir) || belowMarker(resolved)
}

func belowMarker(dir string) bool {
	for _, name := range []string{LockName, ClaimName} {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && !info.IsDir() {
			return true
		}
	}
	parent := filepath.Dir(dir)
	return parent != dir && belowMarker(parent)
}
