package walltime

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// An OrderError asks for the order of day and month, because a file's dates do not show it.
type OrderError struct {
	Example string // one of the ambiguous dates, as written
}

func (e *OrderError) Error() string {
	return fmt.Sprintf("the dates, such as %.40q, do not show the order of day and month: give --date-order day-first "+
		"or --date-order month-first", e.Example)
}

var (
	statesOrder  = regexp.MustCompile(`(?i)\b(?:((?:dd?|tt)[-/.]mm?)|mm?[-/.]dd?)[-/.](?:yy|aa|jj)`)
	aboutZone    = regexp.MustCompile(`(?i)zone|fuso|\b(?:times|timestamps|horários)\b`)
	statesOffset = regexp.MustCompile(`(?:^|[^A-Z])((?:UTC|GMT)(?: ?[-+][\d:]+)?)(?:$|[^A-Z])|` +
		`(?:ZONE|HORÁRIO|FUSO)[ :=]+([-+][\d:]+)`)
	statesPlace  = regexp.MustCompile(`[A-Z][a-z]+(?:/[A-Z][\w-]+)+`)
	statesAbbrev = regexp.MustCompile(`\b(?:[CEWM]ES?T|[A-Z]{1,2}[SD]T|BRT)\b`)
)

// OrderOf decides the order of day and month for all the stamps of a file. It uses a pattern such as "dd/mm/yyyy" in
// the headings, which must agree with the given order; or else the given order, which may be Unknown; or else the
// first date that exists in only one order. If the order matters and remains open, the error is an *OrderError.
//
// The caller must still check each date with Stamp.Wall.
func OrderOf(stamps []Stamp, headings string, given Order) (Order, error) {
	if m := statesOrder.FindStringSubmatch(headings); m != nil {
		stated := MonthFirst
		if m[1] != "" {
			stated = DayFirst
		}
		if given != Unknown && given != stated {
			return Unknown, fmt.Errorf("--date-order is %s, but the heading says %q: leave out --date-order", given, m[0])
		}
		return stated, nil
	}
	if given != Unknown {
		return given, nil
	}
	unclear := ""
	for _, s := range stamps {
		a, dayFirst := s.Wall(DayFirst)
		b, monthFirst := s.Wall(MonthFirst)
		switch short := s.HasDate() && len(s.Date[0]) != 4 && len(s.Date[2]) != 4; { // the year might even come first
		case short, dayFirst && monthFirst && !a.Equal(b):
			unclear = cmp.Or(unclear, s.Text)
		case dayFirst && !monthFirst:
			return DayFirst, nil
		case monthFirst && !dayFirst:
			return MonthFirst, nil
		}
	}
	if unclear != "" {
		return Unknown, &OrderError{Example: unclear}
	}
	return DayFirst, nil
}

// ZoneOf returns the zone of the stamps that have no offset: the one that their headings state, or else a title about
// the zone, or else the given one, which may be nil. It is an error if the given zone has the stated offset neither in
// January nor in July. An abbreviation is not unique, so it only checks the given zone.
func ZoneOf(stamps []Stamp, headings string, titles []string, given *time.Location) (*time.Location, error) {
	if !slices.ContainsFunc(stamps, func(s Stamp) bool { return s.Zone == nil }) {
		return given, nil
	}
	titles = slices.DeleteFunc(slices.Clone(titles), func(title string) bool { return !aboutZone.MatchString(title) })
	for _, text := range append([]string{headings}, titles...) {
		var stated *time.Location
		name := statesPlace.FindString(text)
		if place, err := time.LoadLocation(name); err == nil && name != "" {
			stated = place
		} else if m := statesOffset.FindStringSubmatch(strings.ToUpper(text)); m != nil {
			stated, name = Offset(m[1]+m[2]), m[1]+m[2]
		} else {
			name = strings.Replace(statesAbbrev.FindString(text), "BRT", "-03", 1) // as the zone database calls it
		}
		if name == "" {
			continue
		}
		agrees := func(month time.Month) bool {
			t := time.Date(2026, month, 1, 0, 0, 0, 0, given)
			return t.Format("MST") == name || stated != nil && t.In(stated).Format("-0700") == t.Format("-0700")
		}
		if given != nil && !agrees(time.January) && !agrees(time.July) {
			return nil, fmt.Errorf("the table says that its times are in %s, but --zone is %s: give the table's zone",
				name, given)
		}
		return cmp.Or(stated, given), nil
	}
	return given, nil
}
