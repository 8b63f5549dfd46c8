package command

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// meterStatus is the command line of `meter status`.
type meterStatus struct {
	drafting
	at, from, until int64 // Unix nanoseconds; 0: not given
	certificate     string
	answers         answered
	lastIntact      int64 // Unix nanoseconds; 0: not given
	seal, newKeys   string
}

func newMeterStatus(a *app) *cobra.Command {
	var s meterStatus
	c := &cobra.Command{
		Use:   "status suspend|resume|verified|seal-broken|resealed|key-compromised|decommission METER",
		Short: "Draft a change of a meter's status, such as a suspension",
		Long: `Writes a draft for the notified body to sign ("lacre approval sign") and submit
("lacre approval submit").

  suspend          measurements captured from --at on are refused, until a resume
  resume           ends a suspension from --at on
  decommission     measurements captured from --at on are refused for good
  verified         records the next verification certificate, valid --from --until;
                   the certificate before ends where this one begins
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
		Args: exactly(2),
		RunE: func(c *cobra.Command, args []string) error {
			return a.runMeterStatus(c.Context(), &s, args[0], args[1])
		},
	}
	s.flags(c)
	f := c.Flags()
	momentVar(f, &s.at, "at",
		"for suspend, resume and decommission: first capture time that is affected (default: now)")
	f.StringVar(&s.certificate, "certificate", "", "for verified and resealed: number of the verification certificate")
	momentVar(f, &s.from, "from",
		"for verified and resealed: first capture time that the certificate covers (default for resealed: now)")
	momentVar(f, &s.until, "until", "for verified and resealed: first capture time that it no longer covers")
	momentVar(f, &s.lastIntact, "last-intact", "for seal-broken: when the seal was last seen intact")
	f.StringVar(&s.seal, "seal", "", "for resealed: number on the new physical seal")
	f.StringVar(&s.newKeys, "new", "", "for resealed: directory with a new key.pem and tls.pem (default: keep the keys)")
	f.StringVar(&s.reason, "reason", "", "why, at most 256 bytes; goes on the ledger")
	s.answers.flags(f)
	return c
}

func (a *app) runMeterStatus(ctx context.Context, s *meterStatus, word, id string) error {
	action, ok := statement.MeterActions[word]
	switch {
	case !ok && word != batch.Resealed:
		return usage("unknown change %q; want suspend, resume, verified, seal-broken, resealed, key-compromised or "+
			"decommission", word)
	case s.at != 0 && !statement.ChosenMeterBegin(action):
		return usage("--at does not apply to %q", word)
	case s.lastIntact != 0 && action != recordv1.MeterAction_METER_ACTION_SEAL_BROKEN:
		return usage("--last-intact applies only to \"seal-broken\"")
	case s.lastIntact > time.Now().UnixNano():
		return usage("--last-intact is %s, which is in the future", timeOf(s.lastIntact))
	case word == batch.Resealed:
		return a.runResealed(ctx, s, id)
	case s.seal != "" || s.newKeys != "":
		return usage("--seal and --new apply only to \"resealed\"; for a meter in service, use \"lacre meter " +
			"parameters\" or \"lacre meter rollover\"")
	}
	m := &recordv1.MeterStatus{MeterId: id, Action: action, Reason: s.reason, EffectiveAtUnixNano: s.lastIntact}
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
	var err error
	if m.Header, err = s.header(ctx, id); err != nil {
		return err
	}
	known := &batch.Known{}
	if s.networkID == "" { // else the draft needs no connection
		known = s.listed(ctx, a, m)
		if err := s.checkDraft(ctx, a, known, m); err != nil {
			return err
		}
	}
	return a.writeStatus(ctx, s, known, m)
}

// runResealed drafts a re-verification. It needs a replica, because the statement repeats what the ledger has.
func (a *app) runResealed(ctx context.Context, s *meterStatus, id string) (err error) {
	if s.seal == "" || s.certificate == "" || s.until == 0 {
		return usage("\"resealed\" needs --seal, --certificate and --until")
	}
	from := orNow(s.from)
	if err := checkPeriod(from, s.until); err != nil {
		return err
	}
	m := &recordv1.MeterReverification{MeterId: id, Seal: s.seal, Reason: s.reason,
		Verification: &recordv1.Verification{Certificate: s.certificate, ValidFromUnixNano: from,
			ValidUntilUnixNano: s.until}}
	if s.newKeys != "" {
		if m.Key, m.TlsSpki, err = readMeterKeys(s.newKeys); err != nil {
			return err
		}
	}
	l, err := s.meterLife(ctx, s.networkID, id)
	if err != nil {
		return err
	}
	place := statement.Place{NetworkID: l.snapshot.Config().NetworkID}
	if place.Sequence, place.Predecessor, err = state.NextStatement(l.snapshot, record.SubjectMeter(id)); err != nil {
		return err
	}
	m.Header, s.networkID = place.Header(record.SubjectMeter(id), time.Now()), ""
	if err := s.complete(ctx, l.meter, m); err != nil {
		return err
	}
	known, err := s.onLedger(ctx, a, l.snapshot, m)
	if err != nil {
		return err
	}
	if err := checkDrafts(ctx, l.snapshot, known, m); err != nil {
		return err
	}
	return a.writeStatus(ctx, s, known, m)
}

// complete fills in what a re-verification takes from the ledger.
func (t *target) complete(ctx context.Context, meter *statev1.Meter, m *recordv1.MeterReverification) error {
	return t.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		return batch.CompleteReverification(ctx, client, meter, m)
	})
}

// writeStatus shows a draft, asks about likely mistakes, and writes it.
func (a *app) writeStatus(ctx context.Context, s *meterStatus, known *batch.Known, m proto.Message) error {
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
