package testneed

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

// runMake runs the project's Makefile with a PATH that has neither Go nor any optional program.
func runMake(t *testing.T, args ...string) ([]byte, error) {
	t.Helper()
	testshort.StartsProcesses(t)
	command := exec.CommandContext(t.Context(), "make", args...)
	command.Dir = "../../.."
	command.Env = []string{"PATH=" + pathWith(t, "getconf", "grep"), "TMPDIR=" + t.TempDir()}
	return command.CombinedOutput()
}

func TestSuitesNameMissingPackagesBeforeTheyStart(t *testing.T) {
	out, err := runMake(t, "build", "robustness", "histories")
	if err == nil {
		t.Error("make succeeded")
	}
	wantMatch(t, out, `^[^\n]*apt-get install gcc openssl spin strace[^\n]*\n$`)
}

func TestMakeTestEndsWithWhatToInstall(t *testing.T) {
	optional := strings.Join(runScript(t, "list", "test"), " ")
	advice := "apt-get install " + regexp.QuoteMeta(optional) + "\n"
	out, err := runMake(t, "--silent", "test", "RUN_TIER=true")
	if err != nil {
		t.Errorf("make failed although the tests passed: %v", err)
	}
	wantMatch(t, out, advice+"$")

	out, err = runMake(t, "--silent", "test", "RUN_TIER=false")
	if err == nil {
		t.Error("make succeeded although the tests failed")
	}
	wantMatch(t, out, advice)
}

func TestMakeUsesTheInstalledGo(t *testing.T) {
	out, err := runMake(t, "--silent", "env")
	check(t, err)
	wantMatch(t, out, "^export GOTOOLCHAIN=local ")
}

func TestMakefileNamesKnownTargetsAndPackages(t *testing.T) {
	makefile, err := os.ReadFile("../../../Makefile")
	check(t, err)
	suites, err := os.ReadFile("../../../tools/suites.mk")
	check(t, err)
	makefile = append(makefile, suites...)
	known := make(map[string]bool)
	for _, name := range runScript(t, "list", "test", "gate", "all") {
		known[name] = true
	}
	declarations := regexp.MustCompile(`(?m)^needs\.(\S+) [:+]= (.*)$`).FindAllStringSubmatch(string(makefile), -1)
	if len(declarations) == 0 {
		t.Fatal("the Makefile declares no needs")
	}
	for _, declaration := range declarations {
		target := declaration[1]
		if !strings.Contains(string(makefile), "\n"+target+":") {
			t.Errorf("needs.%s has no target", target)
		}
		for name := range strings.FieldsSeq(declaration[2]) {
			if !known[name] {
				t.Errorf("needs.%s names %s, which is not in packages.sh", target, name)
			}
		}
	}
}
