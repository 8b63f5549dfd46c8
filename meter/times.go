package meter

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/platform/tabular"
)

// maxTimes is the maximum number of time columns, such as row number, date and time.
const maxTimes = 4

// evenRows is the number of evenly spaced rows needed to recognise an unnamed time column.
const evenRows = 8

// timeNames matches the usual names of a time column, with or without a unit.
var timeNames = regexp.MustCompile(`(?i)^(t|time|date|date *(and|/|&)? *time|time ?stamp|` +
	`zeit|datum|uhrzeit|zeitstempel|tempo|hora|tiempo|fecha|temps|heure)` +
	`[ _]*(s|sec|seconds|ms|µs|us|ns)?\s*([\[(/].*)?$`)

// temperature matches a "T" whose unit shows that it is not a time.
var temperature = regexp.MustCompile(`(?i)^t[ _]*[\[(/]\s*([°º]|deg|[mc]?[KCF]\b)`)

// indexNames match names that suggest times or row numbers. They count only for a column with even steps.
var indexNames = regexp.MustCompile(`(?i)time|zeit|elapsed|unnamed|^(col(umn)?|v|var|field)?[ _]*\d*$|(^|\PL)` +
	`(t|x|i|n|no|nr|num|number|id|idx|index|row|line|scan|seq|samples?|ticks?|amostra|tempo|` +
	`s|secs?|seconds|ms|[uµμ]s|ns)($|\PL)`)

// ErrTimeColumn is wrapped by the errors about a column that was treated as a time column, or that might be one.
// ImportOptions.TimeColumns overrides the guess.
var ErrTimeColumn = errors.New("the column of times was guessed")

// guessError is an error that wraps ErrTimeColumn without adding to its text.
type guessError struct{ error }

func (e guessError) Unwrap() []error { return []error{e.error, ErrTimeColumn} }

// timeColumns reports for each column whether it has times or row numbers.
func timeColumns(table *tabular.Numbers, options ImportOptions) ([]bool, error) {
	if options.TimeColumns == nil {
		return guessTimeColumns(table, options)
	}
	times := make([]bool, len(table.Columns))
	for _, number := range options.TimeColumns {
		at := slices.IndexFunc(table.Columns, func(c tabular.Column) bool { return c.Number == number })
		if at < 0 {
			return nil, &LineError{Line: table.Lines[0], Reason: fmt.Sprintf("there is no column %d for the times", number)}
		}
		times[at] = true
	}
	for i, c := range table.Columns {
		if c.Clock && !times[i] {
			return nil, &LineError{Line: table.Lines[0], Column: c.Number,
				Reason: "dates and times of day cannot be a channel: add the column to those with times"}
		}
	}
	return times, nil
}

// guessTimeColumns finds times by their form, their name or their even steps. It refuses a column with even steps
// that could also be a channel.
func guessTimeColumns(table *tabular.Numbers, options ImportOptions) ([]bool, error) {
	times, even := make([]bool, len(table.Columns)), make([]bool, len(table.Columns))
	if isOnlyTimes(table) {
		return []bool{true}, nil
	}
	others, uneven := 0, false
	for i, c := range table.Columns {
		if times[i] = named(c); !times[i] {
			even[i] = evenly(c)
			others, uneven = others+1, uneven || !even[i]
		}
	}
	if !uneven || others == len(options.Scales) { // even steps prove nothing, or each column has a scale
		return times, nil
	}
	for i, c := range table.Columns {
		if !even[i] {
			continue
		}
		leading := !slices.Contains(times[:i], false) // true if no channel precedes this column
		labelled := slices.ContainsFunc(c.Names, func(name string) bool { return name != "" })
		index := slices.ContainsFunc(c.Names, func(name string) bool { return name != "" && indexNames.MatchString(name) })
		switch {
		case options.NoRamps, leading && (index || !labelled), len(options.Scales) > 0 && index:
			times[i] = true
		case leading || stepOf(c, steps(c), options.RateHz) > 0:
			return nil, guessError{&LineError{Line: table.Lines[0], Column: c.Number,
				Reason: "the column changes by even steps, so it can be times or a channel"}}
		}
	}
	return times, nil
}

