package drafting

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/policy"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/operate/typetest"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/sandbox/profile"
)

// Terms are the parts of an approval that a renewal may change. Zero values change nothing.
type Terms struct {
	Policy       *policy.Policy
	Require      *int // instead of Policy: how many of the organisations that run an endorser must agree
	NotifiedBody *string
	TestReport   string // file
	Withheld     *bool
	Until        time.Time // first capture time that is no longer covered
	Start        time.Time // replaces the start of an approval that has not begun

	Reports TestReports // may have the report that a renewal keeps
}

// An Approval is the first approval of a module.
type Approval struct {
	// Terms needs TestReport and, unless the module is built in, Withheld. The default of NotifiedBody is the network's
	// only body, and that of Policy is a majority of the organisations that run an endorser.
	Terms
	Module       string  // file, or the name of a built-in module
	Schema       string  // file; only for a module that is not built in; the default is the report's
	FuelLimit    *uint64 // the default is the built-in module's, or the one that the report proposes
	Manufacturer string
	// ManufacturerKey returns the public key that the approval names. It is nil if the user gave none.
	ManufacturerKey func() (signature.Key, error)
	From            time.Time // the default is an hour ago
	Trial           Trial     // applies only if NeedsReport is false
	ModuleOmitted   bool      // Module is a default, so the report must not be about another module

	// The following fields apply only if NeedsReport is true.
	Recordings    []string       // files and folders to search for the report's files, before the report's own folder
	ReadRecording labtest.Reader // required
	// OwnTrial, if not nil, returns a trial on Recordings with the user's settings. table is the path of the report's
	// reference table, if it has one. Without OwnTrial, the trial is on a recording of the report.
	OwnTrial func(table string) (Trial, error)
}

// DraftApproval drafts the approval of a module, after running the module to compare its results with the schema.
func (d *Desk) DraftApproval(ctx context.Context, a Approval) (*Draft, error) {
	if err := d.completeApproval(ctx, &a); err != nil {
		return nil, err
	}
	now := time.Now()
	manufacturer, err := a.ManufacturerKey()
	if err != nil {
		return nil, err
	}
	a.followReport()
	known := instrument.ModuleNamed(a.Module)
	if known != nil && a.Schema != "" {
		return nil, wrong("schema", "--schema is only for a module that is not built in")
	}
	draft := statement.Approval(statement.Place{}, now, cmp.Or(known, instrument.Default().Current()), *a.NotifiedBody,
		a.Manufacturer, manufacturer, *a.Policy, digest.Zero)
	if err := a.refuseOtherModule(draft); err != nil {
		return nil, err
	}
	var report *labtest.Report
	if a.NeedsReport() {
		if report, err = a.readLabReport(); err != nil {
			return nil, err
		}
	}
	module, err := ReadModule(a.Module)
	if err != nil {
		return nil, err
	}
	if known == nil {
		if err := a.describe(draft, module); err != nil {
			return nil, err
		}
		questions := typeapproval.Unscaled(a.Schema)
		if a.FuelLimit != nil && *a.FuelLimit == 0 {
			questions = append(questions, statement.Question{Answer: statement.OddNumbers, Text: fmt.Sprintf(
				"a fuel limit of 0 selects the default of %d, which was not chosen for this module", draft.FuelLimit)})
		}
		if err := d.User.Ask(questions); err != nil {
			return nil, err
		}
	}
	if a.FuelLimit != nil {
		draft.FuelLimit = cmp.Or(*a.FuelLimit, draft.FuelLimit)
	}
	if report != nil {
		if a.Trial, err = d.takeFromReport(ctx, &a, report, module, draft); err != nil {
			return nil, err
		}
	}
	if err := d.demandFit(ctx, a.Trial, module, draft); err != nil {
		return nil, err
	}
	if draft.NotBeforeUnix, err = wholeSeconds("from", a.From, draft.NotBeforeUnix); err != nil {
		return nil, err
	}
	return d.finishApproval(ctx, draft, a.Terms, now)
}

