// Package tariff reads a schedule of tariff periods, and finds the period of a moment. It has no prices.
//
// Source: docs/reference/tariffs.md.
//
// Invariants:
//   - Every moment belongs to exactly one period, which depends only on the local date and time of that moment.
//   - A file that has two meanings is refused. Each line is used, is a comment, or is reported as a title.
package tariff

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const minutesPerDay = 24 * 60

// A Schedule assigns every local time to a named period. Only Parse returns a valid one, and it never changes.
type Schedule struct {
	names    []string // of the periods, in the order of the file
	rules    []rule
	holidays []time.Time // midnights in UTC, ascending
	titles   []string
	days     [dayKinds][]slot // each in the order of time; the slots of holidays may be absent
}

// A rule is a row of the file that assigns some times to a period.
type rule struct {
	line   int
	period int // index in Schedule.names
	days   daySet
	hours
}

// hours is a range of minutes since midnight. Only in a rule can until be less than from.
type hours struct{ from, until int }

func (h hours) crossesMidnight() bool { return h.until < h.from }

// splitAtMidnight returns the one or two parts of a day that h covers.
func (h hours) splitAtMidnight() []hours {
	if h.crossesMidnight() {
		return []hours{{from: 0, until: h.until}, {from: h.from, until: minutesPerDay}}
	}
	return []hours{h}
}

// A slot is a part of a day that one rule covers.
type slot struct {
	hours
	rule *rule
}

// Names returns the names of the periods, in the order in which the file first has them.
func (s *Schedule) Names() []string { return slices.Clone(s.names) }

// Titles returns the lines above the file's header, which have no effect.
func (s *Schedule) Titles() []string { return slices.Clone(s.titles) }

// Holidays returns the dates of the holidays in ascending order, in the form 2026-12-25.
func (s *Schedule) Holidays() []string {
	dates := make([]string, len(s.holidays))
	for i, date := range s.holidays {
		dates[i] = date.Format(time.DateOnly)
	}
	return dates
}

// A Rule assigns some hours of some days to a period.
type Rule struct {
	Name  string   `json:"name"`
	Days  []string `json:"days"`  // "mon" to "sun", and "holiday"; a holiday does not count as its weekday
	From  string   `json:"from"`  // such as "18:00"
	Until string   `json:"until"` // exclusive, later than From, and at most "24:00"
}

// Rules returns the rules in the order of the file. A row that crosses midnight gives two rules.
func (s *Schedule) Rules() []Rule {
	var rules []Rule
	for _, r := range s.rules {
		for _, part := range r.splitAtMidnight() {
			rules = append(rules, Rule{
				Name:  s.names[r.period],
				Days:  r.days.words(),
				From:  formatClock(part.from),
				Until: formatClock(part.until),
			})
		}
	}
	return rules
}

// String returns the file in its canonical spelling, for which Parse returns the same rules and holidays.
func (s *Schedule) String() string {
	var out strings.Builder
	out.WriteString(header + "\n")
	for _, r := range s.rules {
		days := strings.Join(r.days.words(), " ")
		// checkName accepts no name that needs quotes, or that a spreadsheet takes for a formula.
		fmt.Fprintf(&out, "%s,%s,%s,%s\n", s.names[r.period], days, formatClock(r.from), formatClock(r.until))
	}
	for _, date := range s.Holidays() {
		fmt.Fprintf(&out, "holiday,%s,,\n", date)
	}
	return out.String()
}

func formatClock(minute int) string { return fmt.Sprintf("%02d:%02d", minute/60, minute%60) }

// LacksHolidays reports whether s has rules for holidays, but lists none in the given year.
func LacksHolidays(s *Schedule, year int) bool {
	isInYear := func(date time.Time) bool { return date.Year() == year }
	return len(s.days[holiday]) > 0 && !slices.ContainsFunc(s.holidays, isInYear)
}

// Find returns the period of the moment from, as an index in s.Names. Local time is that of from's location. If
// another period begins before until, boundary is the first such moment. Otherwise boundary is zero.
func Find(s *Schedule, from, until time.Time) (period int, boundary time.Time) {
	period, next := s.periodAt(from)
	for next.Before(until) {
		other, end := s.periodAt(next)
		if other != period {
			return period, next
		}
		next = end
	}
	return period, time.Time{}
}

// periodAt returns the period of t, and a later time before which the period does not change.
func (s *Schedule) periodAt(t time.Time) (period int, end time.Time) {
	_, offsetSeconds := t.Zone()
	wall := t.UTC().Add(time.Duration(offsetSeconds) * time.Second)
	date := wall.Truncate(24 * time.Hour)
	clock := wall.Sub(date)

	slots := s.days[s.kindOf(date)]
	minute := int(clock / time.Minute)
	current := slots[slices.IndexFunc(slots, func(s slot) bool { return minute < s.until })]
	end = t.Add(time.Duration(current.until)*time.Minute - clock)

	// A change of the clocks can leave the slot early. offsetUntil is zero if the offset never changes, and on the
	// last day of a leap year it can be in the past.
	if _, offsetUntil := t.ZoneBounds(); offsetUntil.After(t) && offsetUntil.Before(end) {
		end = offsetUntil
	}
	return current.rule.period, end
}

// kindOf returns the kind of day of a date, which is given as its midnight in UTC.
func (s *Schedule) kindOf(date time.Time) dayKind {
	if _, found := slices.BinarySearchFunc(s.holidays, date, time.Time.Compare); found {
		return holiday
	}
	return dayKind(date.Weekday()+daysPerWeek-time.Monday) % daysPerWeek
}
