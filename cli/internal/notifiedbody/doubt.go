package notifiedbody

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
)

// doubting is the command line of `meter doubt` and `approval doubt`.
type doubting struct {
	statements.Drafting
	doubt drafting.Doubt
}

func (d *doubting) flags(c *cobra.Command) {
	d.Flags(c)
	f := c.Flags()
	base.MomentVar(f, &d.doubt.FromUnixNano, "from", "first capture time that is in doubt")
	base.MomentVar(f, &d.doubt.UntilUnixNano, "until",
		"end of the period in doubt, not included (default: until further notice)")
	f.BoolVar(&d.doubt.None, "none", false,
		"lift all doubts after an examination; the command reports who must sign")
	f.StringVar(&d.doubt.Reason, "reason", "", "`reason` to record on the ledger, at most 256 bytes")
}

const doubtText = `Writes a draft for the notified body to sign ("lacre statement sign") and submit
("lacre statement submit"). A doubt does not invalidate certified values or
block new measurements. However, every receipt, table and list marks the
affected measurements as in doubt, with the reason; "lacre affected" lists them.
Periods and their reasons accumulate until --none clears them.

Adding a period re-signs all earlier ones. From record version 4 on, a notified
body cannot shorten or end a period that another body signed unless both sign
the draft. From record version 6, a majority of the root keys can sign --none
instead. The command reports who must sign.`

// NewMeterDoubt returns the command "lacre meter doubt".
func NewMeterDoubt(a *base.App) *cobra.Command {
	var d doubting
	c := &cobra.Command{
		Use:   "doubt METER --from DATE [--until DATE] --reason TEXT",
		Short: "Draft a statement that puts a meter's measurements in doubt",
		Long: doubtText + `

--statement limits the doubt to one verification or one parameter version. Take
its number from "lacre meter history".`,
		Example: `  lacre meter doubt my-meter --from 2026-03-01 --until 2026-03-08 --reason "loops under repair" --out doubt.json
  lacre meter doubt my-meter --statement 2 --from 2026-01-01 --reason "reference clock was wrong" --out doubt.json
  lacre meter doubt my-meter --none --reason "examined: within the limits" --out clear.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			d.doubt.Meter = args[0]
			return d.run(c.Context(), a)
		},
	}
	d.flags(c)
	c.Flags().Uint64Var(&d.doubt.Statement, "statement", 0,
		"only measurements that depend on this statement about the meter")
	d.Answers.Flags(c.Flags(), drafting.OnlyThis)
	return c
}

// NewApprovalDoubt returns the command "lacre approval doubt".
func NewApprovalDoubt(a *base.App) *cobra.Command {
	var d doubting
	c := &cobra.Command{
		Use:   "doubt MODULE --from DATE [--until DATE] --reason TEXT",
		Short: "Draft a statement that puts a module's measurements in doubt",
		Long:  doubtText + "\n\nMODULE is an approved module: " + approvedNames + ".",
		Example: `  lacre approval doubt "speed 1.2.0" --from 2026-03-01 --reason "wrong below 20 km/h" --out doubt.json
  lacre approval doubt "speed 1.2.0" --none --reason "examined: within the limits" --out clear.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if d.doubt.Module, err = d.Approved(c.Context(), args[0]); err != nil {
				return err
			}
			return d.run(c.Context(), a)
		},
	}
	d.flags(c)
	return c
}

func (d *doubting) run(ctx context.Context, a *base.App) error {
	return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) { return desk.DraftDoubt(ctx, d.doubt) })
}
