package intervalfile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/platform/tabular"
)

// A note is a line that is neither the header nor a row of the body.
type note struct {
	row
	kind noteKind
	text string
	use  string // what the reader took from it, or ""
}

type noteList []*note

type noteKind int

const (
	titleNote noteKind = iota
	commentNote
	footerNote
	ignoredNote // by --ignore-line; only its meter numbers count
)

// A field is a labelled value in a note. The label is folded.
type field struct{ label, value string }

// maxListed is the number of notes or values that are reported one by one. The rest are counted.
const maxListed = 20

var (
	saysLength = regexp.MustCompile(`(?i)\b(\d{1,2})[- ]?min(?:ute)?s?\b`)
	labelled   = regexp.MustCompile(`^([^:=]+)[:=] *(.+)$|^(\pL+) +(\S+)$`)
	unitName   = regexp.MustCompile(`^\pL+[3³]?$`)
)

func (r *reader) addNote(t tabular.Row, kind noteKind) error {
	if len(r.notes)+len(r.ignoredNotes) == maxNotes {
		return faultAt(t.Line, -1, "there are more than %d titles and comments; is it the right file?", maxNotes)
	}
	n := &note{row: row{Row: t}, kind: kind, text: strings.Join(t.Cells, " ")}
	if kind == ignoredNote {
		r.ignoredNotes = append(r.ignoredNotes, n)
	} else {
		r.notes = append(r.notes, n)
	}
	return nil
}

// adjacent returns the note that is offset lines from note i if both have several cells, and else an empty row. Some
// exports begin with a line of labels above a line of values.
func (notes noteList) adjacent(i, offset int) row {
	j := i + offset
	if j < 0 || j >= len(notes) || notes[j].Line != notes[i].Line+offset ||
		min(len(notes[i].Cells), len(notes[j].Cells)) < 2 {
		return row{}
	}
	return notes[j].row
}

// fieldsOf returns the cells of note i with each label that they may have: in the cell, to its left or above it.
func (notes noteList) fieldsOf(i int) (fields []field) {
	n := notes[i]
	for c, cell := range n.Cells {
		if m := labelled.FindStringSubmatch(cell); m != nil {
			fields = append(fields, field{fold(m[1] + m[3]), m[2] + m[4]})
		}
		fields = append(fields, field{fold(n.cell(c - 1)), cell}, field{fold(notes.adjacent(i, -1).cell(c)), cell})
	}
	return fields
}

// readNotes collects what the notes state about units, lengths, times and estimates.
func (r *reader) readNotes() error {
	for i, n := range r.notes {
		r.readNoteUnits(i)
		if m := saysLength.FindStringSubmatch(n.text); m != nil && n.kind == titleNote {
			r.setLengthNote(n, digitsValue(m[1]))
		}
		if n.kind == titleNote && r.lengthNote != n && r.Energy != readings {
			if minutes := r.labelledLength(i); minutes != 0 {
				r.setLengthNote(n, minutes)
			}
		}
		if !hasDigit(n.text) && aboutTimes.MatchString(fold(n.text)) {
			r.timesNote = n
		}
		if err := r.checkEstimateNote(n); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) setLengthNote(n *note, minutes int64) {
	r.lengthNote = n
	r.statedMinutes = minutes
	n.use = roleLength
}

// readNoteUnits records the units that note i declares, as in "Unit: kWh", or mentions, as in "Load profile (kW)".
func (r *reader) readNoteUnits(i int) {
	n := r.notes[i]
	record := func(list *[]unitClaim, unit string) {
		if len(*list) < maxListed && !slices.ContainsFunc(*list, func(c unitClaim) bool { return c.unit == unit }) {
			*list = append(*list, unitClaim{unit: unit, note: n})
		}
	}
	for _, f := range r.notes.fieldsOf(i) {
		if unitLabel.MatchString(f.label) && unitCell.MatchString(f.value) {
			record(&r.declaredUnits, unitOf(f.value))
		}
	}
	// "Unit: BTU" names a unit that the reader does not know, but "Unit: B" may name a flat.
	if m := labelled.FindStringSubmatch(n.text); len(m) > 0 && unitLabel.MatchString(fold(m[1]+m[3])) {
		if name := m[2] + m[4]; unitName.MatchString(name) && n.kind == titleNote {
			record(&r.mentionedUnits, cmp.Or(unitOf(name), name))
		}
	}
	for c, cell := range n.Cells {
		describesNumber := isNumber(n.cell(c+1)) || isNumber(r.notes.adjacent(i, 1).cell(c)) ||
			unitCell.MatchString(cell) && isNumber(n.cell(c-1))
		if !describesNumber {
			for _, unit := range mentionedUnits(cell) {
				record(&r.mentionedUnits, unit)
			}
		}
	}
}

// reportNotes accounts for every title and comment. findBody has reported the footer.
func (r *reader) reportNotes() {
	unused := 0
	for _, n := range r.notes {
		switch {
		case n.use != "":
			r.explain(fmt.Sprintf("line %d", n.Line), "%.80q gives %s", n.text, n.use)
		case n.kind != footerNote:
			unused++
			if unused <= maxListed {
				r.remark("line %d is left out as a title or comment: %.80q", n.Line, n.text)
			}
		}
	}
	if unused > maxListed {
		r.remark("%s left out",
			plural.Phrase(unused-maxListed, "more title or comment is", "more titles and comments are"))
	}
}
