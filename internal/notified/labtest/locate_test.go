package labtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLocateFindsANameWithDecomposedAccents(t *testing.T) {
	folder := t.TempDir()
	decomposed := "vaza\u0303o.csv"
	path := filepath.Join(folder, decomposed)
	if err := os.WriteFile(path, []byte("1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	content := contentOf([]byte("1\n"))
	r := Report{Recordings: []Recording{{Run: Run{Name: "vaz\u00e3o.csv"}, Content: content}}}
	if found, err := r.Locate(t.Context(), nil, folder); err != nil || found[content] != path {
		t.Errorf("got %v, %v; want %s", found, err, path)
	}
}

func TestLocateIsBounded(t *testing.T) {
	r := Report{Recordings: make([]Recording, maxRecordings+1)}
	if _, err := r.Locate(t.Context(), nil, t.TempDir()); err == nil || !strings.Contains(err.Error(), "at most") {
		t.Errorf("too many recordings: got %v", err)
	}
	err := newSearch(nil).addReportFolder(t.Context(), "testdata", 1)
	if err == nil || !strings.Contains(err.Error(), "--recording") {
		t.Errorf("too many files: got %v", err)
	}
}
