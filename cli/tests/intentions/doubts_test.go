package intentions

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/parameters"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file raises and lifts doubts, and observes what the drafter of a change is shown of them.

// raise gives a doubt its body and a new reason.
func (e *examiner) raise(d doubt) raised {
	why := fmt.Sprintf("case %03d", len(e.reasons))
	e.reasons = append(e.reasons, why)
	return raised{d, e.body, why}
}

func (e *examiner) draftDoubt(d doubt) (*drafting.Draft, error) {
	return e.draftRaised(e.desk, e.raise(d))
}

func (e *examiner) draftRaised(desk *drafting.Desk, d raised) (*drafting.Draft, error) {
	e.log("doubt %+v", d)
	for _, at := range []int64{d.from, d.until} {
		if at > longAgo {
			e.doubtTimes = append(e.doubtTimes, at)
		}
	}
	return desk.DraftDoubt(e.TB.Context(), drafting.Doubt{Meter: meterID, Statement: d.statement, Reason: d.reason,
		FromUnixNano: d.from, UntilUnixNano: d.until, None: d.from == 0})
}

// doubt raises or lifts a doubt about all captures with the values of a statement.
func (e *examiner) doubt(number uint64, raise bool) {
	if !raise {
		e.lift(number)
		return
	}
	d := e.raise(doubt{number, longAgo, 0})
	draft, err := e.draftRaised(e.desk, d)
	e.must(err)
	e.seen[fmt.Sprint("doubt, continued ", len(draft.Messages) > 1)]++
	e.must(e.submitSigned(e.signAs(draft, d.by), e.truth.doubted(d, e.truth)))
}

// lift lifts the doubts about a statement. Only the bodies that raised them sign.
func (e *examiner) lift(number uint64) {
	desk, w := e.witnessed()
	draft, err := e.draftRaised(desk, e.raise(doubt{statement: number}))
	e.must(err)
	want, kept := e.truth.cleared(number)
	if kept != 0 && e.truth.of(kept).inDoubt() {
		if !strings.Contains(w.notes, fmt.Sprint("statement ", kept)) {
			e.TB.Fatalf("no note says that statement %d stays in doubt:\n%s", kept, w.notes)
		}
		e.seen["a copy keeps its doubts"]++
	}
	doubters := e.truth.of(number).doubters(number)
	if doubters == otherBody && len(draft.Messages) > 1 {
		e.seen["the other body lifts a carried doubt"]++
	}
	e.must(e.submitSigned(e.signAs(draft, doubters), want))
}

var doubtCommand = regexp.MustCompile(`lacre meter doubt a --statement (\d+) ` +
	`(?:--none|--from (\S+)(?: --until (\S+))?)`)

// advisedDoubts returns the doubts that the remedies of a failure ask to raise or lift.
func advisedDoubts(failure error) (advised []doubt) {
	if failure == nil {
		return nil
	}
	_, remedies := remedy.Split(failure)
	for _, command := range doubtCommand.FindAllStringSubmatch(strings.Join(remedies, "\n"), -1) {
		var d doubt
		d.statement, _ = strconv.ParseUint(command[1], 10, 64)
		d.from, _ = notation.ParseMoment(command[2]) // 0 if the flag is absent
		d.until, _ = notation.ParseMoment(command[3])
		advised = append(advised, d)
	}
	return advised
}

// doubtFirst records the doubts that the refusal of a correction asks for, and reports whether there are any. Only a
// statement that the correction would put in doubt, or leave with the doubted values, may need one.
func (e *examiner) doubtFirst(refusal error, want timeline) bool {
	advised := advisedDoubts(refusal)
	if len(advised) == 0 {
		return false
	}
	first := advised[0].statement
	gainsDoubt := len(want.of(first).doubts) != len(e.truth.of(first).doubts)
	regainsValues := e.truth.changesValues(first) && want.hasDoubtedValues(first)
	if !gainsDoubt && !regainsValues {
		e.TB.Fatalf("a needless doubt is asked for: %v", refusal)
	}
	for _, d := range advised {
		r := e.raise(d)
		e.restated = append(e.restated, r.reason)
		draft, err := e.draftRaised(e.desk, r)
		e.must(err)
		e.must(e.submitSigned(e.signAs(draft, r.by), e.truth.doubted(r, e.truth)))
		e.seen["a correction restores doubted values"]++
	}
	return true
}

// A witness records what the examiner is told during one draft.
type witness struct {
	*examiner
	notes     string
	questions string // those about the end of a doubt
}

func (w *witness) Note(text string) { w.notes += text + "\n" }

