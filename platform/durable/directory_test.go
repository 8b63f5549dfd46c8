package durable

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

func TestDirectoryThatCannotBeFlushed(t *testing.T) {
	for _, c := range []struct {
		name, fileAbove string
		allowed         bool
		failure, want   error
	}{
		{"a share", "notes", true, syscall.EINVAL, nil},
		{"another share", "notes", true, syscall.ENOTSUP, nil},
		{"a failing disk", "notes", true, syscall.EIO, syscall.EIO},
		{"a service", "notes", false, syscall.EINVAL, syscall.EINVAL},
		{"an outbox", LockName, true, syscall.EINVAL, syscall.EINVAL},
		{"a data directory", ClaimName, true, syscall.ENOTSUP, syscall.ENOTSUP},
	} {
		t.Run(c.name, func(t *testing.T) {
			above := t.TempDir()
			dir := filepath.Join(above, "below")
			err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(above, c.fileAbove), nil, 0o600))
			if err != nil {
				t.Fatal(err)
			}
			syncDir = func(string) error { return c.failure }
			t.Cleanup(func() {
				syncDir = portable.SyncDir
				warnUnsynced.Store(nil)
			})
			warnings := 0
			if c.allowed {
				AllowUnsyncedDirs(func(string) { warnings++ })
			}
			path := filepath.Join(dir, "file")
			results := []error{CreateFile(path, nil, 0o600), WriteFile(path, nil, 0o600), ReplaceFile(path, nil)}
			for i, err := range results {
				if !errors.Is(err, c.want) {
					t.Errorf("write %d: %v, want %v", i, err, c.want)
				}
			}
			if (warnings == len(results)) != (c.want == nil) {
				t.Errorf("%d warnings", warnings)
			}
		})
	}
}
