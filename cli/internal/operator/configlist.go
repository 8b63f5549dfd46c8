package operator

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/operate/serviceconfig"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/shell"
)

const configPattern = "config.yaml"

func newConfigList(a *base.App) *cobra.Command {
	return newNodeFilesCommand(a, &cobra.Command{
		Use:     "list",
		Short:   "List the nodes' configuration files in a network directory",
		Example: `  lacre config list --network institute`,
		Args:    base.Exactly(0),
	}, configPattern, listConfigs)
}

func newConfigShow(a *base.App) *cobra.Command {
	return newNodeFilesCommand(a, &cobra.Command{
		Use:     "show NODE",
		Short:   "Show which file configures a node, and how to check and start it",
		Example: `  lacre config show replica-institute --network institute`,
		Args:    base.Exactly(1),
	}, configPattern, showConfig)
}

func listConfigs(a *base.App, files []nodeFile) error {
	var t table.Text
	t.Row("NODE", "FILE")
	for _, f := range files {
		t.Row(f.Node, base.ShortPath(f.File))
	}
	return a.Print(files, t.String())
}

// showConfig describes the only file. It does not print the content, which may include a password.
func showConfig(a *base.App, files []nodeFile) error {
	file := base.ShortPath(files[0].File)
	text, err := config.Read(file)
	if err != nil {
		return err
	}
	service, err := serviceconfig.Detect(text)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	var t table.Text
	t.Row("file", file)
	t.Row("check", "lacre config validate "+service+" "+shell.Path(file))
	t.Row("start", "lacre-"+service+" -config "+shell.Path(file))
	return a.Print(struct {
		nodeFile
		Service string `json:"service"`
	}{files[0], service}, t.String())
}
