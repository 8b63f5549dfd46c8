package receiptcmd

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// measurementKey parses METER COUNTER or a notice code. check is set only for a notice code.
func measurementKey(args []string) (key *ledgerv1.MeasurementKey, check []byte, err error) {
	if len(args) == 1 {
		return codeOf(args[0])
	}
	counter, err := strconv.ParseUint(args[1], 10, 64)
	if err != nil {
		return nil, nil, base.Usage("COUNTER is %q, want a number: the sample's counter", args[1])
	}
	return &ledgerv1.MeasurementKey{MeterId: args[0], Counter: counter}, nil, nil
}

// witnessedSuffix is appended to a receipt's file name to name the witnessed receipt.
const witnessedSuffix = ".witnessed"

func newReceiptGet(a *base.App) *cobra.Command {
	var t base.Target
	var out, witnessedAt string
	c := a.Reading(&cobra.Command{
		Use:   "get METER COUNTER | get CODE",
		Short: "Fetch the receipt of a measurement from the ledger",
		Long: `Fetches a measurement's receipt from a replica. The receipt is not verified; run
"lacre receipt verify" next.

If you received a notice, give its code or its link instead of METER and COUNTER.
The code lets you read that one measurement, even in a network that does not
publish measurements. Observers authenticate with their key (--as).

Later statements about the meter and its module, such as a withdrawal, are
written to FILE.standing. From record version 5, FILE.register proves that no
statement is missing. If a correction names another national table, FILE.table
proves it. Keep these files beside the receipt, where
"lacre receipt verify" looks for them.

--witnessed also writes FILE.witnessed, which proves the same record against a
checkpoint that witnesses cosigned. Check it with "lacre witness verify". The
receipt itself is not affected.

--json shows the values that the receipt claims, so it exits with 2 if --strict
is set.`,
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
			if witnessedAt != "" && (out == "" || out == "-") {
				return base.Usage("--witnessed writes a file beside the receipt: give --out FILE too")
			}
			got, err := fetchReceipt(c.Context(), &t, key, check, witnessedAt)
			if err != nil {
				return err
			}
			warnOfWrongCode(a, check, got.text)
			if err := writeReceipt(c.Context(), a, got, out); err != nil || !a.JSON {
				return err
			}
			unverified := &base.Result{Incomplete: `the values in the JSON are not verified; run "lacre receipt verify"`}
			return a.Judge(unverified, base.ExitOK)
		},
	})
	t.Flags(c)
	c.Flags().StringVarP(&out, "out", "o", "", "`file` to write (default: stdout)")
	c.Flags().StringVar(&witnessedAt, "witnessed", "",
		"`URL` or file of a checkpoint cosigned by witnesses; also writes FILE.witnessed")
	a.StrictOnRequest(c)
	base.OnlyWith(c, "json", "strict")
	return c
}

// fetchedReceipt is a fetched receipt and the data that is written beside it.
type fetchedReceipt struct {
	text       []byte
	bundle     *ledgerv1.GetBundleResponse // has the later statements; nil if the replica did not provide it
	table      []byte                      // nil unless a correction names another national table
	witnessed  []byte                      // nil unless requested and available
	witnessErr error                       // why there is no witnessed receipt
}

// fetchReceipt fetches a measurement's receipt. If witnessedAt names a witnessed checkpoint, it also fetches a receipt
// against that checkpoint.
func fetchReceipt(ctx context.Context, t *base.Target, key *ledgerv1.MeasurementKey, check []byte,
	witnessedAt string) (got fetchedReceipt, err error) {
	err = t.History().Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		response, err := client.GetReceipt(ctx, &ledgerv1.GetReceiptRequest{Measurement: key, NoticeCheck: check})
		if err != nil {
			return err
		}
		got.text = response.GetReceipt()
		// A receipt cannot carry later statements, so they are taken from the bundle, if the replica provides one.
		if beside, err := client.GetBundle(ctx, casefile.BundleRequest(key, check, true)); err == nil {
			got.bundle = beside
			got.text = underCurrentKeys(ctx, client, got.text, beside.GetBundle())
		}
		if got.table, err = history.TableFile(ctx, client, got.bundle.GetBundle()); err != nil {
			return err
		}
		if witnessedAt != "" {
			got.witnessed, got.witnessErr = fetchWitnessed(ctx, client, got.text, witnessedAt)
		}
		return nil
	})
	return got, err
}

// fetchWitnessed proves the record of a receipt against the witnessed checkpoint at location, a URL or a file.
func fetchWitnessed(ctx context.Context, client ledgerv1.LedgerServiceClient, receiptText []byte,
	location string) ([]byte, error) {
	checkpoint, err := base.ReadWitnessed(ctx, location)
	if err != nil {
		return nil, err
	}
	return feeder.Receipt(ctx, client, receiptText, checkpoint)
}

// underCurrentKeys returns the bundle's receipt, which has the newest certificate, if the signers of the first receipt
// have been replaced (rule B6). The replica's trust bundle only decides between the two; nothing is verified here.
func underCurrentKeys(ctx context.Context, client ledgerv1.LedgerServiceClient, first, bundle []byte) []byte {
	answer, err := client.GetTrust(ctx, &ledgerv1.GetTrustRequest{})
	if err != nil {
		return first
	}
	claimed, err := trust.Parse(answer.GetTrust())
	if err != nil {
		return first
	}
	r, err := receipt.Parse(first)
	if err != nil {
		return first
	}
	if !claimed.Replaced(r.Proof.Certificate) {
		return first
	}
	b, err := receipt.ParseBundle(bundle)
	if err != nil {
		return first
	}
	return b.GetReceipt()
}

// writeReceipt writes the receipt and its companion files, and prints the JSON output if requested.
func writeReceipt(ctx context.Context, a *base.App, got fetchedReceipt, out string) error {
	contents := printObjections(a, got.bundle)
	if !a.JSON || out != "" {
		if err := a.WriteFile(out, got.text); err != nil {
			return err
		}
		writeStandingAndRegister(a, out, got.bundle)
		writeTable(a, out, got.table)
		if got.witnessErr != nil {
			return base.Undecided(ctx,
				fmt.Errorf("wrote the receipt, but cannot get a witnessed one: %w", got.witnessErr))
		}
		if got.witnessed != nil {
			if err := a.WriteFile(out+witnessedSuffix, got.witnessed); err != nil {
				return err
			}
		}
		if !a.JSON {
			return nil
		}
	}
	r, err := receipt.Parse(got.text)
	if err != nil {
		return err
	}
	return a.Print(struct {
		Receipt string          `json:"receipt"`
		Summary receipt.Summary `json:"summary"` // claimed by the receipt; not verified
	}{string(got.text), describeWith(r, contents)}, "")
}
