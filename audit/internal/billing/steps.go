package billing

import (
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
)

// Every is the length of a bill's steps: a part of an hour, or a day or month of the local calendar.
type Every time.Duration

// The steps of the calendar. Their real lengths vary; these are the usual shortest ones.
const (
	Day   = Every(24 * time.Hour)
	Month = 28 * Day
)

// ParseEvery parses "day", "month", "hour", or a number of minutes that divides an hour, such as "15m".
func ParseEvery(text string) (Every, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "hour":
		return Every(time.Hour), nil
	case "day", "1d":
		return Day, nil
	case "month":
		return Month, nil
	}
	d, err := notation.ParseDuration(text)
	if err != nil || d <= 0 || d%time.Minute != 0 || time.Hour%d != 0 {
		return 0, fmt.Errorf("%.40q is not a step: want day, month, 1h, or minutes that divide an hour, such as 15m", text)
	}
	return Every(d), nil
}

// around returns the step that contains a time.
func (e Every) around(unixNano int64, zone *time.Location) (from, until int64) {
	year, month, day := time.Unix(0, unixNano).In(zone).Date()
	start := func(n int) int64 { // of the nth day or month after that date's
		if e == Month {
			return midnight(year, month+time.Month(n), 1, zone)
		}
		return midnight(year, month, day+n, zone)
	}
	if from, until = start(0), start(1); until <= unixNano { // the clocks went back across midnight
		from, until = until, start(2)
	}
	if e < Day {
		from += (unixNano - from) / int64(e) * int64(e)
		until = min(until, from+int64(e))
	}
	return from, until
}

// midnight returns the first instant of a local date. In some zones the clocks change at midnight, so that 00:00 is
// skipped or occurs twice, and time.Date does not promise which instant it returns.
func midnight(year int, month time.Month, day int, zone *time.Location) int64 {
	date := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	for t := date.Add(-24 * time.Hour).In(zone); ; { // visit each offset in turn
		_, offset := t.Zone()
		_, end := t.ZoneBounds()
		at := date.Add(-time.Duration(offset) * time.Second)
		// The end is zero if the offset never changes. On the last day of a leap year, it can be t or earlier.
		if !end.After(t) || at.Before(end) {
			return max(at.UnixNano(), t.UnixNano())
		}
		t = end
	}
}

// maxSteps is enough for a year in steps of 5 minutes.
const maxSteps = 110_000

var errSteps = fmt.Errorf("the period has more than %d steps: choose longer steps or a shorter period", maxSteps)

// listSteps lists every step of the period, including those without a span.
func (c *closing) listSteps(meters []*named) error {
	for at := c.from; at < c.until; {
		if len(c.Steps) == maxSteps {
			return errSteps
		}
		_, until := c.Every.around(at, c.Bill.zone)
		until = min(until, c.until)
		c.Steps = append(c.Steps, Step{From: utc(at), Until: utc(until), Local: c.local(at)})
		at = until
	}
	stepAt := func(at time.Time) int {
		return sort.Search(len(c.Steps)-1, func(i int) bool { return c.Steps[i].Until.After(at) })
	}
	sums := make([]pair, len(c.Steps))
	for _, m := range meters {
		for _, s := range m.billed {
			if s.windows == 0 {
				continue
			}
			i := stepAt(utc(s.at()))
			step := &c.Steps[i]
			if step.Windows += uint64(s.windows); utc(s.until).After(step.Until) {
				step.Straddling++
			}
			step.objected = step.objected || s.assessment != nil && len(s.assessment.Objections) > 0
			if err := sums[i].add(s.amounts); err != nil {
				return err
			}
		}
	}
	for _, m := range c.Missing {
		first := stepAt(m.From)
		for i := first; i == first || i < len(c.Steps) && c.Steps[i].From.Before(m.Until); i++ {
			c.Steps[i].Missing++
		}
	}
	for i := range c.Steps {
		s := &c.Steps[i]
		s.Sum = sumOf(c.fields, s.Windows, sums[i])
		s.Complete = s.Missing == 0 && !s.objected && (c.Station == nil || c.Station.settles(s))
	}
	return nil
}
