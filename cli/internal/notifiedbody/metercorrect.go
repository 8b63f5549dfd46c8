package notifiedbody

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/correct"
)

// meterCorrect is the command line of `meter correct`.
type meterCorrect struct {
	statements.Drafting
	parameterFlags
	order  correct.Order
	right  drafting.Certificate
	report string

	also, keep []uint
}

// NewMeterCorrect returns the command "lacre meter correct".
func NewMeterCorrect(a *base.App) *cobra.Command {
	var k meterCorrect
	c := &cobra.Command{
		Use:   "correct METER --statement N --reason TEXT",
		Short: "Draft the correction of a mistaken statement about a meter",
		Long: `Writes a draft for the notified body to sign ("lacre statement sign") and submit
("lacre statement submit"). The wrong statement remains readable, and no
certified value changes: a correction takes effect from the block that records
it. N is the statement's number in "lacre meter history".

The other flags depend on what is being corrected:

  a verification           --certificate, --from and --until give the correct values;
                           without them, the verification is annulled. The previous
                           verification still ends where this one began; the command
                           explains how to restate it
  a broken seal, a         no other flags; the meter returns to service,
  suspension, a resumption unless a newer report bars it
  or a decommissioning
  parameters that are not  no other flags; they never come into force
  in force yet
  parameters under which   the right values, with the flags of "lacre meter parameters";
  the meter has measured   N defaults to the newest parameters. Only the given fields change,
                           and only for the period of statement N. The measurements are marked,
                           and shown with a recalculated value. If the right parameters are
                           already recorded, give their statement with --right instead
  the registration's       --reason gives the correct text
  text, such as its model

Each change of parameters copies the other fields, so the statements before and
after N may have the same wrong value. Decide about each of them: --also corrects
it too, and --keep-statement confirms that the value was right in its period.

A report of a compromised key cannot be corrected. If a seal really was broken,
use "lacre meter status resealed" instead.`,
		Example: `  lacre meter correct my-meter --statement 3 --reason "the seal of another meter was broken" --out correction.json
  lacre meter correct my-meter --statement 2 --certificate 2026/417 --from 2026-03-01 --until 2027-03-01 --reason "mistyped" --out correction.json
  lacre meter correct my-meter --parameter "channel_spacing=2 m" --reason "loops are 2 m apart" --out fix.json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			k.order.Meter = args[0]
			return k.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) {
				return k.draft(c.Context(), a, desk, c.Flags().Changed)
			})
		},
	}
	k.Flags(c)
	f := c.Flags()
	f.Uint64Var(&k.order.Number, "statement", 0, "number of the wrong statement in \"lacre meter history\"")
	f.Uint64Var(&k.order.Right, "right", 0, "number of the statement with the correct parameters")
	f.UintSliceVar(&k.also, "also", nil, "`numbers` of the statements that have the same mistake, to correct them too")
	f.UintSliceVar(&k.keep, "keep-statement", nil,
		"`numbers` of the neighbouring statements in which the same value was right")
	f.StringVar(&k.right.Number, "certificate", "", "`number` of the correct verification certificate")
	f.StringVar(&k.report, "report", "", reportHelp)
	base.MomentVar(f, &k.right.FromUnixNano, "from", "first capture time that the correct certificate covers")
	base.MomentVar(f, &k.right.UntilUnixNano, "until", "end of the correct certificate's validity, not included")
	f.StringVar(&k.order.Reason, "reason", "",
		"`description` of the mistake, recorded on the ledger; at most 256 bytes")
	k.declare(f)
	k.Answers.Flags(f, statements.AboutParameters...)
	base.RareExcept(c, "statement", "reason", "certificate", "from", "until", "parameter", "also", "out", "network")
	return c
}

func (k *meterCorrect) draft(ctx context.Context, a *base.App, desk *drafting.Desk,
	given func(flag string) bool) (_ *drafting.Draft, err error) {
	for _, number := range k.also {
		desk.Neighbours.Also = append(desk.Neighbours.Also, uint64(number))
	}
	for _, number := range k.keep {
		desk.Neighbours.Keep = append(desk.Neighbours.Keep, uint64(number))
	}
	if slices.ContainsFunc([]string{"parameter", "values", "module", "rate", "site", "latitude", "longitude", "lane",
		"seal", "table", "at"}, given) {
		if slices.ContainsFunc([]string{"right", "certificate", "report", "from", "until"}, given) {
			return nil, base.Usage("give the right parameters, --right or a verification, but only one of these")
		}
		change, err := k.change(k.order.Meter, k.order.Reason, given)
		if err != nil {
			return nil, err
		}
		return desk.DraftCorrectedParameters(ctx, change, k.order.Number)
	}
	if k.right.Number, err = withReport(a, k.right.Number, k.report, k.order.Meter); err != nil {
		return nil, err
	}
	return desk.DraftCorrection(ctx, k.order, k.right)
}
