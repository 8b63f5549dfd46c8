package drafting

import (
	"bytes"
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/signedfile"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// A File is a draft or a partly signed file, with the optional files needed to display it.
type File struct {
	Name     string // for messages
	Batch    batch.Batch
	Notes    []*batch.Note
	Previous string // optional file of the statement before, to mark what changes
	Approval string // optional file of the approval that names the parameters
}

// Compare returns the old values and the names of parameters with which batch.Batch.Text describes a file. With
// Authority.Online they come from the certified ledger, otherwise from the file's notes.
func (d *Desk) Compare(ctx context.Context, f File) (statement.Schemas, *batch.Known, error) {
	if !d.Authority.Online {
		return d.compare(ctx, f, nil)
	}
	network, err := batch.NetworkOf(f.Batch[0])
	if err != nil {
		return nil, nil, err
	}
	ledger, err := d.Network.Certified(ctx, network.String())
	if err != nil {
		return nil, nil, err
	}
	return d.compare(ctx, f, ledger)
}

// show shows the summary of new statements, followed by their text. The ledger may be nil.
func (d *Desk) show(ctx context.Context, b batch.Batch, ledger state.View, text string) {
	certified, _ := ledger.(*follower.Snapshot) // no other view is proven.
	d.User.Show(d.Summarise(ctx, b, &signers.Basis{Certified: certified}).Before(text))
}

// SummaryOf is like Summarise, with the basis that the desk and the file's proof of the configurations provide.
func (d *Desk) SummaryOf(ctx context.Context, f File) *Summary {
	first := batch.Batch{{PayloadType: f.Batch[0].PayloadType, Payload: f.Batch[0].Payload}} // a copy without signatures
	basis, err := d.basisFor(ctx, d.provenBy(f.Batch, f.Notes), first)
	if err != nil || basis != nil && basis.Certified != nil && loadFor(ctx, basis.Certified, f.Batch.Messages()) != nil {
		basis = nil // the summary then states what is unknown
	}
	return d.summariseFile(ctx, f, basis)
}

// summariseFile is like Summarise, and adds what the file's notes prove.
func (d *Desk) summariseFile(ctx context.Context, f File, basis *signers.Basis) *Summary {
	summary := d.Summarise(ctx, f.Batch, basis)
	summary.Remarks = append(summary.Remarks, recoveryLoss(f.Batch[0], f.Notes)...)
	return summary
}

// compare is like Compare with a given ledger, which may be nil.
func (d *Desk) compare(ctx context.Context, f File,
	ledger *follower.Snapshot) (schemas statement.Schemas, known *batch.Known, err error) {
	known = &batch.Known{}
	var view state.View
	if ledger != nil {
		if known, err = d.onLedger(ctx, ledger, f.Batch.Messages()...); err != nil {
			return nil, nil, err
		}
		view = ledger
	}
	known.Notes = f.Notes
	for _, n := range f.Notes {
		if n != nil {
			known.Approvals = append(known.Approvals, n.Approvals...)
			if ledger == nil && len(n.Remarks) > 0 {
				d.note("the drafter's unsigned note, which --online checks: %.4000q", strings.Join(n.Remarks, " "))
			}
		}
	}
	if f.Previous != "" {
		if known.Previous, err = statement.ReadDraft(f.Previous); err != nil {
			return nil, nil, err
		}
	}
	schemas, err = typeapproval.Schemas(f.Approval, view)
	return schemas, known, err
}

// ReviewOptions are the signer's choices for [Desk.Review].
type ReviewOptions struct {
	// NewKey allows signing with a key that a possibly outdated configuration does not list.
	NewKey bool
	Module string // file of the module, only for an approval; a built-in module needs none
	Trial  Trial
	// Reports are checked against the approvals that name them. A missing one is a question.
	Reports TestReports
}

// A Review is a file that was shown to the signer and passed the checks. It signs exactly the statements that were
// shown.
type Review struct {
	Summary   *Summary
	desk      *Desk
	batch     batch.Batch
	notes     []*batch.Note
	basis     *signers.Basis // nil if it is not known who may sign
	outdated  bool           // a newer configuration may exist, because neither the file nor the ledger provided one
	confirmed bool
}

// Review shows a file to the signer with old and new values, checks it, and asks about likely mistakes. The review
// owns f.Batch from then on.
func (d *Desk) Review(ctx context.Context, f File, o ReviewOptions) (*Review, error) {
	if err := inParallel(f.Batch, func(_ int, e *envelope.Envelope) error {
		_, err := statement.Text(e)
		return err
	}); err != nil { // not a statement that can be signed
		return nil, err
	}
	drafted := d.provenBy(f.Batch, f.Notes)
	r := &Review{desk: d, batch: f.Batch, notes: f.Notes, outdated: !d.Authority.Online && drafted == nil}
	var err error
	if r.basis, err = d.basisFor(ctx, drafted, f.Batch); err != nil {
		return nil, r.withRemedy(err)
	}
	if o.NewKey && r.basis != nil && r.basis.MayBeOld() {
		r.basis = nil
	}
	var ledger *follower.Snapshot
	if r.basis != nil {
		ledger = r.basis.Certified
	}
	schemas, known, err := d.compare(ctx, f, ledger)
	if err != nil {
		return nil, err
	}
	text, err := f.Batch.Text(schemas, known)
	if err != nil {
		return nil, err
	}
	for _, e := range f.Batch {
		if err := signedfile.CheckRecognised(e); err != nil {
			return nil, remedy.With(err, "give the network's genesis with --network or --genesis, which "+
				"names the keys; --online reads newer ones from the ledger")
		}
	}
	r.Summary = d.summariseFile(ctx, f, r.basis)
	d.User.Show(r.Summary.Before(strings.TrimRight(text, "\n")))
	for _, e := range f.Batch {
		if err := d.examine(ctx, r.basis, e, f.Name, o); err != nil {
			return nil, err
		}
	}
	if err := d.ask(f.Batch, known); err != nil {
		return nil, err
	}
	return r, nil
}

// examine notes and checks what the text of a statement does not show.
func (d *Desk) examine(ctx context.Context, basis *signers.Basis, e *envelope.Envelope, name string,
	o ReviewOptions) error {
	if err := d.Authority.checkNoFork(e); err != nil {
		return err
	}
	if m, err := configdiff.ConfigurationOf(e); err != nil {
		return err
	} else if m != nil && basis != nil {
		fate, err := basis.Nodes(m)
		if err != nil {
			return err
		}
		for _, line := range append(differences(basis.Config, m), fate...) {
			d.User.Note(line)
		}
	}
	// Ignores NetworkConfig: handled above.
	// Ignores meters, canaries, retention, oversight, NodeRegistration, NodeRevocation, AlgorithmStatus, Correction,
	// Doubt: their text and summary are the whole review.
	switch {
	case e.PayloadType == record.TypeApproval:
		terms, err := approval.Parse(e.Payload)
		if err != nil {
			return err
		}
		if err := d.checkModule(ctx, o.Trial, o.Module, terms); err != nil {
			return err
		}
		d.warnOfPolicy(basis, terms.Policy)
		return d.judgeReport(o.Reports.check(terms), terms)
	case o.Module != "":
		return wrong("module", "--module is only for an approval; %s is a statement of type %s", name, e.PayloadType)
	case e.PayloadType == record.TypeNationalTable:
		return d.askIfUnmeasured(basis, e.Payload)
	}
	return nil
}

// differences describes how a configuration differs from the newest one that the signer knows.
func differences(known *state.Config, m *recordv1.NetworkConfig) []string {
	lines := []string{fmt.Sprintf("changes from configuration %d (- removed, + added):",
		known.Message.GetHeader().GetSequence())}
	if !bytes.Equal(m.GetHeader().GetPredecessor(), known.Digest[:]) {
		lines = append(lines, warn.NotChecked+
			"the draft does not follow that configuration, so the list includes other changes")
	}
	return append(lines, change.Difference(known.Message, m)...)
}

// withRemedy adds a remedy to a refusal by a configuration that may be out of date.
func (r *Review) withRemedy(err error) error {
	if reason.Of(err) != reason.NotAuthorised || !r.outdated {
		return err
	}
	return remedy.With(err, "if the keys changed since, give the newer configurations "+
		"(--configurations FILE, or --online), or add --new-key")
}

// Digest returns the digest of all statements.
func (r *Review) Digest() digest.Digest { return r.batch.Digest() }

// CheckDigest compares the digest that a signer typed with the expected one, which is in hexadecimal.
func CheckDigest(typed, want string) error {
	if d, err := digest.ParseTyped(typed); err != nil || d.String() != want {
		return mismatch("the statement has the digest %s, but you gave %.80q: this is not what you meant to sign", want,
			typed)
	}
	return nil
}

// Confirm checks the digest or the fingerprint that the signer received over another channel than the file.
func (r *Review) Confirm(typed string) error {
	check := fingerprint.Check
	if !fingerprint.WellFormed(typed) {
		check = func(typed string, d digest.Digest) error { return CheckDigest(typed, d.String()) }
	}
	err := check(typed, r.Digest())
	r.confirmed = err == nil
	return err
}

// ErrNotConfirmed reports a call of [Review.Sign] without a successful [Review.Confirm].
var ErrNotConfirmed = errors.New("not signed: the statement's digest was not confirmed")

// Sign adds a signature to each statement that needs the key. It refuses a key that may not sign. name identifies the
// key in errors.
func (r *Review) Sign(name string, signer crypto.Signer) error {
	if !r.confirmed {
		return ErrNotConfirmed
	}
	key, err := statement.VerifierKey(signer.Public())
	if err != nil {
		return err
	}
	for _, e := range r.shareOf(key) {
		if err := signers.Sign(r.basis, e, name, signer); err != nil {
			return r.withRemedy(err)
		}
	}
	return nil
}

// shareOf returns the statements that a key is to sign. That is all of them, unless the file carries a doubt of one
// body over to the parameters of another: a body that signed the doubt would also have to sign its end.
func (r *Review) shareOf(key signature.Key) batch.Batch {
	carries := func(e *envelope.Envelope) bool { return len(r.basis.Doubters(e)) > 0 }
	if r.basis == nil || !slices.ContainsFunc(r.batch, carries) {
		return r.batch
	}
	isKey := func(k signature.Key) bool { return k.ID() == key.ID() }
	share := slices.DeleteFunc(slices.Clone(r.batch), func(e *envelope.Envelope) bool {
		return !slices.ContainsFunc(r.basis.Keys(e), isKey)
	})
	if len(share) == 0 {
		return r.batch // signing reports why the key may not sign
	}
	return share
}

// Finish returns the signed file, and notes which signatures are still missing.
func (r *Review) Finish() ([]byte, error) {
	b := r.batch
	signed, err := b.EncodeWith(r.notes)
	if err != nil {
		return nil, err
	}
	signatures := plural.Count(len(b[0].Signatures), "signature")
	differs := func(e *envelope.Envelope) bool { return len(e.Signatures) != len(b[0].Signatures) }
	if len(b) == 1 {
		r.desk.note("statement %s has %s", b.Digest(), signatures)
	} else if !slices.ContainsFunc(b, differs) {
		r.desk.note("each of the %d statements has %s", len(b), signatures)
	}
	return signed, r.desk.NoteMissing(r.basis, b...)
}

// nextStep says what to do with a statement once all have signed it.
func nextStep(e *envelope.Envelope) string {
	if config, err := configdiff.ConfigurationOf(e); err == nil && config.GetRecovery() != nil {
		return `continue each replica with "lacre recovery apply"` // there is no network to submit it to
	}
	return `submit it with "lacre statement submit"`
}

// NoteMissing notes who must still sign, once for all statements that lack the same signatures. The basis is nil if it
// is not known who may sign.
func (d *Desk) NoteMissing(judge *signers.Basis, b ...*envelope.Envelope) error {
	if judge == nil {
		d.note("not checked whether these keys may sign: give --network DIR or --genesis FILE")
		return nil
	}
	d.note("checked against %s", judge)
	missing := 0
	count := make(map[string]int)
	var standings []string
	all := make([][]state.Party, len(b))
	if err := inParallel(b, func(i int, e *envelope.Envelope) (err error) {
		all[i], err = judge.Parties(e)
		return err
	}); err != nil {
		return err
	}
	for _, parties := range all {
		standing := ""
		for _, p := range parties {
			missing += p.Missing
			note := "complete"
			if p.Missing > 0 {
				note = fmt.Sprintf("%d missing (keys that may sign: %d)", p.Missing, len(p.Keys))
			}
			who := p.Who
			if p.Responsible != "" {
				who = "notified body " + p.Responsible // Who also names the subject, which differs throughout a batch
			}
			standing += escape.Sprintf("  %s: %d signed, %s\n", who, p.Signed, note)
		}
		if count[standing]++; count[standing] == 1 {
			standings = append(standings, standing)
		}
	}
	for _, standing := range standings {
		if len(standings) > 1 {
			d.note("of %s:", plural.Count(count[standing], "statement"))
		}
		d.User.Note(strings.TrimSuffix(standing, "\n"))
	}
	by := ""
	if judge.MayBeOld() {
		by = "by that configuration "
	}
	if judge.MayBeOld() && !d.Submitting {
		d.note("if the keys changed since that configuration, others must sign: \"lacre statement submit FILE --dry-run\" " +
			"asks the ledger")
	}
	if missing == 0 && d.Submitting {
		d.note("%sall signatures are present", by)
	} else if missing == 0 {
		d.note("%sall signatures are present; %s", by, nextStep(b[0]))
	}
	return nil
}
