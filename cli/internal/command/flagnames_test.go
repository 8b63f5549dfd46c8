package command

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// TestOneNameOneThing: a flag that takes a value in one command takes one in all. What one word means twice, such as
// a file of recordings and a form of output, mostly shows there.
func TestOneNameOneThing(t *testing.T) {
	both := map[string]string{
		"csv":    "CSV as output: of a table, or of the file that an audit report writes beside its page",
		"digest": "a statement's digest: to print, or to compare with",
	}
	first := map[string]*cobra.Command{}
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			_, known := both[f.Name]
			switch other := first[f.Name]; {
			case f.Hidden || known:
			case other == nil:
				first[f.Name] = c
			case (other.Flag(f.Name).Value.Type() == "bool") != (f.Value.Type() == "bool"):
				t.Errorf("--%s takes a value in one of %q and %q alone", f.Name, other.CommandPath(), c.CommandPath())
			}
		})
		for _, child := range c.Commands() {
			visit(child)
		}
	}
	visit(newRoot(&base.App{}))
	if len(first) < 100 {
		t.Errorf("%d flags were compared", len(first))
	}
}
