package notifiedbody

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/enrolling"
	"github.com/lacre-metrology/lacre/internal/review/attestation"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/meter/enrolment"
)

// NewMeterChallenge returns the command "lacre meter challenge".
func NewMeterChallenge(a *base.App) *cobra.Command {
	var trust enrolling.Trust
	var out string
	c := &cobra.Command{
		Use:   "challenge FILE",
		Short: "Challenge the TPM in a meter's enrolment",
		Long: `Checks a file from "lacre meter enrol", and writes a challenge that only the TPM
in that file can answer. The command needs no connection.

The file of --challenge-secret is created if it does not exist. Use it for all
meters, and keep it private: its holder can forge answers that convince you. For
the same reason, each signer who wants proof makes a separate challenge.`,
		Example: `  lacre meter challenge request.json --makers makers.pem --challenge-secret my.secret --out c.json`,
		Args:    base.Exactly(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := base.CheckOutputs([]string{out}, args[0], trust.Makers, trust.Secret); err != nil {
				return err
			}
			f, err := enrolling.Read(args[0])
			if err != nil {
				return err
			}
			if trust.Makers == "" || trust.Secret == "" {
				return base.Usage("give --makers FILE and --challenge-secret FILE")
			}
			examiner, err := trust.Challenger()
			if err != nil {
				return err
			}
			challenge, err := examiner.Challenge(f, time.Now())
			if err != nil {
				return refused(args[0], err)
			}
			return a.WriteFile(out, challenge.Encode())
		},
	}
	statements.EnrolmentFlags(c.Flags(), &trust)
	c.Flags().StringVarP(&out, "out", "o", "", "`file` to write (default: stdout)")
	return c
}

// refused adds the file's name and the exit code to an error of package attestation.
func refused(path string, err error) error {
	code := base.ExitRefuted
	if errors.Is(err, attestation.ErrUnanswered) || errors.Is(err, attestation.ErrNoMakers) {
		code = base.ExitUndecidable
	}
	return &base.ExitError{Code: code, Err: fmt.Errorf("%s: %w", path, err)}
}

// enrolled is the --enrolment of a command that gives a meter a key.
type enrolled struct {
	trust enrolling.Trust
	path  string

	file  *enrolment.File // nil without --enrolment
	key   signature.Key
	cover []byte // nil unless the certificate also has a report
}

func (e *enrolled) flags(f *pflag.FlagSet, prefix string) {
	f.StringVar(&e.path, "enrolment", "", prefix+"`file` from \"lacre meter enrol\", with the meter's keys; it is "+
		"checked, and its SHA-256 is recorded with the certificate")
	statements.EnrolmentFlags(f, &e.trust)
}

// bind reads the enrolment, and returns the text of a certificate that names it. It refuses an output file that
// would replace the report or another input.
func (e *enrolled) bind(certificate, reportFile, out string) (_ string, err error) {
	switch {
	case e.path == "" && e.trust != enrolling.Trust{}:
		return "", base.Usage("--makers, --challenge-secret and --accept-expired need --enrolment")
	case e.path == "":
		return certificate, nil
	case certificate == "":
		return "", base.Usage("--enrolment needs --certificate")
	}
	if err := base.CheckOutputs([]string{out}, e.path, reportFile, e.trust.Makers, e.trust.Secret); err != nil {
		return "", err
	}
	if e.file, err = enrolling.Read(e.path); err != nil {
		return "", err
	}
	if e.key, err = e.file.SignedBy(); err != nil {
		return "", refused(e.path, err)
	}
	named := digest.Plain(e.file.Encode())
	number, report := record.SplitCertificate(certificate)
	if !report.IsZero() {
		e.cover = enrolling.Cover(report, named)
		named = digest.Plain(e.cover)
	}
	if certificate, err = record.WithReport(number, named); err != nil {
		return "", base.Usage("--enrolment: %w", err)
	}
	return certificate, nil
}

func (e *enrolled) public() (crypto.PublicKey, error) {
	if e.key.Kind() == signature.P256 {
		return ecdsa.ParseUncompressedPublicKey(elliptic.P256(), e.key.Raw())
	}
	return ed25519.PublicKey(e.key.Raw()), nil
}

func (e *enrolled) keys() (drafting.MeterKeys, error) {
	keys := drafting.MeterKeys{Key: e.file.Key}
	if !e.file.TLSSPKI.IsZero() {
		keys.TLSSPKI = e.file.TLSSPKI[:]
	}
	return keys, nil
}

// admit checks the enrolment against the draft, shows the findings, and writes the cover report if there is one.
func (e *enrolled) admit(a *base.App, draft *drafting.Draft) error {
	if e.file == nil {
		return nil
	}
	examiner, err := e.trust.Examiner()
	if err != nil {
		return err
	}
	findings, err := examiner.Admit(e.file, enrolling.SubjectOf(draft.Messages[0]), time.Now())
	if err != nil {
		return refused(e.path, err)
	}
	a.Say("enrolment %s:\n  %s", e.path, escape.Join(findings, "\n  "))
	if e.cover == nil {
		return nil
	}
	a.Say("the certificate names a cover report; keep it with the report and the enrolment")
	name := fmt.Sprintf("cover-%.16s.txt", digest.Plain(e.cover))
	return a.WriteFile(filepath.Join(filepath.Dir(e.path), name), e.cover)
}
