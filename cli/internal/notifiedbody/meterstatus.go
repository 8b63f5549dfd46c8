package notifiedbody

import (
	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// NewMeterStatus returns the command "lacre meter status".
func NewMeterStatus(a *base.App) *cobra.Command {
	var d statements.Drafting
	var s drafting.MeterStatus
	var report, newKeys string
	var proof enrolled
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
		RunE: func(c *cobra.Command, args []string) (err error) {
			s.Change, s.Meter = args[0], args[1]
			if s.Certificate.Number, err = withReport(a, s.Certificate.Number, report, s.Meter); err != nil {
				return err
			}
			if proof.path != "" && s.Change != batch.Resealed {
				return base.Usage("--enrolment applies only to %q", batch.Resealed)
			}
			if s.Certificate.Number, err = proof.bind(s.Certificate.Number, report, d.Out); err != nil {
				return err
			}
			if proof.file != nil {
				s.NewKeys = proof.keys
			}
			if newKeys != "" {
				s.NewKeys = func() (drafting.MeterKeys, error) { return readMeterKeys(newKeys) }
			}
			return d.Run(a, func(desk *drafting.Desk) (*drafting.Draft, error) {
				draft, err := desk.DraftMeterStatus(c.Context(), s)
				if err != nil {
					return nil, err
				}
				warnOfUnusedStatusFlags(a, c, s.Change)
				return draft, proof.admit(a, draft)
			})
		},
	}
	d.OfflineFlags(c, "meter", 2)
	f := c.Flags()
	base.MomentVar(f, &s.At, "at",
		"for suspend, resume and decommission: first capture time that is affected (default: now)")
	f.StringVar(&s.Certificate.Number, "certificate", "",
		"for verified and resealed: `number` of the verification certificate")
	f.StringVar(&report, "report", "", "for verified and resealed: "+reportHelp)
	base.MomentVar(f, &s.Certificate.FromUnixNano, "from",
		"for verified and resealed: first capture time that the certificate covers (default for resealed: now)")
	base.MomentVar(f, &s.Certificate.UntilUnixNano, "until",
		"for verified and resealed: end of the certificate's validity, not included")
	base.MomentVar(f, &s.LastIntact, "last-intact", "for seal-broken: when the seal was last seen intact")
	f.StringVar(&s.Seal, "seal", "", "for resealed: `number` on the new physical seal")
	f.StringVar(&newKeys, "new", "",
		"for resealed: `directory` with a new key.pem and tls.pem (default: keep the keys)")
	f.StringVar(&s.Reason, "reason", "", "`reason` to record on the ledger, at most 256 bytes")
	proof.flags(f, "for resealed, instead of --new: ")
	d.Answers.Flags(f, statements.AboutVerification...)
	d.Answers.Flags(f, statement.OddNumbers)
	base.RareExcept(c, "at", "certificate", "from", "until", "seal", "reason", "out", "network")
	return c
}

func warnOfUnusedStatusFlags(a *base.App, c *cobra.Command, change string) {
	switch change {
	case "verified":
	case batch.Resealed:
		a.NoEffect(c, "for resealed, which reads the ledger", "sequence", "predecessor")
	default:
		a.NoEffect(c, "for "+change, "certificate", "report", "from", "until")
	}
}
