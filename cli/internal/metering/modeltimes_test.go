package metering_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file writes the columns of times.

// A clockFormat is a way to write instants.
type clockFormat struct {
	date, clock string // layouts
	joiner      string // between the date and the time of day; empty if they have separate columns
	zone        *time.Location
	suffix      string // of the heading
}

func (h *household) addTimeColumns() {
	h.answer("--zone", h.start.Location().String())
	if h.numbered {
		h.addNumberedColumns()
		return
	}
	h.answer("--clock", "local")
	f := h.chooseClockFormat()
	start := func(r row) (string, string) { return f.write(h.startOf(r)) }
	if h.quantity == readings {
		h.answer("--midnight", "opens")
		h.addInstant(f, h.words.stamp, start)
		return
	}
	ends := pick(h, h.words.ends...)
	switch h.oneQuirkOf("start times", "end times", "start and end times") {
	case "start times":
		h.answer("--times", "start")
		h.answer("--midnight", "opens")
		h.addInstant(f, h.timeHeading(ends[0], "end"), start)
		h.addLengthColumn()
	case "end times":
		h.answer("--times", "end")
		h.addInstant(f, h.timeHeading(ends[1], "start"), h.chooseEnds(f))
		h.addLengthColumn()
	default:
		statesLength := h.spans != nil && h.quirk("short rows state their length beside their end", 2)
		if statesLength {
			h.addLengthColumn()
		}
		h.contradict("--times", "end")
		h.addInstant(f, ends[0], start)
		if f.joiner != "" {
			h.addInstant(f, ends[1], h.chooseEnds(f))
			return
		}
		early := time.Duration(0)
		// Without a length or seconds, 00:00 to 00:04 may be a short row that lacks a minute.
		mayEndEarly := h.spans == nil || statesLength || f.clock == time.TimeOnly
		if mayEndEarly && h.quirk("an interval ends with its last minute", 3) {
			early = time.Second
		}
		h.addColumn(ends[1], func(r row) string { return h.endOf(r).Add(-early).In(f.zone).Format(f.clock) })
	}
}

// timeHeading returns either a neutral heading, or the explicit one, which "--times opposite" contradicts.
func (h *household) timeHeading(explicit, opposite string) string {
	if !h.documented && h.quirk("the heading names neither start nor end", 3) {
		return h.words.stamp
	}
	h.contradict("--times", opposite)
	return explicit
}

func (f clockFormat) write(t time.Time) (date, clock string) {
	return t.In(f.zone).Format(f.date), t.In(f.zone).Format(f.clock)
}

func (h *household) chooseClockFormat() clockFormat {
	f := clockFormat{zone: h.start.Location()}
	otherZone := "Asia/Tokyo"
	if h.documented || h.quirk("times with an offset", 5) {
		f.date = time.DateOnly
		f.joiner = pick(h, "T", " ")
		f.clock = pick(h, "15:04:05Z07:00", "15:04:05.000Z07:00", "15:04-07:00")
		f.zone = pick(h, f.zone, time.UTC)
		h.contradict("--zone", otherZone)
		return f
	}
	f.date = h.chooseDateLayout()
	f.clock = pick(h, "15:04", time.TimeOnly)
	if !h.words.decimalComma && h.quirk("AM and PM", 4) {
		f.clock = "3:04 PM"
	}
	if !h.quirk("date and time have separate columns", 2) {
		f.joiner = " "
	}
	switch {
	case h.quirk("the heading states UTC", 8):
		f.zone = time.UTC
		f.suffix = " (UTC)"
		h.answer("--zone", "UTC")
		h.contradict("--zone", otherZone)
	case h.quirk("a title states the zone", 6):
		h.settings = append(h.settings, [2]string{h.words.zone, f.zone.String()})
		h.contradict("--zone", otherZone)
	}
	return f
}

