package funcnames

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var (
	readModule = []byte("a module")
	readNames  = []string{"run", "", "line\nbreak"}
)

func encodeFor(t testing.TB, module []byte) string {
	t.Helper()
	content, err := Encode(module, readNames)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "m.wasm")
	if names, err := Read(path, readModule); names != nil || err != nil {
		t.Errorf("without a file: got %q, %v", names, err)
	}

	own := encodeFor(t, readModule)
	for _, c := range []struct{ name, content, wantErr string }{
		{"as written", own, ""},
		{"saved on Windows", "\ufeff" + strings.ReplaceAll(own, "\n", "\r\n"), ""},
		{"another build", encodeFor(t, []byte("another")), "another build"},
		{"no digest", `{"functions": ["run"]}`, "another build"},
		{"cut short", own[:len(own)/2], "not a file of function names"},
		{"too large", own + strings.Repeat(" ", maxFileBytes), "too large"},
	} {
		if err := os.WriteFile(Path(path), []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		names, err := Read(path, readModule)
		if c.wantErr == "" && (err != nil || !slices.Equal(names, readNames)) {
			t.Errorf("%s: got %q, %v", c.name, names, err)
		}
		if c.wantErr != "" && (names != nil || err == nil || !strings.Contains(err.Error(), c.wantErr)) {
			t.Errorf("%s: got %q, %v; want an error with %q", c.name, names, err, c.wantErr)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(encodeFor(f, readModule)))
	f.Add([]byte(`{"module_sha256": 1, "functions": [null]}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		names, err := decode(content, readModule)
		if err != nil {
			return
		}
		encoded, err := Encode(readModule, names)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := decode(encoded, readModule); err != nil || !slices.Equal(again, names) {
			t.Errorf("%q became %q, %v", names, again, err)
		}
		if _, err := decode(content, []byte("another")); err == nil {
			t.Error("the names were accepted for two modules")
		}
	})
}
