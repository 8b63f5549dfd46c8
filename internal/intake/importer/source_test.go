package importer

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

func TestWalkOmitsWhatMacOSAdds(t *testing.T) {
	dir := t.TempDir()
	files := fstest.MapFS{"records.txt": {}, "._records.txt": {}, ".Trashes/501/deleted.txt": {}}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}

	var got []string
	err := walk(dir, nil, func(path string, _ error) error {
		got = append(got, filepath.Base(path))
		return nil
	})
	if want := []string{"records.txt"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("walk visited %q, %v; want %q", got, err, want)
	}
}
