package notifiedbody

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/register"
)

// standings lists the valid values of --standing.
var standings = []string{string(state.MeterInService), string(state.MeterSuspended), string(state.MeterUnverified),
	string(state.MeterBarred), string(state.MeterDecommissioned), register.Unapproved}

// NewMeterList returns the command "lacre meter list".
func NewMeterList(a *base.App) *cobra.Command {
	var t base.Target
	var f register.Filter
	var at int64 // Unix nanoseconds
	var csv bool
	c := a.Reading(&cobra.Command{
		Use:   "list",
		Short: "List the registered meters and their standing",
		Long: `Lists every meter ever registered, with its status now or at --at: newest
certificate and its expiry, seal, site, module and last measurement. A meter
must match all filters. A meter whose module's approval is not in force cannot
measure, and is listed as "no valid approval". In JSON and CSV, "standing" stays
the meter's own, and "module_standing" has the approval's. A meter is marked
"corrected", and listed with its right site, seal and parameters, if a
correction has declared those in force wrong.

The list comes from one replica and is not verified. Use
"lacre meter history METER" to verify a meter's statements.`,
		Example: `  lacre meter list
  lacre meter list --expiring 90d --csv > renew.csv
  lacre meter list --standing suspended --site "BR-101"
  lacre meter list --module "speed 1.2.0" --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if f.Standing = strings.ToLower(strings.TrimSpace(f.Standing)); f.Standing != "" &&
				!slices.Contains(standings, f.Standing) {
				return base.Usage("--standing is %q; want one of %s", f.Standing, strings.Join(standings, ", "))
			}
			if a.JSON && csv {
				return base.Usage("give --json or --csv, not both")
			}
			capture := time.Unix(0, drafting.OrNow(at))
			var list *register.Register
			err := t.AsOf(capture).View(c.Context(), func(ctx context.Context, v *view.View) (err error) {
				if list, err = register.List(ctx, v, f, capture); err == nil && v.Old() {
					list.KnownUntil = notation.Second(v.Ledger.AsOfUnixNano)
				}
				return err
			})
			if err != nil {
				return err
			}
			if csv {
				return a.Print(list, list.CSV())
			}
			if a.Brief() {
				return a.Print(list, narrowRegister(list, screen.Of(a.Out).Columns))
			}
			return a.Print(list, escape.Fields(list).Text())
		},
	})
	t.Flags(c)
	t.StaleFlag(c, view.DefaultLimit)
	flags := c.Flags()
	base.MomentVar(flags, &at, "at", "show the status at this capture time (default: now)")
	base.DurationVar(flags, &f.Expiring, "expiring", 0,
		"only meters whose verification ends within this time, or has ended")
	flags.StringVar(&f.Standing, "standing", "", "only meters with this `standing`: "+strings.Join(standings, ", "))
	flags.StringVar(&f.Module, "module", "", "only meters that use this `module`: name, name and version, or SHA-256")
	flags.StringVar(&f.Site, "site", "", "only meters whose site name contains this `text`")
	flags.BoolVar(&csv, "csv", false, "print CSV instead of text")
	a.Summarising(c)
	base.IgnoredWith(c, "csv", "details")
	return c
}

// narrowRegister formats the register for a terminal. It omits the sites if the table would be too wide with them.
func narrowRegister(list *register.Register, columns int) string {
	var withSites, withoutSites table.Text
	if len(list.Meters) > 0 {
		withSites.Row("METER", "STANDING", "VALID UNTIL", "LAST MEASURED", "SITE")
		withoutSites.Row("METER", "STANDING", "VALID UNTIL", "LAST MEASURED")
	}
	for _, m := range list.Meters {
		standing := effectiveStanding(m.Standing, m.ModuleStanding)
		if m.Doubted {
			standing += ", in doubt"
		}
		if m.Corrected {
			standing += ", corrected"
		}
		measured := cmp.Or(dateOf(m.LastMeasurement), "never")
		site := strings.Join(strings.Fields(siteWithLane(m.Site, m.Lane)), " ")
		withSites.Row(m.Meter, standing, dateOf(m.VerifiedUntil), measured, site)
		withoutSites.Row(m.Meter, standing, dateOf(m.VerifiedUntil), measured)
	}
	rows := withSites.String()
	tooWide := func(line string) bool { return len([]rune(line)) > columns }
	if slices.ContainsFunc(strings.Split(rows, "\n"), tooWide) {
		rows = withoutSites.String()
	}
	asOf := list.AsOf
	if list.KnownUntil != "" {
		asOf += ", by the ledger of " + list.KnownUntil
	}
	return escape.Sprintf("%s%d of %s, as of %s; --details has all columns\n", escape.Block(rows), len(list.Meters),
		plural.Count(list.Registered, "meter"), asOf)
}
