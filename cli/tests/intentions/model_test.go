// Package intentions tests that the ledger ends up stating what an examiner meant. A generator chooses intentions,
// such as "the lane was 2 from the start", and carries them out with the code that drafts for the commands, the tables
// and the office. This file is the model, and uses no code of the product.
//
// The rules:
//
//   - R1. A doubt about a statement is a doubt about its values. It covers each later version in the unbroken run that
//     changes nothing on which a value depends, whichever came first. It ends only if the body that raised it lifts it,
//     or at a change of values whose drafter was shown its reason and did not choose to carry it.
//   - R2. Whatever the examiner did not name stays as it was, in the past, today and in what is scheduled. A correction
//     therefore changes only the periods that it names. Its drafter decides about each neighbour that has the same
//     wrong value, and its signer is told of those that stay.
//   - R3. No decision is undone by a statement whose signer never saw it. See [conflicting], [undoes] and
//     [timeline.outcomes].
//
// Properties:
//
//   - Only the fields that an examiner names change, and a correction's review lists exactly those.
//   - After an interrupted submission, a capture has its old values or its new ones, or is in doubt.
//   - If two examiners work at once, both intentions hold, or one gets a failure with a remedy.
//   - Upgrading a module keeps each quantity exactly, or is refused.
package intentions

import (
	"maps"
	"slices"
)

// fields holds a meter's parameters by name, as an examiner writes them.
type fields map[string]string

// with returns a copy of f in which the named fields have new values.
func (f fields) with(named fields) fields {
	edited := maps.Clone(f)
	maps.Copy(edited, named)
	return edited
}

// measuring lists the fields on which a value depends. The others are the site and the seal.
var measuring = []string{"module", "rate", "channel_spacing", "threshold", "table"}

// conflicting returns the named fields that were changed to another value since a change was drafted. A redraft must
// be refused if there are any.
func conflicting(ancestor, recorded, named fields) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(named)), func(name string) bool {
		return recorded[name] == ancestor[name] || recorded[name] == named[name]
	})
}

// bodies is a set of notified bodies.
type bodies uint8

const (
	responsibleBody bodies = 1 << iota // signs everything but doubts
	otherBody
)

// A doubt is about the captures of a time span.
type doubt struct {
	statement   uint64 // only the captures with the values of this statement; 0 means those of the whole meter
	from, until int64  // until is 0 for a doubt without an end
}

func (d doubt) reaches(unixNano int64) bool { return d.until == 0 || unixNano < d.until }
func (d doubt) covers(unixNano int64) bool  { return d.from <= unixNano && d.reaches(unixNano) }

// A raised doubt is one that notified bodies have signed. No two have the same reason.
type raised struct {
	doubt
	by     bodies
	reason string
}

// A period lasts until the next one begins.
type period struct {
	from      int64
	statement uint64 // the number of the statement in which the examiner set its fields
	fields    fields
	newSeal   string // from a later re-verification, which overrides the statement's seal
	doubts    []raised
	// replaced is the period before it, as it was at this change or at a later doubt. It has the doubted values.
	replaced *period
}

// copies reports whether p changes nothing on which a value depends.
func (p period) copies(previous period) bool {
	return !slices.ContainsFunc(measuring, func(name string) bool { return p.fields[name] != previous.fields[name] })
}

// doubted reports whether a capture in the period is in doubt.
func (p period) doubted(unixNano int64) bool {
	return slices.ContainsFunc(p.doubts, func(d raised) bool { return d.covers(unixNano) })
}

// doubtKinds is what the doubts that cover a capture are about. One kind must not hide the loss of the other.
type doubtKinds struct{ values, meter bool }

func (p period) doubtKinds(unixNano int64) doubtKinds {
	covers := func(d raised) bool { return d.covers(unixNano) }
	return doubtKinds{
		values: slices.ContainsFunc(p.doubtsAbout(p.statement), covers),
		meter:  slices.ContainsFunc(p.doubtsAbout(0), covers),
	}
}

// doubtsAbout returns the doubts about the period's values or, if statement is 0, those about the whole meter.
func (p period) doubtsAbout(statement uint64) []raised {
	return slices.DeleteFunc(slices.Clone(p.doubts), func(d raised) bool { return (d.statement == 0) != (statement == 0) })
}

// includes reports whether the doubts about the period's values cover all that another doubt does from its start on.
func (p period) includes(other raised) bool {
	p.doubts = p.doubtsAbout(p.statement)
	first := max(other.from, p.from)
	gaps := []int64{first}
	for _, d := range p.doubts {
		gaps = append(gaps, max(first, d.until))
	}
	return !slices.ContainsFunc(gaps, func(at int64) bool { return other.covers(at) && !p.doubted(at) })
}

// inDoubt reports whether a doubt about the period's values names its statement, or lasts into the period.
func (p period) inDoubt() bool {
	return slices.ContainsFunc(p.doubtsAbout(p.statement), func(d raised) bool {
		return d.statement == p.statement || d.reaches(p.from)
	})
}