// isOnlyTimes reports whether a table has a single column, which rises from row to row below a heading such as "time".
// The heading of a single column cannot be told from a title, so it is not among the column's names.
func isOnlyTimes(table *tabular.Numbers) bool {
	if len(table.Columns) != 1 || slices.ContainsFunc(steps(table.Columns[0]), func(d float64) bool { return d <= 0 }) {
		return false
	}
	const headingRows = 2 // a name and a unit
	var above tabular.Column
	for _, r := range slices.Backward(table.Notes) {
		if r.Line < table.Lines[0] && len(above.Names) < headingRows {
			above.Names = append(above.Names, strings.TrimSpace(strings.Join(r.Cells, " ")))
		}
	}
	return named(above)
}

// withoutTimes checks that no row is missing, and returns the table's columns without the time columns. The boolean
// result reports whether a time column is fine enough to reveal a missing row.
func withoutTimes(table *tabular.Numbers, options ImportOptions) (
	channels []tabular.Column, remarks []string, whole bool, err error,
) {
	times, err := timeColumns(table, options)
	if err != nil {
		return nil, nil, false, err
	}
	rateHz := options.RateHz
	for i, c := range table.Columns {
		if !times[i] {
			channels = append(channels, c)
			continue
		}
		if err := cmp.Or(checkTimeUnit(table, c, rateHz), checkTimes(c, table.Lines, rateHz)); err != nil {
			if options.TimeColumns == nil && !c.Clock {
				err = guessError{err}
			}
			return nil, nil, false, err
		}
		whole = whole || !coarse(c, rateHz)
		remarks = append(remarks, fmt.Sprintf("column %d has the times of the rows: it was checked and is left out",
			c.Number))
	}
	if len(remarks) > 0 && !whole {
		remarks = append(remarks, "several consecutive rows have the same time, so a missing row cannot be detected: "+
			"increase the logger's time resolution")
	}
	return channels, remarks, whole, nil
}

// coarse reports whether consecutive rows may have the same time.
func coarse(c tabular.Column, rateHz float64) bool {
	d := steps(c)
	return len(d) > 0 && grain(c, c.Values[len(d)]) > 1.5*stepOf(c, d, rateHz)
}

func named(c tabular.Column) bool {
	above := slices.Clone(c.Names)
	slices.Reverse(above) // a unit may be in the row below its name
	isTemperature := temperature.MatchString(strings.Join(above, "/")) ||
		slices.ContainsFunc(c.Names, temperature.MatchString)
	hasTimeName := slices.ContainsFunc(c.Names, timeNames.MatchString) && !isTemperature
	return c.Clock || c.TimeUnit != "" || hasTimeName
}

// steps returns the differences between adjacent rows. Times of day wrap at midnight.
func steps(c tabular.Column) []float64 {
	d := make([]float64, len(c.Values)-1)
	for i := range d {
		d[i] = c.Values[i+1] - c.Values[i]
		if c.Clock && d[i] < -43_200 {
			d[i] += 86_400
		}
	}
	return d
}

func median(d []float64) float64 {
	sorted := slices.Sorted(slices.Values(d))
	return sorted[len(sorted)/2]
}

// usual returns the median step, or the mean if the times are so coarse that most rows repeat the previous one.
func usual(d []float64) float64 {
	if m := median(d); m != 0 {
		return m
	}
	return mean(d)
}

func mean(d []float64) float64 {
	sum := 0.0
	for _, x := range d {
		sum += x
	}
	return sum / float64(len(d))
}

// grain returns the resolution of a written value: the unit of its last digit.
func grain(c tabular.Column, v float64) float64 {
	switch {
	case c.Clock && c.Fraction == -2:
		return 60
	case c.Clock && c.Fraction < -2:
		return 86_400
	}
	g := math.Pow10(-c.Fraction)
	if v != 0 && !c.Clock {
		g = max(g, math.Pow10(int(math.Floor(math.Log10(math.Abs(v))))+1-c.Digits))
	}
	return g
}

