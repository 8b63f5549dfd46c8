package body

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
)

// meterStatus is the command line of `meter status`.
type meterStatus struct {
	statements.Drafting
	at, from, until int64 // Unix nanoseconds; 0: not given
	certificate     string
	report          string
	answers         statements.Answered
	lastIntact      int64 // Unix nanoseconds; 0: not given
	seal, newKeys   string
}

// NewMeterStatus returns the command "lacre meter status".
func NewMeterStatus(a *base.App) *cobra.Command {
	var s meterStatus
	c := &cobra.Command{
		Use:   "status suspend|resume|verified|seal-broken|resealed|key-compromised|decommission METER",
		Short: "Draft a change of a meter's status, such as a suspension",
		Long: `Writes a draft for the notified body to sign ("lacre statement sign") and submit
("lacre statement submit").

  suspend          measurements captured from --at on are refused, until a resume
  resume           ends a suspension from --at on
  decommission     measurements captured from --at on are refused permanently
  verified         records the next verification certificate, valid --from --until;
                   the previous certificate ends where this one begins
  seal-broken      bars the meter: every measurement that is not certified yet is
                   refused. Certified ones are contested; with --last-intact, only
                   those captured later
  key-compromised  bars the meter, and contests its certified measurements
  resealed         returns a barred meter to service, with a new --seal and
                   --certificate, and with the key in --new if one is required.
                   Samples from before the re-verification stay refused

--last-intact and resealed need record version 5. With a network directory, the command
refuses a draft that the ledger would refuse.`,
		Example: `  lacre meter status suspend my-meter --at 2026-03-01T00:00:00Z --reason "examination" --out suspend.json
  lacre meter status verified my-meter --certificate 2026/417 --from 2026-03-01 --until 2027-03-01 --out verified.json
  lacre meter status seal-broken my-meter --last-intact 2026-03-01 --reason "found open" --out broken.json
  lacre meter status resealed my-meter --seal S-4712 --certificate 2026/502 --until 2027-04-01 --out resealed.json`,
		Args: base.Exactly(2),
		RunE: func(c *cobra.Command, args []string) error {
			return runMeterStatus(c.Context(), a, &s, args[0], args[1])
		},
	}
	s.Flags(c)
	f := c.Flags()
	base.MomentVar(f, &s.at, "at",
		"for suspend, resume and decommission: first capture time that is affected (default: now)")
	f.StringVar(&s.certificate, "certificate", "", "for verified and resealed: number of the verification certificate")
	f.StringVar(&s.report, "report", "", "for verified and resealed: "+reportHelp)
	base.MomentVar(f, &s.from, "from",
		"for verified and resealed: first capture time that the certificate covers (default for resealed: now)")
	base.MomentVar(f, &s.until, "until", "for verified and resealed: end of the certificate's validity, not included")
	base.MomentVar(f, &s.lastIntact, "last-intact", "for seal-broken: when the seal was last seen intact")
	f.StringVar(&s.seal, "seal", "", "for resealed: number on the new physical seal")
	f.StringVar(&s.newKeys, "new", "", "for resealed: directory with a new key.pem and tls.pem (default: keep the keys)")
	f.StringVar(&s.Reason, "reason", "", "reason to record on the ledger, at most 256 bytes")
	s.answers.Flags(f)
	return c
}

func runMeterStatus(ctx context.Context, a *base.App, s *meterStatus, word, id string) (err error) {
	if s.certificate, err = withReport(a, s.certificate, s.report, id); err != nil {
		return err
	}
	desk, err := s.Desk(a, s.answers)
	if err != nil {
		return err
	}
	status := drafting.MeterStatus{Meter: id, Change: word, Reason: s.Reason, At: s.at, LastIntact: s.lastIntact,
		Seal: s.seal, Certificate: drafting.Certificate{Number: s.certificate, FromUnixNano: s.from, UntilUnixNano: s.until}}
	if s.newKeys != "" {
		status.NewKeys = func() (drafting.MeterKeys, error) { return readMeterKeys(s.newKeys) }
	}
	draft, err := desk.DraftMeterStatus(ctx, status)
	if err != nil {
		return err
	}
	return statements.Write(a, s.Out, draft)
}
