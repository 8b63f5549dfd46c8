package measurements

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// Table writes rows as a human-readable table. It shows the values whose uncertainty the module states, or all
// values if it states none. A note that applies to many rows is a numbered footnote, printed once below the
// first of them.
type Table struct {
	Zone *time.Location // time zone of the capture times; nil means UTC
	// Width, if not 0, is the number of characters that a row should fit in. The table then shows whole seconds, and
	// names the values for which it has no room. It always has the first value, the outcome and all notes.
	Width int

	out     io.Writer
	fields  []approval.Field // of the newest row
	columns []string         // headings of the values
	widths  []int            // of the columns that are printed
	notes   map[string]int
	caveats string // caveats of the newest row
	meter   string // meter of the newest row that has a Basis
}

// NewTable returns a Table that writes a heading before the first row and, in a list of many meters,
// before each meter's first row. It writes a new heading if another module gives other values or units.
func NewTable(w io.Writer) *Table { return &Table{out: w, notes: map[string]int{}} }

// The room for a value and for the considered value, in characters. Longer cells are not cut.
const (
	valueWidth      = 15
	consideredWidth = 14
)

// Write writes a row.
func (t *Table) Write(r *Row) error {
	var b strings.Builder
	if t.columns == nil && r.Development != "" {
		escape.Fprintf(&b, "NO REAL MEASUREMENTS: %s\n", r.Development)
	}
	if r.Basis != nil && r.Meter != t.meter {
		if t.columns != nil {
			b.WriteByte('\n')
		}
		t.meter = r.Meter
		t.columns = nil
		t.widths = nil
		t.caveats = ""
		escape.Fprintf(&b, "meter %s, %s", r.Meter, r.Basis)
		b.WriteByte('\n')
	}
	upgraded := !slices.Equal(r.Fields, t.fields) && !slices.Equal(shown(r), t.columns)
	t.fields = r.Fields
	if t.columns == nil || upgraded {
		t.writeHeading(&b, r)
	}
	if caveats := r.caveats(); caveats != t.caveats {
		t.caveats = caveats
		fmt.Fprintf(&b, "%12s From here on: %s\n", "", cmp.Or(caveats, "No caveat applies."))
	}
	b.WriteString(t.rowHead(fmt.Sprint(r.Counter), t.captured(r)))
	cells := r.cells()
	for i, c := range t.columns[:len(t.widths)] {
		fmt.Fprintf(&b, "%*s  ", t.widths[i], cmp.Or(cells[c], "-"))
	}
	b.WriteString(r.consideredCell())
	fresh := ""
	for _, note := range r.notes() {
		n, known := t.notes[note]
		if !known {
			n = len(t.notes) + 1
			t.notes[note] = n
			fresh += escape.Sprintf("%12s %s\n", fmt.Sprintf("[%d]", n), note)
		}
		fmt.Fprintf(&b, " [%d]", n)
	}
	_, err := io.WriteString(t.out, b.String()+"\n"+fresh)
	return err
}

// writeHeading chooses the columns for rows like r, and writes their headings.
func (t *Table) writeHeading(b *strings.Builder, r *Row) {
	t.columns = shown(r)
	t.widths = nil
	line := t.rowHead("counter", "captured")
	cells := r.cells()
	for i, c := range t.columns {
		width := max(utf8.RuneCountInString(c), valueWidth)
		if t.Width > 0 {
			width = max(width, utf8.RuneCountInString(cells[c]))
		}
		longer := line + fmt.Sprintf("%*s  ", width, c)
		if t.Width > 0 && i > 0 && utf8.RuneCountInString(longer)+consideredWidth > t.Width {
			fmt.Fprintf(b, "Only with --details: %s\n", strings.Join(t.columns[i:], ", "))
			break
		}
		line = longer
		t.widths = append(t.widths, width)
	}
	b.WriteString(line + "considered\n")
}

// rowHead returns the first two cells of a line.
func (t *Table) rowHead(counter, captured string) string {
	counterWidth := 10
	timeWidth := len(time.RFC3339Nano)
	if t.Width > 0 {
		counterWidth = len("counter")
		timeWidth = len(time.RFC3339)
	}
	if t.Zone == nil {
		timeWidth -= len("07:00")
	}
	return fmt.Sprintf("%*s  %-*s  ", counterWidth, counter, timeWidth, captured)
}

// captured returns the cell with a row's capture time.
func (t *Table) captured(r *Row) string {
	text := local(r.CapturedAt, t.Zone)
	if t.Width == 0 {
		return text
	}
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return text
	}
	return at.Format(time.RFC3339)
}

