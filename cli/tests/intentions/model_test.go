// Package intentions tests that the ledger ends up stating what an examiner meant. A generator chooses intentions,
// such as "the lane was 2 from the start", and carries them out with the code that drafts for the commands, the tables
// and the office. This file is the model, and uses no code of the product.
//
// The rule: whatever the examiner did not name stays as it was, in the past, today and in what is scheduled.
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

// A period lasts until the next one begins.
type period struct {
	from      int64
	statement uint64 // the number of the statement in which the examiner set its fields
	fields    fields
	newSeal   string // from a later re-verification, which overrides the statement's seal
	doubted   bool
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
	return append(slices.Clone(t), period{from: from, statement: statement, fields: t.last().values().with(named)})
}

// corrected means "these fields of that statement were wrong".
func (t timeline) corrected(statement uint64, named fields) timeline {
	return t.edited(statement, func(p *period) { p.fields = p.fields.with(named) })
}

// doubted means "what was or will be measured under that statement is in doubt", or the opposite.
func (t timeline) doubted(statement uint64, doubted bool) timeline {
	return t.edited(statement, func(p *period) { p.doubted = doubted })
}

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
