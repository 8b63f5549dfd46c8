package importer

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/internal/portable"
)

// Root can read both folders, so only other users see the difference between them.
func TestWalkReportsUnreadableFoldersExceptLostAndFound(t *testing.T) {
	disk := t.TempDir()
	for _, name := range []string{portable.LostAndFound, "locked"} {
		if err := os.Mkdir(filepath.Join(disk, name), 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(disk, "records.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	want := []string{"records.txt"}
	if _, err := os.ReadDir(filepath.Join(disk, "locked")); err != nil {
		want = []string{"locked", "records.txt"}
	}

	var got []string
	err := walk(disk, nil, func(path string, _ error) error {
		got = append(got, filepath.Base(path))
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("walk visited %q, %v; want %q", got, err, want)
	}
}
