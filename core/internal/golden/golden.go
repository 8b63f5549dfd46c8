// Package golden compares the code's output with the committed vectors in core/testdata, which another implementer
// can use.
//
// A difference fails the test. To regenerate the vectors after a deliberate format change, run the tests once with
// LACRE_GOLDEN=write. Review the diff, because every existing digest, signature and proof follows the old vectors.
package golden

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

// JSON compares value, as indented JSON, with the named file.
func JSON(t *testing.T, name string, value any) {
	t.Helper()
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(value); err != nil {
		t.Fatal(err)
	}
	Bytes(t, name, b.Bytes())
}

// Bytes compares the given bytes with the named file in core/testdata.
func Bytes(t *testing.T, name string, got []byte) {
	t.Helper()
	want := committed(t, filepath.Join("..", "testdata", name), got)
	if !bytes.Equal(got, want) {
		t.Errorf("%s differs from the committed vectors;\ngot:\n%s\nwant:\n%s", name, got, want)
	}
}

// Text compares text with a file in the testdata of the calling package, and reports the first line that differs.
func Text(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	got := bytes.SplitAfter([]byte(text), []byte("\n"))
	want := bytes.SplitAfter(committed(t, path, []byte(text)), []byte("\n"))
	for i := range min(len(got), len(want)) {
		if !bytes.Equal(got[i], want[i]) {
			t.Fatalf("%s:%d differs:\n got %q\nwant %q", path, i+1, got[i], want[i])
		}
	}
}

// committed returns a file's content. With LACRE_GOLDEN=write, it first replaces that content with got.
func committed(t *testing.T, path string, got []byte) []byte {
	t.Helper()
	if os.Getenv("LACRE_GOLDEN") == "write" {
		if err := os.WriteFile(path, got, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return want
}
