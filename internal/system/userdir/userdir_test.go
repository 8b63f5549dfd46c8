package userdir

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func TestListingsOmitOnlyWhatMacOSAdds(t *testing.T) {
	dir := t.TempDir()
	files := fstest.MapFS{}
	for _, name := range []string{"keys/a.pem", "keys/._a.pem", "keys/.b.pem", "._keys", ".DS_Store", ".Trashes/501/a",
		".hidden"} {
		files[name] = &fstest.MapFile{}
	}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}

	if got, want := Glob(dir, "keys/*.pem"), []string{"keys/.b.pem", "keys/a.pem"}; !slices.Equal(got, want) {
		t.Errorf("Glob returned %q, want %q", got, want)
	}
	entries, err := ReadDir(dir)
	var got []string
	for _, entry := range entries {
		got = append(got, entry.Name())
	}
	if want := []string{".hidden", "keys"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("ReadDir returned %q, %v; want %q", got, err, want)
	}
}
