package receiptcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/casefile"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// receiptRun holds the flags that control how a receipt or bundle is verified.
type receiptRun struct {
	trust            base.TrustFlags
	today            todayFlags
	module, approval string
	authorities      string
	retirements      string
	zone             base.ZoneFlag
	brief            bool // a summary will be printed, which has all notes and hints

	moduleRead digest.Digest // of the module that readModule returned last
}

func (r *receiptRun) flags(a *base.App, c *cobra.Command) {
	r.trust.Flags(c)
	r.today.flags(c)
	c.Flags().StringVar(&r.module, "module", "",
		"`module` to recompute the result with: a file, or "+base.ModuleNames()+" (bundles only)")
	base.ApprovalFlag(c.Flags(), &r.approval)
	base.AuthoritiesFlag(c.Flags(), &r.authorities)
	c.Flags().StringVar(&r.retirements, "retirements", "",
		"the network's retirements `file`, with which a time stamp can settle replaced signers")
	r.zone.Register(c.Flags(), "for the outcome's date and the report's times (default: this computer's)")
	a.StrictFlag(c)
	base.Rare(c, "approval", "retirements")
}

// decideToday asks the ledger by default if the user has named a network or a replica, and warns of flags that have no
// effect otherwise.
func (r *receiptRun) decideToday(a *base.App, c *cobra.Command) {
	given := c.Flags().Changed
	if !given("today") {
		fromVariable := r.today.Dir != "" && !given("trust")
		r.today.ask = given("network") || given("server") || fromVariable
		r.today.implied = r.today.ask
	}
	if r.today.ask {
		return
	}
	a.NoEffect(c, "without --today", "server", "as", "timeout", "stale")
	if r.trust.File != "" {
		a.NoEffect(c, "with --trust and --today=false", "network")
	}
}

// exitHelp ends the help of the commands that verify a file.
const exitHelp = `Exit code: 0 if the value may be used; 1 if the record is refuted, or its value
must not be used; 2 if that is unknown, or a bundle's result was not recomputed.
With --strict=false, the code only shows whether the record is genuine.`

func newReceiptVerify(a *base.App) *cobra.Command {
	var r receiptRun
	c := a.Reading(&cobra.Command{
		Use:   "verify FILE",
		Short: "Verify a receipt, a bundle, a case file or a bill file",
		Long: `Verifies a receipt (C2SP tlog-proof) or a bundle step by step. A receipt proves
that the measurement is certified. A bundle also proves that endorsers signed
its result and, together with the module, that the module computes that result.
Give --module only if the module is neither in the bundle nor built in.

The first line of output states whether the value may be used and, if not, why.
At a terminal, the checks that passed are only counted; --details lists them.

Without --trust or LACRE_TRUST, the trust bundle is that of the directory that
--network or LACRE_NETWORK names. No other directory is trusted by default.

Later statements are read from FILE.standing, and FILE.register proves that none
is missing. FILE.table proves a corrected national table. "lacre receipt get"
and "lacre bundle get" write these files beside FILE; keep them together, or in
a case file (a ZIP archive). Without them, the outcome is unknown.

With --today, a replica must also prove that today's ledger has the record, and
supplies the newest statements and the table. A public module that a bundle
lacks is then fetched from the endorsers. --today is the default with --network
or --server, or with LACRE_NETWORK and no --trust. Otherwise, or with
--today=false, no connection is opened.

If the keys that signed FILE have been replaced, the outcome is unknown until
--today or "lacre receipt renew" settles it. Only an up-to-date trust bundle
reveals this. With --authorities, the time stamps in FILE.renewal show by when
the record existed.

For a bill file ("lacre meter bill --out"), the command recomputes the energy of
the period and of each tariff period. It exits with 0 only if that bill is
complete and unchallenged. With --today, it also examines the meter's later
counters, if the caller may read them.

` + exitHelp,
		Example: `  lacre receipt verify receipt.tlog --trust trust
  lacre receipt verify bundle --trust trust --module scale.wasm
  lacre receipt verify bill.zip --trust trust
  lacre receipt verify case.zip --trust trust --authorities authorities.pem
  lacre receipt verify bundle --trust trust --pin DIGEST --json
  lacre receipt verify bundle --trust trust --server ledger.example:7401 --spki HEX`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			r.brief = a.Brief()
			r.decideToday(a, c)
			return runVerify(c.Context(), a, args[0], &r, true)
		},
	})
	r.flags(a, c)
	base.IgnoredWith(c, "json", "zone")
	return a.Summarising(c)
}

