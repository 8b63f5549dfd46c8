package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// What could not be written after long work is refused before it.
func TestOutputsAreCheckedFirst(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"old", "input"} {
		if err := os.WriteFile(at(name), []byte(name), 0o640); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(at("old"), at("link")); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		outputs []string
		says    string
	}{
		"new and old":         {[]string{at("new"), at("old"), "", "-", "/dev/null"}, ""},
		"a directory":         {[]string{dir}, "is a directory"},
		"no directory":        {[]string{at("none/new")}, "nothing was done"},
		"below a file":        {[]string{at("old/new")}, "nothing was done"},
		"the input":           {[]string{at("input")}, "choose a different file"},
		"two into one":        {[]string{at("new"), at("new")}, "choose a different file"},
		"two by another name": {[]string{at("old"), at("link")}, "choose a different file"},
	} {
		err := base.CheckOutputs(c.outputs, at("input"))
		if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %q", name, err, c.says)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 3 {
		t.Errorf("the check left %v (%v)", left, err)
	}
	if err := base.WriteWhole(at("link"), []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(at("old"))
	info, errInfo := os.Stat(at("old"))
	if err != nil || errInfo != nil || string(text) != "content" || info.Mode().Perm() != 0o640 {
		t.Errorf("through a link: %q with mode %v (%v, %v)", text, info.Mode(), err, errInfo)
	}
	for _, args := range [][]string{{"audit", "--state", dir}, {"account", "--state", dir}, {"events", "--state", dir},
		{"canary", "list", "--state", dir},
		{"completeness", "prove", "m", "--from", "1", "--until", "2", "--out", dir},
		{"module", "test", "speed", "--out",
			dir}} {
		if args[0] != "module" {
			args = append(args, "--trust", "../../../core/testdata/receipts/trust.bundle", "--server", closedAddress(t), "--spki",
				strings.Repeat("00", 32))
		}
		if code, _, stderr := lacre(args...); code != base.ExitUsage || !strings.Contains(stderr, "is a directory") {
			t.Errorf("%q: exit code %d\n%s", args, code, stderr)
		}
	}
}
