package command

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

func newReceipt(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "receipt",
		Short: "Get the proof of a measurement, and verify it offline",
	}, newReceiptGet(a), newReceiptVerify(a), newReceiptShow(a), newReceiptReport(a), newReceiptCode(a))
}

// receiptRun is by what a receipt or bundle is verified.
type receiptRun struct {
	trust            trustFlags
	today            todayFlags
	module, approval string
	zone             zoneFlag
	unchallenged     bool
}

func (r *receiptRun) flags(c *cobra.Command) {
	r.trust.flags(c)
	r.today.flags(c)
	c.Flags().StringVar(&r.module, "module", "",
		"file of the module to run again, or "+moduleNames()+" (bundles only)")
	approvalFlag(c.Flags(), &r.approval)
	r.zone.register(c.Flags(), "in which to show the outcome's date and a report's times (default: this computer's)")
	c.Flags().BoolVar(&r.unchallenged, "require-unchallenged", false,
		"exit with 2 if later objections could not be checked, and with 1 for any other outcome but unchallenged")
}

func newReceiptVerify(a *app) *cobra.Command {
	var r receiptRun
	c := a.reading(&cobra.Command{
		Use:   "verify FILE",
		Short: "Verify a receipt or a bundle, offline",
		Long: `Verifies a receipt (C2SP tlog-proof) or a bundle step by step. It needs only the file and
the trust bundle. A receipt proves that the measurement is certified. A bundle also proves
that endorsers signed its result. A bundle with the module also proves that the module gives
this result.

The first line says whether the value may be used, and why not. The verdict and the exit code
are only about whether the record is genuine; see --require-unchallenged. Later statements are read
from FILE.standing, and FILE.register proves that none is missing. "receipt get" and "bundle
get" write both beside FILE: keep the three together. With --today the command also reads the
newest statements from a replica and verifies them; without it no connection is opened.

Exit code: 0 verified, 1 refuted, 2 undecidable, for example because the trust bundle may be
older than the certificate, --today got no answer, or a program changed the file's line ends.`,
		Example: `  lacre receipt verify receipt.tlog --trust trust
  lacre receipt verify bundle --trust trust --module speed.wasm
  lacre receipt verify bundle --trust trust --pin DIGEST --module speed --json
  lacre receipt verify bundle --trust trust --today --server ledger.example:7401 --spki HEX`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			return a.runVerify(c.Context(), args[0], &r, true)
		},
	})
	r.flags(c)
	return c
}

func newReceiptShow(a *app) *cobra.Command {
	var r receiptRun
	c := a.reading(&cobra.Command{
		Use:   "show FILE",
		Short: "Show all details of a measurement for an expert, verified offline",
		Long: `Verifies a bundle as "receipt verify" does, and shows everything that a court or an expert
needs to know about the measurement (docs/reference/receipts.md): the measured value with the
considered value, or the reason why there is none, and the status of module, meter and
certificate when the sample was captured. What is not verified is shown as a claim. Later
changes of that status are read from FILE.standing or, with --today, from a replica.

Exit code: 0 verified, 1 refuted, 2 undecidable.`,
		Example: `  lacre receipt show bundle --trust trust
  lacre receipt show bundle --trust trust --module speed --json
  lacre receipt show bundle --trust trust --today`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			return a.runVerify(c.Context(), args[0], &r, false)
		},
	})
	r.flags(c)
	return c
}

// verdict is the outcome of `receipt verify`.
type verdict struct {
	File string `json:"file"`
	Kind string `json:"kind"` // receipt or bundle
	// Assessment says whether the value may be used.
	Assessment receipt.Assessment `json:"assessment"`
	// Against is what was stated since and speaks against the value, though all that was checked may be verified.
	Against []string `json:"against,omitempty"`
	// Development says in words that the file is of a development network.
	Development string `json:"development,omitempty"`
	receipt.Report
	Summary *receipt.Summary `json:"summary,omitempty"` // of what could be decoded
	Today   *history.Today   `json:"today,omitempty"`   // if it was asked for
}

// examined is a verdict with what it was drawn from.
type examined struct {
	verdict
	checked *receiptfile.Verified
	trust   *trust.Bundle
	strict  bool  // only an unchallenged value is a success
	unasked error // why --today got no answer
}

func (a *app) runVerify(ctx context.Context, file string, r *receiptRun, steps bool) error {
	x, err := a.examine(ctx, file, r)
	if err != nil {
		return err
	}
	if !steps {
		x.Steps = []receipt.Step{}
	}
	if err := a.print(x.verdict, x.checked.Lead(r.zone.display())+"\n"+x.text()); err != nil {
		return err
	}
	return a.concluded(ctx, x)
}

