package tariff

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/walltime"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// MaxBytes limits the size of a file.
const MaxBytes = 64 << 10

// These limits keep the result of Schedule.String within MaxBytes.
const (
	maxPeriods   = 24
	maxRules     = 200
	maxHolidays  = 1000
	maxNameRunes = 40
)

// Parse reads a file of at most MaxBytes. Two names are the same only if their bytes are.
func Parse(content []byte) (*Schedule, error) {
	return ParseNormalising(content, func(name string) string { return name })
}

// ParseNormalising is like Parse, but first replaces each name with its normal form. The caller supplies that
// function, because the browser's checker for bill files has no room for Unicode's tables.
func ParseNormalising(content []byte, normalise func(name string) string) (*Schedule, error) {
	if len(content) > MaxBytes {
		return nil, fmt.Errorf("it is larger than %s; is it the right file?", userfile.Size(MaxBytes))
	}
	entries, titles, err := readTable(content)
	if err != nil {
		return nil, err
	}
	s := &Schedule{titles: titles}
	var holidays []entry
	for _, e := range entries {
		e.name = normalise(e.name)
		if strings.ContainsAny(e.days, "0123456789") {
			holidays = append(holidays, e)
		} else if err := s.addRule(e); err != nil {
			return nil, fmt.Errorf("line %d: %w", e.line, err)
		}
	}
	if s.holidays, err = parseHolidays(holidays); err != nil {
		return nil, err
	}
	if err := s.fillDays(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Schedule) addRule(e entry) (err error) {
	if len(s.rules) == maxRules {
		return remedy.With(fmt.Errorf("there are more than %d rules", maxRules), "join the lines of equal days")
	}
	r := rule{line: e.line}
	if r.period, err = s.addName(e.name); err != nil {
		return err
	}
	if r.days, err = parseDays(e.days); err != nil {
		return err
	}
	if r.hours, err = parseHours(e.from, e.until); err != nil {
		return err
	}
	s.rules = append(s.rules, r)
	return nil
}

// addName returns the index of the period with a name, and adds the period if it is new.
func (s *Schedule) addName(name string) (int, error) {
	for i, known := range s.names {
		if name == known {
			return i, nil
		}
		if strings.EqualFold(name, known) {
			return 0, remedy.With(fmt.Errorf("the names %q and %q differ only in case", known, name),
				"spell a period's name the same on every line")
		}
	}
	if err := checkName(name); err != nil {
		return 0, remedy.With(err, fmt.Sprintf("begin a name with a letter or digit, and use at most %d letters, "+
			"digits, spaces and signs from %s", maxNameRunes, nameSigns))
	}
	if len(s.names) == maxPeriods {
		return 0, remedy.With(fmt.Errorf("there are more than %d periods", maxPeriods),
			"for prices that change every hour, bill in steps instead")
	}
	s.names = append(s.names, name)
	return len(s.names) - 1, nil
}

const nameSigns = "-_./()+&'"

// checkName accepts only names that stay plain text in a terminal, a page and a spreadsheet.
func checkName(name string) error {
	if name == "" {
		return errors.New("the period has no name")
	}
	if utf8.RuneCountInString(name) > maxNameRunes {
		return fmt.Errorf("the name that begins with %.40q is too long", name)
	}
	for i, r := range name {
		mayBegin := unicode.IsLetter(r) || unicode.IsDigit(r)
		mayFollow := r == ' ' || unicode.IsMark(r) || strings.ContainsRune(nameSigns, r)
		isInvisible := unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
		isAllowed := mayBegin || (i > 0 && mayFollow)
		if isInvisible || !isAllowed {
			return fmt.Errorf("the name %q has the character %+q", name, r)
		}
	}
	return nil
}

// parseHours parses the times of a rule. Two empty cells mean the whole day.
func parseHours(fromCell, untilCell string) (hours, error) {
	if fromCell == "" && untilCell == "" {
		return hours{until: minutesPerDay}, nil
	}
	from, err := parseClock(fromCell)
	if err != nil {
		return hours{}, err
	}
	until, err := parseClock(untilCell)
	if err != nil {
		return hours{}, err
	}
	if until == 0 {
		until = minutesPerDay
	}
	if from == until {
		return hours{}, remedy.With(fmt.Errorf("it begins and ends at %s", formatClock(from)),
			"for a whole day, write 00:00 and 24:00")
	}
	return hours{from: from, until: until}, nil
}

// parseClock returns the minutes since midnight. 24:00 gives 0, because spreadsheets may save it as 00:00 anyway.
func parseClock(cell string) (int, error) {
	stamp, ok := walltime.Parse(cell)
	if !ok || !stamp.HasClock || stamp.HasDate() || stamp.Zone != nil || stamp.Clock%time.Minute != 0 {
		return 0, remedy.With(fmt.Errorf("%.40q is not a local time in whole minutes", cell),
			"write a time such as 07:00, 6:30 PM or 24:00")
	}
	return int(stamp.Clock/time.Minute) % minutesPerDay, nil
}

const holidayRemedy = `list each holiday on a separate line, such as "holiday,2026-12-25"`

// parseHolidays returns the distinct dates of entries in ascending order.
func parseHolidays(entries []entry) ([]time.Time, error) {
	if len(entries) > maxHolidays {
		return nil, remedy.With(fmt.Errorf("there are more than %d holidays", maxHolidays), "leave out past years")
	}
	var stamps []walltime.Stamp
	for _, e := range entries {
		stamp, err := parseHoliday(e)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", e.line, err)
		}
		stamps = append(stamps, stamp)
	}
	order, err := walltime.OrderOf(stamps, "", walltime.Unknown)
	if orderErr, ok := errors.AsType[*walltime.OrderError](err); ok {
		i := slices.IndexFunc(stamps, func(s walltime.Stamp) bool { return s.Text == orderErr.Example })
		return nil, remedy.With(fmt.Errorf("line %d: the date %q is ambiguous",
			entries[i].line, orderErr.Example), "write the year first, as in 2026-12-25")
	}
	if err != nil {
		return nil, err
	}
	var dates []time.Time
	for i, stamp := range stamps {
		date, ok := stamp.Wall(order)
		if !ok {
			return nil, remedy.With(fmt.Errorf("line %d: the date %q does not exist, or is in a different order",
				entries[i].line, stamp.Text), "write the year first, as in 2026-12-25")
		}
		dates = append(dates, date)
	}
	slices.SortFunc(dates, time.Time.Compare)
	return slices.CompactFunc(dates, time.Time.Equal), nil
}

func parseHoliday(e entry) (walltime.Stamp, error) {
	stamp, ok := walltime.Parse(e.days)
	switch {
	case !isHolidayWord(e.name):
		return stamp, remedy.With(fmt.Errorf("%.40q is not a day or a range of days", e.days),
			daysRemedy+", and "+holidayRemedy)
	case !ok || !stamp.HasDate() || stamp.Clock != 0 || stamp.Zone != nil:
		return stamp, remedy.With(fmt.Errorf("%.40q is not a date", e.days), holidayRemedy)
	}
	if h, err := parseHours(e.from, e.until); err != nil || h != (hours{until: minutesPerDay}) {
		return stamp, remedy.With(errors.New("a holiday lasts the whole day"), "leave its times empty")
	}
	return stamp, nil
}
