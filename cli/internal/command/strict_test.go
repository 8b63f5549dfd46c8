package command

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// strictCommands give a verdict, a sum, a bill or a notice, or sign real samples. They call base.App.Judge, or have
// their own codes for samples that are not delivered.
var strictCommands = []string{
	"audit", "bundle show", "bundle verify", "canary send", "meter bill", "meter heartbeat", "meter send", "module run",
	"notice", "ocmf verify", "receipt report", "receipt show", "receipt verify",
}

// judgingCommands do the same only with --strict, because their success does not suggest that a value may be used.
var judgingCommands = []string{
	"affected", "audit report", "bundle list", "meter measurements", "meter simulate", "ocmf import", "receipt get",
	"receipt list", "receipt renew",
}

// plainCommands show no measured value and no sum of such values. Their purpose is not a verdict on a check.
var plainCommands = []string{
	"account list", "approval doubt", "approval draft", "approval export", "approval list", "approval show",
	"approval status",
	"attack list", "attack show", "bench", "bench age", "bench audit", "bench endorsers", "bench feed",
	"bench grid", "bench overload", "bench plan", "bench table", "bundle get", "canary prepare",
	"certificate issue", "certificate list", "certificate new-ca", "certificate show", "config example",
	"config list", "config show", "counterproof", "daily list", "daily outliers", "daily write", "dev", "dev kill",
	"dev node", "dev start", "events", "events list", "evidence erase", "evidence get", "evidence key",
	"evidence put", "evidence reader", "init", "key backup", "key new", "key show", "key uses", "ledger backup",
	"ledger info", "ledger join", "ledger restore", "man", "meter batch", "meter challenge", "meter correct",
	"meter doubt", "meter enrol", "meter history", "meter keygen", "meter list", "meter outbox", "meter parameters",
	"meter register", "meter rollover", "meter show", "meter status", "module export", "module get",
	"module install", "module list", "module lower", "module new", "module show", "network assemble",
	"network backup", "network change draft", "network change show",
	"network draft", "network expire draft", "network expire list", "network learn", "network list",
	"network restore", "network show", "network sign", "network sync", "network wait", "node list", "node new",
	"node register", "node renew-tls", "node revoke", "node show", "ocmf key", "ocmf simulate", "ocmf stations",
	"office", "receipt code", "recovery apply", "recovery draft", "recovery lock", "responsibility claim",
	"responsibility list", "responsibility show", "responsibility surveillance", "responsibility transfer",
	"statement merge", "statement pending", "statement redraft", "statement show", "statement sign",
	"statement submit", "table consider", "table draft", "table list", "table show", "trust replace", "trust show",
	"trust update", "version", "witness feed", "witness key", "witness list",
}

// actions returns the commands below c that do more than print help, by their path without "lacre".
func actions(c *cobra.Command) map[string]*cobra.Command {
	found := map[string]*cobra.Command{}
	for _, child := range c.Commands() {
		isGroup := child.HasSubCommands() && child.Flags().Lookup("json") == nil && child.Example == ""
		if child.Runnable() && !isGroup {
			found[strings.TrimPrefix(child.CommandPath(), "lacre ")] = child
		}
		maps.Copy(found, actions(child))
	}
	return found
}

func TestEveryCommandHasDecidedOnStrict(t *testing.T) {
	commands := actions(Tree())
	decided := slices.Concat(strictCommands, judgingCommands, verdictCommands, plainCommands)
	for i, path := range decided {
		if commands[path] == nil || slices.Contains(decided[:i], path) {
			t.Errorf("%q is not a command, or is listed twice", path)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(commands)) {
		if !slices.Contains(decided, path) {
			t.Errorf("%q has not decided on --strict: add it to one of the lists above", path)
		}
		hasFlag := !commands[path].Flags().Lookup("strict").Hidden
		if want := !slices.Contains(plainCommands, path); hasFlag != want && slices.Contains(decided, path) {
			t.Errorf("%q offers --strict: %t, want %t; see base.App.StrictFlag", path, hasFlag, want)
		}
	}
}

// The variable sets the flag of every command that offers it, and no other command reads it.
func TestStrictVariable(t *testing.T) {
	app := new(base.App)
	for path, c := range actions(newRoot(app)) {
		offered := !slices.Contains(plainCommands, path)
		byDefault := slices.Contains(strictCommands, path)
		for value, want := range map[string]bool{"": byDefault, "0": false, "false": false, "1": true, "true": true} {
			app.Strict = false
			t.Setenv(base.StrictVariable, value)
			if err := app.ApplyEnvironment(c); err != nil || app.Strict != (want && offered) {
				t.Errorf("%s with %q: strict is %t: %v", path, value, app.Strict, err)
			}
		}
		t.Setenv(base.StrictVariable, "yes")
		err := app.ApplyEnvironment(c)
		if (err != nil) != offered || offered && err.Error() != `LACRE_STRICT is "yes"; want 1 or 0` {
			t.Errorf("%s with a bad value: %v", path, err)
		}
	}
}

func TestStrictExitCodesOfFiles(t *testing.T) {
	const data = "../../../audit/receiptpage/testdata/"
	content, err := os.ReadFile(data + "plain.bundle")
	if err != nil {
		t.Fatal(err)
	}
	alone := write(t, filepath.Join(t.TempDir(), "alone"), content)
	for _, test := range []struct {
		file string
		want int
	}{
		{data + "plain.bundle", 0},
		{data + "plain.bundle.standing", 0}, // it has no raw vector, so nothing could be recomputed
		{alone, 2},
		{data + "refused.bundle", 1},
		{data + "late.bundle", 1},
		{data + "canary.bundle", 1},
		{data + "doubted.bundle", 1},
		{data + "corrected.bundle", 1},
	} {
		for _, command := range []string{"receipt verify", "receipt report"} {
			exits := func(want int, flags ...string) {
				t.Helper()
				args := slices.Concat(strings.Fields(command), []string{test.file, "--trust", data + "trust"}, flags)
				if code, _, stderr := lacre(args...); code != want {
					t.Errorf("%s: exit code %d, want %d: %s", args, code, want, stderr)
				}
			}
			t.Setenv(base.StrictVariable, "")
			exits(test.want)
			exits(0, "--strict=false")
			t.Setenv(base.StrictVariable, "0")
			exits(0)
			exits(test.want, "--strict")
		}
	}
}