func newReceiptShow(a *base.App) *cobra.Command {
	var r receiptRun
	c := a.Reading(&cobra.Command{
		Use:   "show FILE",
		Short: "Verify a measurement and show all its details",
		Long: `Verifies a bundle like "lacre receipt verify", and shows the details that a
court or an expert needs: the measured value, the considered value or the reason
why there is none, and the status of the module, meter and certificate at the
time of capture. Anything that is not verified is marked as a claim.

Later status changes are read from FILE.standing or, with --today, from a
replica. See docs/reference/receipts.md for the meaning of each field.

For a bill file, the command also lists the energy of each day.

` + exitHelp,
		Example: `  lacre receipt show bundle --trust trust
  lacre receipt show bundle --trust trust --json
  lacre receipt show bundle --trust trust --today`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			r.decideToday(a, c)
			return runVerify(c.Context(), a, args[0], &r, false)
		},
	})
	r.flags(a, c)
	base.IgnoredWith(c, "json", "zone")
	return c
}

// verdict is the outcome of `receipt verify`.
type verdict struct {
	File string `json:"file"`
	Kind string `json:"kind"` // receipt, bundle or unknown
	// Assessment states whether the value may be used.
	Assessment receipt.Assessment `json:"assessment"`
	// Against lists later objections to the value. A verified record can have objections.
	Against []string `json:"against,omitempty"`
	// Development is a warning that the file comes from a development network.
	Development string `json:"development,omitempty"`
	// Existed is the date that a trusted authority attests.
	Existed *receiptcheck.Existed `json:"existed,omitempty"`
	// Unchecked lists the files in a case file that were not read, such as its report.
	Unchecked []string `json:"unchecked,omitempty"`
	receipt.Report
	Summary *receipt.Summary `json:"summary,omitempty"` // as much of it as could be decoded
	Today   *history.Today   `json:"today,omitempty"`   // set with --today
}

// examination is a verdict together with the data it is based on.
type examination struct {
	verdict
	checked  *receiptfile.Verified
	trust    *trust.Bundle
	run      *receiptRun
	todayErr error // why the --today query failed
}

func runVerify(ctx context.Context, a *base.App, name string, r *receiptRun, steps bool) error {
	file, o, err := r.open(name)
	if err != nil {
		return err
	}
	if receiptcheck.IsBill(file.Content) {
		return verifyBill(ctx, a, file, o, r, !steps)
	}
	x, err := examineReceipt(ctx, a, file, o, r)
	if a.JSON && errors.As(err, new(*receiptfile.UnknownError)) {
		return cmp.Or(a.Print(unreadable(file.Name, err), ""), err)
	}
	if err != nil {
		return err
	}
	if r.brief {
		summary := x.summarise(r.zone.Display())
		a.NameTrust(&summary, &r.trust)
		return cmp.Or(a.PrintSummary(summary), x.exit(ctx, a))
	}
	if !steps {
		x.Steps = []receipt.Step{}
	}
	report := x.checked.Lead(r.zone.Display()) + "\n" + escape.Fields(&x.verdict).text(screen.Of(a.Out))
	if err := a.Print(x.verdict, fitReport(a, report)); err != nil {
		return err
	}
	a.SayTrust(&r.trust)
	x.sayHints(a)
	return x.exit(ctx, a)
}

// fitReport wraps the long lines of a report at a terminal, unless the user gave --details.
func fitReport(a *base.App, report string) string {
	if !a.Brief() {
		return report
	}
	return screen.Of(a.Out).Fold(base.Plain(report))
}

