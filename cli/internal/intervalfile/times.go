package intervalfile

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/internal/walltime"
)

// The values of Options.Times.
const start, end = "start", "end"

var (
	period    = regexp.MustCompile(`^(?:(.*:.*) (?:to|-|–) (.*:.*)|(\d\d?:\d\d)[-–](\d\d?:\d\d))$`)
	saysStart = regexp.MustCompile(`\b(?:start|starts|starting|begin|beginning|from) ?(?:date|time)?\b`)
	saysEnd   = regexp.MustCompile(`\b(?:end|ends|ending|until|to) ?(?:date|time)?\b`)
)

// stampsIn returns the time in a cell, or both times of a period such as "00:00-00:15", or nil.
func stampsIn(cell string) (stamps []walltime.Stamp) {
	parts := []string{cell}
	if m := period.FindStringSubmatch(cell); m != nil {
		parts = []string{m[1] + m[3], m[2] + m[4]}
	}
	for _, part := range parts {
		s, ok := walltime.Parse(part)
		if !ok {
			return nil
		}
		stamps = append(stamps, s)
	}
	return stamps
}

// chooseTimeColumns applies --time-column.
func (r *reader) chooseTimeColumns() error {
	r.timeColumns = slices.DeleteFunc(r.timeColumns, func(c int) bool {
		return c >= len(r.headings) || words(r.headings[c]) == "remarks"
	})
	if r.TimeColumns != nil {
		r.timeColumns = nil
		for _, n := range r.TimeColumns {
			r.timeColumns = append(r.timeColumns, n-1)
		}
	}
	if len(r.timeColumns) == 0 || slices.Max(r.timeColumns) >= len(r.headings) {
		return ask("give --time-column with the numbers of the columns of times, from 1 to %d", len(r.headings))
	}
	return nil
}

// timeHeadings returns the headings of the columns of times as one text.
func (r *reader) timeHeadings() (text string) {
	for _, c := range r.timeColumns {
		text += r.headings[c] + " "
	}
	return text
}

// statedTimes returns which end of an interval the times mark according to the table, or "".
func (r *reader) statedTimes() string {
	switch text := words(r.timeHeadings()); {
	case r.hasEnd, saysStart.MatchString(text) && !saysEnd.MatchString(text):
		return start
	case saysEnd.MatchString(text) && !saysStart.MatchString(text):
		return end
	}
	return ""
}

// stampsOf returns a row's start and, if it states one, its end. A time of day belongs to the date before it.
func (r *reader) stampsOf(t row) (stamps []walltime.Stamp, err error) {
	for _, c := range r.timeColumns {
		found := stampsIn(t.cell(c))
		if len(found) == 0 || len(stamps) == 0 && !found[0].HasDate() {
			return nil, faultAt(t.Line, c, "%.40q is not a date and time such as 2026-01-31 00:15: correct or delete "+
				"the row", t.cell(c))
		}
		for _, s := range found {
			if last := len(stamps) - 1; !s.HasDate() {
				s.Date = stamps[last].Date
				if !stamps[last].HasClock {
					stamps = stamps[:last]
				} else if s.Clock < stamps[last].Clock-12*time.Hour { // past midnight
					s.Clock += 24 * time.Hour
				}
			}
			stamps = append(stamps, s)
		}
	}
	if len(stamps) > 2 {
		return nil, ask("line %d has more than two times: choose the start and the end with --time-column, from %s",
			t.Line, r.names(r.timeColumns))
	}
	return stamps, nil
}

// readTimes sets the instants of every row, and reverses a table that is in descending order.
func (r *reader) readTimes() (err error) {
	stamps := make([][]walltime.Stamp, len(r.body))
	for i, t := range r.body {
		if stamps[i], err = r.stampsOf(t); err != nil {
			return err
		}
	}
	all := slices.Concat(stamps...)
	order, unclear := walltime.OrderOf(all, r.timeHeadings(), walltime.Order(r.DateOrder))
	zone, err := walltime.ZoneOf(all, r.timeHeadings(), r.titles, r.Zone)
	if err = cmp.Or(err, unclear); err != nil {
		return ask("%v", err)
	}
	r.hasEnd = !slices.ContainsFunc(stamps, func(list []walltime.Stamp) bool { return len(list) < 2 })
	rising := 0
	for i := range r.body {
		if err := r.place(&r.body[i], stamps[i], order, zone); err != nil {
			return err
		}
		if i > 0 {
			rising += r.body[i].instants[0].Compare(r.body[i-1].instants[0])
		}
	}
	if rising < 0 {
		slices.Reverse(r.body)
	}
	return nil
}

// place sets a row's instants, and checks its end if it states one.
func (r *reader) place(t *row, stamps []walltime.Stamp, order walltime.Order, zone *time.Location) error {
	column := r.timeColumns[0]
	wall, ok := stamps[0].Wall(order)
	zone = cmp.Or(stamps[0].Zone, zone)
	switch {
	case !ok || wall.Year() < 1971 || wall.Year() > 2200:
		return faultAt(t.Line, column, "%.40q is not a date from 1971 to 2200, in the order of the other dates or of "+
			"--date-order", t.cell(column))
	case stamps[0].Clock%time.Minute != 0:
		return faultAt(t.Line, column, "%.40q is not a whole minute: give the nominal time of the interval",
			t.cell(column))
	case zone == nil:
		return ask("%.40q in line %d has no time zone: give --zone, such as --zone Europe/Berlin or --zone UTC",
			t.cell(column), t.Line)
	}
	if t.instants = walltime.Instants(wall, zone); t.instants == nil {
		before := walltime.Instants(wall.Add(-time.Minute), zone)
		if before == nil {
			return r.skippedTime(*t)
		}
		t.instants, t.skipped = []time.Time{before[0].Add(time.Minute)}, true
	}
	if len(stamps) == 1 {
		return nil
	}
	until, _ := stamps[1].Wall(order)
	var lengths []time.Duration
	if stamps[1].Zone == nil { // the end may be written in the offset of the start
		lengths = append(lengths, until.Sub(wall))
	}
	for _, to := range walltime.Instants(until, cmp.Or(stamps[1].Zone, zone)) {
		lengths = append(lengths, to.Sub(t.instants[0]), to.Sub(t.instants[len(t.instants)-1]))
	}
	want := time.Duration(r.Minutes) * time.Minute
	if slices.ContainsFunc(lengths, func(d time.Duration) bool { return d <= want && d >= want-time.Minute && d > 0 }) {
		return nil // some tables end a quarter hour at 00:14 or 00:14:59
	}
	minutes := int64(until.Sub(wall).Round(time.Minute) / time.Minute)
	return r.otherLength(fmt.Sprintf("the times in line %d are %d min apart (--time-column chooses the start and the "+
		"end)", t.Line, minutes), minutes)
}

func (r *reader) skippedTime(t row) error {
	return ask("the time in line %d does not exist, because the clocks go forward then: check --zone; if the table "+
		"keeps standard time all year, give a fixed zone such as Etc/GMT-1, which is UTC+1", t.Line)
}
