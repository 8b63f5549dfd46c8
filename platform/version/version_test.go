package version

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

const (
	someCommit   = "0123456789abcdef0123456789abcdef01234567"
	afterRelease = "# A comment.\n0.9.0 " + someCommit + "\n"
	atRelease    = afterRelease + "0.10.0 HEAD\n"
)

func builtInClone(commit, modified string) *debug.BuildInfo {
	return &debug.BuildInfo{
		Main:     debug.Module{Version: "v7.0.0"}, // from a stray tag
		Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: commit}, {Key: "vcs.modified", Value: modified}},
	}
}

func TestVersionOfAnInstalledProgram(t *testing.T) {
	for _, test := range []struct{ table, module, want string }{
		{atRelease, "v0.10.0", "0.10.0"},
		{atRelease, "v0.0.0-20260102030405-abcdef123456", "0.10.0"},
		{afterRelease, "v0.0.0-20260102030405-abcdef123456", "0.9.0+abcdef12"},
		{afterRelease, "(devel)", "0.9.0+devel"},
	} {
		got := describe(test.table, &debug.BuildInfo{Main: debug.Module{Version: test.module}})
		if got != test.want {
			t.Errorf("module version %s: got %s, want %s", test.module, got, test.want)
		}
	}
}

func TestMakeAndGoAgreeOnTheVersion(t *testing.T) {
	testshort.StartsProcesses(t)
	dir := t.TempDir()
	tableFile := filepath.Join(dir, "platform", "version", "releases.txt")
	writeFile(t, filepath.Join(dir, "tools", "release.sh"), readFile(t, "../../tools/release.sh"))
	commit := func() string {
		run(t, dir, "git", "add", ".")
		run(t, dir, "git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "test")
		return run(t, dir, "git", "rev-parse", "HEAD")
	}
	expect := func(info *debug.BuildInfo, want string) {
		t.Helper()
		if got := run(t, dir, "bash", "tools/release.sh", "version"); got != want {
			t.Errorf("the script prints %s, want %s", got, want)
		}
		if got := describe(readFile(t, tableFile), info); got != want {
			t.Errorf("describe returns %s, want %s", got, want)
		}
	}

	writeFile(t, tableFile, afterRelease)
	expect(&debug.BuildInfo{}, "0.9.0+devel")

	run(t, dir, "git", "init")
	head := commit()
	run(t, dir, "git", "tag", "v7.0.0")
	expect(builtInClone(head, "false"), "0.9.0+"+head[:8])

	writeFile(t, tableFile, atRelease)
	expect(builtInClone(head, "true"), "0.10.0+"+head[:8]+".dirty")

	head = commit()
	expect(builtInClone(head, "false"), "0.10.0")
}

func TestChangelogListsTheReleases(t *testing.T) {
	if !regexp.MustCompile(`^#.*\n([\d.]+ [0-9a-f]{40}\n)+([\d.]+ HEAD\n)?$`).MatchString(releases) {
		t.Fatalf("each release needs a version and a full hash, and only the last may have HEAD:\n%s", releases)
	}
	var want []string
	for _, release := range regexp.MustCompile(`(?m)^[\d.]+`).FindAllString(releases, -1) {
		want = append(want, "## "+release)
	}
	if !strings.HasSuffix(releases, thisCommit+"\n") {
		want = append(want, "## Unreleased")
	}
	slices.Reverse(want)

	got := regexp.MustCompile(`(?m)^## .*`).FindAllString(readFile(t, "../../CHANGELOG.md"), -1)
	if !slices.Equal(got, want) {
		t.Errorf("the changelog has the sections %q, want %q; see Releases in CONTRIBUTING.md", got, want)
	}
}

// run returns the output of a command, which sees none of the user's git settings.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, args...)
	command.Dir = dir
	command.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1"}
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return strings.TrimSpace(string(out))
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}