// examine verifies a file by what the flags give.
func (a *app) examine(ctx context.Context, file string, r *receiptRun) (x *examined, err error) {
	var o receiptfile.Options
	if o.Trust, err = r.trust.read(nil); err != nil {
		return nil, err
	}
	if r.module != "" {
		o.Module = func(claimed digest.Digest) ([]byte, error) { return moduleOf(r.module, claimed) }
	}
	if r.approval != "" {
		if o.Approval, err = typeapproval.ReadPayload(r.approval); err != nil {
			return nil, err
		}
	}
	o.Schema = statement.BuiltIn
	checked, err := receiptfile.Verify(ctx, file, o)
	unknown := (*receiptfile.UnknownError)(nil)
	switch {
	case errors.As(err, &unknown):
		return nil, &exitError{code: ExitUndecidable, err: err}
	case errors.Is(err, receiptfile.ErrOtherApproval):
		return nil, usage("--approval %s: %w", r.approval, err)
	case errors.Is(err, receiptfile.ErrNoRawVector):
		return nil, usage("--module needs a bundle, and %s is a receipt, which has no raw vector: get a bundle with \"lacre bundle get\"", file)
	case err != nil:
		return nil, err
	}
	if checked.Unused != "" {
		a.say("%s", checked.Unused)
	}
	x = &examined{verdict: verdict{File: file, Kind: "receipt", Report: checked.Report, Summary: checked.Summary},
		checked: checked, trust: o.Trust, strict: r.unchallenged}
	if checked.Bundle {
		x.Kind = "bundle"
	}
	if r.today.ask && x.Verdict == receipt.Verified {
		var standing *receipt.Standing
		if x.Today, standing, x.unasked = r.today.of(ctx, checked.Receipt); x.unasked == nil {
			if err := receiptfile.Learn(ctx, checked, standing, x.Today.Lives); err != nil {
				return nil, err
			}
		}
	}
	x.Against, x.Development, x.Assessment = checked.Against(), checked.Development, checked.Assessment()
	return x, nil
}

// concluded says what would tell more, and gives the verdict's exit code.
func (a *app) concluded(ctx context.Context, x *examined) error {
	if x.unasked != nil {
		return undecided(ctx, fmt.Errorf("the receipt is verified, but the meter's status today is unknown: %w", x.unasked))
	}
	if x.Verdict == receipt.Verified && (x.Summary.Standing == nil || !x.Summary.Standing.Whole) {
		a.say("later statements may speak against the value: --today asks a replica for them")
	}
	if s := x.Summary; s != nil && len(s.Measured) > 0 && s.Measured[0].Name == "" {
		a.say("the values have no names and units here, because the module's approval has them: give it with --approval FILE")
	}
	if x.trust == nil {
		a.say("give --trust FILE: the trust bundle says who certifies; \"lacre trust show\" prints its digest, to compare")
	}
	switch outcome := x.Assessment.Outcome; {
	case !x.strict, x.Verdict != receipt.Verified, outcome == receipt.OutcomeUnchallenged:
		return exit(exitOf(x.Verdict))
	case outcome == receipt.OutcomeUnknown:
		return exit(ExitUndecidable)
	}
	return exit(ExitRefuted)
}

func exitOf(v receipt.Verdict) int {
	switch v {
	case receipt.Verified:
		return ExitOK
	case receipt.Refuted:
		return ExitRefuted
	}
	return ExitUndecidable
}

// text is the report, what it is about, and what it proves and does not. What
// is not verified is shown as a claim.
func (v *verdict) text() string {
	var b strings.Builder
	against := v.Against
	if v.Development != "" {
		against = append([]string{v.Development}, against...)
	}
	b.WriteString(v.Text(against))
	if v.Summary == nil {
		return b.String()
	}
	if v.Verdict != receipt.Verified {
		fmt.Fprintf(&b, "\nNot verified: the %s claims the following:\n", v.Kind)
		s := *v.Summary
		s.Proves = nil
		b.WriteString(s.String())
		return b.String()
	}
	s := *v.Summary
	if s.Standing != nil { // what speaks against the value stands above
		standing := *s.Standing
		standing.Against, s.Standing = nil, &standing
	}
	b.WriteString("\n" + s.String())
	if v.Today != nil {
		b.WriteString(v.Today.String())
	}
	return b.String()
}
