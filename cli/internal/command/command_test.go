package command

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
)

// Every command says what it is for and shows an example, and every command
// that reads has --json.
func TestHelpIsComplete(t *testing.T) {
	writing := map[string]bool{ // what they print is a file, or a run's story
		"lacre meter status": true, "lacre meter parameters": true, "lacre meter rollover": true,
		"lacre demo": true, "lacre exit-codes": true, "lacre module export": true, "lacre module get": true,
		"lacre module new": true, "lacre module lower": true,
		"lacre approval draft": true, "lacre approval status": true, "lacre statement sign": true,
		"lacre table draft": true, "lacre config example": true, "lacre ports": true,
		"lacre bench table": true, "lacre approval export": true, "lacre man": true,
		"lacre meter correct": true, "lacre meter doubt": true, "lacre approval doubt": true,
		"lacre receipt report": true, "lacre meter batch": true, "lacre ocmf stations": true,
		"lacre statement merge": true, "lacre statement redraft": true, "lacre network sync": true,
		"lacre meter enrol": true, "lacre meter challenge": true,
		"lacre responsibility claim": true, "lacre responsibility transfer": true,
		"lacre responsibility surveillance": true,
	}
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		for _, child := range c.Commands() {
			visit(child)
		}
		path := c.CommandPath()
		if c.Short == "" {
			t.Errorf("%s has no summary", path)
		}
		if c.HasSubCommands() || path == "lacre exit-codes" || path == "lacre ports" || path == "lacre notation" {
			return
		}
		if c.Example == "" {
			t.Errorf("%s has no example", path)
		}
		for _, line := range strings.Split(c.Example, "\n") {
			if !strings.HasPrefix(line, "  lacre ") {
				t.Errorf("%s: example %q", path, line)
			}
		}
		if (c.Flags().Lookup("json") == nil) != writing[path] {
			t.Errorf("%s: has --json: %v, want %v", path, writing[path], !writing[path])
		}
	}
	root := newRoot(&base.App{})
	visit(root)
	for _, c := range root.Commands() {
		if c.GroupID == "" && c.Runnable() && !c.Hidden && c.Name() != "version" {
			t.Errorf("lacre --help lists %q in no group of users", c.Name())
		}
	}
}
