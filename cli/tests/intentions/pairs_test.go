package intentions

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/batch"
)

// This file lets two examiners work at once. Each may be stopped before any call to the network, so the other one can
// act within a draft, between a check and its submission, and between two statements of a file.

// An intention is what one of two examiners wants, and how far the work has come.
type intention struct {
	act
	kind      string
	statement uint64 // the one that it is about, if any
	named     fields // of a change
	doubt     raised // of a doubt
	signers   bodies // of a doubt or its end; otherwise 0
	// draft drafts it from the start. New parameters begin at the given time, or by default if that is 0.
	draft func(at int64) (*drafting.Draft, error)

	last     *drafting.Draft
	recorded int // how many statements of it, and of its remedies, are on the ledger
	finished bool
	// ancestor has the meter's newest values at the last draft from the start, or is nil if the model cannot know them.
	ancestor fields
	// known is the number of the meter's statements at the last draft.
	known uint64
}

func unchanged(t timeline) timeline { return t }

// conflictsWith reports whether another intention may leave nothing to do, or make this one impossible.
func (i *intention) conflictsWith(other *intention) bool {
	mayLift := slices.Contains([]string{toLift, toCorrect, toChange}, other.kind) // perhaps as a remedy
	return i.kind == other.kind && i.statement == other.statement ||
		i.kind == toLift && mayLift ||
		i.kind == toCorrect && other.kind == toCancel && i.statement == other.statement ||
		i.kind == toCancel && other.kind == toCorrect ||
		i.kind == toVerify && other.kind == toReseal // which may begin in the same second
}

func (e *examiner) changing(way string, named fields) *intention {
	i := &intention{kind: toChange, named: named}
	i.draft = func(at int64) (*drafting.Draft, error) { return e.draftChange(way, named, at) }
	i.effect = func(t timeline) timeline { return e.changedBy(i.last, named, t) }
	return i
}

func (e *examiner) correcting(way string, number uint64, named fields) *intention {
	return &intention{kind: toCorrect, statement: number,
		draft: func(at int64) (*drafting.Draft, error) { return e.draftCorrection(way, number, named, at) },
		act:   act{effect: func(t timeline) timeline { return t.corrected(number, named) }}}
}

func (e *examiner) cancelling(number uint64) *intention {
	return &intention{kind: toCancel, statement: number,
		draft: func(int64) (*drafting.Draft, error) { return e.draftCancellation(number) },
		act:   act{effect: func(t timeline) timeline { return t.cancelled(number) }}}
}

// doubting raises a doubt or, if it has no beginning, lifts all doubts about its statement.
func (e *examiner) doubting(d doubt) *intention {
	i := &intention{kind: toDoubtStatement, statement: d.statement, doubt: e.raise(d), signers: e.body}
	i.draft = func(int64) (*drafting.Draft, error) { return e.draftRaised(e.desk, i.doubt) }
	before := e.truth
	i.effect = func(t timeline) timeline {
		if !i.informed {
			return t.doubted(i.doubt, before)
		}
		return t.doubted(i.doubt, t.until(i.known))
	}
	switch {
	case d.from == 0:
		i.kind = toLift
		i.signers = e.truth.of(d.statement).doubters(d.statement)
		i.effect = func(t timeline) timeline {
			t, _ = t.cleared(d.statement)
			return t
		}
	case d.statement == 0:
		i.kind = toDoubtMeter
	}
	return i
}

// deciding suspends, resumes or verifies the meter. An earlier suspension must end before a new one can begin.
func (e *examiner) deciding(kind string) *intention {
	i := &intention{kind: kind, act: act{effect: unchanged}}
	i.draft = func(int64) (*drafting.Draft, error) {
		if kind == toSuspend && e.suspended() {
			e.resumeAtOnce()
		}
		return e.draftStatus(kind)
	}
	return i
}

// resealing needs no draft: its statements are recorded in one turn.
func (e *examiner) resealing() *intention {
	i := &intention{kind: toReseal}
	i.draft = func(int64) (*drafting.Draft, error) {
		e.breakSeal()
		i.effect = e.recordSeal()
		i.recorded++
		e.wait(time.Second)
		return nil, nil //nolint:nilnil // there is nothing to sign.
	}
	return i
}

