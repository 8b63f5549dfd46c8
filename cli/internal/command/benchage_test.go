package command

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/agebench"
	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// A new command cannot be forgotten: "lacre bench age" measures it, or lists why it does not.
func TestBenchAgeCoversEveryCommand(t *testing.T) {
	root := newRoot(&base.App{})
	covered := map[*cobra.Command]bool{}
	cover := func(line string) *cobra.Command {
		c, _, err := root.Find(strings.Fields(line))
		if err != nil || c.HasSubCommands() && !c.HasAvailableLocalFlags() {
			t.Fatalf("%q is no command: %v", line, err)
		}
		return c
	}
	for _, line := range agebench.Lines() {
		covered[cover(line)] = true
	}
	for _, names := range agebench.NotTimed {
		for _, name := range names {
			c := cover(name)
			if covered[c] || c.CommandPath() != "lacre "+name {
				t.Errorf("%q is listed twice, or is no command", name)
			}
			covered[c] = true
		}
	}
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		isGroup := c.HasSubCommands() && !c.HasAvailableLocalFlags()
		if c.Runnable() && !isGroup && !covered[c] {
			t.Errorf("%q is missing from cli/internal/agebench/steps.go: add it to steps if it reads a ledger, "+
				"else to NotTimed", c.CommandPath())
		}
		for _, child := range c.Commands() {
			walk(child)
		}
	}
	walk(root)
}
