package tariff

import (
	"errors"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// A dayKind is a day of the week, counted from Monday, or holiday.
type dayKind int

const (
	daysPerWeek         = 7
	holiday     dayKind = daysPerWeek
	dayKinds            = holiday + 1
)

var (
	shortDayNames = [dayKinds]string{"mon", "tue", "wed", "thu", "fri", "sat", "sun", "holiday"}
	longDayNames  = [dayKinds]string{
		"monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday", "holidays",
	}
)

// next returns the day of the week after d.
func (d dayKind) next() dayKind { return (d + 1) % daysPerWeek }

// A daySet reports for each kind of day whether a rule applies to it.
type daySet [dayKinds]bool

var allDays = daySet{true, true, true, true, true, true, true, true}

func (s daySet) words() []string {
	var words []string
	for day, applies := range s {
		if applies {
			words = append(words, shortDayNames[day])
		}
	}
	return words
}

const daysRemedy = `write days such as "mon-fri", "sat sun holiday" or "all"`

var (
	dayPunctuation = strings.NewReplacer(",", " ", ";", " ", "/", " ", "+", " ", "–", "-")
	spacedHyphens  = strings.NewReplacer(" - ", "-", " -", "-", "- ", "-")
)

// parseDays parses a list of days and ranges, such as "mon-wed, fri".
func parseDays(cell string) (daySet, error) {
	list := spacedHyphens.Replace(dayPunctuation.Replace(strings.ToLower(cell)))
	if list == "all" {
		return allDays, nil
	}
	var days daySet
	for item := range strings.FieldsSeq(list) {
		if !days.add(item) {
			return daySet{}, remedy.With(fmt.Errorf("%.40q is not a day or a range of days", item), daysRemedy)
		}
	}
	if days == (daySet{}) {
		return daySet{}, remedy.With(errors.New("it names no days"), daysRemedy)
	}
	return days, nil
}

// add adds a day or a range of days, and reports whether item is one.
func (s *daySet) add(item string) bool {
	firstName, lastName, isRange := strings.Cut(item, "-")
	day, ok := parseDay(firstName)
	if !ok {
		return false
	}
	s[day] = true
	if !isRange {
		return true
	}
	last, ok := parseDay(lastName)
	if !ok || day == holiday || last == holiday {
		return false
	}
	for day != last {
		day = day.next()
		s[day] = true
	}
	return true
}

func parseDay(name string) (dayKind, bool) {
	for day := range dayKinds {
		if strings.EqualFold(name, shortDayNames[day]) || strings.EqualFold(name, longDayNames[day]) {
			return day, true
		}
	}
	return 0, false
}

func isHolidayWord(cell string) bool {
	day, ok := parseDay(cell)
	return ok && day == holiday
}
