package testneed

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pathWith returns a directory with links to the named programs of this machine.
func pathWith(t *testing.T, programs ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range programs {
		path, err := exec.LookPath(name)
		check(t, err)
		check(t, os.Symlink(path, filepath.Join(dir, name)))
	}
	return dir
}

// install adds a program that prints its version to dir.
func install(t *testing.T, dir, program, version string) {
	t.Helper()
	check(t, os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\necho '"+version+"'\n"), 0o700))
}

func wantMatch(t *testing.T, out []byte, pattern string) {
	t.Helper()
	if !regexp.MustCompile("(?s)" + pattern).Match(out) {
		t.Errorf("the output does not match %q:\n%s", pattern, out)
	}
}

// TestPackages runs itself in a child process, whose outcome is the subject of the test.
func TestPackages(t *testing.T) {
	if needs := os.Getenv("CHILD_NEEDS"); needs != "" {
		t.Chdir(t.TempDir())
		Packages(t, strings.Fields(needs)...)
		return
	}
	testshort.StartsProcesses(t)
	path := pathWith(t, "sh", "grep")
	install(t, path, "spin", "Spin Version 6.5.2")
	install(t, path, "openssl", "LibreSSL 3.3.6")
	for _, c := range []struct{ name, needs, require, want string }{
		{"installed", "spin", "1", "--- PASS"},
		{"missing", "swtpm spin sqlite3", "", "too old: swtpm sqlite3\n--- SKIP"},
		{"another program of that name", "openssl", "", "too old: openssl\n--- SKIP"},
		{"not on the PATH", "python3-cryptography", "", "too old: python3-cryptography\n--- SKIP"},
		{"required", "spin swtpm", "1", "too old: swtpm\n--- FAIL"},
		{"misspelt", "spinn", "", "spinn needs a row.*--- FAIL"},
		{"of another tier", "strace", "", "strace needs a row.*--- FAIL"},
	} {
		t.Run(c.name, func(t *testing.T) {
			skipped := filepath.Join(t.TempDir(), "skipped")
			want := "TestEarlier elsewhere\n"
			check(t, os.WriteFile(skipped, []byte(want), 0o600))
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^TestPackages$")
			child.Env = append(os.Environ(), "PATH="+path, "CHILD_NEEDS="+c.needs, "REQUIRE_PROGRAMS="+c.require,
				"LACRE_SKIPPED="+skipped)
			out, _ := child.CombinedOutput() // the output has the outcome
			wantMatch(t, out, c.want)

			if strings.HasSuffix(c.want, "SKIP") {
				want += "TestPackages " + packageDir + "\n"
			}
			got, err := os.ReadFile(skipped)
			check(t, err)
			if string(got) != want {
				t.Errorf("the list of skipped tests is %q, want %q", got, want)
			}
		})
	}
}

// skipRecorder records a skip instead of ending the test.
