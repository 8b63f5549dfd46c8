// Package walltime reads dates and times of day as tables show them, and finds the instants that they denote.
//
// Invariants:
//   - The package never guesses. It reports every reading of a date or of a local time, and the caller decides for
//     the whole file.
package walltime

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Order is the order of day and month in dates that end with the year.
type Order string

// The orders. With Unknown, only dates that begin with the year can be read.
const (
	Unknown    Order = ""
	DayFirst   Order = "day-first"
	MonthFirst Order = "month-first"
)

// A Stamp is a date, a time of day, or both.
type Stamp struct {
	Date     [3]string // the numbers as written; empty if there is no date
	HasClock bool
	Clock    time.Duration  // since midnight; at most 24 hours
	Zone     *time.Location // nil unless the text states an offset
}

var (
	stampPattern = regexp.MustCompile(`^(?:(\d{4}|\d\d?)[-/.](\d\d?)[-/.](\d{4}|\d\d?))?` +
		`(?:(?:T|,?\pZ+|\b)(\d\d?):([0-5]\d)(?::([0-5]\d)(?:[.,](\d{1,9}))?)?\pZ*(?:([AP])\.?M\.?)?\pZ*(.*))?$`)
	offsetPattern = regexp.MustCompile(`^(?:Z|(?:UTC|GMT)? ?(?:([-+])([01]?\d)(?::?([0-5]\d))?)?)$`)
)

// Parse reads a stamp such as "2026-01-31T12:00:00+01", "31.01.2026" or "1:45 PM", and reports whether text is one.
func Parse(text string) (s Stamp, ok bool) {
	m := stampPattern.FindStringSubmatch(strings.ToUpper(text))
	if m == nil || text == "" {
		return s, false
	}
	hour := number(m[4])
	if m[8] != "" {
		if hour > 12 {
			return s, false
		}
		if hour %= 12; m[8] == "P" {
			hour += 12
		}
	}
	s = Stamp{Date: [3]string(m[1:4]), HasClock: m[4] != "", Zone: Offset(m[9])}
	s.Clock = time.Duration(3600*hour+60*number(m[5])+number(m[6]))*time.Second +
		time.Duration(number((m[7] + "000000000")[:9]))
	return s, s.Clock <= 24*time.Hour && (s.Zone != nil || m[9] == "")
}

// Offset returns the zone that text such as "Z", "UTC", "GMT+1" or "-03:00" denotes. It returns nil for other text.
func Offset(text string) *time.Location {
	m := offsetPattern.FindStringSubmatch(text)
	if m == nil || text == "" {
		return nil
	}
	return time.FixedZone(text, number(m[1]+"1")*(3600*number(m[2])+60*number(m[3])))
}

func number(digits string) int {
	n, _ := strconv.Atoi(cmp.Or(digits, "0")) // the patterns admit only a few digits
	return n
}

// HasDate reports whether s has a date.
func (s Stamp) HasDate() bool { return s.Date[0] != "" }

// Wall returns the date and time of day as a time in UTC, regardless of s.Zone. It reports false if the date does not
// exist in the given order. A year of two digits must come last, and is in this century.
func (s Stamp) Wall(order Order) (time.Time, bool) {
	year, month, day := number(s.Date[0]), number(s.Date[1]), number(s.Date[2])
	if len(s.Date[0]) != 4 {
		if order == Unknown || len(s.Date[2]) < 2 {
			return time.Time{}, false
		}
		if year, day = day, year; order == MonthFirst {
			month, day = day, month
		}
		if len(s.Date[2]) == 2 {
			year += 2000
		}
	}
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	return t.Add(s.Clock), int(t.Month()) == month && t.Day() == day
}

// Instants returns the instants at which the clocks of a zone show the result of Stamp.Wall, in ascending order. There
// are none if the clocks skip that time, and two if they repeat it.
func Instants(wall time.Time, zone *time.Location) (found []time.Time) {
	for _, around := range []time.Duration{-24 * time.Hour, 0, 24 * time.Hour} {
		_, offset := wall.Add(around).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second)
		if _, actual := t.In(zone).Zone(); actual == offset && !slices.ContainsFunc(found, t.Equal) {
			found = append(found, t)
		}
	}
	return found
}
