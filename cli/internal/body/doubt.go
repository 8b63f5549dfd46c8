package body

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/digest"
)

// doubting is the command line of `meter doubt` and `approval doubt`.
type doubting struct {
	base.Target
	networkID, reason, out string
	from, until            int64 // Unix nanoseconds; 0: not given
	none                   bool
}

func (d *doubting) flags(c *cobra.Command) {
	d.Flags(c)
	f := c.Flags()
	base.DigestVar(f, &d.networkID, "network-id",
		"digest of the genesis configuration; needed without a network directory")
	base.MomentVar(f, &d.from, "from", "first capture time that is in doubt")
	base.MomentVar(f, &d.until, "until", "end of the period in doubt, not included (default: until further notice)")
	f.BoolVar(&d.none, "none", false, "lift all doubts after an examination; every notified body that signed them must "+
		"sign")
	f.StringVar(&d.reason, "reason", "", "reason to record on the ledger, at most 256 bytes")
	f.StringVar(&d.out, "out", "", "file to write (default: stdout)")
}

const doubtText = `Writes a draft for the notified body to sign ("lacre statement sign") and submit
("lacre statement submit"). A doubt does not invalidate certified values or
block new measurements. However, every receipt, table and list marks the
affected measurements as in doubt, with the reason; "lacre affected" lists them.
Periods and their reasons accumulate until --none clears them.

Adding a period re-signs all earlier ones. From record version 4 on, a notified
body cannot shorten or end a period that another body signed unless both sign
the draft. The command reports who must sign.`

// NewMeterDoubt returns the command "lacre meter doubt".
func NewMeterDoubt(a *base.App) *cobra.Command {
	var d doubting
	var number uint64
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
			return runDoubt(c.Context(), a, &d, args[0], number, digest.Zero)
		},
	}
	d.flags(c)
	c.Flags().Uint64Var(&number, "statement", 0, "only measurements that depend on this statement about the meter")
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
		RunE: func(c *cobra.Command, args []string) error {
			module, err := d.Approved(c.Context(), args[0])
			if err != nil {
				return err
			}
			return runDoubt(c.Context(), a, &d, "", 0, module)
		},
	}
	d.flags(c)
	return c
}

func runDoubt(ctx context.Context, a *base.App, d *doubting, meter string, number uint64, module digest.Digest) error {
	draft, err := newDesk(a, &d.Target, d.networkID, statements.Answered{}).DraftDoubt(ctx, drafting.Doubt{
		Meter: meter, Statement: number, Module: module, Reason: d.reason,
		FromUnixNano: d.from, UntilUnixNano: d.until, None: d.none,
	})
	if err != nil {
		return err
	}
	return statements.Write(a, d.out, draft)
}
