package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/manual"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/version"
)

// newMan returns the command "lacre man", which packagers use (see deploy/packages).
func newMan() *cobra.Command {
	return &cobra.Command{
		Use:   "man DIR",
		Short: "Write the manual pages of this command and of all services",
		Long: `Writes man1/lacre.1, a page for each command, and man8/lacre-SERVICE.8 into DIR,
from the texts that "lacre help" prints.`,
		Example: `  lacre man /usr/local/share/man`,
		Hidden:  true,
		Args:    base.Exactly(1),
		RunE:    func(c *cobra.Command, args []string) error { return writeManual(c.Root(), args[0]) },
	}
}

func writeManual(root *cobra.Command, dir string) error {
	write := func(name string, section int, summary, help string) error {
		path := filepath.Join(dir, fmt.Sprintf("man%d", section), fmt.Sprintf("%s.%d", name, section))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil { //nolint:gosec // for everybody to read.
			return err
		}
		page := manual.Page(name, section, version.String(), summary, help)
		return os.WriteFile(path, []byte(page), 0o644) //nolint:gosec // as above.
	}
	for _, service := range serviceconfig.Names {
		if service == "feeder" {
			continue // its page is that of "lacre witness feed"
		}
		help := serviceconfig.Help(service)
		summary, _, _ := strings.Cut(help, ".")
		if err := write("lacre-"+service, 8, summary, help); err != nil {
			return err
		}
	}
	var visit func(c *cobra.Command) error
	visit = func(c *cobra.Command) error {
		if c.Hidden {
			return nil
		}
		if err := write(strings.ReplaceAll(c.CommandPath(), " ", "-"), 1, c.Short, fullHelp(c)); err != nil {
			return err
		}
		for _, child := range c.Commands() {
			if err := visit(child); err != nil {
				return err
			}
		}
		return nil
	}
	return visit(root)
}
