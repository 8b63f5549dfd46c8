package measurements

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// String formats the bill for display.
func (b *Bill) String() string {
	var out strings.Builder
	noun := "window"
	whole := "the windows have no gap in their counters or in time"
	if b.sessions {
		noun = "session"
		whole = "no page is missing, and the register counted nothing between sessions"
		if slices.ContainsFunc(b.Registers, func(r Register) bool { return r.PerSession }) {
			whole = "no page is missing, and every session is billed"
		}
		if len(b.Notes) > 0 { // a note may name pages that are missing, but have no energy
			whole = "every session of the period is accounted for exactly once"
		}
	}
	billed := "in this period"
	if a := b.Assessment; a != nil {
		fmt.Fprintln(&out, a.HeadlineIn(cmp.Or(b.zone, time.UTC)))
		if a.Use == receipt.NoValue {
			fmt.Fprintf(&out, "DO NOT USE this bill; its %ss are: %s\n", noun, &b.Outcomes)
			billed = "not to be used"
		}
		for _, caveat := range a.Caveats {
			if caveat != receipt.CaveatImporterOnly { // Extracts counts these below
				fmt.Fprintln(&out, caveat.Text())
			}
		}
	}
	fmt.Fprintf(&out, "meter %s, %s until %s: %s", b.Meter, local(b.From, b.zone), local(b.Until, b.zone),
		plural.Count(b.Windows, noun))
	if b.LastCounter > 0 {
		fmt.Fprintf(&out, ", counters %d to %d, each verified", b.FirstCounter, b.LastCounter)
	}
	out.WriteByte('\n')
	registers := table.Text{Right: true}
	registers.Row("", "opening", "closing", billed, "U (k = 2)", "")
	for _, r := range b.Registers {
		text := func(decimal string) string { return billing.Quantity(decimal, r.Unit) }
		uncertainty := billing.Uncertainty(r.U, r.Difference, r.Unit)
		if b.sessions {
			uncertainty = "not stated"
		}
		if r.Opening == "" {
			registers.Row(r.Name, "unknown", "unknown", text(r.Difference), uncertainty, "")
			continue
		}
		registers.Row(r.Name, text(r.Opening), text(r.Closing), text(r.Difference), uncertainty, "")
	}
	out.WriteString(registers.String())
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
		fmt.Fprintf(&out, "for %s, only the importer has checked the station's signature, which is in the "+
			"sealed records\n", plural.Count(b.Extracts, "session"))
	}
	if b.hint != "" {
		fmt.Fprintf(&out, "hint: %s\n", b.hint)
	}
	if b.Complete {
		fmt.Fprintf(&out, "complete: %s%s\n", whole, b.Assumptions.Proviso())
	}
	for _, line := range b.Assumptions.Lines() {
		fmt.Fprintln(&out, line)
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
	if m.FirstCounter == 0 {
		return ""
	}
	return ", " + Span{m.FirstCounter, m.LastCounter}.String()
}

// WriteCSV writes one line for each register. The bill of a charging station has a column with its OBIS code.
func (b *Bill) WriteCSV(w io.Writer) error {
	heading := []string{"meter", "from", "until", "register", "unit", "opening", "closing", "difference",
		"expanded_uncertainty", "windows", "missing", "complete", "assessment", "use"}
	if b.sessions {
		heading = append(heading, "obis")
	}
	out := table.NewCSV(w, append(heading, "assumptions")...)
	a := cmp.Or(b.Assessment, new(receipt.Assessment))
	for _, r := range b.Registers {
		cells := []any{b.Meter, b.From, b.Until, r.Name, r.Unit, table.Verbatim(r.Opening), table.Verbatim(r.Closing),
			table.Verbatim(r.Difference), table.Verbatim(r.U), b.Windows, len(b.Missing), b.Complete,
			a.Outcome, a.Use}
		if b.sessions {
			cells = append(cells, r.OBIS)
		}
		cells = append(cells, billing.JoinIDs(b.Assumptions.IDs()))
		_ = out.Row(cells...) // Flush reports the error
	}
	return out.Flush()
}
