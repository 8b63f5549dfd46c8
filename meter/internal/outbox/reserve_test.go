package outbox

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestWriteBesideUsesOnlyTheSpareFilesThatReceiptsDoNotNeed(t *testing.T) {
	path := t.TempDir()
	dir, err := OpenDir(path)
	if err != nil {
		t.Fatal(err)
	}
	add(t, open(t, dir), 1)
	spares := func() int {
		names, err := filepath.Glob(filepath.Join(path, "reserve-*"))
		if err != nil {
			t.Fatal(err)
		}
		return len(names)
	}
	writeOnFullDisk := func() error {
		before := spares()
		return WriteBeside(path, func() error {
			if spares() == before {
				return syscall.ENOSPC
			}
			return nil
		})
	}

	if err := writeOnFullDisk(); !errors.Is(err, ErrFull) {
		t.Errorf("while the outbox is open: got %v, want ErrFull", err)
	}
	if err := dir.Close(); err != nil {
		t.Fatal(err)
	}
	for range len(spareNames) - int(forOther) {
		if err := writeOnFullDisk(); err != nil {
			t.Errorf("with %d spare files: %v", spares(), err)
		}
	}
	if err := writeOnFullDisk(); !errors.Is(err, ErrFull) || spares() != int(forOther) {
		t.Errorf("got %v and %d spare files, want ErrFull and %d", err, spares(), forOther)
	}
}

func TestWriteBesideCreatesNoOutbox(t *testing.T) {
	path := filepath.Join(t.TempDir(), "outbox")
	if err := WriteBeside(path, func() error { return syscall.ENOSPC }); !errors.Is(err, ErrFull) {
		t.Errorf("got %v, want ErrFull", err)
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the directory exists (%v)", err)
	}
}
