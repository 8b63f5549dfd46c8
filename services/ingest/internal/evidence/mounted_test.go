package evidence_test

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/platform/mounted"
	"github.com/lacre-metrology/lacre/services/ingest/internal/evidence"
)

func TestAnEmptyMountPointIsNotWritten(t *testing.T) {
	for _, below := range []string{"", "evidence"} {
		root := t.TempDir()
		mountPoint, disk := filepath.Join(root, "mnt"), filepath.Join(root, "disk")
		note := mounted.Beside(filepath.Join(root, "signing.pem"))
		open := func(location string) (*evidence.Store, error) {
			return evidence.OpenMounted(t.Context(), location, note, digest.Zero, slog.New(slog.DiscardHandler))
		}
		location := filepath.Join(mountPoint, below)
		running, err := open(location)
		if err != nil {
			t.Fatal(err)
		}
		sealed, piece, _ := seal(t, []byte("a picture"))
		put := func() error { return running.Put(t.Context(), piece, int64(len(sealed)), bytes.NewReader(sealed)) }
		if err := put(); err != nil {
			t.Fatal(err)
		}

		if err := errors.Join(os.Rename(mountPoint, disk), os.Mkdir(mountPoint, 0o700)); err != nil {
			t.Fatal(err)
		}
		_, started := open(location)
		_, has := running.Has(t.Context(), piece)
		for name, err := range map[string]error{"start": started, "put": put(), "erase": running.Erase(t.Context(), piece)} {
			if !errors.Is(err, mounted.ErrAbsent) {
				t.Errorf("%s without the disk: %v", name, err)
			}
		}
		if has == nil {
			t.Error("a piece on the unmounted disk is reported as absent")
		}
		if err := os.Remove(mountPoint); err != nil {
			t.Fatalf("the mount point is not empty: %v", err)
		}

		if err := os.Rename(disk, mountPoint); err != nil {
			t.Fatal(err)
		}
		if err := running.Judge(t.Context(), piece); err != nil {
			t.Errorf("with the disk mounted again: %v", err)
		}
		if err := errors.Join(os.RemoveAll(mountPoint), os.Remove(string(note))); err != nil {
			t.Fatal(err)
		}
		for _, empty := range []string{location, filepath.Join(root, "another")} {
			if _, err := open(empty); err != nil {
				t.Errorf("the operator chose an empty store: %v", err)
			}
		}
	}
}
