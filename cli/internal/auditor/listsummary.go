package auditor

import (
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/keyuse"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// summariseEvents returns the summary of "events", which lists every event.
func summariseEvents(l *events.List) base.Summary {
	s := base.Summary{Verdict: plural.Count(len(l.Events), "event")}
	for _, e := range l.Events {
		text := fmt.Sprintf("%s %s %s", toSeconds(e.BlockTime), e.Kind, e.Subject)
		if e.Counter > 0 {
			text += fmt.Sprintf(", counter %d", e.Counter)
		}
		if e.Reporter != "" {
			text += ", reported by " + e.Reporter + " of " + e.Organisation
		}
		if e.Detail != "" {
			text += ": " + e.Detail
		}
		s.Add(fmt.Sprintf("Record %d", e.Index), text)
	}
	if l.Unverified {
		s.Warn(fmt.Sprintf("this is one replica's list up to block %d, and it is not verified: only "+
			"observers may read the records (--as KEY)", l.CertifiedHeight))
	} else {
		s.Add("Ledger", certifiedUpTo(l.CertifiedHeight, l.CertifiedTime))
	}
	return s
}

// summariseKeyUses returns the summary of "key uses", which counts what each key signed.
func summariseKeyUses(k *keyuse.Keys) base.Summary {
	s := base.Summary{Next: []string{"--details lists statements and events, and --csv lists everything"}}
	used := 0
	for _, key := range k.Keys {
		s.Add("Key", fmt.Sprintf("%.8s.. of %s, for %s", key.Key, key.Holder, key.For))
		for _, n := range key.Signed {
			s.Add("Signed", plural.Count(n.Count, string(n.Kind))+", "+toSeconds(n.First)+" to "+toSeconds(n.Last))
		}
		if len(key.Signed) == 0 {
			s.Add("Signed", "nothing in this period")
		} else {
			used++
		}
	}
	s.Verdict = plural.Phrase(used, "key has", "keys have") + " signatures on the ledger in this period"
	s.Add("Ledger", certifiedUpTo(k.CertifiedHeight, k.AsOf))
	return s
}

// summariseTrust returns the summary of "trust show", which names the replicas without their keys.
func summariseTrust(t shownTrust) base.Summary {
	s := base.Summary{Verdict: "Trust bundle of " + t.Origin, Next: []string{"--details shows the keys"}}
	s.Add("Digest", t.Digest)
	for i, e := range t.Epochs {
		var names []string
		for _, key := range e.Replicas {
			name, _, _ := strings.Cut(key, "+")
			names = append(names, strings.TrimPrefix(name, t.Origin+"/"))
		}
		s.Add(fmt.Sprintf("Epoch %d", i), e.terms()+": "+strings.Join(names, ", "))
	}
	return s
}

// summariseAccount returns the lines above the table of "account".
func summariseAccount(c *account.Account) base.Summary {
	s := base.Summary{Verdict: "Measurements by " + string(c.By)}
	if len(c.Rows) == 0 {
		s.Verdict = "Nothing was measured"
	}
	s.Add("From", c.From)
	s.Add("Before", c.Until)
	if c.FromHeight > 0 {
		s.Add("Resumed", fmt.Sprintf("at block %d; earlier blocks are not counted", c.FromHeight))
	}
	s.Add("Ledger", certifiedUpTo(c.CertifiedHeight, c.CertifiedTime))
	return s
}

// fitAccount returns an account's table for a terminal. It omits the organisations' columns if they do not fit.
func fitAccount(c *account.Account, columns int) string {
	if c.By == account.Organisation {
		return accountTable(c, nil)
	}
	table := accountTable(c, c.Organisations)
	if heading, _, _ := strings.Cut(table, "\n"); len(heading) <= columns {
		return table
	}
	return accountTable(c, nil) + "--details adds what each organisation computed.\n"
}

// accountTable returns an account's rows, with a column for each of the given organisations.
func accountTable(c *account.Account, organisations []string) string {
	width := len(c.By)
	for _, row := range c.Rows {
		width = max(width, len(row.Key))
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%-*s  measurements  refused   late", width, c.By)
	for _, name := range organisations {
		fmt.Fprintf(&b, "  %10s", name)
	}
	for _, row := range c.Rows {
		escape.Fprintf(&b, "\n%-*s %13d %8d %6d", width, row.Key, row.Measurements, row.Refused, row.Late)
		for _, name := range organisations {
			fmt.Fprintf(&b, "  %*d", max(10, len(name)), row.Computations[name])
		}
	}
	return b.String() + "\n"
}

// summariseDay returns the summary of "daily outliers". It is never green, because the command verifies no file.
func summariseDay(day *daily.Summary, outliers []daily.Outlier) base.Summary {
	s := base.Summary{Verdict: day.Day + ": " + plural.Count(len(outliers), "outlier")}
	t := day.Totals
	s.Add("Meters", fmt.Sprintf("%d, of which %d measured", t.Meters, t.Measuring))
	s.Add("Samples", fmt.Sprintf("%d measured, %d refused, %d late, %d missing",
		t.Measured, t.Refused, t.Late, t.Missing))
	if len(day.Objections) > 0 {
		s.Tone = screen.Caution
		s.Verdict += ", " + plural.Count(len(day.Objections), "objection")
	}
	for _, o := range day.Objections {
		s.Problems = append(s.Problems, o.String())
	}
	for _, o := range outliers {
		s.Warn(fmt.Sprintf("%s %s: %s. Possible innocent explanation: %s",
			o.Meter, o.Kind, o.What, o.Innocent))
	}
	if day.Provisional {
		s.Warn("this day can still change")
	}
	return s
}
