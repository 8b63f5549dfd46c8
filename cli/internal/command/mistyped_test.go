package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

func TestEveryCommandSuggestsItsFlags(t *testing.T) {
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		for _, child := range c.Commands() {
			visit(child)
		}
		var longest string
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && len(f.Name) > len(longest) {
				longest = f.Name
			}
		})
		if longest == "" {
			return
		}
		args := strings.Fields(c.CommandPath())[1:]
		args = append(args, "--"+longest+"x")
		code, _, stderr := lacre(args...)
		if want := fmt.Sprintf("%q", "--"+longest); code != base.ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%q exits with %d and does not suggest %s:\n%s", args, code, want, stderr)
		}
	}
	visit(Tree())
}

func TestMistypedCommandLines(t *testing.T) {
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"version --jsno", base.ExitUsage, `unknown flag: --jsno; did you mean "--json"?`},
		{"version -json", base.ExitUsage, `did you mean "--json"?`},
		{"version --colour", base.ExitUsage, "unknown flag: --colour\n"},
		{"meter shwo road --json", base.ExitUsage, `has no command "shwo"; did you mean "show"?`},
		{"audit reprot", base.ExitUsage, `has no command "reprot"; did you mean "report"?`},
		{"notaton", base.ExitUsage, `did you mean "notation"?`},
		{"help stauts", base.ExitOK, `warning: lacre has no command "stauts"; did you mean "status"?`},
		{"help meter shwo", base.ExitOK, `warning: lacre meter has no command "shwo"; did you mean "show"?`},
		{"help notaton", base.ExitOK, `did you mean "notation"?`},
		{"help verify", base.ExitOK, "\n  lacre receipt verify\n"},
		{"help meter suspend", base.ExitOK, `use "lacre meter status suspend METER"`},
	} {
		if code, _, stderr := lacre(strings.Fields(c.line)...); code != c.code || !strings.Contains(stderr, c.want) {
			t.Errorf("lacre %s exits with %d, want %d and %q:\n%s", c.line, code, c.code, c.want, stderr)
		}
	}
}