// followReport resolves an instrument's name to the built-in version that the test report is about.
func (a *Approval) followReport() {
	text, err := userfile.Read(a.TestReport, typeapproval.MaxReportBytes)
	if err != nil {
		return // finishApproval reports the error
	}
	report, err := typetest.ReadReport(text)
	if err != nil {
		return // a report may be any document
	}
	if tested, err := digest.ParseTyped(report.Module); err == nil {
		if of, m := instrument.ByModule(tested); of != nil && of.Name == a.Module {
			a.Module = m.Name + " " + m.Version
		}
	}
}

// describe fills in the name and version of a module that is not built in, and the schema if a has one.
func (a *Approval) describe(draft *approval.Approval, module []byte) error {
	m, err := profile.Check(module)
	if err != nil {
		return fmt.Errorf("%s: %w", a.Module, diagnose.WithViolation(module, err))
	}
	draft.Module = digest.Plain(module)
	draft.ModuleName = m.Name
	draft.ModuleVersion = m.Version
	if a.Schema == "" {
		return nil
	}
	if draft.Schema, err = typeapproval.ReadSchema(a.Schema); err != nil {
		return fmt.Errorf("schema %s: %w", a.Schema, err)
	}
	return nil
}

// DraftRenewal drafts the approval in a file again, with other terms.
func (d *Desk) DraftRenewal(ctx context.Context, file string, t Terms) (*Draft, error) {
	e, err := statement.ReadDraft(file)
	if err != nil {
		return nil, err
	}
	if e.PayloadType != record.TypeApproval {
		return nil, fmt.Errorf("%s is a statement of type %s; --renew needs an approval", file, e.PayloadType)
	}
	before, err := approval.Parse(e.Payload)
	if err != nil {
		return nil, err
	}
	if !t.Start.IsZero() && before.NotBeforeUnix <= time.Now().Unix() {
		return nil, wrong("from", "a renewal cannot change --from, because the approval has already begun")
	}
	if before.NotBeforeUnix, err = wholeSeconds("from", t.Start, before.NotBeforeUnix); err != nil {
		return nil, err
	}
	if t.Policy == nil && t.Require != nil {
		if t.Policy, err = d.networkPolicy(d.ledgerIfPossible(ctx, &batch.Known{}), t.Require); err != nil {
			return nil, err
		}
	}
	return d.finishApproval(ctx, before, t, time.Now())
}

// finishApproval applies the terms to an approval, and makes it the next statement on its module.
func (d *Desk) finishApproval(ctx context.Context, draft *approval.Approval, t Terms, now time.Time) (*Draft, error) {
	changes, err := t.renewal(draft)
	if err != nil {
		return nil, err
	}
	if t.TestReport != "" {
		report, err := userfile.Read(t.TestReport, typeapproval.MaxReportBytes)
		if err != nil {
			return nil, fmt.Errorf("test report: %w", err)
		}
		changes.TestReport = new(digest.Plain(report))
		t.Reports = TestReports{*changes.TestReport: report}
	}
	draft = changes.Of(draft)
	place, err := d.Place(ctx, record.SubjectAlgorithm(draft.Module))
	if err != nil {
		return nil, err
	}
	draft.NetworkID = place.NetworkID
	draft.Sequence = place.Sequence
	draft.Predecessor = place.Predecessor
	draft.IssuedAtUnix = now.Unix()
	ledger := d.ledgerIfPossible(ctx, &batch.Known{})
	if err := checkApproval(ledger, draft, t); err != nil {
		return nil, err
	}
	payload, err := draft.Encode()
	if err != nil {
		return nil, err
	}
	if err := AskAboutControls(d.User, draft); err != nil {
		return nil, err
	}
	d.note("module %s %s, SHA-256 %s; policy %s; statement %d", draft.ModuleName, draft.ModuleVersion, draft.Module,
		draft.Policy, draft.Sequence)
	basis, _, err := d.Authority.founding()
	if err != nil || basis != nil && basis.Config.NetworkID != draft.NetworkID {
		basis = nil // only the warning depends on it
	}
	d.warnOfPolicy(basis, draft.Policy)
	if err := d.presentReport(t.Reports, draft); err != nil {
		return nil, err
	}
	b := batch.Batch{{PayloadType: record.TypeApproval, Payload: payload}}
	return &Draft{File: payload, Digest: b.Digest()}, d.oversee(ledger, b, []*batch.Note{{}})
}

