package command

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// applyConventions gives c and the commands below it what all commands have in common.
func applyConventions(a *base.App, c *cobra.Command) {
	has := func(name string) bool { return c.Flags().Lookup(name) != nil }
	if has("details") && has("json") {
		base.IgnoredWith(c, "json", "details")
	}
	if !has("details") {
		base.Unused(c, "details", "here: this command always prints everything")
	}
	for _, address := range []string{"server", "ledger"} {
		if has("spki") && has(address) {
			base.OnlyWith(c, address, "spki")
		}
	}
	if has("offset") && has("scale") {
		base.OnlyWith(c, "scale", "offset")
	}
	acceptStrict(a, c)
	base.WatchValues(c)
	for _, child := range c.Commands() {
		applyConventions(a, child)
	}
}