// tolerance returns how far a written step may differ from the true one. Rounding changes steps that are not
// multiples of the last digit's unit.
func tolerance(step, grain, v float64) float64 {
	t := step/100 + math.Abs(v)*0x1p-50
	if multiple := step / grain; multiple < 0.99 || math.Abs(multiple-math.Round(multiple)) > 0.01 {
		t += grain
	}
	return t
}

// evenly reports whether a column changes by even steps, which identifies unnamed times and row numbers. No signal
// changes by the same step over many rows.
func evenly(c tabular.Column) bool {
	if len(c.Values) < evenRows {
		return false
	}
	d := steps(c)
	step, same := median(d), 0
	for _, x := range d {
		if math.Abs(x-step) <= math.Abs(step)/100 {
			same++
		}
	}
	if step != 0 && 2*same > len(d) {
		return true
	}
	step = mean(d) // where rounding makes the steps uneven
	g := grain(c, c.Values[len(d)])
	for i, v := range c.Values {
		if math.Abs(v-c.Values[0]-float64(i)*step) > 1.5*g {
			return false
		}
	}
	return math.Abs(step)*float64(len(d)) >= evenRows*g
}

// units lists the units in which times are written, each with the number of units in a second.
var units = []struct {
	name      string
	perSecond float64
}{{"s", 1}, {"ms", 1e3}, {"µs", 1e6}, {"ns", 1e9}, {"min", 1. / 60}, {"h", 1. / 3600}, {"days", 1. / 86_400}}

// stepOf returns the step that the rate implies for a column, in the matching unit, or 0 if no unit matches.
func stepOf(c tabular.Column, d []float64, rateHz float64) float64 {
	if rateHz == 0 {
		return usual(d)
	}
	possible := []float64{1 / rateHz}
	if !c.Clock {
		possible = nil
		for _, u := range units {
			possible = append(possible, u.perSecond/rateHz)
		}
		possible = append(possible, 1) // rows are numbered
	}
	typical, rounding := median(d), 0.0
	for range 2 {
		for _, step := range possible {
			if math.Abs(typical-step) <= step/100+rounding {
				return step
			}
		}
		typical, rounding = mean(d), grain(c, c.Values[len(d)])/float64(len(d))
	}
	return 0
}

// checkTimes checks that the rows are evenly spaced and match the rate.
func checkTimes(c tabular.Column, lines []int, rateHz float64) error {
	d := steps(c)
	if len(d) == 0 {
		return nil
	}
	step := stepOf(c, d, rateHz)
	if step <= 0 && !(c.Clock && grain(c, 0) >= 1) {
		return &LineError{Line: lines[1], Column: c.Number,
			Reason: fmt.Sprintf("the times are %s apart: %s", short(usual(d)), expected(rateHz))}
	}
	for i, x := range d {
		if v := c.Values[i+1]; math.Abs(x-step) > tolerance(step, grain(c, v), v) {
			return &LineError{Line: lines[i+1], Column: c.Number,
				Reason: fmt.Sprintf("the time is %s after the previous row, but the other rows are %s apart: "+
					"a lost or moved sample changes the result, so export the recording again", short(x), short(step))}
		}
	}
	if g := grain(c, c.Values[len(d)]); rateHz > 0 && math.Abs(mean(d)-step) > step/1000+2*g/float64(len(d)) {
		n := float64(len(d))
		return &LineError{Line: lines[len(d)], Column: c.Number,
			Reason: fmt.Sprintf("the time from the first row to this one is %s, but should be %s at the given rate: "+
				"samples are missing, or the rate is wrong", short(mean(d)*n), short(step*n))}
	}
	return nil
}

func short(x float64) string { return fmt.Sprintf("%.6g", x) }

// expected describes the steps that a rate implies.
func expected(rateHz float64) string {
	if rateHz == 0 {
		return "they should rise from row to row"
	}
	var all []string
	for _, u := range units[:3] {
		all = append(all, short(u.perSecond/rateHz)+" "+u.name)
	}
	return fmt.Sprintf("at %s rows per second it would be %s; give the rate of the recording", short(rateHz),
		strings.Join(all, ", "))
}
