package notation

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Time formats t in RFC 3339 and UTC, with as many fractional digits as needed.
func Time(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// Moment is like Time for a ledger time, in nanoseconds since 1970.
func Moment(unixNano int64) string { return Time(time.Unix(0, unixNano)) }

// Second is like Moment but truncates to whole seconds, for human-readable lists. Use Moment for times that are
// signed or compared.
func Second(unixNano int64) string { return Time(time.Unix(0, unixNano).Truncate(time.Second)) }

// layouts lists the accepted time formats: RFC 3339, and variants without the seconds or with a shorter zone
// offset, as `date` and PostgreSQL print it.
var layouts = []string{
	time.DateOnly, "2006-01-02T15:04:05Z07:00", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z0700",
	"2006-01-02T15:04Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04Z07",
}

var (
	blankInside = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)\s+(\d\d:\d\d[0-9:.]*)\s*([-+zZ].*)?$`)
	zoneless    = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d[0-9:.]*$`)
	otherDate   = regexp.MustCompile(`^(\d{1,4})([./-])(\d{1,2})([./-])(\d{1,4})\b`)
)

// ParseTime parses a date or a time. A date means midnight UTC, and a time of day must include its zone.
func ParseTime(text string) (time.Time, error) {
	plain := blankInside.ReplaceAllString(clean(text), "${1}T$2$3")
	plain = strings.ToUpper(plain) // RFC 3339 allows t and z
	for _, layout := range layouts {
		if t, err := time.Parse(layout, plain); err == nil {
			if year := t.UTC().Year(); year < 0 || year > 9999 {
				return time.Time{}, fmt.Errorf("%.80q is out of range: in UTC, the year must be from 0 to 9999", text)
			}
			return t.UTC(), nil
		}
	}
	if zoneless.MatchString(plain) {
		return time.Time{}, fmt.Errorf("%.80q has no time zone: write %sZ for UTC, or your offset after it, such as %s-03:00",
			text, plain, plain)
	}
	if m := otherDate.FindStringSubmatch(plain); m != nil {
		switch dates := readings(m[1], m[3], m[5]); len(dates) {
		case 1:
			return time.Time{}, fmt.Errorf("%.80q is not a time: write the date as %s", text, dates[0])
		case 2:
			return time.Time{}, fmt.Errorf("%.80q is an ambiguous date: write %s or %s", text, dates[0], dates[1])
		}
	}
	return time.Time{}, fmt.Errorf("%.80q is not a time: want a date such as 2026-01-31, or a time with its zone, "+
		"such as 2026-01-31T12:00:00Z", text)
}

// readings returns the dates that three numbers can denote, with the year either first or last.
func readings(a, b, c string) (dates []string) {
	try := func(year, month, day string) {
		y := number(year)
		m := number(month)
		d := number(day)
		t := time.Date(y, time.Month(m), d, 0, 0, 0, 0, time.UTC)
		date := t.Format(time.DateOnly)
		if len(year) == 4 && int(t.Month()) == m && t.Day() == d && (len(dates) == 0 || dates[0] != date) {
			dates = append(dates, date)
		}
	}
	try(a, b, c)
	try(c, b, a)
	try(c, a, b)
	return dates
}

func number(digits string) int {
	n, _ := strconv.Atoi(digits) // the callers' pattern has four digits at most
	return n
}

// ParseMoment is like ParseTime but returns a ledger time, in nanoseconds since 1970. A valid result is never 0.
func ParseMoment(text string) (unixNano int64, err error) {
	t, err := ParseTime(text)
	if err != nil {
		return 0, err
	}
	if t.Unix() <= 0 || t.Year() >= 2262 { // the range of 64-bit nanoseconds
		return 0, fmt.Errorf("%.80q is outside the ledger's time range: want a time from 1970 to 2261", text)
	}
	return t.UnixNano(), nil
}