func (t Terms) renewal(before *approval.Approval) (r typeapproval.Renewal, err error) {
	r.Policy, r.NotifiedBody = t.Policy, t.NotifiedBody
	if t.Withheld != nil {
		disclosure := approval.Public
		if *t.Withheld {
			disclosure = approval.Withheld
		}
		r.Disclosure = &disclosure
	}
	end, err := wholeSeconds("until", t.Until, before.NotAfterUnix)
	r.NotAfterUnix = &end
	return r, err
}

// wholeSeconds returns the given time in Unix seconds, or otherwiseUnix if that time is zero.
func wholeSeconds(field string, at time.Time, otherwiseUnix int64) (unix int64, err error) {
	if at.IsZero() {
		return otherwiseUnix, nil
	}
	if at.Nanosecond() != 0 {
		return 0, wrong(field, "--%s is %s; an approval takes whole seconds", field, notation.Time(at))
	}
	return at.Unix(), nil
}

// warnOfPolicy warns of organisations that the network does not have. basis is nil if the network is not known.
func (d *Desk) warnOfPolicy(basis *signers.Basis, p policy.Policy) {
	if basis == nil {
		d.note("not checked whether %s are organisations of the network: give its directory with --network",
			strings.Join(p.Organisations(), ", "))
		return
	}
	if strangers := typeapproval.Strangers(p, basis.Config.Message); len(strangers) > 0 {
		d.note(warn.Refusal+"the network has no organisation %s, so the ledger will refuse this endorsement policy; "+
			"checked against %s", strings.Join(strangers, ", "), basis)
	}
}

// A ModuleStatus suspends, resumes, supersedes or withdraws an approved module.
type ModuleStatus struct {
	Change     string // a key of statement.AlgorithmActions
	Module     string // as for Desk.Approved
	Successor  string // for supersede, in the same form
	Cancel     bool   // for supersede: cancels a supersession that is not yet in force
	Reason     string
	AtUnixNano int64 // first capture time that is affected; 0 means now
}

// DraftModuleStatus drafts a change of a module's status.
func (d *Desk) DraftModuleStatus(ctx context.Context, s ModuleStatus) (*Draft, error) {
	action, ok := statement.AlgorithmActions[s.Change]
	if !ok {
		return nil, wrong("", "unknown change %q; want suspend, resume, withdraw or supersede", s.Change)
	}
	algorithm, err := d.Approved(ctx, s.Module)
	if err != nil {
		return nil, err
	}
	m := &recordv1.AlgorithmStatus{Algorithm: algorithm.Bytes(), Action: action, Reason: s.Reason}
	switch {
	case s.Cancel && (s.Change != "supersede" || s.Successor != "" || s.AtUnixNano != 0):
		return nil, wrong("cancel", "--cancel is only for supersede, without --successor and --at; to cancel a planned "+
			"suspension, draft a resume")
	case s.Cancel:
	case statement.ChosenBegin(action):
		m.EffectiveAtUnixNano = OrNow(s.AtUnixNano)
	case s.AtUnixNano != 0:
		return nil, wrong("at", "--at does not apply to a withdrawal, which takes effect when it is recorded")
	}
	if s.Successor != "" {
		var successor digest.Digest
		if successor, err = d.Approved(ctx, s.Successor); err != nil {
			return nil, fmt.Errorf("--successor: %w", err)
		}
		m.Successor = successor.Bytes()
	}
	if m.Header, err = d.Header(ctx, record.SubjectAlgorithm(algorithm)); err != nil {
		return nil, err
	}
	return d.Noted(ctx, &batch.Known{}, m)
}
