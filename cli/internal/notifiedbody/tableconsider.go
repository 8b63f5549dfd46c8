package notifiedbody

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

func newTableConsider(a *base.App) *cobra.Command {
	return a.Reading(&cobra.Command{
		Use:   "consider FILE VALUE",
		Short: "Apply a table's file to a measured value",
		Long: `Computes the permissible error and the considered value for a measured value.
Use it to check a table before signing it. If VALUE has no unit, the table's
unit is assumed.`,
		Example: `  lacre table consider examples/tables/br.json 150
  lacre table consider examples/tables/br.json "150 km/h"`,
		Args: base.Exactly(2),
		RunE: func(_ *cobra.Command, args []string) error {
			t, err := nationaltable.Read(args[0])
			if err != nil {
				return err
			}
			if why, near := nationaltable.Unmeasured(t, typeapproval.BuiltInValues()); near {
				a.Say("warning: no built-in module measures %s", why)
			}
			v, err := nationaltable.Consider(t, args[1])
			if errors.Is(err, nationaltable.ErrValue) {
				return base.Usage("%w", err)
			}
			if err != nil {
				return err
			}
			return a.Print(v, escape.Fields(v).String())
		},
	})
}
