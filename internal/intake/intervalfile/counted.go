package intervalfile

import (
	"regexp"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/walltime"
)

// The values of Options.Clock.
const (
	localClock   = "local"
	countedClock = "counted"
)

// chanceRows is the largest number of rows that a table may lack by chance exactly where the clocks skip an hour.
const chanceRows = 2

var saysAMOrPM = regexp.MustCompile(`(?i)\d\pZ*[ap]\.? ?m\b`)

// A localDay is a date in a zone.
type localDay struct{ start, end time.Time }

func localDayOf(date time.Time, zone *time.Location) localDay {
	return localDay{walltime.StartOfDay(date, zone), walltime.StartOfDay(date.Add(day), zone)}
}

func (d localDay) length() time.Duration { return d.end.Sub(d.start) }

// A countedTime is the other reading of a time of day, as the time that has elapsed since its day began. It can differ
// only on a day on which the clocks change.
type countedTime struct {
	date    string
	day     localDay
	instant time.Time
}

// noteCountedTime records the other reading of a row's first stamp if the clocks change on its day.
func (r *reader) noteCountedTime(t *row, s walltime.Stamp, wall time.Time, zone *time.Location) {
	if s.Zone != nil {
		r.followsClocks = true // only a time of day has an offset
		return
	}
	date := wall.Add(-s.Clock)
	d := localDayOf(date, zone)
	if d.length() == day {
		return
	}
	t.counted = &countedTime{date: date.Format(time.DateOnly), day: d, instant: d.start.Add(s.Clock)}
	if saysAMOrPM.MatchString(s.Text) {
		r.followsClocks = true
	}
}

// isShifted reports whether a row's time is another instant if it is counted.
func (t row) isShifted() bool {
	return t.counted != nil && !t.counted.instant.Equal(t.instants[0])
}

// noteRepeatedTimes records whether the rows of one series have a time twice because the clocks repeat it. Equal rows
// do not show that if other rows are copied too.
func (r *reader) noteRepeatedTimes(rows []row) {
	if r.followsClocks || !slices.ContainsFunc(rows, func(t row) bool { return len(t.instants) == 2 }) {
		return
	}
	var repeats, differs, copies bool
	seen := make(map[int64]int) // indices of rows
	for i, t := range rows {
		at := t.instants[0].Unix()
		earlier, twice := seen[at]
		seen[at] = i
		switch {
		case twice && len(t.instants) == 2:
			repeats = true
			differs = differs || !slices.Equal(rows[earlier].Cells, t.Cells)
		case twice:
			copies = true
		}
	}
	if differs || repeats && !copies {
		r.followsClocks = true
	}
}

// checkCountedHours fails if a chosen value depends on whether the times are counted, and the table does not show that
// they are times of day.
func (r *reader) checkCountedHours() error {
	if r.followsClocks || r.Clock != "" {
		return nil
	}
	i := slices.IndexFunc(r.body, func(t row) bool {
		return t.isShifted() && slices.ContainsFunc(r.sources, func(s source) bool {
			return s.selects(t) && (!isEmpty(t.cell(s.column)) || r.isZeroCell(t, s.column))
		})
	})
	if i < 0 || r.exceedsCountedDay() || r.jumpsWithClocks() {
		return nil
	}

	counted := "--clock counted"
	if r.Times == end && !slices.ContainsFunc(r.body, r.body[i].counted.day.isFollowedBy) {
		counted = "--times numbered"
	}
	return ask("the clocks change on %s, and the table lacks the rows that would show how to read line %d: give %s if "+
		"its times count the hours since midnight, or --clock local if they are times of day as the clocks showed "+
		"them; if it keeps one offset all year, correct --zone", r.body[i].counted.date, r.body[i].Line, counted)
}

// exceedsCountedDay reports whether a short day has a time that its hours, if counted, would not reach.
func (r *reader) exceedsCountedDay() bool {
	return slices.ContainsFunc(r.body, func(t row) bool {
		if !t.isShifted() || t.counted.day.length() > day || t.counted.instant.Before(t.counted.day.end) {
			return false
		}
		return r.Times == start || t.counted.instant.After(t.counted.day.end) ||
			slices.ContainsFunc(r.body, t.counted.day.isFollowedBy)
	})
}

// isFollowedBy reports whether a row's time is the 00:00 that opens the next date.
func (d localDay) isFollowedBy(t row) bool { return t.counted == nil && t.instants[0].Equal(d.end) }

// jumpsWithClocks reports whether the rows continue without a gap where the clocks go forward. If they were counted,
// exactly the skipped hour would be missing. Counted hours mostly mark the end, so those need more evidence.
func (r *reader) jumpsWithClocks() bool {
	if r.Times == end && chanceRows*r.length() >= time.Hour {
		return false
	}
	unshifted := make(map[int64]bool)
	for _, t := range r.body {
		if !t.isShifted() {
			unshifted[t.instants[0].Unix()] = true
		}
	}
	return slices.ContainsFunc(r.body, func(t row) bool {
		at := t.instants[0]
		continues := unshifted[at.Unix()] || unshifted[at.Add(-r.length()).Unix()]
		return continues && t.isShifted() && t.counted.day.length() < day
	})
}
