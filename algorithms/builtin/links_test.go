package builtin

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testshort"
)

func TestServicesLinkNoSimulatorAndNoTypeTest(t *testing.T) {
	testshort.StartsProcesses(t)
	testCode := regexp.MustCompile(`(?m)^.*/algorithms/(.*/)?(sim2?|campaign|driver)$`)
	for _, programs := range []struct{ environment, packages string }{
		{"", "./services/.../cmd/..."},
		{"GOOS=js GOARCH=wasm", "./services/public/page/verifier ./services/public/page/charging"},
		{"GOOS=js GOARCH=wasm", "./services/public/page/bill"},
	} {
		list := exec.CommandContext(t.Context(), "go", strings.Fields("list -deps "+programs.packages)...)
		list.Dir, list.Env = "../..", append(os.Environ(), strings.Fields(programs.environment)...)
		linked, err := list.CombinedOutput()
		if err != nil || !strings.Contains(string(linked), "/algorithms/builtin\n") {
			t.Fatalf("%s: want a list with this package, got %v:\n%s", list, err, linked)
		}
		if found := testCode.FindAllString(string(linked), -1); found != nil {
			t.Errorf("%s link %v", programs.packages, found)
		}
	}
}
