package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/canary"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/platform/shell"
)

// named is the number of meters or events that an answer names. The tables list all of them.
const named = 3

// period returns the flags that select the report's period in another command.
func (r *Report) period() string { return " --from " + day(r.From) + " --until " + day(r.Until) }

// day shortens a time at midnight UTC to its date, which commands also accept.
func day(moment string) string { return strings.TrimSuffix(moment, "T00:00:00Z") }

func (r *Report) whole() Answer {
	a := Answer{Topic: "the ledger", Question: "Is the ledger complete and valid?", State: Good, Evidence: []string{"lacre audit"}}
	l := r.Ledger
	switch l.Verdict {
	case receipt.Refuted:
		a.State, a.Answer = Bad, "the ledger is invalid: "+l.Conclusion
		for _, f := range l.Findings[:min(named, len(l.Findings))] {
			a.Evidence = append(a.Evidence, fmt.Sprintf("record %d", f.Index))
		}
	case receipt.Undecidable:
		a.State, a.Answer = Doubt, l.Conclusion
	default:
		a.Answer = fmt.Sprintf("%s blocks with %s records follow the rules, and a quorum certified them; ",
			notation.Grouped(l.Height+1), notation.Grouped(l.TreeSize))
		if r.onlyPeriod {
			a.Question, a.Answer = "Is the period complete and certified?", l.Conclusion+"; "
		}
		switch l.ReExecuted {
		case 0:
			a.Answer += "no result was recomputed for this report"
		case 1:
			a.Answer += "1 result was recomputed and matches"
		default:
			a.Answer += fmt.Sprintf("%s results were recomputed and match", notation.Grouped(l.ReExecuted))
		}
		if r.endsEarly {
			a.State = Doubt
			a.Answer += "; but its newest block dates from " + r.short(r.Until) +
				", so the rest of the period is unknown: ask another replica for newer blocks"
		}
	}
	return a
}

// of joins the first items of a list and appends the number of remaining ones.
func of(list []string) string {
	text := strings.Join(list[:min(named, len(list))], "; ")
	if len(list) > named {
		text += fmt.Sprintf("; and %d more", len(list)-named)
	}
	return text
}

func (r *Report) delivered() Answer {
	a := Answer{Topic: "missing samples", Question: "Did every meter deliver everything?", State: Good, Evidence: []string{}}
	var said, late, unheard []string
	var measured uint64
	for i := range r.Meters {
		m := &r.Meters[i]
		measured += m.Measured + m.Refused + m.Late
		if m.Late+m.LateAfter > 0 {
			late = append(late, m.late())
			if len(a.Evidence) < named {
				a.Evidence = append(a.Evidence, "lacre meter measurements "+m.Meter)
			}
		}
		if slices.ContainsFunc(m.Pauses, func(p silence.Pause) bool { return p.Until == "" }) {
			unheard = append(unheard, m.Meter)
		}
		if m.Missing+m.Undelivered == 0 {
			continue
		}
		var parts []string
		if n := len(m.Spans); n > 0 {
			s := m.Spans[n-1]
			parts = append(parts, fmt.Sprintf("is missing %s (the newest: %s)",
				count(m.Missing, "counter"), span(s.First, s.Last)))
			if len(a.Evidence) < named {
				a.Evidence = append(a.Evidence, fmt.Sprintf("lacre completeness prove %s --from %d --until %d --out %s.complete",
					m.Meter, max(s.First, 2)-1, s.Last+1, m.Meter))
			}
		}
		if m.Undelivered > 0 {
			parts = append(parts, fmt.Sprintf("signed %s that never arrived", count(m.Undelivered, "newer sample")))
		}
		said = append(said, m.Meter+" "+strings.Join(parts, " and "))
	}
	a.Answer = fmt.Sprintf("no counter is missing: %s of %s, up to each meter's newest sample or heartbeat",
		count(measured, "measurement"), count(len(r.Meters), "meter"))
	switch {
	case len(said) > 0:
		a.State, a.Answer = Bad, "samples are missing from "+count(len(said), "meter")+": "+of(said)
	case len(unheard) > 0:
		a.State = Doubt
		a.Answer += "; meters that are still silent may have undelivered measurements: " + of(unheard)
	case r.endsEarly:
		a.State = Doubt
		a.Answer += "; the rest of the period is unknown"
	}
	if len(late) > 0 {
		if len(said) == 0 {
			a.Topic = "late samples"
		}
		a.State = Bad
		a.Answer = "samples arrived after the deadline and have no legal effect: " + of(late) + ". In addition, " + a.Answer
	}
	if len(a.Evidence) == 0 {
		a.Evidence = append(a.Evidence, "lacre meter silence")
	}
	return a
}

// late describes a meter's late samples.
func (m *Meter) late() string {
	text := m.Meter + " " + count(m.Late+m.LateAfter, "sample")
	if m.LateAfter > 0 {
		text += " (" + notation.Grouped(m.LateAfter) + " recorded after the period, and not counted in it)"
	}
	return text
}

func span(first, last uint64) string {
	if first == last {
		return strconv.FormatUint(first, 10)
	}
	return fmt.Sprintf("%d to %d", first, last)
}

