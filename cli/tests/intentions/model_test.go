// Package intentions tests that the ledger ends up stating what an examiner meant. A generator chooses intentions,
// such as "the lane was 2 from the start", and carries them out with the code that drafts for the commands, the tables
// and the office. This file is the model, and uses no code of the product.
//
// The rule: whatever the examiner did not name stays as it was, in the past, today and in what is scheduled. The rule
// for two examiners who work at once is at [timeline.outcomes].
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

// A doubt is about the captures of a time span.
type doubt struct {
	statement   uint64 // only the captures under this statement; 0 means those of the whole meter
	from, until int64  // until is 0 for a doubt without an end
}

func (d doubt) covers(unixNano int64) bool {
	return d.from <= unixNano && (d.until == 0 || unixNano < d.until)
}

// A period lasts until the next one begins.
type period struct {
	from      int64
	statement uint64 // the number of the statement in which the examiner set its fields
	fields    fields
	newSeal   string // from a later re-verification, which overrides the statement's seal
	doubts    []doubt
}

// doubted reports whether a capture in the period is in doubt.
func (p period) doubted(unixNano int64) bool {
	return slices.ContainsFunc(p.doubts, func(d doubt) bool { return d.covers(unixNano) })
}

// doubtsAbout returns the doubts that name a statement, or the whole meter.
func (p period) doubtsAbout(statement uint64) []doubt {
	return slices.DeleteFunc(slices.Clone(p.doubts), func(d doubt) bool { return d.statement != statement })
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

// changed means "from this time on, these fields have new values".
func (t timeline) changed(statement uint64, from int64, named fields) timeline {
	return append(slices.Clone(t), period{from: from, statement: statement, fields: t.last().values().with(named),
		doubts: t.last().doubtsAbout(0)})
}

// corrected means "these fields of that statement were wrong".
func (t timeline) corrected(statement uint64, named fields) timeline {
	return t.edited(statement, func(p *period) { p.fields = p.fields.with(named) })
}

// doubted means "these captures are in doubt too".
func (t timeline) doubted(d doubt) timeline {
	return t.edited(d.statement, func(p *period) { p.doubts = append(slices.Clone(p.doubts), d) })
}

// cleared means "the doubts about that statement, or about the whole meter, are over".
func (t timeline) cleared(statement uint64) timeline {
	return t.edited(statement, func(p *period) {
		p.doubts = slices.DeleteFunc(slices.Clone(p.doubts), func(d doubt) bool { return d.statement == statement })
	})
}

// edited edits the periods of a statement, or all periods if statement is 0.
func (t timeline) edited(statement uint64, edit func(*period)) timeline {
	t = slices.Clone(t)
	for i := range t {
		if statement == 0 || t[i].statement == statement {
			edit(&t[i])
		}
	}
	return t
}

// cancelled means "that scheduled change will not happen".
func (t timeline) cancelled(statement uint64) timeline {
	return slices.DeleteFunc(slices.Clone(t), func(p period) bool { return p.statement == statement })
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

// An act is an intention that an examiner has carried out.
type act struct {
	effect func(timeline) timeline
	// informed is set if the other examiner's work was on the ledger when this one decided.
	informed bool
}

// outcomes returns the timelines that may result when two examiners work at once and follow every remedy.
//
// The rule: an informed act may take effect after the other one. If neither is informed, the order must not matter, so
// the ledger has to state all the results.
func (t timeline) outcomes(a, b act) (results []timeline, all bool) {
	all = !a.informed && !b.informed
	if all || b.informed {
		results = append(results, b.effect(a.effect(t)))
	}
	if all || a.informed {
		results = append(results, a.effect(b.effect(t)))
	}
	return results, all
}