// unreadable returns the verdict on a file that is of no known kind.
func unreadable(file string, cause error) verdict {
	report := receipt.Report{Verdict: receipt.Undecidable, Conclusion: cause.Error(), Steps: []receipt.Step{}}
	return verdict{
		File:       file,
		Kind:       "unknown",
		Assessment: receipt.Assess(receipt.FactsOf(&report, nil)),
		Report:     report,
	}
}

// open reads the files that the flags name, and the file to verify. Each is read once, because it may be a pipe.
func (r *receiptRun) open(name string) (receiptcheck.File, receiptfile.Options, error) {
	o, err := r.options()
	if err != nil {
		return receiptcheck.File{}, o, err
	}
	file, err := receiptfile.Open(name)
	return file, o, explainCode(err, name, &r.today.Target)
}

// readModule implements receiptfile.Options.Module for --module.
func (r *receiptRun) readModule(claimed digest.Digest) ([]byte, error) {
	module, err := drafting.ModuleOf(r.module, claimed)
	r.moduleRead = digest.Plain(module)
	return module, err
}

// olderThanExport returns a record's built-in module if --module is the file that "lacre module export" writes by
// default and the record names an older version. Otherwise it returns nil. A script that exports and then verifies
// must not refute a genuine record after an upgrade of this program.
func (r *receiptRun) olderThanExport(record *receipt.Receipt) *instrument.Module {
	if record == nil || instrument.ModuleNamed(r.module) != nil {
		return nil
	}
	of, named := instrument.ByModule(record.Claim.Algorithm)
	if of != instrument.Default() || named == of.Current() || r.moduleRead != of.Current().Digest {
		return nil
	}
	return named
}

// readTrust returns the trust bundle that the user named, as a file or by its network directory, or else nil. It never
// uses the default directory, which may have arrived together with the file to verify.
func (r *receiptRun) readTrust() (*trust.Bundle, error) {
	if r.trust.File != "" || r.today.Dir == "" {
		return r.trust.Read(nil)
	}
	return r.trust.Required(&r.today.Target)
}

// options reads the files that the flags name.
func (r *receiptRun) options() (o receiptfile.Options, err error) {
	o.Schema = statement.BuiltIn
	if o.Trust, err = r.readTrust(); err != nil {
		return o, err
	}
	if r.module != "" {
		o.Module = r.readModule
	}
	if r.approval != "" {
		if o.Approval, err = typeapproval.ReadPayload(r.approval); err != nil {
			return o, err
		}
	}
	if r.retirements != "" {
		if r.authorities == "" {
			return o, base.Usage("--retirements is compared with time stamps: give --authorities too")
		}
		if o.Retirements, err = userfile.Read(r.retirements, receiptcheck.MaxRenewalBytes); err != nil {
			return o, fmt.Errorf("--retirements: %w", err)
		}
	}
	err = casefile.TrustAuthorities(&o, r.authorities)
	return o, err
}

// examineReceipt verifies a file according to the flags in r.
func examineReceipt(ctx context.Context, a *base.App, file receiptcheck.File, o receiptfile.Options,
	r *receiptRun) (x *examination, err error) {
	checked, err := r.today.verify(ctx, a, file, o)
	var unknown *receiptfile.UnknownError
	switch {
	case errors.As(err, &unknown):
		return nil, &base.ExitError{Code: base.ExitUndecidable, Err: err}
	case errors.Is(err, receiptfile.ErrOtherApproval):
		return nil, base.Usage("--approval %s: %w", r.approval, err)
	case errors.Is(err, receiptfile.ErrNoRawVector):
		return nil, base.Usage("--module needs a bundle, and %s is a receipt, which has no raw vector: "+
			"get a bundle with \"lacre bundle get\"", file.Name)
	case err != nil:
		return nil, err
	}
	if older := r.olderThanExport(checked.Receipt); older != nil {
		a.Say("warning: %s is a newer version than this record names, so the built-in %s %s is used instead; "+
			"export that with --module \"%[2]s %[3]s\"", r.module, older.Name, older.Version)
		r.module = older.Name
		return examineReceipt(ctx, a, file, o, r)
	}
	if !r.brief {
		sayIgnored(a, checked)
	}
	x = &examination{
		verdict: verdict{File: file.Name, Kind: "receipt", Report: checked.Report, Summary: checked.Summary},
		checked: checked,
		trust:   o.Trust,
		run:     r,
	}
	if checked.Bundle {
		x.Kind = "bundle"
	}
	if checked.Case != nil {
		x.Unchecked = checked.Case.Others
	}
	if r.today.ask && x.Verdict == receipt.Verified {
		if err := r.today.consult(ctx, x); err != nil {
			return nil, err
		}
	}
	x.Against = checked.Against()
	x.Development = checked.Development
	x.Assessment = checked.Assessment()
	x.Existed = checked.Existed
	return x, nil
}

