package importer

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

// obeyModes makes file modes apply to the calling test, even if root runs it.
func obeyModes(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		return
	}
	const nobody = 65534
	runtime.LockOSThread() // the setting belongs to this thread, which ends with the test
	if err := unix.Setfsuid(nobody); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Setfsuid(0); err != nil {
			t.Error(err)
		}
	})
}

func TestWalkReportsUnreadableFoldersExceptLostAndFound(t *testing.T) {
	t.Chdir(t.TempDir()) // its parents may be private
	const disk = "."
	if err := os.Chmod(disk, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{portable.LostAndFound, "locked"} {
		if err := os.Mkdir(filepath.Join(disk, name), 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(disk, "records.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	obeyModes(t)

	want := []string{"locked", "records.txt"}
	var got []string
	err := walk(disk, nil, func(path string, _ error) error {
		got = append(got, filepath.Base(path))
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("walk visited %q, %v; want %q", got, err, want)
	}
}
