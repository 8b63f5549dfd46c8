// Package walltime reads dates and times of day as tables show them, and finds the instants that they denote.
//
// Invariants:
//   - The package never guesses. The order of day and month is decided once for a file, and a local time has as many
//     instants as the clocks of its zone give it.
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
	Text     string    // as written
	Date     [3]string // the numbers as written, or year first if the month has a name; empty if there is no date
	HasClock bool
	Clock    time.Duration  // since midnight; at most 24 hours
	Decimals int            // digits after the seconds; -1 if there are no seconds
	Zone     *time.Location // nil unless the text states an offset
}

var (
	stampPattern = regexp.MustCompile(`^(?:(\d{4}|\d\d?)[-/.](\d\d?)[-/.](\d{4}|\d\d?)\.?)?` +
		`(?:(?:T|,?\pZ+(?:(?:AT|ÀS|-)\pZ)?|,|\b)(\d\d?):([0-5]\d)(?::([0-5]\d)(?:[.,:](\d{1,9}))?)?` +
		`\pZ*(?:([AP])\.? ?M\.?)?\pZ*(.*))?$`)
	offsetPattern = regexp.MustCompile(`^(?:Z|(?:UTC|GMT)? ?(?:([-+])([01]?\d)(?::?([0-5]\d))?)?)$`)
	weekday       = regexp.MustCompile(`^(?:MON|TUE|WED|THU|FRI|SAT|SUN|SEG|TER|QUA|QUI|SEX|SÁB|DOM|` +
		`\pL+(?:TAG|DAG|TAI)|MITTWOCH|KESKIVIIKKO)[\pL-]*\.?,? `)
	namedDate = regexp.MustCompile(`^(?:(\d{4}|\d\d?)(?:ST|ND|RD|TH|[º°])?(?: DE |[-/. ]*)(\pL{3,})|` +
		`(\pL{3,})[-/. ]+(\d\d?)(?:ST|ND|RD|TH|\b))(?: DE |[-/., ]*)(\d{4}|\d\d?)($|[T,\pZ].*)`)
)

// months lists each month's names in English, Portuguese, Spanish, French, Italian, German and Dutch.
var months = [12]string{
	" JANUARY JANEIRO ENERO JANVIER GENNAIO JANUARI JÄNNER ", " FEBRUARY FEVEREIRO FEBRERO FÉVRIER FEBBRAIO FEBRUARI ",
	" MARCH MARÇO MARCO MARZO MARS MÄRZ MRZ MAART MRT ", " APRILE ABRIL AVRIL ", " MAYO MAIO MAGGIO MEI ",
	" JUNE JUNHO JUNIO JUIN GIUGNO ", " JULY JULHO JULIO JUILLET LUGLIO ", " AUGUSTUS AGOSTO AOÛT ",
	" SEPTEMBER SETEMBRO SEPTIEMBRE SEPTEMBRE SETTEMBRE ", " OCTOBER OUTUBRO OCTUBRE OCTOBRE OTTOBRE OKTOBER ",
	" NOVEMBER NOVEMBRO NOVIEMBRE NOVEMBRE ", " DECEMBER DEZEMBRO DICIEMBRE DÉCEMBRE DICEMBRE DEZEMBER ",
}

// withoutNames drops a weekday, and rewrites a date that names its month in the form 2026-3-1.
func withoutNames(text string) string {
	text = weekday.ReplaceAllString(text, "")
	m := namedDate.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	named := func(names string) bool { return strings.Contains(names, " "+m[2]+m[3]) }
	month := slices.IndexFunc(months[:], named) + 1
	day := m[1] + m[4]
	year := m[5]
	if len(day) == 4 {
		day, year = year, day
	}
	if month == 0 || slices.ContainsFunc(months[month:], named) || len(year) == 1 {
		return text
	}
	return "20"[:4-len(year)] + year + "-" + strconv.Itoa(month) + "-" + day + m[6]
}

// Parse reads a stamp such as "2026-01-31T12:00:00+01", "31.01.2026", "1 Mar 2026" or "1:45 PM", and reports whether
// text is one.
func Parse(text string) (s Stamp, ok bool) {
	plain := strings.ToUpper(text)
	m := stampPattern.FindStringSubmatch(plain)
	if m == nil {
		m = stampPattern.FindStringSubmatch(withoutNames(plain))
	}
	if len(m) == 0 || m[0] == "" {
		return s, false
	}
	hour := number(m[4])
	if m[8] != "" {
		if hour > 12 {
			return s, false
		}
		hour %= 12
		if m[8] == "P" {
			hour += 12
		}
	}
	s = Stamp{Text: text, Date: [3]string(m[1:4]), HasClock: m[4] != "", Decimals: len(m[7]), Zone: Offset(m[9])}
	if m[6] == "" {
		s.Decimals = -1
	}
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
	year := number(s.Date[0])
	month := number(s.Date[1])
	day := number(s.Date[2])
	if len(s.Date[0]) != 4 {
		if order == Unknown || len(s.Date[2]) < 2 {
			return time.Time{}, false
		}
		year, day = day, year
		if order == MonthFirst {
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
