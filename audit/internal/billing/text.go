package billing

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// local formats t in the bill's zone.
func (b *Bill) local(t time.Time) string { return t.In(b.zone).Format(time.RFC3339Nano) }

// String formats the bill for display.
func (b *Bill) String() string {
	var out strings.Builder
	b.writeAssessment(&out)
	return out.String() + b.Figures()
}

// Figures is like String without the assessment, for a caller that prints its own verdict.
func (b *Bill) Figures() string {
	var out strings.Builder
	b.writeShares(&out)
	b.writeSteps(&out)
	b.writeTotal(&out)
	b.writeTariffs(&out)
	for _, note := range b.Notes {
		fmt.Fprintf(&out, "note: %s\n", note)
	}
	for _, problem := range b.Problems() {
		fmt.Fprintln(&out, problem)
	}
	if b.Hint != "" {
		fmt.Fprintf(&out, "hint: %s\n", b.Hint)
	}
	if b.Complete {
		fmt.Fprintf(&out, "complete: every %s of the period is accounted for exactly once%s\n",
			b.noun(), b.Assumptions.Proviso())
	}
	for _, line := range b.Assumptions.Lines() {
		fmt.Fprintln(&out, line)
	}
	return out.String()
}

// isUnusable reports whether the bill includes values that must not be used.
func (b *Bill) isUnusable() bool {
	return b.Assessment != nil && b.Assessment.Use == receipt.NoValue
}

// UnusableValues describes what a sum includes, given its assessment, which has no value to use.
func UnusableValues(a *receipt.Assessment) string {
	switch a.Outcome {
	case receipt.OutcomeContested, receipt.OutcomeCorrected:
		return "contested or corrected values"
	case receipt.OutcomeUnknown:
		return "values that may have been contested or corrected"
	}
	return "values of samples with error flags"
}

func (b *Bill) writeAssessment(out *strings.Builder) {
	if b.Assessment == nil {
		return
	}
	fmt.Fprintln(out, b.Assessment.HeadlineIn(b.zone))
	if b.isUnusable() {
		fmt.Fprintf(out, "DO NOT USE this bill: it includes %s\n", UnusableValues(b.Assessment))
	}
	for _, caveat := range b.Assessment.Caveats {
		fmt.Fprintln(out, caveat.Text())
	}
}

// writeShares writes each meter's share, if the bill has several meters.
func (b *Bill) writeShares(out *strings.Builder) {
	for _, share := range b.Meters {
		if share.From.IsZero() {
			fmt.Fprintf(out, "meter %s: nothing to bill in this period\n", share.Meter)
			continue
		}
		fmt.Fprintf(out, "meter %s, %s until %s: %s\n",
			share.Meter, b.local(share.From), b.local(share.Until), b.formatCount(share.Windows))
		b.writeRegisters(out, share.Registers)
	}
}

func (b *Bill) writeTotal(out *strings.Builder) {
	name := "meter " + b.Meter
	if len(b.Meters) > 0 {
		name = "all meters"
	}
	fmt.Fprintf(out, "%s, %s until %s: %s\n", name, b.local(b.From), b.local(b.Until), b.formatCount(b.Windows))
	b.writeRegisters(out, b.Registers)
}

// Problems returns a line for each reason why the bill is not complete.
func (b *Bill) Problems() (lines []string) {
	for _, m := range b.Missing {
		text := "incomplete: " + b.local(m.From)
		if !m.Until.Equal(m.From) {
			text += " until " + b.local(m.Until)
		}
		if m.Meter != "" && len(b.Meters) > 0 {
			text += ", meter " + m.Meter
		}
		if m.FirstCounter != 0 {
			text += ", " + counters{first: m.FirstCounter, last: m.LastCounter}.String()
		}
		lines = append(lines, text+": "+m.Why)
	}
	for _, open := range b.Open {
		lines = append(lines, "not known to be complete: "+open)
	}
	for _, against := range b.Against {
		lines = append(lines, "AGAINST THE VALUES: "+against)
	}
	return append(lines, b.Challenged.Lines(b.zone)...)
}

// noun returns the word for the things that the bill adds up.
func (b *Bill) noun() string {
	if b.Station != nil {
		return "session"
	}
	if b.Deliveries {
		return "delivery"
	}
	return "interval"
}

func (b *Bill) plural() string {
	if b.Deliveries {
		return "deliveries"
	}
	return b.noun() + "s"
}

// formatCount returns a text such as "1 session" or "96 intervals".
func (b *Bill) formatCount(n uint64) string {
	if n == 1 {
		return "1 " + b.noun()
	}
	return fmt.Sprintf("%d %s", n, b.plural())
}

