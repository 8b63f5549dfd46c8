package billing

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/table"
)

func (b *Bill) local(t time.Time) string { return t.In(b.zone).Format(time.RFC3339Nano) }

// String formats the bill for display.
func (b *Bill) String() string {
	var out strings.Builder
	billed := "in this period"
	if a := b.Assessment; a != nil {
		if fmt.Fprintln(&out, a.HeadlineIn(b.zone)); a.Use == receipt.NoValue {
			out.WriteString("DO NOT USE this bill: it includes contested or corrected values\n")
			billed = "not to be used"
		}
		for _, caveat := range a.Caveats {
			fmt.Fprintln(&out, caveat.Text())
		}
	}
	for _, p := range b.Meters {
		if p.From.IsZero() {
			fmt.Fprintf(&out, "meter %s: nothing to bill in this period\n", p.Meter)
			continue
		}
		fmt.Fprintf(&out, "meter %s, %s until %s: %s\n", p.Meter, b.local(p.From), b.local(p.Until), b.count(&p.Sum))
		b.table(&out, &p.Sum, billed)
	}
	b.stepTable(&out)
	name := "meter " + b.Meter
	if len(b.Meters) > 0 {
		name = "all meters"
	}
	fmt.Fprintf(&out, "%s, %s until %s: %s\n", name, b.local(b.From), b.local(b.Until), b.count(&b.Sum))
	b.table(&out, &b.Sum, billed)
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
		fmt.Fprintf(&out, "complete: every %s of the period is accounted for exactly once\n", b.noun())
	}
	return out.String()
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
			text += ", " + counters{m.FirstCounter, m.LastCounter}.String()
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

func (b *Bill) count(s *Sum) string {
	if s.Windows == 1 {
		return "1 " + b.noun()
	}
	return fmt.Sprintf("%d %s", s.Windows, b.plural())
}

// table writes the registers.
func (b *Bill) table(out *strings.Builder, s *Sum, billed string) {
	t := table.Text{Right: true}
	readings := s.Registers[0].Opening != ""
	line := func(cells ...string) {
		if !readings {
			cells = slices.Delete(cells, 1, 3)
		}
		t.Row(append(cells, "")...)
	}
	line("", "opening", "closing", billed, "U (k = 2)")
	for _, r := range s.Registers {
		text := func(decimal string) string { return Quantity(decimal, r.Unit) }
		uncertainty := Uncertainty(r.U, r.Difference, r.Unit)
		if b.Station != nil {
			uncertainty = "not stated"
		}
		line(r.Name, text(r.Opening), text(r.Closing), text(r.Difference), uncertainty)
	}
	out.WriteString(t.String())
}

func (b *Bill) stepTable(out *strings.Builder) {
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
		if s.Straddling > 0 {
			remark += "  the last interval ends later"
		}
		t.Row(append(cells, remark)...)
	}
	out.WriteString(t.String())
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
	if u == "" && strings.ContainsAny(amount, "123456789") {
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
		lines = append(lines, fmt.Sprintf("%s: %s until %s, meter %s, %v: %s", p.Outcome, Local(p.From, zone),
			Local(p.Until, zone), p.Meter, counters{p.FirstCounter, p.LastCounter}, strings.Join(amounts, ", ")))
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