// liftable reports whether the period's values or, if statement is 0, the whole meter have a doubt to lift.
func (p period) liftable(statement uint64) bool {
	if statement == 0 {
		return len(p.doubtsAbout(0)) > 0
	}
	return p.inDoubt()
}

// doubters returns the bodies that must, and alone can, lift the doubts that doubtsAbout returns.
func (p period) doubters(statement uint64) (all bodies) {
	for _, d := range p.doubtsAbout(statement) {
		all |= d.by
	}
	return all
}

// values returns what is true of the meter during the period.
func (p period) values() fields {
	if p.newSeal == "" {
		return p.fields
	}
	return p.fields.with(fields{"seal": p.newSeal})
}

// A timeline is what is true of a meter, in order of time. Its methods return changed copies.
type timeline []period

func (t timeline) at(unixNano int64) (found period) {
	for _, p := range t {
		if p.from <= unixNano {
			found = p
		}
	}
	return found
}

func (t timeline) last() period { return t[len(t)-1] }

// index returns the position of a statement's first period, or -1.
func (t timeline) index(statement uint64) int {
	return slices.IndexFunc(t, func(p period) bool { return p.statement == statement })
}

// of returns a statement's first period, or the zero period. For 0, which is the whole meter, any period will do.
func (t timeline) of(statement uint64) period {
	if i := t.index(max(statement, 1)); i >= 0 {
		return t[i]
	}
	return period{}
}

// until returns the timeline without the statements after the given one.
func (t timeline) until(statement uint64) timeline {
	return slices.DeleteFunc(slices.Clone(t), func(p period) bool { return p.statement > statement })
}

// changesValues reports whether the timeline has a statement, and that changes a field on which a value depends.
func (t timeline) changesValues(statement uint64) bool {
	i := t.index(statement)
	return i > 0 && !t[i].copies(t[i-1])
}

// hasDoubtedValues reports whether a statement copies the period before it, as that was when it was doubted.
func (t timeline) hasDoubtedValues(statement uint64) bool {
	i := t.index(statement)
	return i > 0 && t[i-1].inDoubt() && t[i].replaced != nil && t[i].copies(*t[i].replaced)
}

// changed means "from this time on, these fields have new values". ended has the reasons of the doubts that the
// drafter was shown and did not choose to carry.
func (t timeline) changed(statement uint64, from int64, named fields, ended ...string) timeline {
	last := t.last()
	next := period{from: from, statement: statement, fields: last.values().with(named), doubts: slices.Clone(last.doubts)}
	next.replaced = &last
	if !next.copies(last) {
		next.doubts = slices.DeleteFunc(next.doubts, func(d raised) bool {
			return d.statement != 0 && slices.Contains(ended, d.reason)
		})
	}
	if !next.inDoubt() {
		next.doubts = next.doubtsAbout(0)
	}
	return append(slices.Clone(t), next)
}

// corrected means "these fields of that statement were wrong".
func (t timeline) corrected(statement uint64, named fields) timeline {
	return t.edited(statement, func(p *period) { p.fields = p.fields.with(named) }).rejoined(t)
}

// rejoined extends the doubts over each change of values in before that turns out to have kept the doubted values. A
// change stays one if the doubted version is corrected to the new values, but not if it regains the doubted values
// after that version was corrected. A period that is in doubt anyway keeps only its own reasons.
func (t timeline) rejoined(before timeline) timeline {
	t = slices.Clone(t)
	var passed []raised
	for i := 1; i < len(t); i++ {
		previous := t[i-1]
		wasChange := t[i].statement != previous.statement && before.changesValues(t[i].statement)
		replaced := t[i].replaced
		follows := replaced != nil && replaced.statement == previous.statement
		doubtedValues := !follows || t[i].copies(*replaced)
		regains := follows && doubtedValues && !before.of(t[i].statement).copies(*replaced)
		switch {
		case regains:
			passed = previous.doubtsAbout(previous.statement)
		case !t[i].copies(previous):
			passed = nil
		case wasChange && !doubtedValues: // it stays a change, so the doubts that it ended stay ended
			passed = slices.DeleteFunc(slices.Clone(passed), func(d raised) bool {
				return slices.Contains(replaced.doubts, d)
			})
		case wasChange && doubtedValues && previous.copies(before.of(previous.statement)):
			passed = previous.doubtsAbout(previous.statement)
		}
		t[i].doubts = slices.Concat(t[i].doubts, slices.DeleteFunc(slices.Clone(passed), t[i].includes))
	}
	return t
}

// sameMistake returns the other statements that have a wrong value of a statement, in an unbroken run around it. A
// new seal breaks the run of the old one.
func (t timeline) sameMistake(statement uint64, named fields) (others []uint64) {
	at := t.index(statement)
	for name, right := range named {
		wrong := t[at].fields[name]
		has := func(p period) bool { return p.fields[name] == wrong && p.values()[name] == wrong }
		for _, step := range []int{-1, 1} {
			for i := at; wrong != right && 0 <= i && i < len(t) && has(t[i]); i += step {
				others = append(others, t[i].statement)
			}
		}
	}
	slices.Sort(others)
	return slices.DeleteFunc(slices.Compact(others), func(other uint64) bool { return other == statement })
}

