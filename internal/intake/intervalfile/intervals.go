package intervalfile

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/text/warn"
)

// timesOf returns the times at which any series has a value, in minutes since 1970 and in ascending order.
func timesOf(all []*series) (times []int64) {
	for _, s := range all {
		times = slices.Grow(times, len(s.values))
		for _, v := range s.values {
			times = append(times, v.time())
		}
		slices.Sort(times)
		times = slices.Compact(times)
	}
	return times
}

func leastStep(times []int64) int64 {
	least := int64(math.MaxInt64)
	for i := 1; i < len(times); i++ {
		least = min(least, times[i]-times[i-1])
	}
	return least
}

// checkSteps checks that the times are those of the meter's intervals, or of equal parts of them. It leaves a table
// that states shorter lengths to addShortRows.
func (r *reader) checkSteps(times []int64) error {
	if r.firstShort != nil {
		return nil
	}
	least := r.Minutes
	if len(times) > 1 && !r.hasEnd {
		least = leastStep(times)
	}
	if r.Minutes%least != 0 || least < r.Minutes && r.HasRegisters {
		return r.otherLength(fmt.Sprintf("the closest rows are %d min apart", least), least)
	}
	for i, t := range times {
		if t%least != 0 {
			return fmt.Errorf("it has a row for %s, but the meter's intervals start at multiples of %d minutes, UTC: "+
				"check the times and their zone", timeOf(t), r.Minutes)
		}
		if i < 3 || r.hasEnd || r.Energy == readings {
			continue
		}
		if step := t - times[i-1]; step > r.Minutes && times[i-2] == t-2*step && times[i-3] == t-3*step {
			return r.otherLength(fmt.Sprintf(`from %s on, the rows are %d min apart (if these are gaps, add a column `+
				`"end")`, timeOf(times[i-3]), step), step)
		}
	}
	return nil
}

// lengthen reduces rows that are shorter than the meter's intervals to those intervals.
func (r *reader) lengthen(all []*series, times []int64, needed [2]int) error {
	step := leastStep(times)
	switch {
	case r.firstShort == nil && step >= r.Minutes:
	case r.firstShort != nil || statesLengths(all):
		return r.addShortRows(all, needed)
	default:
		r.coarsen(all, times, step)
	}
	return nil
}

// coarsen reduces rows that are step minutes apart to the meter's intervals. An interval that lacks one of its parts
// becomes a gap. Data loggers keep their older data in longer steps, so consecutive whole intervals may come before or
// after the short rows.
func (r *reader) coarsen(all []*series, times []int64, step int64) {
	from, until := int64(math.MaxInt64), int64(0) // the period of the short rows
	for i, t := range times[1:] {
		if t-times[i] < r.Minutes || t%r.Minutes != 0 {
			from, until = min(from, times[i]), t
		}
	}
	r.remark("from %s until %s, rows that are %d min apart are combined into intervals of %d min", timeOf(from),
		timeOf(until), step, r.Minutes)
	if r.Times == end {
		step = -step
	}
	for _, s := range all {
		long := func(t int64) bool { _, ok := s.values.at(t); return ok && (t < from || t > until) }
		var whole valueList
		for _, v := range s.values {
			t := v.time()
			ok := t%r.Minutes == 0
			if r.Energy != readings && (!long(t) || !long(t-r.Minutes) && !long(t+r.Minutes)) {
				for part := t + step; ok && part%r.Minutes != 0; part += step {
					var w value
					w, ok = s.values.at(part)
					v.add(w)
				}
			}
			if ok {
				whole = append(whole, v)
			}
		}
		s.values = whole
	}
}

// otherLength returns the error for intervals whose length is not the meter's.
func (r *reader) otherLength(finding string, minutes int64) error {
	remedy := "export intervals of that length"
	if minutes >= 1 && minutes <= 60 {
		remedy += fmt.Sprintf(`, or register a meter with --parameter "interval_length=%d min"`, minutes)
	}
	return fmt.Errorf("%s, but the meter's interval_length is %d min: %s", finding, r.Minutes, remedy)
}

func timeOf(minute int64) string { return notation.Time(time.Unix(60*minute, 0)) }

// settle decides whether the numbers are amounts or readings, and which end of an interval the times mark.
func (r *reader) settle(all []*series) error {
	stated := r.statedTimes()
	for _, s := range all {
		if r.Energy == "" && !r.HasRegisters && (!slices.Contains(s.units, counts) || stated != start) &&
			s.looksLikeReadings() {
			return ask("the numbers in %s seldom fall: give --energy readings if they are a register's readings, "+
				"or --energy amounts if each is the energy of one interval", r.name(s.column))
		}
	}
	switch {
	case r.Net && (r.Energy == readings || r.HasRegisters), r.Energy == power && r.HasRegisters:
		return ask("registers have neither power nor net values: leave out --net, or correct --energy")
	case r.Energy == readings && (r.Times != "" && !r.numbered || r.HasRegisters):
		return ask("--energy readings takes each number as the reading at its row's time: leave out --times and the " +
			"register columns")
	case r.Energy == readings && r.hasEnd:
		return ask("the rows have two times: choose the time of the reading with --time-column")
	case r.Energy == readings:
		r.HasRegisters = true
	case r.numbered:
		r.Times = end
	case r.Times == "" && stated == "":
		return ask("it does not say whether %s marks the start or the end of each interval: give --times start or "+
			"--times end", r.name(r.timeColumns[0]))
	case r.Times == "":
		r.Times = stated
	case stated != "" && stated != r.Times && endNamedIn(r.timeHeadings()) == "" && !r.hasEnd:
		return ask("--times is %s, but line %d says that the times mark the %s: leave out --times, or give %s",
			r.Times, r.timesNote.Line, stated, r.ignoreLine(r.timesNote.Line))
	case stated != "" && stated != r.Times:
		return ask("--times is %s, but %s marks the %s: leave out --times", r.Times, r.name(r.timeColumns[0]), stated)
	}
	return nil
}

