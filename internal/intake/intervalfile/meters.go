package intervalfile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/platform/tabular"
)

var (
	serialNumber = regexp.MustCompile(`^[\pL\d -]*\d{5}[\pL\d -]*$`)
	fraction     = regexp.MustCompile(`^\d+[.,]\d*[1-9]0*$`)

	// Spreadsheets and their users add these to a number, as in '007, ="007" and 7.0.
	spreadsheetMarks = regexp.MustCompile(`['="\s\p{Zs}]|[.,]0$`)
	groupedNumber    = regexp.MustCompile(`^\d{1,3}(?:[.,]\d{3})+$`)
)

// hasMeterNumbers reports whether a column identifies the meter. A heading such as "Meter" may also be above readings,
// and "Id" above row numbers, but those change in most rows.
func (col *column) hasMeterNumbers(rows int) bool {
	const fewMeters = 3
	repeats := 2*len(col.texts) <= rows
	if col.unit != "" || len(col.texts) == 0 {
		return false
	}
	if vagueDeviceHeading.MatchString(col.words) && slices.ContainsFunc(col.texts, fraction.MatchString) {
		return false
	}
	if col.words == "id" {
		return repeats && len(col.texts) > 1 && len(col.texts) <= fewMeters
	}
	hasFewValues := len(col.texts) <= fewMeters || repeats && len(col.texts) < maxDistinct
	return hasFewValues && col.kindOfNumbers() != otherKind
}

// kindOfNumbers returns the kind of the meter numbers in a column.
func (col *column) kindOfNumbers() string {
	for _, text := range col.texts {
		if kind := kindOfNumber(col.words, text); kind != "" {
			return kind
		}
	}
	return otherKind
}

// bareNumber returns a meter number without the marks that spreadsheets add.
func bareNumber(text string) string {
	text = spreadsheetMarks.ReplaceAllString(text, "")
	if groupedNumber.MatchString(text) {
		return notWord.ReplaceAllString(text, "")
	}
	return text
}

// sameMeter reports whether two meter numbers are equal, apart from what a spreadsheet changes.
func sameMeter(a, b string) bool {
	return a == b || strings.EqualFold(strings.TrimLeft(bareNumber(a), "0"), strings.TrimLeft(bareNumber(b), "0"))
}

// selectMeter applies --meter-number. A row without a number belongs to the meter above it, as in merged cells.
func (r *reader) selectMeter() error {
	if r.MeterNumber == "" {
		return nil
	}
	wanted := func(text string) bool { return sameMeter(text, r.MeterNumber) }
	var numbers []string
	for _, c := range r.meterColumns {
		numbers = append(numbers, r.columns[c].texts...)
		if !slices.ContainsFunc(r.columns[c].texts, wanted) {
			continue
		}
		var selected []row
		current := ""
		for _, t := range r.body {
			if !isEmpty(t.cell(c)) {
				current = t.cell(c)
			}
			if wanted(current) {
				selected = append(selected, t)
			}
		}
		if others := len(r.body) - len(selected); others > 0 {
			r.remark("%s not of meter %.40q",
				plural.Phrase(others, "row is left out, because it is", "rows are left out, because they are"),
				r.MeterNumber)
		}
		r.body = selected
		return nil
	}
	if numbers != nil {
		return ask("--meter-number is %.40q, but the table has %s: give one of these", r.MeterNumber, quoted(numbers))
	}
	for i, n := range r.notes {
		isLabelled := slices.ContainsFunc(r.notes.meterFields(i), func(f field) bool { return wanted(f.value) })
		if isLabelled || slices.ContainsFunc(strings.Fields(n.text), wanted) {
			n.use = roleMeter
			return nil
		}
	}
	return ask(`no column of meter numbers was found: leave out --meter-number, or choose the rows as in `+
		`--import-column "COLUMN where COLUMN=%.40s"`, r.MeterNumber)
}

// checkReplacement fails if the meter changes together with the tariff, so that each series has only one number.
// Meters that run side by side, or that "where" names, are the user's choice.
func (r *reader) checkReplacement() error {
	if len(r.meterColumns) == 0 {
		return nil
	}
	for direction := range directions {
		var rows []row
		for _, t := range r.body {
			if slices.ContainsFunc(r.sources, func(s source) bool {
				return s.direction == direction && s.selects(t) && !slices.Contains(r.meterColumns, s.where)
			}) {
				rows = append(rows, t)
			}
		}
		if err := r.checkOneMeter(rows); err != nil && !r.metersOverlap(rows) {
			return err
		}
	}
	return nil
}

// metersOverlap reports whether two meters have a row for the same time.
func (r *reader) metersOverlap(rows []row) bool {
	seen := make(map[int64]row)
	for _, t := range rows {
		at := t.instants[0].Unix()
		if other, ok := seen[at]; ok && len(t.instants) == 1 && r.checkOneMeter([]row{other, t}) != nil {
			return true
		}
		seen[at] = t
	}
	return false
}

