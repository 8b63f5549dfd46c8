package command

import (
	"context"
	"crypto"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// approvalSign is the command line of `approval sign`.
type approvalSign struct {
	signing
	judging
	fitting             fitting
	digest, out, module string
	approval            string
	comparing           comparing
	answers             answered
	newKey              bool
	submitNow           bool // the signed statement, instead of writing it
}

func newApprovalSign(a *app) *cobra.Command {
	var s approvalSign
	c := newSign(a, &s)
	s.fitting.flags(c.Flags())
	s.comparing.flags(c.Flags())
	s.answers.flags(c.Flags())
	c.Flags().StringVar(&s.module, "module", "", "file of the module that is approved: it runs before you sign, "+
		"and its results are compared with the schema (default: the built-in module, if the approval is about it)")
	return c
}

func newSign(a *app, s *approvalSign) *cobra.Command {
	c := &cobra.Command{
		Use:   "sign FILE",
		Short: "Sign a draft, or many in one file; needs no connection",
		Long: `Shows the full text of a draft, asks for its digest, and then signs it. The
result is a DSSE envelope. If several people must sign, pass the file on: each
adds a signature on the machine that has the key.

For a file with many statements the command shows what they have in common and a
table of the differences, and asks for one digest and one passphrase. Each
statement gets its own signature. With --online the table also shows what the
ledger has now. A table of more than 1,000 rows is summarised; "lacre approval
show" prints all of it.

Before an approval is signed, its module (--module) runs on test signals. If the
results do not match the schema, the command refuses to sign.

The command refuses a key that may not sign, and lists the signatures that are
still missing. Drafts about meters, modules and tables say which network
configuration was in force, and prove it. An approval does not: give --network,
--genesis or --configurations, which may be out of date. --online reads the
current one from the certified ledger, which needs a connection. A new key for a
meter needs --online, because only the ledger knows the meter's old key.

Changes are marked as OLD -> NEW. If something looks like a mistake, the command
asks first: dates such as 2072, a certificate that another meter has, a meter
whose site and seal are not shown.`,
		Example: `  lacre approval sign approval.json --key notified-body.pem --genesis genesis --out half.dsse
  lacre approval sign approval.json --key notified-body.pem --network network --online --out half.dsse
  lacre approval sign approval.json --key body.pem --module radar.wasm --recording passage.csv --rate 1000 --out half.dsse
  lacre approval sign half.dsse --signer 'examples/signer/pkcs11-signer.sh MODULE TOKEN 01' --digest HEX --out approval.dsse`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runSign(c.Context(), s, args[0]) },
	}
	s.signing.flags(c)
	s.judging.flags(c)
	f := c.Flags()
	digestVar(f, &s.digest, "digest",
		"digest of the statement, as you received it over another channel (default: the command asks for it)")
	f.StringVar(&s.out, "out", "", "file to write (default: stdout)")
	f.BoolVar(&s.newKey, "new-key", false, "sign with a key that is newer than the configuration that is known here")
	approvalFlag(f, &s.approval)
	return c
}

