package storage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// copyTo is a backup in a directory, file by file.
func copyTo(t *testing.T, s *Store, dir string, have Held) Copied {
	t.Helper()
	copied, err := s.Backup(t.Context(), have, func(name string, size int64, content func(io.Writer) error) error {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		file, err := os.Create(path)
		if err != nil {
			return err
		}
		if err := content(file); err != nil {
			return err
		}
		info, err := file.Stat()
		if err == nil && info.Size() != size {
			err = fmt.Errorf("%s has %d bytes, %d were announced", name, info.Size(), size)
		}
		if err != nil {
			return err
		}
		return file.Close()
	})
	must(t, err)
	return copied
}

// A copy of any transaction, odd or even, is a store that goes on: it opens after
// each commit upon it.
func TestBackupGoesOn(t *testing.T) {
	s := mustOpen(t, t.TempDir(), Options{SegmentBytes: 4 << 10})
	m := newMaker(t, 70)
	for round := range 4 {
		must(t, s.Commit(m.batch(m.block(3, 300, 500))))
		dir := t.TempDir()
		copied := copyTo(t, s, dir, Held{})
		if copied.Blocks != uint64(round+1) || copied.AppliedIndex != s.AppliedIndex() {
			t.Errorf("copied is %+v", copied)
		}
		c := mustOpen(t, dir, Options{})
		must(t, c.ForgetApplied())
		must(t, c.Close())
		for range 3 {
			c = mustOpen(t, dir, Options{})
			if c.AppliedIndex() != 0 || c.Lock() != s.Lock() {
				t.Errorf("applied index %d, lock %+v", c.AppliedIndex(), c.Lock())
			}
			report, err := c.Verify(t.Context(), nil)
			if err != nil || report.Err() != nil || report.Blocks != copied.Blocks {
				t.Errorf("round %d: %v, %v", round, err, report.Err())
			}
			must(t, c.RefreshCosignature(c.Lock(), c.Cosignature()))
			must(t, c.Close())
		}
	}
}

func TestBackupNames(t *testing.T) {
	for name, want := range map[string]uint32{"store.db": 0, "segments/0000000007.seg": 7, "segments/0000000008.rec": 8,
		"segments/4294967295.raw": 4294967295} {
		if got, ok := IsBackupName(name); !ok || got != want {
			t.Errorf("%q: %d %v", name, got, ok)
		}
	}
	for _, name := range []string{"", "LOCK", "../store.db", "segments/7.seg", "segments/0000000007.seg/x",
		"segments/../0000000007.seg", "segments/00000000007.seg", "segments/0000000000.rec", "segments/0000000007.zst",
		"segments/x/0000000007.rec", "segments/4294967296.raw"} {
		if got, ok := IsBackupName(name); ok {
			t.Errorf("%q is taken for segment %d", name, got)
		}
	}
}

// grow commits until store.db is larger than so many bytes.
func grow(t *testing.T, s *Store, m *maker, size int64) {
	t.Helper()
	for path := filepath.Join(s.dir, dbName); ; {
		info, err := os.Stat(path)
		must(t, err)
		if info.Size() > size {
			return
		}
		must(t, s.Commit(m.batch(m.block(500, 30, 1))))
	}
}

// Whoever reads a backup stalls, and commits go on meanwhile, also when the file
// outgrows its map: then bbolt waits for every read transaction. What is given is the
// state from before.
func TestCommitsGoOnWhileABackupIsHeldOpen(t *testing.T) {
	s := mustOpen(t, t.TempDir(), Options{MapBytes: 32 << 10})
	m := newMaker(t, 71)
	must(t, s.Commit(m.batch(m.block(3, 300, 500))))
	dir := t.TempDir()
	copied, err := s.Backup(t.Context(), Held{}, func(name string, size int64, content func(io.Writer) error) error {
		if name == dbName {
			grow(t, s, m, 4*size+1<<20) // far beyond the map, which the next size of bbolt's ends
		}
		path := filepath.Join(dir, filepath.FromSlash(name))
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		file, err := os.Create(path)
		must(t, err)
		must(t, content(file))
		return file.Close()
	})
	must(t, err)
	c := mustOpen(t, dir, Options{})
	report, err := c.Verify(t.Context(), nil)
	if err != nil || report.Err() != nil || report.Blocks != 1 || copied.Blocks != 1 {
		t.Errorf("%d blocks were copied, %+v: %v", copied.Blocks, report, err)
	}
	if left, err := filepath.Glob(filepath.Join(s.dir, "backup-*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// background reports a failed wait outside the test's goroutine, where Fatalf must not be called.
type background struct{ t *testing.T }

func (b background) Fatalf(format string, args ...any) { b.t.Errorf(format, args...) }

// A copy for which a commit waits gives way, and the commit is made.
func TestACopyGivesWayToACommit(t *testing.T) {
	s := mustOpen(t, t.TempDir(), Options{MapBytes: 32 << 10, CopyPatience: 1})
	m := newMaker(t, 72)
	must(t, s.Commit(m.batch(m.block(3, 300, 500))))
	copying, begun, ended := new(dbCopying), make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- s.reading(copying, func(*bbolt.Tx) error {
			close(begun)
			c := dbCopy{ctx: t.Context(), copying: copying}
			testwait.Until(background{t}, "a commit waits for the copy", func() error {
				return testwait.Want(copying.waited.Load(), "no commit has marked the open copy as waited for")
			})
			_, err := c.Write(nil)
			return err
		})
	}()
	<-begun
	grow(t, s, m, 1<<20)
	if err := <-ended; !errors.Is(err, errCopyInterrupted) {
		t.Errorf("the copy ended with %v", err)
	}
	if copied := copyTo(t, s, t.TempDir(), Held{}); copied.Blocks != s.tip.blocks {
		t.Errorf("%d blocks were copied afterwards, want %d", copied.Blocks, s.tip.blocks)
	}
}
