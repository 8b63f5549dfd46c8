package command

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// measurementKey reads METER COUNTER, or a notice code with its check.
func measurementKey(args []string) (key *ledgerv1.MeasurementKey, check []byte, err error) {
	if len(args) == 1 {
		return codeOf(args[0])
	}
	counter, err := strconv.ParseUint(args[1], 10, 64)
	if err != nil {
		return nil, nil, usage("COUNTER is %q, want a number: the sample's counter", args[1])
	}
	return &ledgerv1.MeasurementKey{MeterId: args[0], Counter: counter}, nil, nil
}

// witnessedSuffix names the witnessed receipt beside a receipt.
const witnessedSuffix = ".witnessed"

func newReceiptGet(a *app) *cobra.Command {
	var t target
	var out, seenBy string
	c := a.reading(&cobra.Command{
		Use:   "get METER COUNTER | get CODE",
		Short: "Get the receipt of a measurement from the ledger",
		Long: `Gets the receipt of a meter's sample from a replica. It is not verified yet: run "lacre
receipt verify". Later statements about the meter and its module, such as a withdrawal, are
written to FILE.standing. From record version 5, FILE.register proves that none is missing.
Keep both beside the receipt, where "lacre receipt verify" finds them.

If you were sent a notice, give its code instead of METER and COUNTER: it lets you read that
one measurement, also in a network that does not publish measurements. Observers identify
themselves with their key (--as).

--witnessed also writes FILE.witnessed: the same record, proven in the ledger that witnesses
cosigned. "lacre witness verify" checks it. The receipt itself stays as it is.`,
		Example: `  lacre receipt get my-meter 1 --out receipt.tlog
  lacre receipt get my-meter/1/7QX3-M2PK-9ZRT-H4WD --out receipt.tlog
  lacre receipt get my-meter 1 --out receipt.tlog --witnessed http://feeder.example/checkpoint
  lacre receipt get my-meter 1 --json`,
		Args: oneMeasurement,
		RunE: func(c *cobra.Command, args []string) error {
			key, check, err := measurementKey(args)
			if err != nil {
				return err
			}
			if seenBy != "" && (out == "" || out == "-") {
				return usage("--witnessed writes a file beside the receipt: give --out FILE too")
			}
			got, err := t.receipt(c.Context(), key, check, seenBy)
			if err != nil {
				return err
			}
			return a.giveReceipt(c.Context(), got, out)
		},
	})
	t.flags(c)
	c.Flags().StringVar(&out, "out", "", "file to write (default: stdout)")
	c.Flags().StringVar(&seenBy, "witnessed", "",
		"URL or file of the checkpoint that witnesses cosigned: also write the receipt in that ledger, beside the other")
	return c
}

// gotten is a receipt as a replica gave it, with what is written beside it.
type gotten struct {
	text      []byte
	bundle    *ledgerv1.GetBundleResponse // of what became of the measurement; nil if the replica cannot tell
	witnessed []byte                      // nil if nobody wants it, or for unseen
	unseen    error                       // why there is no witnessed receipt
}

// receipt asks for a measurement's receipt, and for one in the ledger that witnesses cosigned if seenBy names it.
func (t *target) receipt(ctx context.Context, key *ledgerv1.MeasurementKey, check []byte, seenBy string) (got gotten,
	err error) {
	err = t.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		response, err := client.GetReceipt(ctx, &ledgerv1.GetReceiptRequest{Measurement: key, NoticeCheck: check})
		if got.text = response.GetReceipt(); err != nil {
			return err
		}
		// A receipt has no place for what became of the measurement; it comes beside it, if the replica can tell.
		if beside, err := client.GetBundle(ctx, &ledgerv1.GetBundleRequest{Measurement: key, NoticeCheck: check,
			WithoutRawVector: true, WithStanding: true, WithCorrections: true, WithRegisterProof: true}); err == nil {
			got.bundle = beside
		}
		if seenBy != "" {
			var seen []byte
			if seen, got.unseen = readWitnessed(ctx, seenBy); got.unseen == nil {
				got.witnessed, got.unseen = feeder.Receipt(ctx, client, got.text, seen)
			}
		}
		return nil
	})
	return got, err
}

// giveReceipt writes the files, and prints what --json wants.
func (a *app) giveReceipt(ctx context.Context, got gotten, out string) error {
	contents := a.sayAgainst(got.bundle)
	if !a.json || out != "" {
		if err := a.writeFile(out, got.text); err != nil {
			return err
		}
		a.writeBeside(out, got.bundle)
		if got.unseen != nil {
			return undecided(ctx, fmt.Errorf("the receipt is written, but no witnessed one: %w", got.unseen))
		}
		if got.witnessed != nil {
			if err := a.writeFile(out+witnessedSuffix, got.witnessed); err != nil {
				return err
			}
		}
		if !a.json {
			return nil
		}
	}
	r, err := receipt.Parse(got.text)
	if err != nil {
		return err
	}
	return a.print(struct {
		Receipt string          `json:"receipt"`
		Summary receipt.Summary `json:"summary"` // as the receipt says; not verified
	}{string(got.text), describeWith(r, contents)}, "")
}