func (a *app) runSign(ctx context.Context, s *approvalSign, file string) error {
	if len(s.keys)+len(s.programs) == 0 {
		return usage("no key to sign with: give --key FILE or --signer COMMAND")
	}
	b, notes, err := batch.ReadNoted(file)
	if err != nil {
		return err
	}
	for _, e := range b {
		if _, err := statement.Text(e); err != nil { // no statement that can be signed
			return err
		}
	}
	s.takeNotes(a, b, notes)
	judge, err := s.judge(ctx, b...)
	if err != nil {
		return s.perhapsNew(err)
	}
	if s.newKey && judge != nil && judge.MayBeOld() {
		judge = nil // it cannot tell
	}
	var ledger *follower.Snapshot
	if judge != nil {
		ledger = judge.Certified
	}
	known, err := s.comparing.known(ctx, a, &s.judging, ledger, b, notes)
	if err != nil {
		return err
	}
	text, err := s.text(ledger, known, b)
	if err != nil {
		return err
	}
	for _, e := range b {
		if err := signedfile.CheckRecognised(e); err != nil {
			return fmt.Errorf("%w\n       Remedy: give the network's genesis with --network or --genesis, which names the keys; "+
				"--online reads newer ones from the ledger", err)
		}
	}
	a.say("%s", strings.TrimRight(text, "\n"))
	for _, e := range b {
		if err := s.examine(ctx, a, judge, e, file); err != nil {
			return err
		}
	}
	if !a.onTerminal() { // scripts signed before there were questions: they go on, and are warned
		s.answers = answered{oddDates: true, sharedCertificate: true, unseen: true}
	}
	if err := a.ask(b, known, &s.answers); err != nil {
		return err
	}
	if err := a.confirm(s.digest, b.Digest().String()); err != nil {
		return err
	}
	err = s.each(ctx, a, func(name string, signer crypto.Signer) error {
		for _, e := range b {
			if err := signers.Sign(judge, e, name, signer); err != nil {
				return s.perhapsNew(err)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	signed, err := b.EncodeWith(notes)
	if err != nil {
		return err
	}
	if len(b) == 1 {
		a.say("statement %s has %d signatures", b.Digest(), len(b[0].Signatures))
	} else {
		a.say("each of the %d statements has %d signatures", len(b), len(b[0].Signatures))
	}
	if err := a.sayMissing(judge, b...); err != nil {
		return err
	}
	if s.submitNow {
		return a.submitSigned(ctx, &s.target, b[0])
	}
	return a.writeFile(s.out, signed)
}

// perhapsNew adds to a refusal by a configuration that may be old what helps if it is.
func (s *approvalSign) perhapsNew(err error) error {
	if reason.Of(err) != reason.NotAuthorised || s.online || s.drafted != nil {
		return err
	}
	return fmt.Errorf("%w\n       If the keys changed since, give the newer configurations "+
		"(--configurations FILE, or --online), "+
		"or add --new-key", err)
}

// examine shows and checks what the text does not say of a statement.
func (s *approvalSign) examine(ctx context.Context, a *app, judge *signers.Basis, e *envelope.Envelope,
	file string) error {
	if m, err := configurationOf(e); err != nil {
		return err
	} else if m != nil && judge != nil {
		fate, err := judge.Nodes(m)
		if err != nil {
			return err
		}
		for _, line := range fate {
			a.say("%s", line)
		}
	}
	if e.PayloadType == record.TypeApproval {
		terms, err := approval.Parse(e.Payload)
		if err != nil {
			return err
		}
		if err := s.fitting.signed(ctx, a, s.module, terms); err != nil {
			return err
		}
	} else if s.module != "" {
		return usage("--module is only for an approval; %s is a statement of type %s", file, e.PayloadType)
	}
	return a.warnOfNames(judge, e)
}

// text is what is signed; numbers have the names that the ledger or --approval gives them.
func (s *approvalSign) text(ledger *follower.Snapshot, known *batch.Known, b batch.Batch) (string, error) {
	schemas, err := schemasOf(s.approval, ledger)
	if err != nil {
		return "", err
	}
	return b.Text(schemas, known)
}

// schemasOf is typeapproval.Schemas where nobody may follow the ledger.
func schemasOf(file string, ledger *follower.Snapshot) (statement.Schemas, error) {
	if ledger == nil {
		return typeapproval.Schemas(file, nil)
	}
	return typeapproval.Schemas(file, ledger)
}

// nextStep says what to do with a statement once all have signed it.
func nextStep(e *envelope.Envelope) string {
	switch e.PayloadType {
	case record.TypeNetworkConfig:
		config := new(recordv1.NetworkConfig)
		if err := record.Decode(e.Payload, record.MaxBytes, config); err == nil && config.GetRecovery() != nil {
			return `continue each replica with "lacre recovery apply"` // there is no network to submit it to
		}
		return `submit it with "lacre network change submit"`
	case record.TypeNodeRegistration, record.TypeNodeRevocation:
		return `submit it with "lacre network change submit"`
	}
	return `submit it with "lacre approval submit"`
}

// sayMissing tells who must still sign; statements that lack the same are said once.
func (a *app) sayMissing(judge *signers.Basis, b ...*envelope.Envelope) error {
	if judge == nil {
		a.say("not checked whether these keys may sign: give --network DIR or --genesis FILE")
		return nil
	}
	a.say("checked against %s", judge)
	missing := 0
	count := make(map[string]int)
	var standings []string
	for _, e := range b {
		parties, err := judge.Parties(e)
		if err != nil {
			return err
		}
		standing := ""
		for _, p := range parties {
			missing += p.Missing
			note := "complete"
			if p.Missing > 0 {
				note = fmt.Sprintf("%d missing (keys that may sign: %d)", p.Missing, len(p.Keys))
			}
			standing += fmt.Sprintf("  %s: %d signed, %s\n", p.Who, p.Signed, note)
		}
		if count[standing]++; count[standing] == 1 {
			standings = append(standings, standing)
		}
	}
	for _, standing := range standings {
		if len(standings) > 1 {
			a.say("of %d statements:", count[standing])
		}
		a.say("%s", strings.TrimSuffix(standing, "\n"))
	}
	by := ""
	if judge.MayBeOld() {
		by = "by that configuration "
		a.say("if the keys changed since that configuration, others must sign: \"lacre approval submit FILE --dry-run\" asks the ledger")
	}
	if missing == 0 {
		a.say("%sall signatures are present; %s", by, nextStep(b[0]))
	}
	return nil
}
