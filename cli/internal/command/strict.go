package command

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// verdictCommands show a verdict, and always exit with it. They have no value to use, so --strict changes nothing.
var verdictCommands = []string{
	"account", "approval history", "approval verify", "attack run",
	"canary list", "canary reveal", "canary show", "completeness prove", "completeness verify", "config validate",
	"daily check", "demo", "doctor", "evidence list", "evidence show", "ledger verify",
	"meter compare", "meter conformance", "meter silence", "module inspect", "module test", "monitor",
	"network verify", "status", "witness verify",
}

// acceptStrict makes a command accept --strict, unless it has declared that flag itself.
func acceptStrict(a *base.App, c *cobra.Command) {
	switch {
	case c.Flags().Lookup("strict") != nil:
	case slices.Contains(verdictCommands, strings.TrimPrefix(c.CommandPath(), "lacre ")):
		a.AlwaysStrict(c)
	default:
		base.Unused(c, "strict", "here: this command shows no measured value")
	}
}