func (r *Report) silence() Answer {
	a := Answer{Topic: "silent meters", Question: "Did every meter report in throughout the period?", State: Good,
		Evidence: []string{"lacre meter silence --silent " + shell.Quoted(r.Silent) + " --from " + day(r.From)}}
	var silent []*Meter
	for i := range r.Meters {
		if len(r.Meters[i].Pauses) > 0 {
			silent = append(silent, &r.Meters[i])
		}
	}
	if len(silent) == 0 {
		a.Answer = "no meter in service was silent for longer than " + r.Silent
		return a
	}
	slices.SortStableFunc(silent, func(x, y *Meter) int { return cmp.Compare(y.Pauses[0].Seconds, x.Pauses[0].Seconds) })
	said := make([]string, len(silent))
	for i, m := range silent {
		p := m.Pauses[0]
		said[i] = fmt.Sprintf("%s for %s from %s", m.Meter, length(p.Seconds), r.short(p.From))
		if p.Until == "" {
			said[i] += ", ongoing"
		}
		if i < named {
			a.Evidence = append(a.Evidence, "record "+strconv.FormatUint(p.Record, 10))
		}
	}
	a.State, a.Answer = Bad, count(len(silent), "meter")+" in service silent for longer than "+r.Silent+": "+of(said)
	return a
}

func (r *Report) refusals() Answer {
	a := Answer{Topic: "refusals that stand out", Question: "Did every meter refuse about as often as its neighbours?",
		State: Good, Evidence: []string{"lacre account --by meter" + r.period()}}
	var all Meter
	codes := map[string]uint64{}
	var said []string
	for i := range r.Meters {
		m := &r.Meters[i]
		all.Measured += m.Measured
		all.Refused += m.Refused
		all.Late += m.Late
		for _, c := range m.Refusals {
			codes[c.Name] += c.Count
		}
		if m.StandsOut != "" {
			reason := ""
			if len(m.Refusals) > 0 {
				reason = ", mostly " + m.Refusals[0].Name
			}
			said = append(said, m.Meter+": "+m.StandsOut+reason)
			if len(a.Evidence) <= named {
				a.Evidence = append(a.Evidence, "lacre meter measurements "+m.Meter+r.period())
			}
		}
	}
	a.Answer = fmt.Sprintf("%s of %s measurements were refused (%s)", notation.Grouped(all.Refused), notation.Grouped(all.Measured+all.Refused),
		percent(max(0, all.RefusedPermille())))
	if all.Late > 0 {
		a.Answer = fmt.Sprintf("of %s measurements, %s were late; of the other %s, %s were refused (%s)",
			notation.Grouped(all.Measured+all.Refused+all.Late), notation.Grouped(all.Late),
			notation.Grouped(all.Measured+all.Refused), notation.Grouped(all.Refused), percent(max(0, all.RefusedPermille())))
	}
	if len(codes) > 0 {
		a.Answer += ": " + shares(codes)
	}
	if len(said) > 0 {
		a.State, a.Answer = Bad, "refusals stand out at "+count(len(said), "meter")+": "+of(said)+". In all, "+a.Answer
	}
	return a
}

// shares formats counts by name, the largest first.
func shares(counts map[string]uint64) string {
	type one struct {
		name string
		n    uint64
	}
	var list []one
	for name, n := range counts {
		list = append(list, one{name, n})
	}
	slices.SortFunc(list, func(a, b one) int { return cmp.Or(cmp.Compare(b.n, a.n), cmp.Compare(a.name, b.name)) })
	parts := make([]string, len(list))
	for i, o := range list {
		parts[i] = o.name + " " + notation.Grouped(o.n)
	}
	return strings.Join(parts, ", ")
}

func (r *Report) computed() Answer {
	a := Answer{Topic: "accounts", Question: "Who computed how much?", State: Plain, Evidence: []string{"lacre account" + r.period()}}
	counts := map[string]uint64{}
	for _, o := range r.Organisations {
		counts[o.Name] = o.Measurements
	}
	a.Answer = "nothing was measured"
	if len(counts) > 0 {
		a.Answer = shares(counts) + " measurements"
	}
	if n := len(r.Owners); n > 0 {
		a.Answer += fmt.Sprintf(", for %s (see the table)", count(n, "owner"))
	}
	return a
}

// disagreement is the kind of event for which a report also names the dissenting organisations.
const disagreement = "ENDORSERS_DISAGREE"

// attempt describes the kinds of event that may indicate cheating. Other kinds do not.
var attempt = map[string]string{
	"METER_EQUIVOCATION":   "a counter signed twice",
	disagreement:           "endorsers signed different results",
	"REFUSED_INSTALLATION": "a module without an approval was offered",
	"ENGINE_DIVERGENCE":    "compiler and interpreter differed",
}

