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

// ParseEvery parses "day", "1d", "month", "hour", or a number of minutes that divides an hour, such as "15m".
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
	if err != nil || !isMinutesDividingHour(d) {
		return 0, fmt.Errorf("%.40q is not a step: want day, month, 1h, or minutes that divide an hour, such as 15m",
			text)
	}
	return Every(d), nil
}

func isMinutesDividingHour(d time.Duration) bool {
	return d > 0 && d%time.Minute == 0 && time.Hour%d == 0
}

// around returns the ends of the step that contains unixNano.
func (e Every) around(unixNano int64, zone *time.Location) (from, until int64) {
	year, month, day := time.Unix(0, unixNano).In(zone).Date()
	// start returns the start of the nth day or month after the one of unixNano.
	start := func(n int) int64 {
		if e == Month {
			return midnight(year, month+time.Month(n), 1, zone)
		}
		return midnight(year, month, day+n, zone)
	}
	from = start(0)
	until = start(1)
	if until <= unixNano { // the clocks went back across midnight, so the next day has already begun
		from = until
		until = start(2)
	}
	if e >= Day {
		return from, until
	}

	// Shorter steps count from midnight, and the last one ends with the day.
	length := int64(e)
	earlierSteps := (unixNano - from) / length
	from += earlierSteps * length
	return from, min(until, from+length)
}

// midnight returns the first instant of a local date. In some zones the clocks change at midnight, so that 00:00 is
// skipped or occurs twice, and time.Date does not promise which instant it returns. midnight therefore tries each of
// the zone's offsets in turn, from a day earlier, until one lasts long enough to reach the date.
func midnight(year int, month time.Month, day int, zone *time.Location) int64 {
	midnightUTC := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	offsetFrom := midnightUTC.Add(-24 * time.Hour).In(zone)
	for {
		_, offsetSeconds := offsetFrom.Zone()
		_, offsetUntil := offsetFrom.ZoneBounds()
		candidate := midnightUTC.Add(-time.Duration(offsetSeconds) * time.Second)
		// offsetUntil is zero if the offset never changes. On the last day of a leap year, it can be in the past.
		isLastOffset := !offsetUntil.After(offsetFrom)
		if isLastOffset || candidate.Before(offsetUntil) {
			// If 00:00 was skipped, the date begins with the offset.
			return max(candidate.UnixNano(), offsetFrom.UnixNano())
		}
		offsetFrom = offsetUntil
	}
}

// maxSteps is enough for a year in steps of 5 minutes.
const maxSteps = 110_000

var errTooManySteps = fmt.Errorf("the period has more than %d steps: choose longer steps or a shorter period",
	maxSteps)

// divideIntoSteps distributes the billed spans and the faults over the steps of the period (stage 9).
func (b *billBuilder) divideIntoSteps() error {
	if err := b.listSteps(); err != nil {
		return err
	}
	if err := b.addSpansToSteps(); err != nil {
		return err
	}
	if err := b.addTariffsToSteps(); err != nil {
		return err
	}
	b.addFindingsToSteps()
	for i := range b.bill.Steps {
		step := &b.bill.Steps[i]
		settled := b.bill.Station == nil || b.bill.Station.isSettled(step)
		step.Complete = settled && step.Missing == 0 && !step.objected
	}
	return nil
}

// listSteps gives the bill empty steps that cover the period exactly.
func (b *billBuilder) listSteps() error {
	for from := b.from; from < b.until; {
		if len(b.bill.Steps) == maxSteps {
			return errTooManySteps
		}
		_, until := b.options.Every.around(from, b.bill.zone)
		until = min(until, b.until)
		b.bill.Steps = append(b.bill.Steps, Step{From: utc(from), Until: utc(until), Local: b.localTime(from)})
		from = until
	}
	return nil
}

// addSpansToSteps sets the sum of each step. A span counts wholly in one step.
func (b *billBuilder) addSpansToSteps() error {
	amounts := make([]pair, len(b.bill.Steps))
	for _, m := range b.meters {
		for _, s := range m.billed {
			if s.isLeadIn() {
				continue
			}
			i := b.bill.stepIndex(utc(s.billedAt()))
			step := &b.bill.Steps[i]
			step.Windows += uint64(s.count)
			if utc(s.until).After(step.Until) {
				step.Straddling++
			}
			if s.assessment != nil && len(s.assessment.Objections) > 0 {
				step.objected = true
			}
			if err := amounts[i].add(s.amounts); err != nil {
				return err
			}
		}
	}
	for i := range b.bill.Steps {
		step := &b.bill.Steps[i]
		sum := tally{count: step.Windows, amounts: amounts[i]}
		step.Sum = sum.toSum(b.fields)
	}
	return nil
}

// addFindingsToSteps marks the steps that each fault and each assumption concerns.
func (b *billBuilder) addFindingsToSteps() {
	for _, fault := range b.bill.Missing {
		steps := b.bill.stepsBetween(fault.From, fault.Until)
		for i := range steps {
			steps[i].Missing++
		}
	}
	for _, assumption := range b.bill.Assumptions {
		steps := b.bill.stepsBetween(assumption.From, assumption.Until)
		for i := range steps {
			steps[i].Assumptions = appendDistinct(steps[i].Assumptions, assumption.ID)
		}
	}
}

// stepsBetween returns the step that contains from, and every later step that begins before until.
func (b *Bill) stepsBetween(from, until time.Time) []Step {
	first := b.stepIndex(from)
	end := first + 1
	for end < len(b.Steps) && b.Steps[end].From.Before(until) {
		end++
	}
	return b.Steps[first:end]
}

// stepIndex returns the index of the step that contains t, or of the nearest step if t is outside the period.
func (b *Bill) stepIndex(t time.Time) int {
	last := len(b.Steps) - 1
	return sort.Search(last, func(i int) bool { return b.Steps[i].Until.After(t) })
}
