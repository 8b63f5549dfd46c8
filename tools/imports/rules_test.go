package main

import (
	"os"
	"strings"
	"testing"
)

// layout returns the project's layers.
func layout(t *testing.T) layers {
	t.Helper()
	text, err := os.ReadFile("../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	all, err := parseLayers(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestATableMustListLayersFromTheBottom(t *testing.T) {
	for table, want := range map[string]string{
		"| `a` | x | `b` |\n| `b` | x | nothing |\n": "not a lower layer",
		"| `a` | x | all below except `c` |\n":       "not a lower layer",
		"| `internal` | x | nothing |\n":             "must list each subject",
		"| `internal/text/table` | x | nothing |\n":  "must list each subject",
		"": "no table",
	} {
		if _, err := parseLayers("\n## Layout\n" + table); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", table, err, want)
		}
	}
}

func TestOnlyTheTrialCommandsImportTheTestbed(t *testing.T) {
	for from, allowed := range map[string]bool{
		"cli/internal/try": true, "cli/internal/base": false, "cli/internal/command": false, "operate/doctor": false,
	} {
		faults := layout(t).check([]listed{{ImportPath: prefix + from, Imports: []string{prefix + "testbed/devnet"}}})
		if (len(faults) == 0) != allowed {
			t.Errorf("%s: %v", from, faults)
		}
	}
}

func TestRules(t *testing.T) {
	for name, c := range map[string]struct {
		from, imports string
		want          string // part of the fault; "" for none
	}{
		"down":                   {"cli/internal/command", "core/state", ""},
		"up":                     {"core/state", "cli/internal/command", "core may import only"},
		"within a folder":        {"core/state", "core/record", ""},
		"from elsewhere":         {"core/state", "../google.golang.org/protobuf", ""},
		"a folder's own row":     {"core/vector", "algorithms/abi", ""},
		"beside that row":        {"core/vector", "algorithms/speed", "core may import only"},
		"a service from outside": {"cli/internal/command", "services/ledger", ""},
		"one service":            {"services/ledger/internal/api", "services/ledger", ""},
		"another service":        {"services/ledger/internal/api", "services/compute", "services/ledger may import only"},
		"a reader and a node":    {"services/public", "services/ledger", "services/public may import only"},
		"a helper":               {"internal/reading/blocks", "platform/durable", "internal/reading may import only"},
		"within a subject":       {"internal/notified/drafting", "internal/notified/labtest", ""},
		"a higher subject":       {"internal/network/foldersync", "internal/notified/drafting", "may import only"},
		"a subject from below":   {"client", "internal/notified/drafting", "client may import only"},
		"a subject and testbed":  {"internal/intake/importer", "testbed/devnet", "internal/intake may import only"},
		"a new subject":          {"internal/other/one", "core", "not decided"},
		"the commands":           {"testbed/demo", "cli/internal/base", "testbed may import only"},
		"a higher layer":         {"sandbox/fuel", "audit", "sandbox may import only"},
		"a test's network":       {"operate/doctor", "testbed/devnet", ""},
		"a folder without a row": {"elsewhere/one", "core", "not decided"},
	} {
		t.Run(name, func(t *testing.T) {
			p := listed{ImportPath: prefix + c.from, TestImports: []string{strings.TrimPrefix(prefix+c.imports, prefix+"../")}}
			got := strings.Join(layout(t).check([]listed{p}), "\n")
			if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("found %q, want %q", got, c.want)
			}
		})
	}
}

func TestCoreReachesNoNetwork(t *testing.T) {
	for dependency, impure := range map[string]bool{
		"net/http": true, "google.golang.org/grpc/codes": true, "google.golang.org/grpcx": false, "crypto/sha256": false,
	} {
		for _, from := range []string{"core/state", "platform/identity"} {
			faults := layout(t).check([]listed{{ImportPath: prefix + from, Deps: []string{dependency}}})
			if want := impure && from == "core/state"; (len(faults) > 0) != want {
				t.Errorf("%s reaches %s: %v", from, dependency, faults)
			}
		}
	}
}

func TestLibrariesUseNoCommandLine(t *testing.T) {
	for dependency, allowed := range map[string]bool{
		prefix + "cli/internal/base": false,
		"github.com/spf13/cobra":     false,
		"github.com/spf13/pflag":     false,
		prefix + "core/state":        true,
	} {
		paths := []string{dependency}
		for how, library := range map[string]listed{
			"indirectly":          {Deps: paths},
			"in a test":           {TestImports: paths},
			"in an external test": {XTestImports: paths},
		} {
			for _, dir := range []string{"internal/text/table", "internal/network/foldersync"} {
				library.ImportPath = prefix + dir
				if faults := layout(t).check([]listed{library}); (len(faults) == 0) != allowed {
					t.Errorf("%s uses %s %s: got %v, want allowed = %t", dir, dependency, how, faults, allowed)
				}
			}
		}
	}
}
