package office

import (
	"crypto"
	"errors"
	"fmt"
	"html/template"
	"slices"
	"strconv"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typetest"
)

// A progress is the part of a review that changes as its statements are signed, saved and submitted.
type progress struct {
	*waiting
	Done    string // translation key of the message about the last action
	Refusal string // why it cannot be signed

	unsaved  []byte        // a draft that is not in the inbox yet
	report   []byte        // the upload that the draft names, until it is in the inbox
	covered  [][]byte      // the uploads that report names, if it is a cover report
	replaces digest.Digest // overtaken statements, which leave the inbox when this draft enters it
}

// standing returns the state of the statements and the signatures that they still need.
func (r *request) standing(b batch.Batch) (*waiting, error) {
	pending, err := r.desk.Pending(r.Context(), &batch.Folder{Holders: r.office.KeyNames,
		Files: []batch.Found{{Path: "the file", Batch: b}}})
	if err != nil {
		return nil, err
	}
	return r.newWaiting(pending[0], b), nil
}

// signable reports whether the review page offers to sign.
func (v *review) signable() bool { return v.State == "waiting" && v.Refusal == "" }

// redraftable reports whether the review page offers to draft the statements again. It does so if another statement
// or a measurement was recorded first, or if fully signed statements could not be submitted.
func (v *review) redraftable(r *request) bool {
	return v.State == batch.PlacePassed || drafting.Overtaken(v.Foreseen) ||
		v.State == "ready" && (len(r.faults) > 0 || v.Refusal != "")
}

// form returns the fields of the review page.
func (v *review) form(r *request) *form {
	o, f := r.office, &form{Name: "sign"}
	if !o.isConfirmed(v.digest) && (v.signable() || v.redraftable(r)) {
		f.fields = append(f.fields, text("fingerprint"))
	}
	if v.redraftable(r) {
		f.fields = append(f.fields, text("at"))
	}
	// Ignores governance, canaries, retention, oversight, AlgorithmStatus, MeterRegistration, MeterStatus,
	// MeterKeyRollover, MeterReverification, NationalTable, Correction, Doubt: they replace no parameters.
	setsParameters := func(e *envelope.Envelope) bool { return e.PayloadType == record.TypeMeterParameters }
	if v.redraftable(r) && slices.ContainsFunc(v.batch, setsParameters) && !v.batch.Corrects() {
		f.fields = append(f.fields, carryDoubts)
	}
	if _, err := typetest.ReadReport(v.report); v.report != nil && err != nil { // a type test has only simulated signals
		f.fields = append(f.fields, choice("share", among("share.", "yes", "no")))
	}
	if !v.signable() || len(o.Keys) == 0 {
		return f
	}
	if len(v.Questions) > 0 {
		f.fields = append(f.fields, tick("intended"))
	}
	if len(v.batch) == 1 && v.batch[0].PayloadType == record.TypeApproval && v.unsaved == nil {
		f.fields = append(f.fields, upload("module-file"))
	}
	f.fields = append(f.fields, choice("key", func(*request) (options []option, _ error) {
		for i, k := range o.Keys {
			options = append(options, option{strconv.Itoa(i), r.label(k)})
		}
		return options, nil
	}).must())
	if slices.ContainsFunc(o.Keys, func(k Key) bool { return k.protected }) {
		f.fields = append(f.fields, field{Name: "passphrase", Type: "password"})
	}
	return f
}

// offer adds to the data of a review page what the signer can do.
func (v *review) offer(s *submission, data map[string]any) error {
	s.form = v.form(s.request) // the fingerprint may have been confirmed meanwhile
	inputs, err := s.inputs()
	if err != nil {
		return err
	}
	data["Inputs"] = inputs
	data["Unsaved"] = v.unsaved != nil
	data["Install"] = v.State == batch.PlaceRecorded && slices.ContainsFunc(v.batch, isApproval)
	data["Hold"] = s.text("hold") != ""
	reports, refused := s.office.reports(v) // the page shows the refusal with its report
	data["Reports"] = reports
	data["ID"] = s.PathValue("id")
	data["Redraftable"] = v.redraftable(s.request)
	data["Signable"] = v.signable() && len(s.office.Keys) > 0 && refused == nil
	if s.office.isConfirmed(v.digest) && v.unsaved == nil && v.State == "waiting" {
		data["Fingerprint"], data["Digest"] = fingerprint.Of(v.digest), v.digest.String()
	}
	if slices.ContainsFunc(inputs, func(in input) bool { return in.Type == "password" }) {
		allowSignScript(s.w)
		data["Script"], data["Proof"] = template.JS(signScript), s.office.access.proof //nolint:gosec // it is embedded.
	}
	return nil
}

// act handles the buttons of the review page.
func (o *Office) act(r *request) error {
	v, err := o.reviews.get(r.PathValue("id"))
	if err != nil {
		return err
	}
	run, ok := map[string]func(*submission) (string, error){"sign": v.sign, "save": v.save, "submit": v.submit,
		"redraft": v.redraft, "aside": v.putAside}[r.PostFormValue("action")]
	if !ok {
		return errGone
	}
	s, err := r.submitted(v.form(r))
	if err != nil {
		return err
	}
	if next, ok := s.do(run); ok {
		return r.redirect(next)
	}
	return v.show(s)
}

// confirm demands the fingerprint of statements that this office has not drafted.
func (v *review) confirm(s *submission) error {
	switch typed := s.text("fingerprint"); {
	case s.office.isConfirmed(v.digest):
	case fingerprint.Check(typed, v.digest) == nil, drafting.CheckDigest(typed, v.digest.String()) == nil:
		s.office.confirmed.Store(v.digest, true)
	case fingerprint.WellFormed(typed):
		s.fault("fingerprint", "fault.fingerprint")
	default:
		s.fault("fingerprint", "fault.digits")
	}
	return s.parsed()
}