// checkOneMeter fails if the meter number changes within rows.
func (r *reader) checkOneMeter(rows []row) error {
	for _, c := range r.meterColumns {
		first := ""
		for _, t := range rows {
			switch number := t.cell(c); {
			case isEmpty(number):
			case first == "":
				first = number
			case !sameMeter(first, number):
				return ask("the meter changes from %.40q to %.40q in line %d: send each meter's rows to a separately "+
					"registered meter, as with --meter-number %.40[1]q; if %[4]s does not identify the meter, give "+
					"%[5]s", first, number, t.Line, r.name(c), r.ignoreColumn(c))
			}
		}
	}
	return nil
}

// recordMeters records the meter numbers of the chosen rows and of the notes. Ignored lines and columns count too,
// because the user may have ignored them for another reason.
func (r *reader) recordMeters() {
	for c := range r.columns {
		if slices.Contains(r.meterColumns, c) || r.isIgnoredMeterColumn(c) {
			r.recordColumn(c)
		}
	}

	notes := slices.Concat(r.notes, r.ignoredNotes)
	slices.SortFunc(notes, func(a, b *note) int { return a.Line - b.Line })
	var inNotes MeterNumbers
	for i, n := range notes {
		for _, f := range notes.meterFields(i) {
			inNotes = append(inNotes, r.newNumber(f, kindOfNumber(f.label, f.value)))
			n.use = cmp.Or(n.use, roleMeter)
			if reason := tabular.Rounded(f.value); reason != "" && slices.Contains(r.notes, n) {
				r.openQuestions = append(r.openQuestions, fmt.Sprintf("line %d: the meter number %s; to send the "+
					"table nevertheless, give %s", n.Line, reason, r.ignoreLine(n.Line)))
			}
		}
	}

	// The titles of a table with several meters may name those that --meter-number leaves out.
	var chosen meterNumber
	if r.MeterNumber != "" {
		all := slices.Concat(r.meters, inNotes)
		chosen = r.newNumber(field{"", r.MeterNumber}, otherKind)
		if i := all.index(chosen); i >= 0 {
			chosen = all[i]
		}
		r.meters = r.meters.with(chosen)
	}
	for _, number := range inNotes[:min(len(inNotes), maxDistinct)] {
		if number.Kind != chosen.Kind {
			r.meters = r.meters.with(number)
		}
	}
}

// isIgnoredMeterColumn reports whether --ignore-column names a column that has one meter number for each source. If
// the number changes, the flag says that the column does not identify the meter.
func (r *reader) isIgnoredMeterColumn(c int) bool {
	col := &r.columns[c]
	if !col.ignored || col.silent || !col.hasMeterNumbers(len(r.body)) || col.kindOfNumbers() == otherKind {
		return false
	}
	for _, s := range r.sources {
		first := ""
		for _, t := range r.body {
			if number := t.cell(c); s.selects(t) && !isEmpty(number) {
				first = cmp.Or(first, number)
				if !sameMeter(first, number) {
					return false
				}
			}
		}
	}
	return true
}

// recordColumn records the meter numbers that a column has in the chosen rows.
func (r *reader) recordColumn(c int) {
	col := &r.columns[c]
	kind := col.kindOfNumbers()
	for _, s := range r.sources {
		seen := make(map[string]bool)
		for _, t := range r.body {
			text := t.cell(c)
			if seen[text] || isEmpty(text) || !s.selects(t) {
				continue
			}
			seen[text] = true
			if reason := tabular.Rounded(text); reason != "" && !col.ignored {
				r.leaveOpen(c, "in %s, the meter number %s; to send the table nevertheless, give %s", r.name(c), reason,
					r.ignoreColumn(c))
			}
			number := r.newNumber(field{col.words, text}, kind)
			if kind == pointKind && !r.Net {
				number.Import = s.direction == interval.Import
				number.Export = s.direction == interval.Export
			}
			r.meters = r.meters.with(number)
		}
	}
}

// meterFields returns the meter numbers in note i.
func (notes noteList) meterFields(i int) (fields []field) {
	for _, f := range notes.fieldsOf(i) {
		number, rest := cutNumber(f.value)
		if hasDigit(number) && kindOfNumber(f.label, number) != "" {
			fields = append(fields, field{f.label, number})
			fields = append(fields, fieldsInSentence(rest)...)
		}
	}
	if len(fields) == 0 {
		return fieldsInSentence(notes[i].text)
	}
	return fields
}

// newNumber returns a meter number that applies to the whole table.
func (r *reader) newNumber(f field, kind string) meterNumber {
	bothDirections := kind != pointKind || r.Net
	return meterNumber{
		Number: bareNumber(f.value),
		Kind:   kind,
		Labels: []string{f.label},
		Import: bothDirections || r.hasDirection(interval.Import),
		Export: bothDirections || r.hasDirection(interval.Export),
		From:   r.From,
		Until:  r.Until,
	}
}
