package base

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/notified/labtest"
)

func TestNoRecordingOfAFolderIsLeftOut(t *testing.T) {
	dir := t.TempDir()
	sound := filepath.Join(dir, "a.wav")
	text := filepath.Join(dir, "b.csv")
	for _, path := range []string{sound, text} {
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := ListRecordings([]string{dir}, ""); err == nil || !strings.Contains(err.Error(), "by name") {
		t.Errorf("got %v, want a refusal of the mixed folder", err)
	}
	if got, err := ListRecordings([]string{dir}, text); err != nil || !slices.Equal(got, []string{sound}) {
		t.Errorf("beside the reference table: got %q and %v, want the WAV file", got, err)
	}
}

func TestOnlyARerunReadsARecordingInAnOldCodePage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.csv")
	if err := os.WriteFile(path, []byte("Vaz\xe3o\n7\n3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	read := LabReader(io.Discard, false)
	setup := labtest.Setup{Reading: labtest.Reading{Scales: []float64{1}}}
	if _, err := read(path, &setup, 10_000); err == nil || !strings.Contains(err.Error(), "not in UTF-8") {
		t.Errorf("a new test: got %v, want a refusal of the encoding", err)
	}
	setup.Reading.Rerun = true
	if got, err := read(path, &setup, 10_000); err != nil || !slices.Equal(got[0], []int16{7, 3}) {
		t.Errorf("a rerun: got %v and %v", got, err)
	}
}