// A colleague is one of two examiners who work at once.
type colleague struct {
	*examiner
	name       string
	own, other *intention
	yield      func(struct{}) bool
	// hurried is the number of calls to the network that the colleague makes before the other one may have a turn.
	hurried int
	// copied is the number of a statement that, as a failure reported, copied the values of a cancelled one.
	copied uint64
	// remedies are the doubts that the colleague raised because a failure asked for them.
	remedies []raised
	// preconditions are those that had to be recorded before the colleague's correction.
	preconditions []raised
	// partlyLifted is set if the other's separate doubt keeps the rest of the doubt that the colleague was lifting.
	partlyLifted bool
}

// errStopped ends a colleague's work after the test has failed.
var errStopped = errors.New("the history has ended")

func (c *colleague) work(yield func(struct{}) bool) {
	defer func() {
		if cause := recover(); cause != nil && cause != any(errStopped) {
			panic(cause)
		}
	}()
	c.yield = yield
	c.carryOut(c.own)
	c.own.finished = true
}

func (c *colleague) pause() {
	if c.hurried > 0 {
		c.hurried--
	} else if !c.yield(struct{}{}) {
		panic(errStopped)
	}
}

// decide notes what the colleague knows, which is what the next call to the network returns.
func (c *colleague) decide(i *intention) {
	c.pause()
	c.hurried = 1
	i.informed = c.other.recorded > 0
	i.known = uint64(len(c.meter().GetStatements()))
	seesChange := c.other.kind == toChange && i.known > c.other.known // its version is the last statement of its file
	i.halfInformed = i.kind == toDoubtStatement && i.informed && !c.other.finished && !seesChange
}

// maxFailures bounds how often one colleague may have to follow a remedy.
const maxFailures = 6

// carryOut drafts, signs and submits an intention, and follows the remedy of each failure.
func (c *colleague) carryOut(i *intention) {
	c.draftAnew(i)
	for failures := 0; i.last != nil; failures++ {
		b := c.signAs(i.last, cmp.Or(i.signers, responsibleBody))
		rivals := c.other.recorded
		err := c.send(b)
		if err == nil {
			return
		}
		c.log("  %s fails: %v", c.name, err)
		if failures == maxFailures {
			c.TB.Fatalf("the remedies do not help")
		}

		overtaken := drafting.Overtaken(err)
		if !overtaken && c.other.recorded == rivals { // or else the other examiner may have removed the cause
			c.checkFailsAgain(b)
		}
		c.followRemedies(err, overtaken)
		switch {
		case overtaken && !b.IsSequence():
			c.draftAgain(i)
		case overtaken || strings.Contains(err.Error(), "not submitted"):
			c.seen["pair: refused, "+i.kind]++
			c.draftAnew(i)
		default:
			c.seen["pair: failed afterwards, "+i.kind]++
			return
		}
	}
}

// send submits a file as the command does, and resumes after each interruption.
func (c *colleague) send(b batch.Batch) (err error) {
	for {
		if len(b) == 1 {
			_, err = c.desk.Submit(c.TB.Context(), b[0])
		} else {
			_, err = c.desk.SubmitAll(c.TB.Context(), b, false)
		}
		if !errors.Is(err, errInterrupted) {
			return err
		}
		c.budget = len(b)
	}
}

// checkFailsAgain checks that submitting a file again, as the office does, does not hide its failure.
func (c *colleague) checkFailsAgain(b batch.Batch) {
	c.hurried = math.MaxInt
	c.budget = len(b)
	if _, err := c.desk.SubmitAll(c.TB.Context(), b, false); err == nil {
		c.TB.Fatalf("the file that failed is accepted when it is submitted again")
	}
	c.hurried = 0
}

// draftAnew drafts an intention from the start. It gives the intention up if it is refused for a good reason.
func (c *colleague) draftAnew(i *intention) {
	c.decide(i)
	wasScheduled := c.scheduled() > now() // the other examiner may cancel it during the draft
	draft, err := i.draft(0)
	if err != nil && (wasScheduled || c.scheduled() > now()) {
		c.decide(i)
		draft, err = i.draft(c.afterScheduled())
	}
	i.last = draft
	i.ancestor = nil
	if i.kind == toLift { // preparing the other intention may have extended a doubt to this statement
		i.signers |= c.truth.of(i.statement).doubters(i.statement)
	}
	if !i.informed {
		i.ancestor = c.truth.last().values()
	} else if i.kind == toLift {
		i.signers |= c.other.signers // whose doubt the examiner now sees, and lifts too
	}
	if err == nil {
		return
	}

	// A doubt that is partly lifted must end wholly. The other examiner may have recorded the rest.
	if i.kind != toLift || i.recorded == 0 {
		i.effect = unchanged
	}
	forestalled := c.other.recorded > 0 && i.conflictsWith(c.other)
	uncancellable := i.kind == toCancel && c.mayRefuseCancellation(err)
	needless := i.kind == toResume && c.other.kind == toSuspend // which ends the earlier suspension itself
	c.partlyLifted = i.kind == toLift && i.recorded > 0 && c.other.kind == toDoubtStatement && c.other.recorded > 0
	if forestalled || uncancellable || needless || c.partlyLifted {
		c.log("  %s gives up: %v", c.name, err)
		c.seen["pair: conflict"]++
	} else {
		c.refused(err, now())
	}
}

