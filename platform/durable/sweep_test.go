package durable_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/lacre-metrology/lacre/platform/durable"
)

func TestSweepTakesNamesLiterally(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "[dir]")
	if err := os.CopyFS(dir, fstest.MapFS{"[a]": {}, ".[a].1.tmp": {}, ".a.1.tmp": {}}); err != nil {
		t.Fatal(err)
	}
	if err := durable.Sweep(filepath.Join(dir, "[a]")); err != nil {
		t.Fatal(err)
	}
	wantOnly(t, dir, ".a.1.tmp", "[a]")
}
