package intervalfile

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/walltime"
)

const hoursOfLongestDay = 25

var intervalNumber = regexp.MustCompile(`^[Hh]?(\d{1,4})(?:[.,]0+)?$`)

// chooseNumberColumn finds the column that numbers each day's intervals, unless the rows have times of day.
func (r *reader) chooseNumberColumn() error {
	last := r.timeColumns[len(r.timeColumns)-1]
	if slices.ContainsFunc(stampsIn(r.body[0].cell(last)), hasClock) {
		return nil
	}
	if len(r.timeColumns) == 1 {
		named := slices.IndexFunc(r.columns, func(col column) bool {
			return (hourHeading.MatchString(col.words) || periodHeading.MatchString(col.words)) &&
				slices.ContainsFunc(col.texts, intervalNumber.MatchString)
		})
		if named < 0 {
			named = last + 1
		}
		r.timeColumns = append(r.timeColumns, named)
	}
	if len(r.timeColumns) != 2 || r.timeColumns[1] >= len(r.headings) {
		return ask("give the columns of the date and of the interval's number, as in --time-column 1,2")
	}
	r.numberColumn = r.timeColumns[1]
	return nil
}

// numberStamp returns a row's number as the time that has elapsed in its day at the end of the interval.
func (r *reader) numberStamp(t row) (walltime.Stamp, error) {
	m := intervalNumber.FindStringSubmatch(t.cell(r.numberColumn))
	if m == nil {
		return walltime.Stamp{}, ask("%.40q in line %d is not the number of an interval: give the columns of the date "+
			"and of the number, as in --time-column 1,2", t.cell(r.numberColumn), t.Line)
	}
	elapsed := time.Duration(digitsValue(m[1])) * r.length()
	return walltime.Stamp{Text: t.cell(r.timeColumns[0]), HasClock: true, Clock: elapsed}, nil
}

// checkNumberedLength fails if the table numbers intervals that are not known to be the meter's.
func (r *reader) checkNumberedLength(stamps []walltime.Stamp) error {
	latest := slices.MaxFunc(stamps, func(a, b walltime.Stamp) int { return cmp.Compare(a.Clock, b.Clock) })
	highest := int64(latest.Clock / r.length())
	numbersHours := highest <= hoursOfLongestDay && hourHeading.MatchString(r.columns[r.numberColumn].words)
	if r.NumberedMinutes != 0 {
		return nil
	}
	if numbersHours && r.Minutes != 60 {
		return ask("%v; if the rows cover %d min each, give --numbered-minutes %[2]d",
			r.otherLength(r.name(r.numberColumn)+" numbers hours", 60), r.Minutes)
	}
	if latest.Clock > hoursOfLongestDay*time.Hour/2 || numbersHours || r.statesLength() {
		return nil
	}
	return ask("no day has more than %d intervals, so the numbers may count longer ones than the meter's: give "+
		"--numbered-minutes %d if each row covers %[2]d min, or else --numbered-minutes with their length", highest,
		r.Minutes)
}

// statesLength reports whether a title or a cell states the length of the rows, which lengthOf then compares.
func (r *reader) statesLength() bool {
	for c := range r.columns {
		if minutes := r.meaningAt(r.body[0], c).minutes; minutes != 0 && minutes < minutesOfShortestDay {
			return true
		}
	}
	return r.lengthNote != nil
}

// placeCounted sets the instant of a row whose time is the time that has elapsed since the start of its local day.
func (r *reader) placeCounted(t *row, date time.Time, elapsed time.Duration, zone *time.Location) error {
	d := localDayOf(date, zone)
	if elapsed == 0 && r.numbered {
		return ask("line %d has the number 0, but --times numbered counts from 1: write times of day, and give "+
			"--times start or --times end", t.Line)
	}
	rowEnd := elapsed
	if !r.numbered && cmp.Or(r.Times, r.statedTimes()) == start {
		rowEnd = elapsed.Truncate(r.length()) + r.length()
	}
	if rowEnd > d.length() {
		return ask("line %d ends %g hours after midnight, but %s has %g hours in %s: check --zone, --times and the "+
			"meter's interval_length", t.Line, rowEnd.Hours(), date.Format(time.DateOnly), d.length().Hours(), zone)
	}
	t.instants = []time.Time{d.start.Add(elapsed).UTC()}
	return nil
}
