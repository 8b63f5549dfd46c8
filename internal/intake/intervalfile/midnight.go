package intervalfile

import (
	"cmp"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/walltime"
)

const (
	closes = "closes" // a value of Options.Midnight
	day    = 24 * time.Hour
)

func isMidnight(s walltime.Stamp) bool { return s.HasClock && s.Clock == 0 }

// A sequence describes the order of the rows under one reading of 00:00.
type sequence struct {
	disorder int           // steps against the prevailing direction
	joins    int           // steps of at most one interval to or from 00:00
	span     time.Duration // from the earliest time to the latest
	uneven   bool          // the steps of at most one interval differ
}

// sequenceOf returns the order of the rows if shift is added to each 00:00.
func (r *reader) sequenceOf(stamps []walltime.Stamp, order walltime.Order, shift time.Duration) (found sequence) {
	var rises, falls int
	var shortStep time.Duration
	var previous, earliest, latest time.Time
	for i, s := range stamps {
		wall, _ := s.Wall(order) // place reports a wrong date
		if isMidnight(s) {
			wall = wall.Add(shift)
		}
		if i == 0 || wall.Before(earliest) {
			earliest = wall
		}
		if i == 0 || wall.After(latest) {
			latest = wall
		}
		step := wall.Sub(previous)
		previous = wall
		if i == 0 || step == 0 {
			continue
		}
		if step > 0 {
			rises++
		} else {
			falls++
		}
		if step.Abs() > r.length() {
			continue
		}
		shortStep = cmp.Or(shortStep, step.Abs())
		found.uneven = found.uneven || step.Abs() != shortStep
		if isMidnight(s) || isMidnight(stamps[i-1]) {
			found.joins++
		}
	}
	found.disorder = min(rises, falls)
	found.span = latest.Sub(earliest)
	return found
}

// midnightCloses reports whether 00:00 stands for 24:00 in a table with one time in each row.
func (r *reader) midnightCloses(stamps []walltime.Stamp, order walltime.Order) (bool, error) {
	closesDay := func(s walltime.Stamp) bool { return s.Clock == day }
	if i := slices.IndexFunc(stamps, closesDay); i >= 0 && r.Midnight == "" {
		if r.Times == start && r.statedTimes() == "" && r.Clock != countedClock {
			return false, ask("--times is start, but line %d has 24:00, which normally ends an interval: give --times "+
				"end, or add --midnight opens if it starts one", r.body[i].Line)
		}
	}
	first := slices.IndexFunc(stamps, isMidnight)
	if first < 0 || r.Midnight != "" {
		return r.Midnight == closes, nil
	}
	opening := r.sequenceOf(stamps, order, 0)
	closing := r.sequenceOf(stamps, order, day)
	marksStart := r.Times == start || r.statedTimes() == start
	shuffled := min(opening.disorder, closing.disorder) > len(stamps)/5+1
	// A lone 00:00 before a gap fits both readings.
	lone := opening.joins == 0 && !marksStart && r.Energy != readings && hasLaterDate(stamps, stamps[first], order)
	// Sorting moves a 00:00 that closes its date to the top of that date. It then fits at least as well at the bottom,
	// apart from rows that differ in length.
	var slack time.Duration
	if opening.uneven || r.lengthsMayVary() {
		slack = r.length() - time.Minute
	}
	fitsAtBottom := closing.span > 0 && closing.span <= opening.span+slack
	times := cmp.Or(r.Times, r.statedTimes())
	mayMarkEnd := (times == end || times == "") && r.Energy != readings
	mayBeSorted := mayMarkEnd && stamps[first].Zone == nil && fitsAtBottom
	switch {
	case mayBeSorted && times == "":
		return false, ask("it does not say whether %s marks the start or the end of each interval: give --times start "+
			"or --times end, or --energy readings for a register's readings", r.name(r.timeColumns[0]))
	case opening.disorder < closing.disorder, opening.disorder == closing.disorder && closing.joins == 0 && !lone:
		if !mayBeSorted {
			return false, nil
		}
	case shuffled && stamps[first].Zone != nil, marksStart && (shuffled || closing.joins < 2 || opening.joins > 0):
		return false, nil
	case !marksStart && !shuffled && closing.disorder < opening.disorder && closing.joins > opening.joins:
		if opening.joins <= closing.disorder { // each block of rows may begin next to the previous block's 00:00
			return true, nil
		}
	}
	return false, ask("the order of the rows does not show whether 00:00, as in line %d, opens or closes its date: "+
		"give --midnight opens or --midnight closes", r.body[first].Line)
}

func hasLaterDate(stamps []walltime.Stamp, midnight walltime.Stamp, order walltime.Order) bool {
	date, _ := midnight.Wall(order)
	return slices.ContainsFunc(stamps, func(s walltime.Stamp) bool {
		wall, _ := s.Wall(order)
		return wall.Sub(date) >= day
	})
}