// neededValues returns how many series of each direction must have a value for an interval. That is one if they are
// tariffs that take turns, and otherwise all.
func (r *reader) neededValues(all []*series, times []int64) (needed [2]int) {
	for _, s := range all {
		needed[s.direction]++
	}
	for d := range needed {
		if r.Energy != readings && !slices.ContainsFunc(times, func(t int64) bool { return filled(all, d, t) > 1 }) {
			needed[d] = min(needed[d], 1)
		}
	}
	return needed
}

// combine makes a row of each interval that has the needed values.
func (r *reader) combine(all []*series, needed [2]int) error {
	var next interval.Sample // what the previous row implies
	times := timesOf(all)
	r.Rows = slices.Grow(r.Rows, len(times))
	for _, t := range times {
		sum, err := r.addUp(all, t)
		if err != nil {
			return err
		}
		if sum.found != needed {
			continue
		}
		one := interval.Sample{
			StartMinute: uint32(t),
			Registers:   sum.registers,
			Intervals:   []interval.Counts{sum.Counts},
		}
		if r.Times == end && r.Energy != readings {
			one.StartMinute -= uint32(r.Minutes)
		}
		if r.HasRegisters && one.StartMinute == next.StartMinute && one.Registers != next.Registers {
			return faultAt(sum.line, -1, "the registers (import, export) are %d, but the previous row leads to %d: "+
				"give the readings at the start of each interval", one.Registers, next.Registers)
		}
		r.Rows = append(r.Rows, one)
		next = one.Next(r.Minutes)
		if sum.Status > interval.PowerWasCut {
			next = interval.Sample{} // the counts of a flagged row prove nothing
		}
	}
	switch {
	case len(r.Rows) > 0:
		return nil
	case r.Estimates > 0:
		return errors.New("it has no interval without an estimate: export the period again when it has been measured")
	}
	return errors.New("it has no interval with a value in every chosen column: check --import-column and " +
		"--export-column; an interval needs two readings if the numbers are readings")
}

// An intervalSum is the sum of all series in one interval.
type intervalSum struct {
	interval.Counts
	registers [2]uint64
	found     [2]int // series of each direction that have a value
	line      int
}

func (r *reader) addUp(all []*series, minute int64) (sum intervalSum, err error) {
	for _, s := range all {
		v, ok, err := r.energyAt(s, minute)
		if err != nil {
			return sum, err
		}
		if !ok {
			continue
		}
		var energy [2]uint64
		energy[s.direction] = v.counts
		energy[1-s.direction] = v.opposite
		for d, added := range energy {
			total := uint64(sum.Energy[d]) + added
			if max(total, added) > math.MaxUint32 {
				return sum, faultAt(int(v.line), s.column, "%d is not a count that one interval can hold (0 to %d): "+
					"check the unit, --energy and meter_constant", max(total, added), uint32(math.MaxUint32))
			}
			sum.Energy[d] = uint32(total)
		}
		if r.Energy == readings {
			sum.registers[s.direction] += v.register
		} else {
			sum.registers[s.direction] = v.register // all series share the column of registers
		}
		sum.Status |= v.status
		sum.found[s.direction]++
		sum.line = int(v.line)
	}
	return sum, nil
}

// energyAt returns the counts of a series in the interval with the given time, and reports whether they are known.
func (r *reader) energyAt(s *series, minute int64) (v value, ok bool, err error) {
	v, ok = s.values.at(minute)
	if ok && r.Energy == power {
		v, err = r.integrate(v, s.column)
	}
	if !ok || r.Energy != readings {
		return v, ok, err
	}
	later, ok := s.values.at(minute + r.Minutes)
	if ok && later.counts < v.counts {
		return v, false, faultAt(int(later.line), s.column, "the reading is lower than the one in line %d: empty the "+
			"cell if it is wrong, or split the file here if the meter was replaced", v.line)
	}
	v.register = v.counts
	v.counts = later.counts - v.counts
	v.status |= later.status
	return v, ok, nil
}

// setPeriod sets the table's period, and warns of its gaps.
func (r *reader) setPeriod() {
	first := r.earliest / r.Minutes // intervals since 1970
	last := r.latest / r.Minutes
	if r.Energy == readings {
		last--
	} else if r.Times == end {
		first = (r.earliest - 1) / r.Minutes
		last = (r.latest - 1) / r.Minutes
	}
	r.From = time.Unix(60*r.Minutes*first, 0).UTC()
	r.Until = time.Unix(60*r.Minutes*(last+1), 0).UTC()
	expected := last - first + 1
	if missing := expected - int64(len(r.Rows)); missing > 0 {
		r.remark(warn.Gap+"%d of its %d intervals have no row or lack a value; a bill lists the gaps",
			missing, expected)
	}
}

// filled returns how many series of a direction have a value for a time.
func filled(all []*series, direction int, minute int64) (n int) {
	for _, s := range all {
		if v, _ := s.values.at(minute); v.weight > 0 && s.direction == direction {
			n++
		}
	}
	return n
}
