package command

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/operate/register"
)

// standings are what --standing takes.
var standings = []string{string(state.MeterInService), string(state.MeterSuspended), string(state.MeterUnverified),
	string(state.MeterBarred), string(state.MeterDecommissioned)}

func newMeterList(a *app) *cobra.Command {
	var t target
	var f register.Filter
	var at int64 // Unix nanoseconds
	var csv bool
	c := a.reading(&cobra.Command{
		Use:   "list",
		Short: "List the registered meters with certificate, seal, standing and module",
		Long: `Lists every meter that was ever registered, as it stands for a capture now or at the
time --at: its newest certificate and until when that is valid, seal, site, module and
last measurement. Filters add up.

The list is only what one replica says. "lacre meter history METER" verifies a meter's
statements.`,
		Example: `  lacre meter list
  lacre meter list --expiring 90d --csv > renew.csv
  lacre meter list --standing suspended --site "BR-101"
  lacre meter list --module "speed 1.2.0" --json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if f.Standing = strings.ToLower(strings.TrimSpace(f.Standing)); f.Standing != "" &&
				!slices.Contains(standings, f.Standing) {
				return usage("--standing is %q; want one of %s", f.Standing, strings.Join(standings, ", "))
			}
			if a.json && csv {
				return usage("give --json or --csv, not both")
			}
			var list *register.Register
			err := t.replica(c.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
				list, err = register.List(ctx, client, f, time.Unix(0, orNow(at)))
				return err
			})
			if err != nil {
				return err
			}
			if csv {
				return a.print(list, list.CSV())
			}
			return a.print(list, list.Text())
		},
	})
	t.flags(c)
	flags := c.Flags()
	momentVar(flags, &at, "at", "capture time for which meters are judged (default: now)")
	durationVar(flags, &f.Expiring, "expiring", 0, "only meters whose verification ends within this time, or has ended")
	flags.StringVar(&f.Standing, "standing", "", "only meters with this standing: "+strings.Join(standings, ", "))
	flags.StringVar(&f.Module, "module", "", "only meters under this module: its name, also with the version, or SHA-256")
	flags.StringVar(&f.Site, "site", "", "only meters whose site has this in its name")
	flags.BoolVar(&csv, "csv", false, "print CSV instead of text")
	return c
}
