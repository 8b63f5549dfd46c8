package measurements

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/platform/tabular"
)

// String is the bill for people.
func (b *Bill) String() string {
	var out strings.Builder
	windows, whole := "windows", "the windows have no gap, neither in their counters nor in time"
	if b.sessions {
		windows, whole = "sessions", "no page is missing, and the register counted nothing between sessions"
	}
	billed := "in this period"
	if a := b.Assessment; a != nil {
		if fmt.Fprintln(&out, a.HeadlineIn(cmp.Or(b.zone, time.UTC))); a.Use == receipt.NoValue {
			fmt.Fprintf(&out, "DO NOT USE this bill; its %s are: %s\n", windows, &b.Outcomes)
			billed = "not to be used"
		}
		for _, caveat := range a.Caveats {
			if caveat != receipt.CaveatImporterOnly { // Extracts counts these below
				fmt.Fprintln(&out, caveat.Text())
			}
		}
	}
	fmt.Fprintf(&out, "meter %s, %s until %s: %d %s, counters %d to %d, each verified\n", b.Meter,
		local(b.From, b.zone), local(b.Until, b.zone), b.Windows, windows, b.FirstCounter, b.LastCounter)
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(table, "\topening\tclosing\t"+billed+"\tU (k = 2)\t") // a strings.Builder never fails
	for _, r := range b.Registers {
		text := func(number int64) string { return r.field.Value(number).Readable() }
		uncertainty := text(r.expanded)
		if b.sessions {
			uncertainty = "not stated"
		}
		_, _ = fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t\n", r.Name, text(r.before), text(r.after), text(r.within),
			uncertainty)
	}
	_ = table.Flush()
	for _, m := range b.Missing {
		fmt.Fprintf(&out, "incomplete: %s until %s%s: %s\n", local(m.From, b.zone), local(m.Until, b.zone),
			m.counters(), m.Why)
	}
	for _, open := range b.Open {
		fmt.Fprintf(&out, "not known to be complete: %s\n", open)
	}
	for _, against := range b.Against {
		fmt.Fprintf(&out, "AGAINST THE VALUES: %s\n", against)
	}
	if b.Extracts > 0 {
		fmt.Fprintf(&out, "of %d sessions only their importer has checked the station's signature: the sealed records "+
			"have it\n", b.Extracts)
	}
	if b.Complete {
		fmt.Fprintf(&out, "complete: %s\n", whole)
	}
	return out.String()
}

func (m Missing) counters() string {
	switch m.FirstCounter {
	case 0:
		return ""
	case m.LastCounter:
		return fmt.Sprintf(", counter %d", m.LastCounter)
	default:
		return fmt.Sprintf(", counters %d to %d", m.FirstCounter, m.LastCounter)
	}
}

// WriteCSV writes one line for each register.
func (b *Bill) WriteCSV(w io.Writer) error {
	lines := [][]string{{"meter", "from", "until", "register", "unit", "opening", "closing", "difference",
		"expanded_uncertainty", "windows", "missing", "complete", "assessment", "use"}}
	a := cmp.Or(b.Assessment, new(receipt.Assessment))
	for _, r := range b.Registers {
		lines = append(lines, []string{b.Meter, b.From, b.Until, tabular.TextCell(r.Name), tabular.TextCell(r.Unit),
			r.Opening, r.Closing, r.Difference, r.U, strconv.FormatUint(b.Windows, 10), strconv.Itoa(len(b.Missing)),
			strconv.FormatBool(b.Complete), string(a.Outcome), string(a.Use)})
	}
	return csv.NewWriter(w).WriteAll(lines)
}