func (r *Report) attempts() Answer {
	a := Answer{Topic: "signs of cheating", Question: "Is the ledger free of signs of cheating?", State: Good, Evidence: []string{}}
	counts := map[string]uint64{}
	kinds := map[string]bool{}
	for _, e := range r.Events {
		if what := attempt[e.Kind]; what != "" {
			if counts[what]++; len(a.Evidence) < named {
				a.Evidence = append(a.Evidence, fmt.Sprintf("record %d (%s)", e.Index, e.Subject))
			}
			kinds[e.Kind] = true
		}
	}
	if len(counts) == 0 {
		a.Answer, a.Evidence = "no node reported any", []string{"lacre events" + r.period()}
		return a
	}
	for _, kind := range events.Kinds() {
		if kinds[kind] {
			a.Evidence = append(a.Evidence, "lacre events --kind "+kind+r.period())
		}
	}
	var said []string
	for _, kind := range events.Kinds() {
		if n := counts[attempt[kind]]; kinds[kind] {
			said = append(said, attempt[kind]+" ("+count(n, "time")+")")
			if kind == disagreement && len(r.Odd) > 0 {
				said[len(said)-1] += ", dissenting: " + shares(r.Odd)
			}
		}
	}
	a.State, a.Answer = Bad, "nodes reported: "+strings.Join(said, "; ")
	return a
}

func (r *Report) tested() Answer {
	a := Answer{Topic: "hidden tests", Question: "Did the endorsers pass the hidden tests (canaries)?", State: Good,
		Evidence: []string{"lacre canary list"}}
	var open, overdue, tests int
	var match, wrong int
	for _, c := range r.Canaries.Canaries {
		if last := cmp.Or(c.RevealedAt, r.Until); last < r.From { // both are RFC 3339 in UTC
			continue
		}
		tests++
		match, wrong = match+c.Match, wrong+c.Mismatch+c.Missing
		switch c.Standing {
		case canary.Open:
			open++
		case canary.Overdue:
			overdue++
		}
		if c.Mismatch+c.Missing > 0 || c.Standing == canary.Overdue {
			a.Evidence = append(a.Evidence, fmt.Sprintf("record %d", max(c.CommittedIndex, c.RevealedIndex)))
		}
	}
	a.Answer = fmt.Sprintf("%s: %s as expected, %d not; %d open, %d overdue",
		count(tests, "test"), count(match, "vector"), wrong, open, overdue)
	switch {
	case tests == 0:
		a.State, a.Answer = Plain, "no notified body tested the endorsers in this period"
	case wrong+overdue > 0:
		a.State = Bad
	}
	return a
}

func (r *Report) changes() Answer {
	a := Answer{Topic: "changes", Question: "What changed?", State: Plain, Evidence: []string{"lacre events" + r.period()}}
	counts := map[string]uint64{}
	for _, e := range r.Events {
		switch e.Kind {
		case events.Configuration:
			counts["configurations"]++
		case events.NodeRegistered:
			counts["registrations of nodes"]++
		case events.NodeRevoked:
			counts["revocations of nodes"]++
		}
	}
	for _, s := range r.Statements {
		counts[s.What] += s.Count
	}
	if a.Answer = shares(counts); a.Answer == "" {
		a.Answer = "nothing"
	}
	var said []string
	for i, o := range r.Objections {
		said = append(said, o.Of+" ("+o.What+")")
		if i < named {
			a.Evidence = append(a.Evidence, fmt.Sprintf("record %d (%s)", o.Record, o.Subject))
			if command := o.shownBy(); command != "" {
				a.Evidence = append(a.Evidence, command)
			}
		}
	}
	if len(said) > 0 {
		a.Answer += ". Measurements may be affected: " + of(said)
	}
	return a
}

// shownBy returns the command that lists a module's measurements or a meter's statements. It returns "" for any other
// subject.
func (o *Objection) shownBy() string {
	if o.module != digest.Zero {
		return "lacre affected --module " + o.module.String()[:8]
	}
	if id, ok := strings.CutPrefix(o.Subject, record.SubjectMeter("")); ok {
		return "lacre meter history " + id
	}
	return ""
}

func count[N int | uint64](n N, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return notation.Grouped(uint64(max(0, n))) + " " + what + "s"
}

// percent formats a share in per mille as a percentage.
func percent(permille int) string { return fmt.Sprintf("%d.%d %%", permille/10, permille%10) }

// length formats a duration with its two largest units.
func length(seconds int64) string {
	d := time.Duration(seconds) * time.Second
	if d >= 48*time.Hour {
		return fmt.Sprintf("%d days %d h", d/(24*time.Hour), d%(24*time.Hour)/time.Hour)
	}
	return notation.Duration(d)
}

// short returns an RFC 3339 time to the minute, local time first. Any other text is returned unchanged.
func (r *Report) short(text string) string {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return text
	}
	local := t.In(cmp.Or(r.zone, time.UTC))
	if _, offset := local.Zone(); offset != 0 {
		utc := "15:04 UTC"
		if local.Day() != t.UTC().Day() {
			utc = "2006-01-02 15:04 UTC"
		}
		return local.Format("2006-01-02 15:04 -07:00") + " (" + t.UTC().Format(utc) + ")"
	}
	return strings.TrimSuffix(t.UTC().Format("2006-01-02 15:04 UTC"), " 00:00 UTC")
}