// cells returns the values that the assessment shows, by heading. Those that must not be used are in parentheses.
func (r *Row) cells() map[string]string {
	cells := map[string]string{}
	if r.Assessment.Show == receipt.NoValue {
		return cells
	}
	for _, v := range r.Measured {
		text, uncertainty := v.Text, v.Uncertainty
		if unitInCell(v.Unit) {
			text, uncertainty = quantity(text, v.Unit), quantity(uncertainty, v.Unit)
		}
		if v.Unit == schema.UnixTime || v.Unit == schema.OBIS {
			text = v.Quantity()
		}
		if v.Uncertainty != "" {
			text += " ± " + uncertainty
		}
		if r.Assessment.Use == receipt.NoValue {
			text = "(" + text + ")"
		}
		cells[heading(v.Name, v.Unit)] = text
	}
	return cells
}

// consideredCell returns the considered value, or the outcome if there is no value to use.
func (r *Row) consideredCell() string {
	a, c := &r.Assessment, &r.Considered
	outcome := strings.ToUpper(string(a.Outcome))
	if a.Outcome == receipt.OutcomeUnchallenged && slices.Contains(a.Caveats, receipt.CaveatStatusFlags) {
		outcome = "ERROR FLAGS"
	}
	switch {
	case slices.Contains(a.Caveats, receipt.CaveatTooUncertain):
		return "TOO UNCERTAIN"
	case slices.Contains(a.Caveats, receipt.CaveatToleranceUnknown):
		return "NO TOLERANCE"
	case a.Use == receipt.NoValue && (a.Show == receipt.NoValue || c.NotToBeUsed == ""):
		return outcome
	case a.Use == receipt.NoValue:
		return outcome + " (" + quantity(c.NotToBeUsed, c.Unit) + ")"
	case c.Considered == "":
		return "none"
	}
	return quantity(c.Considered, c.Unit)
}

// notes returns the footnotes of a row, the headline first.
func (r *Row) notes() (notes []string) {
	a := &r.Assessment
	for _, outcome := range append([]receipt.Outcome{a.Outcome}, a.Also...) {
		if outcome != receipt.OutcomeUnchallenged || slices.Contains(a.Caveats, receipt.CaveatStatusFlags) {
			notes = append(notes, a.Line(outcome, time.UTC))
		}
	}
	if len(a.Objections) > 0 {
		notes = append(notes, "AGAINST THE VALUE: "+strings.Join(r.Against, "; "))
	}
	if a.Use != receipt.NoValue && r.Considered.Considered == "" ||
		slices.Contains(a.Caveats, receipt.CaveatToleranceUnknown) {
		notes = append(notes, "no considered value: "+r.Considered.Why)
	}
	return notes
}

// caveats returns the caveats of a row as sentences.
func (r *Row) caveats() string {
	var texts []string
	for _, caveat := range r.Assessment.Caveats {
		if caveat != receipt.CaveatDevelopment { // the table's first line has it
			texts = append(texts, caveat.Text())
		}
	}
	return strings.Join(texts, " ")
}

// unitInCell reports whether each value has its own scaled unit. Energies span too many magnitudes for a single unit
// per column.
func unitInCell(unit string) bool { return strings.HasSuffix(unit, "Wh") }

// String formats the basis as a heading for a meter's rows, most of which share
// it.
func (b *Basis) String() string {
	text := fmt.Sprintf("%s, certificate %s, module %s, parameters %s", b.Site, b.Certificate, b.Module, b.Parameters)
	if b.Owner != "" {
		text = b.Owner + ", " + text
	}
	return text
}

// Flush does nothing.
func (t *Table) Flush() error { return nil }

// heading returns a column heading. Times and register codes have no unit.
func heading(name, unit string) string {
	if unit == schema.UnixTime || unit == schema.OBIS || unitInCell(unit) {
		return column(name, "")
	}
	return column(name, unit)
}

// shown returns the headings of the values that the table shows.
func shown(r *Row) []string {
	var stated, all, chosen []string
	names := map[string]bool{}
	of := instrumentOf(r)
	for _, f := range r.Fields {
		names[f.Name] = true
	}
	for _, f := range r.Fields {
		all = append(all, heading(f.Name, f.Unit))
		if names[f.Name+approval.UncertaintySuffix] {
			stated = append(stated, heading(f.Name, f.Unit))
		}
		if of != nil && slices.Contains(of.Shown, f.Name) {
			chosen = append(chosen, heading(f.Name, f.Unit))
		}
	}
	switch {
	case len(chosen) > 0:
		return chosen
	case len(stated) > 0:
		return stated
	}
	return all
}

// instrumentOf returns the built-in instrument of a row's module, or nil if there is none.
func instrumentOf(r *Row) *instrument.Instrument {
	if r.Measurement == nil || r.Measurement.Claim == nil {
		return nil
	}
	i, _ := instrument.ByModule(r.Measurement.Claim.Algorithm)
	return i
}
