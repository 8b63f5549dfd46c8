package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testneed"
)

func TestCheckTellsChangedFiles(t *testing.T) {
	folder := t.TempDir()
	files := map[string][]byte{program: []byte("program"), glue: []byte("glue")}
	if err := put(files, folder, true); err == nil {
		t.Error("missing files are taken for built ones")
	}
	if err := put(files, folder, false); err != nil {
		t.Fatal(err)
	}
	if err := put(files, folder, true); err != nil {
		t.Errorf("the files that were just written: %v", err)
	}
	for name := range files {
		changed := map[string][]byte{program: files[program], glue: files[glue]}
		changed[name] = []byte("of another source")
		if err := put(changed, folder, true); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s is of another source: %v", name, err)
		}
	}
}

// The committed script is the toolchain's, and nobody edited it.
func TestScriptIsTheToolchains(t *testing.T) {
	testneed.Toolchain(t, toolchain)
	want, err := goGlue()
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join("..", glue))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s is not that of %s: run `make page`", glue, toolchain)
	}
}