// sayIgnored prints why files that accompany a record were not used.
func sayIgnored(a *base.App, checked *receiptfile.Verified) {
	if checked.Unused != "" {
		a.Say("%s", checked.Unused)
	}
	for _, note := range checked.Ignored {
		a.Say("%s", note)
	}
}

const trustHint = "give --trust FILE: the trust bundle lists the keys that may certify; " +
	"\"lacre trust show\" prints its digest"

// lacksNames reports whether the values have no names or units.
func (x *examination) lacksNames() bool {
	return x.Summary != nil && len(x.Summary.Measured) > 0 && x.Summary.Measured[0].Name == ""
}

// sayHints prints hints on how to check more.
func (x *examination) sayHints(a *base.App) {
	if x.todayErr != nil {
		return
	}
	if x.Verdict == receipt.Verified && (x.Summary.Standing == nil || !x.Summary.Standing.Whole) {
		a.Say("there may be later objections to the value; use --today to ask a replica for them")
	}
	if x.lacksNames() {
		a.Say("the values have no names or units, because those are in the module's approval: " +
			"give it with --approval FILE")
	}
	if len(x.Unchecked) > 0 {
		a.Say("not checked in the case file: %.80q; "+
			"rely only on a report that you write with \"lacre receipt report\"", x.Unchecked)
	}
	if x.trust == nil {
		a.Say(trustHint)
	}
}

// exit returns the exit status for the verdict.
func (x *examination) exit(ctx context.Context, a *base.App) error {
	if x.todayErr != nil {
		return x.run.today.unknown(ctx, "the receipt is verified, but its status today is unknown", x.todayErr)
	}
	result := resultOf(x.checked)
	result.Offline = !x.run.today.ask
	return a.Judge(result, base.ExitOf(x.Verdict))
}

// resultOf returns what decides whether the value of a receipt or a bundle may be used.
func resultOf(checked *receiptfile.Verified) *base.Result {
	result := &base.Result{NotRecomputed: casefile.WhyNotRecomputed(checked)}
	result.Add("", new(checked.Assessment()))
	return result
}

// text formats the verification steps, the measurement, and what is and is not proven. Anything unverified is marked
// as a claim.
func (v *verdict) text(on screen.Screen) string {
	var b strings.Builder
	against := v.Against
	switch {
	case v.Development == "":
	case on.Terminal:
		escape.Fprintf(&b, "Warning: %s\n", v.Development)
	default: // scripts read it among the objections
		against = append([]string{v.Development}, against...)
	}
	report := v.Text(against)
	if on.Terminal { // the verifier's own wording is part of the frozen test vectors
		report = strings.ReplaceAll(report, " 1 statements", " 1 statement")
	}
	b.WriteString(report)
	if v.Summary == nil {
		return b.String()
	}
	if v.Verdict != receipt.Verified {
		escape.Fprintf(&b, "\nNot verified: the %s claims the following:\n", v.Kind)
		s := *v.Summary
		s.Proves = nil
		b.WriteString(s.String())
		return b.String()
	}
	s := *v.Summary
	if s.Standing != nil { // the objections were already printed
		standing := *s.Standing
		standing.Against = nil
		s.Standing = &standing
	}
	b.WriteString("\n" + s.String())
	if v.Today != nil {
		b.WriteString(v.Today.String())
	}
	return b.String()
}