// draftAgain redrafts a file. That is no new decision to lift a doubt or to cancel a statement: it must not remove
// anything that the examiner had not seen.
func (c *colleague) draftAgain(i *intention) {
	informed := i.informed
	c.decide(i)
	if i.kind == toLift || i.kind == toCancel {
		i.informed = informed
	}
	meanwhile := *c.other
	var err error
	i.last, err = c.redraft(i.last)
	if i.kind == toChange && i.ancestor != nil && meanwhile.finished {
		c.checkMerge(err, i.ancestor, meanwhile.effect(c.truth).last().values(), i.named)
	}
	if meanwhile.recorded > 0 && !informed {
		c.checkRedraftedStatus(err, i.kind, meanwhile.kind)
	}
	c.seen[fmt.Sprintf("pair: redraft, %s, refused %t", i.kind, i.last == nil)]++
	if i.last == nil {
		c.draftAnew(i)
	}
}

var correctionCommand = regexp.MustCompile(`lacre meter correct a --statement (\d+)`)

// followRemedies runs the commands that a failure suggests for statements that are already recorded.
func (c *colleague) followRemedies(failure error, overtaken bool) {
	_, remedies := remedy.Split(failure)
	if len(remedies) == 0 && !overtaken {
		c.TB.Fatalf("the failure has no remedy: %v", failure)
	}
	text := strings.Join(remedies, "\n")
	if command := correctionCommand.FindStringSubmatch(text); command != nil && strings.Contains(text, "are recorded") {
		c.copied, _ = strconv.ParseUint(command[1], 10, 64)
	}
	for _, d := range advisedDoubts(failure) {
		i := c.doubting(d)
		i.signers = c.doubters()
		i.doubt.by = i.signers
		c.restated = append(c.restated, i.doubt.reason)
		c.carryOut(i)
		if strings.Contains(text, "first record") {
			c.preconditions = append(c.preconditions, i.doubt)
		} else if i.kind != toLift {
			c.remedies = append(c.remedies, i.doubt)
		}
	}
}

// doubters returns the bodies that raised the doubts which a remedy may be about.
func (c *colleague) doubters() bodies {
	last := c.truth.last()
	return cmp.Or(c.own.signers|c.other.signers, last.doubters(last.statement), responsibleBody)
}

// A schedule returns how many calls to the network the next colleague makes, and how many statements the network then
// records before the connection breaks.
type schedule func() (calls, budget int)

// together lets two examiners take turns until both have finished, and compares the ledger with the model.
func (e *examiner) together(a, b *intention, next schedule) {
	first := &colleague{examiner: e, name: "A", own: a, other: b}
	second := &colleague{examiner: e, name: "B", own: b, other: a}
	e.takeTurns(next, first, second)
	e.noteUnfinished()
	e.checkStatuses()

	remedies := slices.Concat(first.remedies, second.remedies)
	if copied := max(first.copied, second.copied); copied != 0 {
		e.repairCopy(copied, a, b, slices.Concat(first.preconditions, second.preconditions, remedies))
		return
	}
	if first.partlyLifted || second.partlyLifted {
		e.checkEither(b.effect(a.effect(e.truth)), a.effect(b.effect(e.truth)))
		e.ended = true
		return
	}
	results, all := e.truth.outcomes(a.act, b.act)
	var mismatches []error
	for _, result := range results {
		result = e.remedied(second.withPreconditions(first.withPreconditions(result)), remedies)
		if err := e.compare(result); err != nil {
			mismatches = append(mismatches, err)
		} else {
			e.truth = result
		}
	}
	if len(mismatches) == len(results) || all && len(mismatches) > 0 {
		e.TB.Fatalf("%s and %s: %v", a.kind, b.kind, errors.Join(mismatches...))
	}
}