func (w *witness) Ask(questions []statement.Question) error {
	for _, q := range questions {
		if q.Answer == drafting.EndsDoubt {
			w.log("  asked: %s", q.Text)
			w.questions += q.Text + "\n"
		}
	}
	return w.examiner.Ask(questions)
}

// witnessed returns a copy of the desk whose user is a new witness.
func (e *examiner) witnessed() (*drafting.Desk, *witness) {
	w := &witness{examiner: e}
	desk := *e.desk
	desk.User = w
	return &desk, w
}

// watch drafts a change, and notes the doubts that its drafter was shown and agreed to end. The signer must see them
// too.
func (e *examiner) watch(draftOn func(*drafting.Desk) (*drafting.Draft, error)) (*drafting.Draft, error) {
	desk, w := e.witnessed()
	draft, err := draftOn(desk)
	if err != nil {
		return nil, err
	}
	delete(e.ending, draft.Digest)
	if w.questions == "" || desk.CarryDoubts {
		return draft, nil
	}
	shown := slices.DeleteFunc(slices.Clone(e.reasons), func(why string) bool {
		return !strings.Contains(w.questions, why)
	})
	e.ending[draft.Digest] = shown
	for i, why := range e.reasons {
		if slices.Contains(shown, why) && slices.Contains(e.restated, why) {
			e.ending[draft.Digest] = slices.Concat(shown, e.reasons[:i])
		}
	}
	if e.worker == nil { // a colleague may have lifted them by now
		review := e.review(draft)
		if slices.ContainsFunc(shown, func(why string) bool { return !strings.Contains(review, why) }) {
			e.TB.Fatalf("the signer does not see the doubts %q:\n%s", shown, review)
		}
	}
	return draft, nil
}

// changeWithoutChecks changes the meter as a released or third-party program does. Only the approval service protects
// the doubts then. It lets a change of values end those that were recorded when the change was drafted.
func (e *examiner) changeWithoutChecks(named fields, meanwhile func()) {
	m := e.plainChange(named)
	if m == nil {
		return
	}
	e.log("another program drafts the change %v", named)
	visible := slices.Clone(e.reasons)
	e.wait(time.Second)
	meanwhile()

	signed, err := record.SignStatement(record.TypeOf(m), wire.MustEncode(m), keys[responsibleBody])
	e.must(err)
	file, err := signed.Encode()
	e.must(err)
	e.budget = 1
	_, err = approver{network: e.network}.SubmitStatement(e.TB.Context(),
		&approvalv1.SubmitStatementRequest{Envelope: file})
	e.log("  and submits it: %v", err)

	want := e.truth.changed(m.GetHeader().GetSequence(), m.GetEffectiveAtUnixNano(), named, visible...)
	if e.truth.last().inDoubt() {
		e.seen[fmt.Sprintf("other program, copy %t, refused %t", want.last().copies(e.truth.last()), err != nil)]++
	}
	if reason.Of(err) != reason.EndsDoubt || !want.last().inDoubt() {
		e.must(err)
		e.truth = want
	}
	e.checkLedger()
	e.wait(time.Second)
}

// plainChange returns the statement that package parameters drafts. It returns nil if the ledger would refuse it, or
// if the newest version does not have the meter's true values, which that package cannot know.
func (e *examiner) plainChange(named fields) *recordv1.MeterParameters {
	newest, err := state.ParametersAt(e.meter(), math.MaxInt64)
	e.must(err)
	abandoned := len(e.unfinished) > 0
	if abandoned || e.withdrawn || len(e.meter().GetParameters()) > 55 ||
		len(differing(e.fieldsOf(newest), e.truth.last().values())) > 0 {
		return nil
	}
	p := e.flags(named, 0)
	m, _, err := parameters.Next(e.Store, e.meter(), p.Named, func(m *recordv1.MeterParameters) {
		if p.Module != nil {
			m.Algorithm = e.modules[*p.Module].Bytes()
		}
		replace(&m.SampleRateMillihertz, p.SampleRateMillihertz)
		replace(&m.Seal, p.Seal)
		replace(&m.NationalTable, p.NationalTable)
		replace(&m.Site.Name, p.Site)
		replace(&m.Site.Lane, p.Lane)
		replace(&m.Site.LatitudeE7, p.LatitudeE7)
		replace(&m.Site.LongitudeE7, p.LongitudeE7)
	})
	e.must(err)
	m.Header = e.Header(record.SubjectMeter(meterID))
	m.MeterId = meterID
	m.Reason = p.Reason
	m.EffectiveAtUnixNano = e.afterScheduled()
	return m
}

func replace[T any](old, with *T) {
	if with != nil {
		*old = *with
	}
}