func (h *household) chooseDateLayout() string {
	layout := pick(h, time.DateOnly, pick(h, h.words.dates...), pick(h, h.words.dates...))
	if !strings.HasPrefix(layout, "0") {
		return layout
	}
	order := [2]string{"day-first", "month-first"}
	if strings.HasPrefix(layout, "01") {
		order = [2]string{"month-first", "day-first"}
	}
	h.answer("--date-order", order[0])
	if h.start.Day() > 13 && h.start.Day() < 26 {
		h.contradict("--date-order", order[1])
	}
	if h.quirk("dates without leading zeros", 6) {
		layout = strings.NewReplacer("01", "1", "02", "2").Replace(layout)
	}
	if h.quirk("years with two digits", 8) {
		layout = strings.Replace(layout, "2006", "06", 1)
	}
	return layout
}

// chooseEnds returns a function that writes the end of a row's interval.
func (h *household) chooseEnds(f clockFormat) func(row) (date, clock string) {
	closingHour := "" // replaces the hour of a midnight that has the date of the day that it closes
	h.answer("--midnight", "opens")
	if f.clock == "15:04" || f.clock == time.TimeOnly {
		switch h.oneQuirkOf("00:00 opens its date", "00:00 closes its date", "24:00") {
		case "00:00 closes its date":
			closingHour = "00"
			h.answer("--midnight", "closes")
			h.chooseSorting(f)
		case "24:00":
			closingHour = "24"
		}
	}
	return func(r row) (string, string) {
		date, clock := f.write(h.endOf(r))
		if closingHour != "" && strings.HasPrefix(clock, "00:00") {
			date, _ = f.write(h.at(r.index))
			clock = closingHour + clock[2:]
		}
		return date, clock
	}
}

// chooseSorting may sort the rows by date and time, which moves a 00:00 that closes its date to the top of that date.
// Only the rows around that midnight show it, so none is missing and the clocks do not change.
func (h *household) chooseSorting(f clockFormat) {
	_, firstOffset := h.start.Zone()
	_, lastOffset := h.at(len(h.slots)).Zone()
	if firstOffset != lastOffset || slices.Contains(h.mishaps, absent) || !h.quirk("the rows are sorted", 2) {
		return
	}
	h.sortKey = func(r row) string {
		return h.at(r.index).In(f.zone).Format(time.DateOnly) + h.endOf(r).In(f.zone).Format(time.TimeOnly)
	}
}

// addInstant adds one column for an instant, or one for its date and one for its time of day.
func (h *household) addInstant(f clockFormat, heading string, write func(row) (date, clock string)) {
	if f.joiner == "" {
		h.addColumn(h.words.date, func(r row) string {
			date, _ := write(r)
			return date
		})
	}
	h.addColumn(heading+f.suffix, func(r row) string {
		date, clock := write(r)
		if f.joiner == "" {
			return clock
		}
		return date + f.joiner + clock
	})
}

// addNumberedColumns adds a date, and the number of the interval in its day: hour 25 is written as 25 or as 25:00.
func (h *household) addNumberedColumns() {
	h.answer("--times", "numbered")
	layout := h.chooseDateLayout()
	asClock := h.quirk("numbers are written as times", 2)
	// Where the clocks go forward, counted starts without one row are exactly the times of day.
	countsStarts := asClock && !h.hourSkipped && h.quirk("counted times mark the start", 2)
	switch {
	case countsStarts:
		h.answer("--times", "start")
		h.answer("--midnight", "opens")
		h.answer("--clock", "counted")
	case asClock:
		h.answer("--clock", "counted")
		h.contradict("--times", "end")
	default:
		h.answer("--numbered-minutes", fmt.Sprint(h.length.Minutes()))
		h.contradict("--times", "end")
	}
	h.addColumn(h.words.date, func(r row) string { return h.at(r.index).Format(layout) })
	h.addColumn(h.words.clock, func(r row) string {
		elapsed := h.at(r.index + 1).Sub(startOfDay(h.at(r.index)))
		if countsStarts {
			elapsed -= h.length
		}
		if asClock {
			return fmt.Sprintf("%02d:%02d", int(elapsed.Hours()), int(elapsed.Minutes())%60)
		}
		return strconv.Itoa(int(elapsed / h.length))
	})
}
