package measurements

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/billing"
	"github.com/lacre-metrology/lacre/platform/tabular"
)

// String formats the bill for display.
func (b *Bill) String() string {
	var out strings.Builder
	windows, whole := "windows", "the windows have no gap in their counters or in time"
	if b.sessions {
		windows, whole = "sessions", "no page is missing, and the register counted nothing between sessions"
		if slices.ContainsFunc(b.Registers, func(r Register) bool { return r.PerSession }) {
			whole = "no page is missing, and every session is billed"
		}
		if len(b.Notes) > 0 { // a note may name pages that are missing, but have no energy
			whole = "every session of the period is accounted for exactly once"
		}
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
	fmt.Fprintf(&out, "meter %s, %s until %s: %d %s", b.Meter, local(b.From, b.zone), local(b.Until, b.zone), b.Windows,
		windows)
	if b.LastCounter > 0 {
		fmt.Fprintf(&out, ", counters %d to %d, each verified", b.FirstCounter, b.LastCounter)
	}
	out.WriteByte('\n')
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(table, "\topening\tclosing\t"+billed+"\tU (k = 2)\t") // a strings.Builder never fails
	for _, r := range b.Registers {
		text := func(decimal string) string { return billing.Quantity(decimal, r.Unit) }
		uncertainty := text(r.U)
		if b.sessions {
			uncertainty = "not stated"
		}
		_, _ = fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t\n", r.Name, text(r.Opening), text(r.Closing), text(r.Difference),
			uncertainty)
	}
	_ = table.Flush()
	if b.sessions {
		for _, r := range b.Registers {
			fmt.Fprintf(&out, "%s: %s\n", r.Name, r.source())
		}
	}
	for _, note := range b.Notes {
		fmt.Fprintf(&out, "note: %s\n", note)
	}
	for _, m := range b.Missing {
		fmt.Fprintf(&out, "incomplete: %s until %s%s: %s\n", local(m.From, b.zone), local(m.Until, b.zone),
			m.counters(), m.Why)
	}
	for _, open := range b.Open {
		fmt.Fprintf(&out, "not known to be complete: %s\n", open)
	}
	for _, line := range b.Challenged.Lines(b.zone) {
		fmt.Fprintln(&out, line)
	}
	for _, against := range b.Against {
		fmt.Fprintf(&out, "AGAINST THE VALUES: %s\n", against)
	}
	if b.Extracts > 0 {
		fmt.Fprintf(&out, "for %d sessions, only the importer has checked the station's signature, which is in the "+
			"sealed records\n", b.Extracts)
	}
	if b.Complete {
		fmt.Fprintf(&out, "complete: %s\n", whole)
	}
	return out.String()
}

// source names the charging station's register that r was read from.
func (r *Register) source() string {
	text := "register " + r.OBIS
	if r.OBIS == "" {
		text = "the ledger does not name the register"
	}
	if r.Compensated {
		text += ", loss-compensated"
	}
	if r.PerSession {
		text += ", which restarts with each session: opening and closing are sums of sessions"
	}
	return text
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

// WriteCSV writes one line for each register. The bill of a charging station has a last column with its OBIS code.
func (b *Bill) WriteCSV(w io.Writer) error {
	lines := [][]string{{"meter", "from", "until", "register", "unit", "opening", "closing", "difference",
		"expanded_uncertainty", "windows", "missing", "complete", "assessment", "use"}}
	a := cmp.Or(b.Assessment, new(receipt.Assessment))
	for _, r := range b.Registers {
		lines = append(lines, []string{b.Meter, b.From, b.Until, tabular.TextCell(r.Name), tabular.TextCell(r.Unit),
			r.Opening, r.Closing, r.Difference, r.U, strconv.FormatUint(b.Windows, 10), strconv.Itoa(len(b.Missing)),
			strconv.FormatBool(b.Complete), string(a.Outcome), string(a.Use)})
	}
	if b.sessions {
		lines[0] = append(lines[0], "obis")
		for i, r := range b.Registers {
			lines[i+1] = append(lines[i+1], r.OBIS)
		}
	}
	return csv.NewWriter(w).WriteAll(lines)
}