// writeRegisters writes a table with a line for each register. It omits the readings if they are unknown.
func (b *Bill) writeRegisters(out *strings.Builder, registers []Register) {
	t := table.Text{Right: true}
	hasReadings := registers[0].Opening != ""
	addRow := func(name, opening, closing, amount, uncertainty string) {
		if hasReadings {
			t.Row(name, opening, closing, amount, uncertainty, "")
		} else {
			t.Row(name, amount, uncertainty, "")
		}
	}

	amountHeading := "in this period"
	if b.isUnusable() {
		amountHeading = "not to be used"
	}
	addRow("", "opening", "closing", amountHeading, "U (k = 2)")
	for _, r := range registers {
		format := func(decimal string) string { return Quantity(decimal, r.Unit) }
		uncertainty := Uncertainty(r.U, r.Difference, r.Unit)
		if b.Station != nil {
			uncertainty = "not stated"
		}
		addRow(r.Name, format(r.Opening), format(r.Closing), format(r.Difference), uncertainty)
	}
	out.WriteString(t.String())
}

// writeSteps writes a table with a line for each step, if the bill has steps.
func (b *Bill) writeSteps(out *strings.Builder) {
	if len(b.Steps) == 0 {
		return
	}
	t := table.Text{Right: true}
	cells := []string{"from", "length", b.plural()}
	for _, r := range b.Registers {
		cells = append(cells, r.Name+" ("+r.Unit+")")
	}
	t.Row(append(cells, "")...)
	for _, s := range b.Steps {
		cells = append(cells[:0], s.Local, notation.Duration(s.Until.Sub(s.From)), strconv.FormatUint(s.Windows, 10))
		for _, r := range s.Registers {
			cells = append(cells, r.Difference)
		}
		remark := ""
		if s.objected {
			remark = "  contested or corrected"
		} else if !s.Complete {
			remark = "  incomplete"
		}
		if len(s.Assumptions) > 0 {
			remark += "  assumes " + JoinIDs(s.Assumptions)
		}
		if s.Straddling > 0 {
			remark += "  the last interval ends later"
		}
		t.Row(append(cells, remark)...)
		for _, period := range s.Tariffs {
			t.Row(period.stepCells()...)
		}
	}
	out.WriteString(t.String())
}

// writeTariffs writes a table with a line for each tariff period, if the bill has tariffs.
func (b *Bill) writeTariffs(out *strings.Builder) {
	if len(b.Tariffs) == 0 {
		return
	}
	fmt.Fprintf(out, "tariff periods, in the local time of %s:\n", b.zone)
	t := table.Text{Right: true}
	headings := []string{"", b.plural()}
	for _, r := range b.Registers {
		headings = append(headings, r.Name)
	}
	t.Row(append(headings, "")...)
	for _, period := range b.Tariffs {
		cells := []string{period.Name, strconv.FormatUint(period.Windows, 10)}
		for _, r := range period.Registers {
			cells = append(cells, Quantity(r.Difference, r.Unit))
		}
		t.Row(append(cells, "")...)
	}
	out.WriteString(t.String())
}

// stepCells returns the line of a tariff period in the table of steps.
func (t *TariffSum) stepCells() []string {
	cells := []string{t.Name, "", strconv.FormatUint(t.Windows, 10)}
	for _, r := range t.Registers {
		cells = append(cells, r.Difference)
	}
	return append(cells, "")
}

// Quantity formats an exact decimal for display. An empty decimal is zero.
func Quantity(decimal, unit string) string {
	if strings.Contains(decimal, ".") {
		decimal = strings.TrimSuffix(strings.TrimRight(decimal, "0"), ".")
	}
	decimal, unit = approval.Scaled(cmp.Or(decimal, "0"), unit)
	return approval.Value{Text: decimal, Unit: unit}.Quantity()
}

// Uncertainty formats the uncertainty u of a billed amount for display. Both are exact decimals, and u may be empty.
func Uncertainty(u, amount, unit string) string {
	isZero := !strings.ContainsAny(amount, "123456789")
	if u == "" && !isZero {
		return "not stated"
	}
	return Quantity(u, unit)
}

// Lines returns a line for each part, with its times in the given zone. A nil zone means UTC.
func (c *Challenged) Lines(zone *time.Location) (lines []string) {
	for _, p := range *c {
		var amounts []string
		for _, v := range p.Amounts {
			amounts = append(amounts, v.Name+" "+v.Readable())
		}
		samples := counters{first: p.FirstCounter, last: p.LastCounter}
		lines = append(lines, fmt.Sprintf("%s: %s until %s, meter %s, %v: %s",
			p.Outcome, Local(p.From, zone), Local(p.Until, zone), p.Meter, samples, strings.Join(amounts, ", ")))
	}
	return lines
}

// Local returns an RFC 3339 time with the offset of a zone. A nil zone leaves it in UTC.
func Local(moment string, zone *time.Location) string {
	t, err := time.Parse(time.RFC3339Nano, moment)
	if err != nil || zone == nil {
		return moment
	}
	return t.In(zone).Format(time.RFC3339Nano)
}