// withPreconditions returns a timeline with the doubts that the colleague raised about the uncorrected values.
func (c *colleague) withPreconditions(t timeline) timeline {
	for _, d := range c.preconditions {
		t = t.doubted(d, c.other.effect(c.truth))
	}
	return t
}

// remedied returns a timeline with the doubts that remedies asked for. They count like any other signed doubt.
func (e *examiner) remedied(t timeline, remedies []raised) timeline {
	for _, d := range remedies {
		if t.index(d.statement) < 0 { // it names a continuation, which the model does not know
			from := e.beginningOf(d.statement)
			p := t.at(from)
			d.statement = p.statement
			d.from = max(d.from, from)
			// The end of an earlier statement's doubt would now stop within the period.
			e.ended = e.ended || !slices.ContainsFunc(p.doubts, func(old raised) bool { return old.statement == p.statement })
		}
		t = t.doubted(d, t)
	}
	return t
}

func (e *examiner) takeTurns(next schedule, colleagues ...*colleague) {
	resume := make(map[*colleague]func() (struct{}, bool))
	stops := make([]func(), len(colleagues))
	for i, c := range colleagues {
		resume[c], stops[i] = iter.Pull(c.work)
	}
	defer func() {
		e.worker = nil
		for _, stop := range slices.Backward(stops) {
			stop()
		}
	}()

	for turn := 0; len(resume) > 0; turn++ {
		c := colleagues[turn%len(colleagues)]
		if resume[c] == nil {
			continue
		}
		var calls int
		calls, e.budget = next()
		e.log("%s makes up to %d calls", c.name, calls)
		e.worker = c
		for working := true; working && calls > 0; calls-- {
			if _, working = resume[c](); !working {
				delete(resume, c)
			}
		}
	}
	e.wait(time.Second)
}

// noteUnfinished notes the times during which the carrier of an overtaken correction stayed in force.
func (e *examiner) noteUnfinished() {
	until := int64(math.MaxInt64)
	for _, v := range slices.Backward(e.meter().GetParameters()) {
		from := v.GetFromUnixNano()
		if !strings.Contains(string(v.GetPayload()), "only for the past") {
			until = from
		} else if until-from > int64(time.Microsecond) {
			e.unfinished = append(e.unfinished, receipt.Span{From: from, Until: until})
		}
	}
}

// repairCopy corrects a statement that copied the values of a cancelled one. Both intentions must then hold.
func (e *examiner) repairCopy(copied uint64, a, b *intention, remedies []raised) {
	e.seen["pair: copy repaired"]++
	if a.kind != toCancel {
		a, b = b, a
	}
	from := e.beginningOf(copied)
	right := b.effect(a.effect(e.truth)).at(from).values()
	before := b.effect(e.truth)
	aboutCancelled := func(d raised) bool { return d.statement == a.statement }
	for _, d := range remedies {
		if aboutCancelled(d) {
			before = before.doubted(d, before)
		}
	}
	remedies = slices.DeleteFunc(remedies, aboutCancelled)
	if b.kind == toCorrect {
		// A continuation has outlived its statement, and keeps that statement's doubts under another number.
		last := before.last()
		before = append(before, period{from: from, statement: copied, fields: e.statedAt(from), doubts: last.doubts})
		e.ended = true
	}
	recorded := e.remedied(a.effect(before), remedies)

	named := fields{}
	for _, name := range differing(e.statedAt(from), right) {
		named[name] = right[name]
	}
	e.truth = recorded
	for len(named) > 0 {
		draft, err := e.draftCorrection(byCommand, copied, named, e.afterScheduled())
		if e.refused(err, now()) {
			e.ended = true
			return
		}
		if err = e.submitAll(e.sign(draft)); !e.doubtFirst(err, e.truth.corrected(copied, named)) {
			e.must(err)
			break
		}
	}
	e.truth = e.truth.corrected(copied, named)
	e.checkLedger()
}

// beginningOf returns the time from which the parameters of a statement apply.
func (e *examiner) beginningOf(number uint64) int64 {
	meter := e.meter()
	sets := func(v *statev1.Version) bool { return v.GetIndex() == meter.GetStatements()[number-1] }
	return meter.GetParameters()[slices.IndexFunc(meter.GetParameters(), sets)].GetFromUnixNano()
}

// statedAt returns the fields that the ledger states for the time at which a version begins.
func (e *examiner) statedAt(from int64) (stated fields) {
	e.visit(func(at int64, got fields, _ doubtKinds) {
		if stated == nil && at >= from {
			stated = got
		}
	})
	return stated
}
