package command

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/correct"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// meterCorrect is the command line of `meter correct`.
type meterCorrect struct {
	target
	order                       correct.Order
	networkID, certificate, out string
	from, until                 int64 // Unix nanoseconds; 0: not given
}

func newMeterCorrect(a *app) *cobra.Command {
	var k meterCorrect
	c := &cobra.Command{
		Use:   "correct METER --statement N --reason TEXT",
		Short: "Draft the correction of a mistaken statement about a meter",
		Long: `Writes a draft for the notified body to sign ("lacre approval sign") and submit
("lacre approval submit"). The wrong statement stays readable, and no certified
value changes: a correction counts from its own block on. N is the statement's
number in "lacre meter history".

  a verification           --certificate, --from and --until say which is right;
                           without them, it should not have been recorded. The
                           one before still ends where this one began; the command
                           says how to restate it
  a broken seal, a         nothing else is needed: the meter serves again,
  suspension, its end,     unless a newer report bars it
  a decommissioning
  parameters that are not  nothing else is needed: they never come into force
  in force yet
  parameters under which   first record the right ones ("lacre meter parameters"),
  the meter has measured   then name that statement with --right: the measurements
                           between are marked, and recalculated beside their value
  the registration's       --reason says what is right
  words, such as its model

A compromised key cannot be corrected, and a seal that really broke must not be:
use "lacre meter status resealed".`,
		Example: `  lacre meter correct my-meter --statement 3 --reason "the seal of another meter was broken" --out correction.json
  lacre meter correct my-meter --statement 2 --certificate 2026/417 --from 2026-03-01 --until 2027-03-01 --reason "mistyped" --out correction.json
  lacre meter correct my-meter --statement 1 --right 4 --reason "the loops are 2,000 mm apart" --out correction.json`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			k.order.Meter = args[0]
			return a.runMeterCorrect(c.Context(), &k)
		},
	}
	k.flags(c)
	f := c.Flags()
	digestVar(f, &k.networkID, "network-id",
		"digest of the genesis configuration; needed without a network directory")
	f.Uint64Var(&k.order.Number, "statement", 0, "number of the wrong statement in \"lacre meter history\"")
	f.Uint64Var(&k.order.Right, "right", 0, "number of the statement with the right parameters")
	f.StringVar(&k.certificate, "certificate", "", "number of the right verification certificate")
	momentVar(f, &k.from, "from", "first capture time that the right certificate covers")
	momentVar(f, &k.until, "until", "first capture time that it no longer covers")
	f.StringVar(&k.order.Reason, "reason", "", "what was wrong, at most 256 bytes; goes on the ledger")
	f.StringVar(&k.out, "out", "", "file to write (default: stdout)")
	return c
}

func (a *app) runMeterCorrect(ctx context.Context, k *meterCorrect) error {
	given := k.certificate != "" || k.from != 0 || k.until != 0
	switch {
	case k.order.Number == 0:
		return usage("give --statement N, the number of the wrong statement in \"lacre meter history %s\"", k.order.Meter)
	case k.order.Reason == "":
		return usage("give --reason: later readers have no other explanation of the correction")
	case given && (k.certificate == "" || k.from == 0 || k.until == 0):
		return usage("a verification needs --certificate, --from and --until")
	case given:
		if err := checkPeriod(k.from, k.until); err != nil {
			return err
		}
		k.order.Verification = &recordv1.Verification{Certificate: k.certificate, ValidFromUnixNano: k.from,
			ValidUntilUnixNano: k.until}
	}
	life, err := k.meterLife(ctx, k.networkID, k.order.Meter)
	if err != nil {
		return err
	}
	place, err := k.placeOf(ctx, record.SubjectCorrection(k.order.Meter))
	if err != nil {
		return err
	}
	now := time.Now()
	var m *recordv1.Correction
	err = k.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		m, err = correct.Draft(ctx, client, k.order, life.chronicle, life.stated(), place, now)
		return err
	})
	if err != nil {
		return err
	}
	after, err := correct.After(life.meter, m)
	if err != nil {
		return err
	}
	a.say("meter %s now: %s", k.order.Meter, correct.Text(life.meter, now))
	a.say("with the correction: %s", correct.Text(after, now))
	shortened, err := correct.Shortened(after, life.stated(), m)
	if err != nil {
		return err
	}
	for _, v := range shortened {
		a.say("certificate %s then still ends at %s, where the wrong one began. If it is to count until its own end, restate it "+
			"once this correction is recorded:\n  lacre meter correct %s --statement %d --certificate %s --from %s --until %s --reason TEXT",
			v.GetCertificate(), timeOf(v.UntilUnixNano), k.order.Meter, v.Number, shell.Quoted(v.GetCertificate()),
			timeOf(v.GetValidFromUnixNano()), timeOf(v.GetValidUntilUnixNano()))
	}
	return a.writeNoted(ctx, &k.target, k.out, &batch.Known{}, m)
}