// sign signs the statements of the review, adds them to the inbox, and submits them if no signature is missing.
func (v *review) sign(s *submission) (string, error) {
	if !v.signable() || len(s.office.Keys) == 0 {
		return "", errGone
	}
	reports, err := s.office.reports(v)
	if err != nil {
		return "", err
	}
	if len(v.Questions) > 0 && s.text("intended") == "" {
		s.fault("intended", "fault.intended")
	}
	if len(v.Parties) > 1 || v.Parties[0].Missing > 1 {
		s.askToShare()
	}
	if err := v.confirm(s); err != nil {
		return "", err
	}
	entry, err := s.standing(v.batch)
	if err != nil {
		return "", err
	}
	next := *v
	next.waiting = entry
	next.Done = ""
	if !next.signable() { // overtaken since the page was shown
		return "review/" + s.office.reviews.put(&next), nil
	}
	b, err := batch.Merge(v.batch) // a copy, because a refused signature stays in its envelope
	if err != nil {
		return "", err
	}
	checked, err := s.desk.Review(s.Context(), drafting.File{Name: "the file", Batch: b},
		drafting.ReviewOptions{Module: s.path("module-file"), Reports: Available(reports)})
	if err != nil {
		return "", err
	}
	if len(distinct(v.Questions, s.questions)) > len(v.Questions) { // the page did not show one of these questions
		next.Questions, next.Done = distinct(s.questions), "done.questions"
		return "review/" + s.office.reviews.put(&next), nil
	}
	if err := checked.Confirm(v.digest.String()); err != nil {
		return "", err
	}
	key := s.office.Keys[s.number("key")] // submitted has checked the option
	err = key.use(s.Context(), s.values.Get("passphrase"), func(signer crypto.Signer) error {
		key.id.Store(keyID(signer))
		return checked.Sign(s.label(key), signer)
	})
	if errors.Is(err, statement.ErrPassphrase) {
		s.fault("passphrase", "fault.passphrase")
		return "", errFaults
	}
	if err != nil {
		return "", &usererr.InputError{Field: "key", Err: err}
	}
	signed, err := b.EncodeWith(v.notes)
	if err == nil {
		err = next.file(s, signed, ".dsse")
	}
	if err != nil {
		return "", err
	}
	next.batch, next.Done = b, "done.signed"
	if next.waiting, err = s.standing(b); err != nil {
		return "", err
	}
	if next.State == "ready" && s.text("hold") == "" {
		page, err := next.submit(s)
		if err == nil {
			return page, nil
		}
		next.Refusal = err.Error()
	}
	return "review/" + s.office.reviews.put(&next), nil
}

// save adds a draft to the inbox without a signature.
func (v *review) save(s *submission) (string, error) {
	if v.unsaved == nil {
		return "", errGone
	}
	s.askToShare()
	if s.parsed() != nil {
		return "", errFaults
	}
	next := *v
	if err := next.file(s, v.unsaved, ".json"); err != nil {
		return "", err
	}
	next.Done = "done.saved"
	return "review/" + s.office.reviews.put(&next), nil
}

// askToShare demands the answer to the warning that a report may contain measurements that are not public.
func (s *submission) askToShare() {
	if s.has("share") && s.text("share") == "" {
		s.fault("share", "fault.share")
	}
}

// file adds the statements' file to the inbox, with their report if that is allowed. v must not be on the shelf yet.
func (v *review) file(s *submission, content []byte, extension string) error {
	o := s.office
	if v.report != nil && (!s.has("share") || s.text("share") == "yes") {
		for _, content := range v.uploads() {
			if err := o.keepReport(content); err != nil {
				return fmt.Errorf("cannot put the report in the inbox: %w", err)
			}
		}
	}
	if err := o.save(content, extension); err != nil {
		return err
	}
	if !v.replaces.IsZero() {
		v.clear(o, v.replaces)
	}
	v.unsaved = nil
	v.report = nil
	v.covered = nil
	v.replaces = digest.Zero
	return nil
}

// clear moves the files of statements out of the inbox, and adds a note if that fails. In a shared folder, the
// examiner might not be allowed to move other users' files.
func (v *review) clear(o *Office, statements digest.Digest) {
	if err := o.putAside(statements); err != nil {
		v.Notes = append(slices.Clone(v.Notes), warn.Operation+"finished files stay in the inbox: "+err.Error())
	}
}

// submit sends the statements to the ledger. It needs no fingerprint, because anyone may submit a signed statement.
func (v *review) submit(s *submission) (string, error) {
	if _, err := s.desk.SubmitAll(s.Context(), v.batch, false); err != nil {
		return "", err
	}
	next, entry := *v, *v.waiting
	entry.State = batch.PlaceRecorded
	next.waiting = &entry
	next.Done = "done.recorded"
	next.Refusal = ""
	next.clear(s.office, v.digest)
	return "review/" + s.office.reviews.put(&next), nil
}

// redraft drafts overtaken statements again. It demands their fingerprint, because the new draft will count as this
// office's own.
func (v *review) redraft(s *submission) (string, error) {
	at := s.unixNano("at")
	if err := v.confirm(s); err != nil {
		return "", err
	}
	s.desk.CarryDoubts = s.text(carryDoubts.Name) != ""
	s.replaces = v.digest
	s.covered = v.covered
	s.files["report"] = []*document{{content: v.report}}
	return s.drafted(s.desk.Redraft(s.Context(), v.batch, at))
}

func (v *review) putAside(s *submission) (string, error) { return "inbox", s.office.putAside(v.digest) }
