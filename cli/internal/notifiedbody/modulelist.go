package notifiedbody

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// statusUnknown is the status of a module about which no network was asked.
const statusUnknown = "approval not checked"

// NewModuleList returns the command "lacre module list".
func NewModuleList(a *base.App) *cobra.Command {
	var t base.Target
	var builtIn bool
	c := a.Summarising(a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List the approved modules, or the built-in ones",
		Long: `Lists the modules that the network has approved, as "lacre approval list" does.
Without a network, or with --built-in, it lists the modules that are built into
this program.`,
		Example: `  lacre module list
  lacre module list --built-in --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if builtIn {
				return listBuiltIn(a)
			}
			if lacksNetwork(&t) {
				a.Say("no network found, so these are the built-in modules")
				return listBuiltIn(a)
			}
			return listApprovals(c.Context(), a, &t, time.Now())
		},
	}))
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	c.Flags().BoolVar(&builtIn, "built-in", false, "list the built-in modules, without a connection")
	base.IgnoredWith(c, "built-in", "network", "server", "as", "timeout", "stale")
	return c
}

// lacksNetwork reports whether the user named no network, and the default one does not exist.
func lacksNetwork(t *base.Target) bool {
	network, err := t.Network()
	return err == nil && network == nil && t.Server == ""
}

func builtInModules() []typeapproval.Module {
	var modules []typeapproval.Module
	for _, i := range instrument.All() {
		for _, m := range i.Modules {
			schema := approval.SchemaOf(m.Definition)
			module := typeapproval.Module{Digest: m.Digest, Name: m.Name, Version: m.Version, Schema: schema}
			modules = append(modules, module)
		}
	}
	return modules
}

func listBuiltIn(a *base.App) error {
	var list []typeapproval.Listed
	var rows table.Text
	rows.Row("MODULE", "SHA-256")
	for _, m := range builtInModules() {
		id := m.Digest.String()
		listed := typeapproval.Listed{Algorithm: id, Name: m.Name, Version: m.Version, Status: statusUnknown}
		list = append(list, listed)
		if a.Brief() {
			id = fmt.Sprintf("%.12s", id)
		}
		rows.Row(m.Name+" "+m.Version, id)
	}
	return a.Print(list, rows.String())
}
