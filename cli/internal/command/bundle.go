package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// sayAgainst says what a fetched bundle has against its value. Who certified it is not
// judged here. The contents are nil without a bundle that can be read.
func (a *app) sayAgainst(answer *ledgerv1.GetBundleResponse) *receipt.Contents {
	contents, report := receipt.Verifier{}.BundleWithRegister(answer.GetBundle(), answer.GetRegisterProof())
	if contents == nil || report.Verdict == receipt.Refuted {
		return nil
	}
	if s := receipt.Describe(contents.Receipt, contents).Standing; s != nil {
		for _, text := range s.Against {
			a.say("AGAINST THE VALUE, according to the replica: %s", text)
		}
	}
	if err := contents.RegisterError; err != nil {
		a.say("the replica did not prove that it sent all later statements: %v; ask another one with --server", err)
	} else if contents.LacksRegister() {
		a.say("the replica sent no register proof, so it may have left a statement out; ask another one with --server")
	}
	return contents
}

// describeWith is a receipt in words, with the names of its values and how it stands by a
// bundle of the same measurement.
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

func newBundle(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "bundle",
		Short: "Get all that it takes to compute a measurement again",
	}, newBundleGet(a))
}

func newBundleGet(a *app) *cobra.Command {
	var t target
	var out, module string
	var without, within bool
	c := a.reading(&cobra.Command{
		Use:   "get METER COUNTER | get CODE",
		Short: "Get the bundle of a measurement from the ledger",
		Long: `Gets from a replica the receipt of a measurement with its endorsements, registration,
approval, configuration and raw vector, each with a proof. --module adds the module.

Later statements about the meter and its module, such as a withdrawal or a suspension, are
written to FILE.standing. From record version 5, FILE.register proves that none is missing.
Keep both beside the bundle, where "lacre receipt verify" finds them. --with-standing puts the
statements into the bundle instead of FILE.standing; older programs then refuse the file.

If the raw vector was dropped by a decision on the ledger, the replica refuses and names the
decision. Ask a replica that keeps raw vectors, or give --without-raw-vector: such a bundle
can be verified, but its result cannot be computed again.

If you were sent a notice, give its code instead of METER and COUNTER.`,
		Example: `  lacre bundle get my-meter 1 --out bundle
  lacre receipt verify bundle --trust trust --module speed
  lacre bundle get my-meter 1 --without-raw-vector --out bundle`,
		Args: oneMeasurement,
		RunE: func(c *cobra.Command, args []string) error {
			key, check, err := measurementKey(args)
			if err != nil {
				return err
			}
			if out == "" && !a.json {
				return usage("give --out FILE: a bundle is binary (\"--out -\" writes to stdout)")
			}
			var answer *ledgerv1.GetBundleResponse
			err = t.replica(c.Context(), func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
				answer, err = client.GetBundle(ctx, &ledgerv1.GetBundleRequest{Measurement: key, NoticeCheck: check,
					WithoutRawVector: without, WithStanding: true, WithCorrections: true, WithRegisterProof: true})
				return err
			})
			if err != nil {
				return err
			}
			a.sayAgainst(answer)
			encoded := answer.GetBundle()
			if !within {
				if encoded, err = receiptfile.WithoutStanding(encoded); err != nil {
					return err
				}
			}
			if module != "" {
				if encoded, err = withModule(encoded, module); err != nil {
					return err
				}
			}
			if out != "" {
				if err := a.writeFile(out, encoded); err != nil {
					return err
				}
				if within {
					a.writeRegister(out, answer)
				} else {
					a.writeBeside(out, answer)
				}
			}
			if !a.json {
				return nil
			}
			return a.print(struct {
				Bundle []byte `json:"bundle"` // base64
			}{encoded}, "")
		},
	})
	t.flags(c)
	c.Flags().StringVar(&out, "out", "", "file to write")
	c.Flags().StringVar(&module, "module", "", "file of a module to add, or "+moduleNames())
	c.Flags().BoolVar(&without, "without-raw-vector", false, "get the bundle without its raw vector")
	c.Flags().BoolVar(&within, "with-standing", false, "put later statements into the bundle instead of FILE.standing")
	return c
}

// withModule puts the module of a file into a bundle.
func withModule(encoded []byte, name string) ([]byte, error) {
	module, err := moduleOf(name, receiptfile.Claimed(encoded))
	if err != nil {
		return nil, err
	}
	if encoded, err = receiptfile.WithModule(encoded, module); err != nil {
		return nil, fmt.Errorf("module %s: %w", name, err)
	}
	return encoded, nil
}
