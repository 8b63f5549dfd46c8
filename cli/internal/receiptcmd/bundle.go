package receiptcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
)

// printObjections prints the objections in a fetched bundle and returns its contents, or nil if the bundle is missing
// or invalid. It does not check who certified the bundle.
func printObjections(a *base.App, answer *ledgerv1.GetBundleResponse) *receipt.Contents {
	contents, report := receipt.Verifier{}.BundleWithRegister(answer.GetBundle(), answer.GetRegisterProof())
	if contents == nil || report.Verdict == receipt.Refuted {
		return nil
	}
	if s := receipt.Describe(contents.Receipt, contents).Standing; s != nil {
		for _, text := range s.Against {
			a.Say("AGAINST THE VALUE, according to the replica: %s", text)
		}
	}
	if err := contents.RegisterError; err != nil {
		a.Say("the replica did not prove that it sent all later statements: %v; ask another one with --server", err)
	} else if contents.LacksRegister() {
		a.Say("the replica sent no register proof, so it may have left a statement out; ask another one with --server")
	}
	return contents
}

// describeWith summarises r. It takes the value names and the standing from the given contents, provided that they
// come from a bundle of the same measurement.
func describeWith(r *receipt.Receipt, contents *receipt.Contents) receipt.Summary {
	s := receipt.Describe(r, nil)
	if contents != nil && contents.Receipt.Sample.Digest == r.Sample.Digest {
		s.Standing = receipt.Describe(contents.Receipt, contents).Standing
		if contents.Approval != nil && contents.Receipt.Approval == r.Approval {
			s.Name(r, &contents.Approval.Schema, "")
		}
	}
	return s
}

// NewBundle returns the command "lacre bundle".
func NewBundle(a *base.App) *cobra.Command {
	return base.Group(&cobra.Command{
		Use:   "bundle",
		Short: "Fetch everything needed to recompute a measurement",
	}, newBundleGet(a), forBundles(newReceiptVerify(a)), forBundles(newReceiptShow(a)), newList(a, "bundle"))
}

// forBundles adapts the help of a command of "lacre receipt" to "lacre bundle".
func forBundles(c *cobra.Command) *cobra.Command {
	command := "  lacre bundle " + c.Name() + " bundle --trust trust"
	c.Example = command + "\n" + command + " --today"
	return c
}

func newBundleGet(a *base.App) *cobra.Command {
	var t base.Target
	var out, module string
	var withoutRawVector, withStanding bool
	c := a.Reading(&cobra.Command{
		Use:   "get METER COUNTER | get CODE",
		Short: "Fetch the bundle of a measurement from the ledger",
		Long: `Fetches a measurement's bundle from a replica. A bundle contains the receipt,
endorsements, registration, approval, configuration and raw vector, each with a
proof. If you received a notice, give its code instead of METER and COUNTER.

The module is included, so that any verifier can recompute the result offline.
Unless it is built in, it is fetched from the network's endorsers. If that fails
or the module is withheld, the bundle is written without it; --module adds it.

Later statements about the meter and its module, such as a withdrawal or a
suspension, are written to FILE.standing. From record version 5, FILE.register
proves that no statement is missing. If a correction names another national
table, FILE.table proves it. Keep these files beside the bundle, where
"lacre receipt verify" looks for them. With --with-standing, the statements go
into the bundle itself, which older releases then cannot read.

If the raw vector was deleted under a decision on the ledger, the replica
refuses the request and names that decision. Ask a replica that keeps raw
vectors, or use --without-raw-vector. A bundle without its raw vector can be
verified, but its result cannot be recomputed.`,
		Example: `  lacre bundle get my-meter 1 --out bundle
  lacre bundle verify bundle --trust trust
  lacre bundle get my-meter 1 --without-raw-vector --out bundle`,
		Args: oneMeasurement,
		RunE: func(c *cobra.Command, args []string) error {
			key, check, err := measurementKey(args)
			if err != nil {
				return err
			}
			if out == "" && !a.JSON {
				return base.Usage("give --out FILE: a bundle is binary (\"--out -\" writes to stdout)")
			}
			var answer *ledgerv1.GetBundleResponse
			var table []byte
			err = t.History().Replica(c.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
				answer, err = client.GetBundle(ctx, casefile.BundleRequest(key, check, withoutRawVector))
				if err == nil {
					table, err = history.TableFile(ctx, client, answer.GetBundle())
				}
				return err
			})
			if err != nil {
				return err
			}
			contents := printObjections(a, answer)
			encoded := answer.GetBundle()
			if bundle, err := receipt.ParseBundle(encoded); err == nil {
				warnOfWrongCode(a, check, bundle.GetReceipt())
			}
			if !withStanding {
				if encoded, err = receiptfile.WithoutStanding(encoded); err != nil {
					return err
				}
			}
			if module != "" {
				warnIfWithheld(a, contents)
				encoded, err = withModule(encoded, module)
			} else {
				encoded, err = withPublicModule(c.Context(), a, &t, encoded, contents)
			}
			if err != nil {
				return err
			}
			if out != "" {
				if err := a.WriteFile(out, encoded); err != nil {
					return err
				}
				if withStanding {
					writeRegister(a, out, answer)
				} else {
					writeStandingAndRegister(a, out, answer)
				}
				writeTable(a, out, table)
			}
			if !a.JSON {
				return nil
			}
			return a.Print(struct {
				Bundle []byte `json:"bundle"` // base64
			}{encoded}, "")
		},
	})
	t.Flags(c)
	c.Flags().StringVarP(&out, "out", "o", "", "`file` to write the bundle to")
	c.Flags().StringVar(&module, "module", "", "`module` to include: a file, or "+base.ModuleNames())
	c.Flags().BoolVar(&withoutRawVector, "without-raw-vector", false, "omit the raw vector from the bundle")
	c.Flags().BoolVar(&withStanding, "with-standing", false,
		"put later statements into the bundle instead of FILE.standing")
	return c
}

// withModule adds a built-in module or a module file to an encoded bundle.
func withModule(encoded []byte, name string) ([]byte, error) {
	module, err := drafting.ModuleOf(name, receiptfile.Claimed(encoded))
	if err != nil {
		return nil, err
	}
	if encoded, err = receiptfile.WithModule(encoded, module); err != nil {
		return nil, fmt.Errorf("module %s: %w", name, err)
	}
	return encoded, nil
}
