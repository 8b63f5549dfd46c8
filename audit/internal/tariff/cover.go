package tariff

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// fillDays sets s.days from the rules, and checks that they cover every minute exactly once.
func (s *Schedule) fillDays() error {
	kinds := dayKinds
	if !s.usesHolidays() {
		kinds = daysPerWeek
		for i := range s.rules {
			s.rules[i].days[holiday] = false
		}
	}
	for day := range kinds {
		s.days[day] = s.slotsOf(day)
		if err := checkCover(shortDayNames[day], s.days[day]); err != nil {
			return err
		}
	}
	for _, r := range s.rules {
		if err := s.checkNextMorning(r); err != nil {
			return err
		}
	}
	return nil
}

// usesHolidays reports whether the file lists a holiday, or names holidays other than as a part of all days.
func (s *Schedule) usesHolidays() bool {
	namesHolidays := func(r rule) bool { return r.days[holiday] && r.days != allDays }
	return len(s.holidays) > 0 || slices.ContainsFunc(s.rules, namesHolidays)
}

// slotsOf returns the slots of a kind of day, ordered by their start.
func (s *Schedule) slotsOf(day dayKind) []slot {
	var slots []slot
	for i, r := range s.rules {
		if !r.days[day] {
			continue
		}
		for _, part := range r.splitAtMidnight() {
			slots = append(slots, slot{hours: part, rule: &s.rules[i]})
		}
	}
	slices.SortStableFunc(slots, func(x, y slot) int { return cmp.Compare(x.from, y.from) })
	return slots
}

// checkCover returns an error for the first hole or overlap in the slots of a day.
func checkCover(day string, slots []slot) error {
	if len(slots) == 0 {
		return remedy.With(fmt.Errorf("no line has %q among its days", day), "add it to a line, or add a line for it")
	}
	previous := slots[0]
	if previous.from > 0 {
		return holeError(day, 0, previous.from, fmt.Sprintf("before line %d", previous.rule.line))
	}
	for _, next := range slots[1:] {
		lines := fmt.Sprintf("lines %d and %d", previous.rule.line, next.rule.line)
		if next.from > previous.until {
			return holeError(day, previous.until, next.from, "between "+lines)
		}
		if next.from < previous.until {
			err := fmt.Errorf("%s both cover %s from %s until %s",
				lines, day, formatClock(next.from), formatClock(min(previous.until, next.until)))
			return remedy.With(err, "change the days or times of one of them, because no line overrides another")
		}
		previous = next
	}
	if previous.until < minutesPerDay {
		return holeError(day, previous.until, minutesPerDay, fmt.Sprintf("after line %d", previous.rule.line))
	}
	return nil
}

func holeError(day string, from, until int, where string) error {
	err := fmt.Errorf("no period covers %s from %s until %s, %s", day, formatClock(from), formatClock(until), where)
	if until-from == 1 {
		return remedy.With(err, `"until" is exclusive: end each period at the time at which the next begins`)
	}
	return remedy.With(err, "extend a line, or add one for that time")
}

// checkNextMorning refuses a rule across midnight whose meaning is in doubt. "fri, 22:00, 06:00" covers the morning of
// Friday, but its author may mean that of Saturday. The two mornings must therefore belong to the same period.
func (s *Schedule) checkNextMorning(r rule) error {
	for day := range dayKind(daysPerWeek) {
		if !r.crossesMidnight() || !r.days[day] {
			continue
		}
		for _, morning := range s.days[day.next()] {
			if morning.from < r.until && morning.rule.period != r.period {
				err := fmt.Errorf("line %d crosses midnight on %s, but line %d gives %s at %s to another period",
					r.line, shortDayNames[day], morning.rule.line, shortDayNames[day.next()],
					formatClock(morning.from))
				return remedy.With(err, "write one line until 24:00 and another from 00:00, each with its days")
			}
		}
	}
	return nil
}
