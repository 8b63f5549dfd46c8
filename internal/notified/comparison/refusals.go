package comparison

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/text/nearest"
)

// A Demand is a row that names a refusal in place of a reference value.
type Demand struct {
	Line        int    `json:"line"`
	Measurement string `json:"measurement"` // the row's key if it was not paired
	Refusal     string `json:"refusal"`
	// Result is the name of the module's result code or, if the verdict is Inconclusive, Unpaired or Ambiguous.
	Result  string  `json:"result"`
	Verdict Verdict `json:"verdict"`
}

// String explains the verdict.
func (d Demand) String() string {
	found := "the module's result is " + d.Result
	if d.Verdict == Inconclusive {
		found = "the row is " + d.Result
	}
	return fmt.Sprintf("%s: line %d, %s: must be refused as %s; %s", d.Verdict, d.Line, d.Measurement, d.Refusal,
		found)
}

// demands finds the rows of a table that demand a refusal. The zero value finds none.
type demands struct {
	column *column  // of the reference values
	names  []string // of the schema's refusals
}

func (l *layout) demands(o *Options, f approval.Field, refusals []approval.Refusal) (demands, error) {
	scratch := *l // valueColumns changes the columns
	scratch.columns = slices.Clone(l.columns)
	column, _, err := scratch.valueColumns(o, f)
	if err != nil {
		return demands{}, err
	}

	d := demands{column: column}
	for _, refusal := range refusals {
		d.names = append(d.names, refusal.Name)
	}
	return d, nil
}

// words returns what a row has in place of a reference value, or "" if it has a number.
func (d demands) words(r row) string {
	if d.column == nil {
		return ""
	}
	text := r.cell(d.column.index).Text
	if _, err := parseQuantity(withoutPlusMinus(text)); err == nil || numeric.MatchString(text) {
		return ""
	}
	return text
}

// refusal returns the schema's name of the refusal that a row demands, or "".
func (d demands) refusal(r row) string {
	words := d.words(r)
	for _, name := range d.names {
		if words != "" && words == tidy(name) {
			return name
		}
	}
	return ""
}

// resembles reports whether words may be a misspelling of one of the schema's refusals.
func (d demands) resembles(words string) bool {
	const longest = 200 // bounds the work on a long note
	return len(words) <= longest && nearest.Name(words, d.names) != ""
}

// restoreFooter returns rows to the body that were taken for notes because they have no number, such as
// "reverse flow.csv,REVERSE_FLOW". Each of them is a demand, or an error if the refusal is misspelt. keys are those of
// the recordings.
//
// Any other note on a recording, such as "truck 1.csv,not measured", stays in the footer as in release 0.5.0, and gets
// a warning.
func (l *layout) restoreFooter(d demands, keys []string) (warnings []string) {
	table := *l.Table
	table.remarks = slices.Clone(table.remarks)
	l.Table = &table

	for _, note := range l.footer {
		words := d.words(note.row)
		files := named(keys, note.cell(l.key.index).Text)
		onRecording := words != "" && files.from < files.to
		switch {
		case d.refusal(note.row) != "", onRecording && d.resembles(words):
			l.body = append(l.body, note.row)
			l.remarks = slices.DeleteFunc(l.remarks, func(remark string) bool { return remark == note.remark })
		case onRecording && len(d.names) > 0:
			warnings = append(warnings, fmt.Sprintf("Line %d names a recording but was not judged, because %.60q is "+
				"neither a value nor one of the refusals %s.", note.line, words, quoted(d.names)))
		}
	}
	return warnings
}

// readDemandsAndValues is like readValues for a table in which rows may demand refusals.
func (l *layout) readDemandsAndValues(o *Options, f approval.Field, d demands, list []*reference,
	report *Report) error {
	values := *l
	values.body = nil
	var valued []*reference
	for _, ref := range list {
		if ref.refusal = d.refusal(ref.row); ref.refusal == "" {
			values.body = append(values.body, ref.row)
			valued = append(valued, ref)
		}
	}
	if len(valued) == 0 {
		report.Reference.Column = d.column.heading
		report.Reference.Uncertainty = "not needed"
		report.Reservations = append(report.Reservations, "The table has only refusals, so it does not show accuracy.")
		return nil
	}

	err := values.readValues(o, f, valued, report)
	faults, _ := errors.AsType[FaultsError](err)
	for _, fault := range faults {
		at := slices.IndexFunc(values.body, func(r row) bool { return r.line == fault.Line })
		if at >= 0 && len(d.names) > 0 && d.words(values.body[at]) != "" && fault.Column == d.column.index+1 {
			fault.Reason += "; to demand a refusal, write one of " + quoted(d.names)
		}
	}
	return err
}

// addDemand judges a row that demands a refusal. m is nil unless the row is paired.
func (r *Report) addDemand(ref *reference, candidates span, m *measurement) {
	d := Demand{Line: ref.line, Measurement: ref.key, Refusal: ref.refusal, Result: Ambiguous, Verdict: Inconclusive}
	if candidates.from == candidates.to {
		d.Result = Unpaired
	}
	if m != nil {
		d.Measurement = m.label
		d.Result = m.code
		d.Verdict = Fail
		if m.refusedBySchema && m.code == ref.refusal {
			d.Verdict = Pass
		}
	}
	r.Refusals = append(r.Refusals, d)
}

// JudgeDemands returns the verdict on all demands together.
func JudgeDemands(list []Demand) Verdict {
	verdict := Pass
	for _, d := range list {
		switch {
		case d.Verdict == Inconclusive:
			verdict = Inconclusive
		case d.Verdict != Pass || d.Result != d.Refusal:
			return Fail
		}
	}
	return verdict
}

// summariseDemands counts the demands by verdict.
func (r *Report) summariseDemands() string {
	counts := map[Verdict]int{}
	for _, d := range r.Refusals {
		counts[d.Verdict]++
	}
	return fmt.Sprintf("Of %s, %d passed, %d failed, %d not judged.", counted(len(r.Refusals), "demanded refusal"),
		counts[Pass], counts[Fail], counts[Inconclusive])
}
