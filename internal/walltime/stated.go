package walltime

import (
	"cmp"
	"fmt"
	"regexp"
)

// An OrderError asks for the order of day and month, because a file's dates do not show it.
type OrderError struct {
	Example string // one of the ambiguous dates, as written
}

func (e *OrderError) Error() string {
	return fmt.Sprintf("the dates, such as %.40q, do not show the order of day and month: give --date-order day-first "+
		"or --date-order month-first", e.Example)
}

var statesOrder = regexp.MustCompile(`(?i)\b(?:((?:dd?|tt)[-/.]mm?)|mm?[-/.]dd?)[-/.](?:yy|aa|jj)`)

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
