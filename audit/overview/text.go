package overview

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// words maps each state to the word that is displayed for it.
var words = map[State]string{Good: "yes", Bad: "NO", Doubt: "unknown", Plain: ""}

// String returns the report as text: the verdict, then a paragraph for each question.
func (r *Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n", r.Title())
	if r.Ordering != nil {
		fmt.Fprintf(&b, "network %s, ordered by %s\n", r.Network, r.Ordering.Title())
	}
	fmt.Fprintf(&b, "%s. %s\n", strings.ToUpper(r.Heading()), r.Conclusion)
	for i, a := range r.Answers {
		fmt.Fprintf(&b, "\n%d. %s", i+1, a.Question)
		if word := words[a.State]; word != "" {
			b.WriteString("  " + word)
		}
		fmt.Fprintf(&b, "\n   %s\n", a.Answer)
		for _, e := range a.Evidence {
			fmt.Fprintf(&b, "     see: %s\n", e)
		}
	}
	return b.String()
}

// Heading returns the verdict in a few words.
func (r *Report) Heading() string {
	if r.Ledger != nil && r.Ledger.Unconfirmed != "" && r.Verdict != receipt.Refuted {
		return "The signing keys have been replaced"
	}
	switch r.Verdict {
	case receipt.Verified:
		if len(r.Objections) > 0 || challenged(r.Outcomes) > 0 {
			return "The ledger is in order, but measurements may be contested"
		}
		return "Nothing to object to"
	case receipt.Refuted:
		return "There are objections"
	}
	return "Not everything could be decided"
}

// Title returns a title that names the network and the period.
func (r *Report) Title() string {
	name := r.Name
	if name == "" {
		name = "network " + r.Network[:min(16, len(r.Network))]
	}
	if r.From == "" {
		return "Audit report on " + name
	}
	return fmt.Sprintf("Audit report on %s, %s to %s", name, r.short(r.From), r.short(r.Until))
}

// CSV returns one row for each meter, as in RFC 4180 but with LF line endings. Text that a spreadsheet would interpret
// as a formula is prefixed with an apostrophe.
func (r *Report) CSV() string {
	heading := []string{"meter", "site", "instrument", "standing", "owner", "measured", "refused", "late",
		"refused_percent",
		"neighbours_refused_percent", "refusals", "missing", "newest_missing", "undelivered", "silent_times",
		"longest_silence_seconds", "longest_silence_from", "first_record", "last_record"}
	for _, o := range r.Organisations {
		heading = append(heading, "computed_by_"+o.Name)
	}
	heading = append(heading, "late_after_period")
	var rows [][]any
	share := func(permille int) string {
		if permille < 0 {
			return ""
		}
		return fmt.Sprintf("%d.%d", permille/10, permille%10)
	}
	for i := range r.Meters {
		m := &r.Meters[i]
		codes := map[string]uint64{}
		for _, c := range m.Refusals {
			codes[c.Name] = c.Count
		}
		missing := ""
		longest := "0"
		from := ""
		if n := len(m.Spans); n > 0 {
			missing = span(m.Spans[n-1].First, m.Spans[n-1].Last)
		}
		if len(m.Pauses) > 0 {
			longest, from = strconv.FormatInt(m.Pauses[0].Seconds, 10), m.Pauses[0].From
		}
		row := []any{m.Meter, m.Site, m.Instrument, m.Standing, m.Owner, m.Measured, m.Refused, m.Late,
			share(m.RefusedPermille()), share(m.Neighbours), shares(codes), m.Missing, missing, m.Undelivered,
			uint64(len(m.Pauses)) + m.MorePauses, longest, from, m.FirstRecord, m.LastRecord}
		for _, o := range r.Organisations {
			row = append(row, m.Computations[o.Name])
		}
		rows = append(rows, append(row, m.LateAfter))
	}
	return table.Format(heading, rows)
}

// Striking returns the meters that an answer objects to, those with the most kinds of problem first. The HTML page
// lists only these.
func (r *Report) Striking() []Meter {
	var list []Meter
	for _, m := range r.Meters {
		if m.weight() > 0 {
			list = append(list, m)
		}
	}
	slices.SortStableFunc(list, func(a, b Meter) int { return b.weight() - a.weight() })
	return list
}

// weight counts the kinds of problem that a meter has.
func (m *Meter) weight() (n int) {
	for _, is := range []bool{m.Missing+m.Undelivered+m.Late+m.LateAfter > 0, len(m.Pauses) > 0, m.StandsOut != ""} {
		if is {
			n++
		}
	}
	return n
}

// By lists the organisations that computed an owner's measurements, with their counts.
func (c Computations) By() string {
	parts := make([]string, 0, len(c.For))
	for _, name := range slices.Sorted(maps.Keys(c.For)) {
		parts = append(parts, name+" "+notation.Grouped(c.For[name]))
	}
	return strings.Join(parts, ", ")
}
