package command

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// meterStatus is the command line of `meter status`.
type meterStatus struct {
	drafting
	at, from, until int64 // Unix nanoseconds; 0: not given
	certificate     string
	answers         answered
}

func newMeterStatus(a *app) *cobra.Command {
	var s meterStatus
	c := &cobra.Command{
		Use:   "status suspend|resume|verified|seal-broken|key-compromised|decommission METER",
		Short: "Draft a change of a meter's status, such as a suspension",
		Long: `Writes a draft for the notified body to sign ("lacre approval sign") and submit
("lacre approval submit").

  suspend          measurements captured from --at on are refused, until a resume
  resume           ends a suspension from --at on
  decommission     measurements captured from --at on are refused for good
  verified         records the next verification certificate, valid --from --until;
                   the certificate before ends where this one begins
  seal-broken,     every measurement that is not certified yet is refused, whenever it
  key-compromised  was captured, and for good`,
		Example: `  lacre meter status suspend my-meter --at 2026-03-01T00:00:00Z --reason "examination" --out suspend.json
  lacre meter status verified my-meter --certificate 2026/417 --from 2026-03-01 --until 2027-03-01 --out verified.json
  lacre meter status seal-broken my-meter --reason "found open" --out broken.json`,
		Args: exactly(2),
		RunE: func(c *cobra.Command, args []string) error {
			return a.runMeterStatus(c.Context(), &s, args[0], args[1])
		},
	}
	s.flags(c)
	f := c.Flags()
	momentVar(f, &s.at, "at",
		"for suspend, resume and decommission: first capture time that is affected (default: now)")
	f.StringVar(&s.certificate, "certificate", "", "for verified: number of the verification certificate")
	momentVar(f, &s.from, "from", "for verified: first capture time that the certificate covers")
	momentVar(f, &s.until, "until", "for verified: first capture time that it no longer covers")
	f.StringVar(&s.reason, "reason", "", "why, at most 256 bytes; goes on the ledger")
	s.answers.flags(f)
	return c
}

func (a *app) runMeterStatus(ctx context.Context, s *meterStatus, word, id string) error {
	action, ok := statement.MeterActions[word]
	if !ok {
		return usage("unknown change %q; want suspend, resume, verified, seal-broken, key-compromised or "+
			"decommission", word)
	}
	m := &recordv1.MeterStatus{MeterId: id, Action: action, Reason: s.reason}
	verified := action == recordv1.MeterAction_METER_ACTION_VERIFIED
	switch {
	case verified != (s.certificate != "" && s.from != 0 && s.until != 0):
		return usage("\"verified\" needs --certificate, --from and --until; no other change takes them")
	case verified:
		if err := checkPeriod(s.from, s.until); err != nil {
			return err
		}
		m.Verification = &recordv1.Verification{Certificate: s.certificate, ValidFromUnixNano: s.from,
			ValidUntilUnixNano: s.until}
	case statement.ChosenMeterBegin(action):
		m.EffectiveAtUnixNano = orNow(s.at)
	}
	if s.at != 0 && m.EffectiveAtUnixNano == 0 {
		return usage("--at does not apply to %q", word)
	}
	var err error
	if m.Header, err = s.header(ctx, id); err != nil {
		return err
	}
	known := &batch.Known{}
	if s.networkID == "" { // else the draft needs no connection
		known = s.listed(ctx, a, m)
	}
	_, e, err := statement.NewDraft(m)
	if err != nil {
		return err
	}
	b := batch.Batch{e}
	text, err := b.Text(statement.BuiltIn, known)
	if err != nil {
		return err
	}
	a.say("%s", strings.TrimSuffix(text, "\n"))
	if err := a.ask(b, known, &s.answers); err != nil {
		return err
	}
	if s.networkID != "" {
		return a.writeDraft(s.out, m)
	}
	return a.writeNoted(ctx, &s.target, s.out, known, m)
}