// doubted means "these captures are in doubt too". The doubt stops only at a change of values that is in seen, the
// timeline that its signer saw, and that has not been corrected to the doubted values since.
func (t timeline) doubted(d raised, seen timeline) timeline {
	t = slices.Clone(t)
	covered := false
	for i, p := range t {
		stillChanges := t.changesValues(p.statement) || p.copies(seen.of(p.statement))
		if covered && d.statement != 0 {
			t[i].replaced = new(t[i-1])
		}
		if d.statement == 0 || p.statement == d.statement {
			covered = true
		} else if seen.changesValues(p.statement) && stillChanges {
			covered = false
		}
		if covered {
			t[i].doubts = append(slices.Clone(p.doubts), d)
		}
	}
	return t
}

// cleared means "the doubts about that statement, or about the whole meter, are over". So is what was carried from the
// statement, up to a version that has another doubt as well. That version keeps all of its doubts, and is returned.
func (t timeline) cleared(statement uint64) (_ timeline, kept uint64) {
	lifted := t.of(statement).doubtsAbout(statement)
	isLifted := func(d raised) bool { return slices.Contains(lifted, d) }
	t = slices.Clone(t)
	for i := max(t.index(statement), 0); i < len(t); i++ {
		own := t[i].doubtsAbout(statement)
		if !slices.ContainsFunc(own, isLifted) {
			break
		}
		if len(slices.DeleteFunc(own, isLifted)) > 0 {
			return t, t[i].statement
		}
		t[i].doubts = slices.DeleteFunc(slices.Clone(t[i].doubts), isLifted)
	}
	return t, 0
}

// edited edits the periods of a statement.
func (t timeline) edited(statement uint64, edit func(*period)) timeline {
	t = slices.Clone(t)
	for i := range t {
		if t[i].statement == statement {
			edit(&t[i])
		}
	}
	return t
}

// cancelled means "that scheduled change will not happen".
func (t timeline) cancelled(statement uint64) timeline {
	return slices.DeleteFunc(slices.Clone(t), func(p period) bool { return p.statement == statement }).rejoined(t)
}

// resealed means "from this time on, the meter has a new seal".
func (t timeline) resealed(from int64, seal string) timeline {
	rest := t.at(from)
	rest.from = from
	begun := slices.DeleteFunc(slices.Clone(t), func(p period) bool { return p.from > from })
	later := append(timeline{rest}, t[len(begun):]...)
	for i := range later {
		later[i].newSeal = seal
	}
	return append(begun, later...)
}

// The kinds of intention.
const (
	toChange         = "change"
	toCorrect        = "correction"
	toCancel         = "cancellation"
	toDoubtStatement = "doubt about a statement"
	toDoubtMeter     = "doubt about the meter"
	toLift           = "end of a doubt"
	toReseal         = "reseal" // includes a verification
	toSuspend        = "suspension"
	toResume         = "resumption"
	toVerify         = "verification"
)

// A status is a suspension, a resumption or a verification.
type status struct {
	kind        string
	from, until int64 // only a verification has an end
}

// statuses lists a meter's statuses in the order in which they were decided.
type statuses []status

// at returns what the newest decisions state about a capture.
func (list statuses) at(unixNano int64) (suspended, verified bool) {
	for _, s := range list {
		switch {
		case s.from > unixNano:
		case s.kind == toVerify:
			verified = unixNano < s.until
		default:
			suspended = s.kind == toSuspend
		}
	}
	return suspended, verified
}

// undoes reports whether a redrafted status would undo a decision that was recorded meanwhile. Such a redraft must be
// refused. A suspension or a bar undoes nothing, and can be redrafted unless the meter already has one.
func undoes(redrafted, meanwhile string) bool {
	switch redrafted {
	case toResume:
		return meanwhile == toSuspend
	case toVerify:
		return meanwhile == toVerify || meanwhile == toReseal
	}
	return false
}

// An act is an intention that an examiner has carried out.
type act struct {
	effect func(timeline) timeline
	// informed is set if the other examiner's work was on the ledger when this one decided.
	informed bool
	// halfInformed is set for a doubt if that work was unfinished, so that its signer may have seen either timeline.
	halfInformed bool
}

// outcomes returns the timelines that may result when two examiners work at once and follow every remedy.
//
// The rule: an informed act may take effect after the other one. If neither is informed, the order must not matter, so
// the ledger has to state all the results.
func (t timeline) outcomes(a, b act) (results []timeline, all bool) {
	all = !a.informed && !b.informed
	if all || b.informed || a.halfInformed {
		results = append(results, b.effect(a.effect(t)))
	}
	if all || a.informed || b.halfInformed {
		results = append(results, a.effect(b.effect(t)))
	}
	return results, all
}
