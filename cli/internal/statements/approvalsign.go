package statements

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/office"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
)

// signRun is the command line of `statement sign`.
type signRun struct {
	base.Signing
	Judging
	chips               enrolling.Trust
	fitting             base.Fitting
	digest, out, module string
	fingerprint         string
	testReport          string
	comparing           comparing
	answers             Answered
	newKey              bool
	submitNow           bool // submit the signed statement instead of writing it
}

// NewSign returns the command "lacre statement sign".
func NewSign(a *base.App) *cobra.Command {
	s := new(signRun)
	c := &cobra.Command{
		Use:   "sign FILE",
		Short: "Sign a draft or a batch of drafts, offline",
		Long: `Shows the full text of a draft, asks for its digest, and signs it. The result is
a DSSE envelope. If several people must sign, pass the file from one to the
next; each signs on the machine that has their key. The last signer can use
--submit instead of --out to submit it immediately.

Instead of the digest you can type the fingerprint: 40 digits that are easier to
read aloud. "lacre statement show" and "lacre office" show it.

For a file with many statements, the command shows their common fields and a
table of the differences, and asks for one digest and one passphrase. Each
statement is signed separately. With --online the table also shows the current
values on the ledger. A table of more than 1,000 rows is summarised;
"lacre statement show" prints it in full.

Before an approval is signed, its module (--module) runs on test signals. If the
results do not match the schema, the command refuses to sign. It also checks
the test report, which it finds beside FILE or with --test-report, and lists the
recordings that the report names. It refuses a first approval whose type test
failed or was inconclusive. It asks about such a renewal, about a report that is
absent or tested no accuracy, and about a fuel limit that is too low. It also
refuses a verification whose comparison, found beside FILE, did not pass.

The command refuses a key that is not authorised to sign, and lists the
signatures that are still missing. Drafts about meters, modules and tables
include proof of the network configuration that was in force. Approvals do not,
so give --network, --genesis or --configurations, any of which may be out of
date. --online connects to the certified ledger and reads the current
configuration. Signing a new key for a meter requires --online, because only the
ledger has the meter's old key.

If a certificate names a meter's enrolment, put that file beside FILE. The command
checks it with your --makers and --challenge-secret, and refuses a false one.

Changes are marked as OLD -> NEW. The command asks for confirmation if something
looks wrong, such as a date in 2072, a certificate that another meter already
has, or a meter whose site and seal are not shown. Without a terminal, it fails
and names the flags that confirm these.`,
		Example: `  lacre statement sign approval.json --key notified-body.pem --genesis genesis --out half.dsse
  lacre statement sign approval.json --key notified-body.pem --network network --online --out half.dsse
  lacre statement sign approval.json --key body.pem --module radar.wasm --recording passage.csv --rate 1000 --out half.dsse
  lacre statement sign half.dsse --signer 'examples/signer/pkcs11-signer.sh MODULE TOKEN 01' --digest HEX --out approval.dsse
  lacre statement sign change.dsse --key operator.pem --network operator --submit`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runSign(c.Context(), a, s, args[0]) },
	}
	s.Signing.Flags(c)
	s.Judging.Flags(c)
	f := c.Flags()
	base.DigestVar(f, &s.digest, "digest",
		"digest of the statement, received separately from the file (default: prompt)")
	f.StringVar(&s.fingerprint, "fingerprint", "", "40-digit `fingerprint` of the statement, instead of --digest")
	f.StringVarP(&s.out, "out", "o", "", "`file` to write (default: stdout)")
	f.BoolVar(&s.newKey, "new-key", false, "allow a key that is newer than the locally known configuration")
	f.BoolVar(&s.submitNow, "submit", false,
		"submit the signed statement and wait for certification, instead of writing a file")
	s.fitting.Flags(f)
	s.comparing.flags(f)
	s.answers.Flags(f, slices.Concat(AboutVerification, AboutParameters, AboutReport)...)
	EnrolmentFlags(f, &s.chips)
	testReportFlag(f, &s.testReport)
	f.StringVar(&s.module, "module", "", "`file` of the module being approved, which is checked against the schema "+
		"before signing (default: the matching built-in module)")
	connectsOnlyWith(c, "online")
	connectsOnlyWith(c, "submit")
	base.IgnoredWith(c, "submit", "out")
	base.IgnoredWith(c, "online", "new-key")
	base.OnlyWith(c, "key", "passphrase-file")
	base.OnlyWith(c, "recording", FormatFlags()...)
	base.RareExcept(c, "key", "signer", "digest", "out", "submit", "online", "network")
	return c
}

func runSign(ctx context.Context, a *base.App, s *signRun, path string) error {
	if len(s.Keys)+len(s.Programs) == 0 {
		return base.Usage("no key to sign with: give --key FILE or --signer COMMAND")
	}
	if s.fingerprint != "" && (s.digest != "" || !fingerprint.WellFormed(s.fingerprint)) {
		return base.Usage("--fingerprint takes 40 digits, as \"lacre statement show\" prints them, and replaces --digest")
	}
	if s.chips != (enrolling.Trust{}) || s.testReport != "" {
		if err := base.CheckOutputs([]string{s.out}, s.chips.Makers, s.chips.Secret, s.testReport); err != nil {
			return err
		}
	}
	file, err := s.comparing.read(path)
	if err != nil {
		return err
	}
	reports, err := findTestReports(file, s.testReport)
	if err != nil {
		return err
	}
	desk := s.Desk(a, s.answers)
	desk.Submitting = s.submitNow
	review, err := desk.AskingOnce(func(desk *drafting.Desk) (*drafting.Review, error) {
		return desk.Review(ctx, file, drafting.ReviewOptions{NewKey: s.newKey, Module: s.module,
			Trial: s.fitting.Trial(a), Reports: office.Available(reports)})
	})
	if err != nil {
		return err
	}
	for _, r := range reports {
		showTestReport(a, r, s.testReport)
	}
	if err := checkReports(a, file, s.chips); err != nil {
		return err
	}
	if s.online || s.submitNow && !desk.NoReplica {
		if err := desk.Foresee(ctx, file.Batch); err != nil {
			return withRedraft(fmt.Errorf("not signed: %w", err), file.Batch, path)
		}
	}
	typed, err := a.AskDigest(s.digest+s.fingerprint, review.Digest().String())
	if err != nil {
		return err
	}
	if err := review.Confirm(typed); err != nil {
		return err
	}
	if err := s.Each(ctx, a, review.Sign); err != nil {
		return err
	}
	signed, err := review.Finish()
	if err != nil {
		return err
	}
	if s.submitNow {
		return withRedraft(submit(ctx, a, desk, file.Batch, false), file.Batch, path)
	}
	a.Say("fingerprint for the next signer: %s", fingerprint.Of(review.Digest()))
	return a.WriteFile(s.out, signed)
}
