package metering_test

import (
	"fmt"
	"slices"
	"time"
)

// This file divides intervals into shorter rows that state their length.

// A span is the part of its interval that a row covers. The zero value is all of it.
type span struct{ offset, length time.Duration }

func (h *household) startOf(r row) time.Time { return h.at(r.index).Add(r.offset) }

func (h *household) endOf(r row) time.Time { return h.startOf(r).Add(h.lengthOf(r)) }

func (h *household) lengthOf(r row) time.Duration {
	if r.length == 0 {
		return h.length
	}
	return r.length
}

// chooseShortRows may choose how each interval is divided. All files of a household divide it alike.
func (h *household) chooseShortRows() {
	if h.numbered || h.quantity == readings || h.length < 10*time.Minute || !h.quirk("rows are short", 5) {
		return
	}
	spans := h.divideInterval()
	varies := h.quirk("the length of the rows varies", 2)
	for range h.slots {
		if varies {
			spans = pick(h, h.divideInterval(), []span{{}})
		}
		h.spans = append(h.spans, spans)
	}
}

// divideInterval returns two or three spans that cover an interval. They may differ in length.
func (h *household) divideInterval() (spans []span) {
	const step = 5 * time.Minute
	cuts := []time.Duration{0, h.length}
	for range 2 {
		cuts = append(cuts, step*time.Duration(1+h.IntN(int(h.length/step)-1)))
	}
	slices.Sort(cuts)
	cuts = slices.Compact(cuts)
	for i, cut := range cuts[1:] {
		spans = append(spans, span{cuts[i], cut - cuts[i]})
	}
	return spans
}

// addLengthColumn adds a column that states the length of each row. A table needs one only if some rows are short.
func (h *household) addLengthColumn() {
	if h.quirk("a column has the period of the document", 15) {
		h.periodColumn = h.addColumn("Span", func(row) string { return "P1D" })
	}
	if h.spans == nil && !h.quirk("whole rows state their length", 6) {
		return
	}
	if h.quirk("lengths are plain numbers", 2) {
		h.addPlainLengths()
		return
	}
	pattern := pick(h, "PT%dM", "%d min")
	h.addColumn("Resolution", func(r row) string {
		if h.lengthOf(r) == time.Hour {
			return "PT1H"
		}
		return fmt.Sprintf(pattern, h.lengthOf(r)/time.Minute)
	})
}

// addPlainLengths adds a column of lengths whose unit is in the heading, or nowhere. Short rows may need the unit, so
// the user then adds it.
func (h *household) addPlainLengths() {
	unit := pick(h, time.Second, time.Minute)
	heading := pick(h, "Duration", "Interval length", "Resolution", "Dauer")
	symbol := map[time.Duration]string{time.Second: "s", time.Minute: "min"}[unit]
	labelled := heading + " (" + symbol + ")"
	switch {
	case h.quirk("lengths have an unknown heading", 3):
		heading = pick(h, "Mins", "Step", "Len")
	case !h.quirk("lengths have no unit", 2):
		heading = labelled
	case h.spans != nil:
		c := len(h.columns)
		h.addLengthUnit = func() { h.columns[c].heading = labelled }
	}
	number := h.addColumn(heading, func(r row) string { return fmt.Sprint(int64(h.lengthOf(r) / unit)) })
	h.answer("--length-column", number+"="+symbol)
}

// shorten replaces each row by its short rows. A mishap befalls only one of them, which spoils the interval.
func (h *household) shorten(rows []row) (short []row) {
	if h.spans == nil {
		return rows
	}
	for _, whole := range rows {
		pieces := make([]row, len(h.spans[whole.index]))
		for i := range pieces {
			pieces[i] = whole
			pieces[i].span = h.spans[whole.index][i]
			pieces[i].state = measured
		}
		pieces[h.IntN(len(pieces))].state = whole.state
		for i := 1; i < len(pieces); i++ {
			h.share(&pieces[i-1], &pieces[i])
		}
		short = append(short, pieces...)
	}
	return short
}

// share moves a random part of each value from one row to the next. Amounts keep their sum, and powers their mean
// over time.
func (h *household) share(from, to *row) {
	taken := h.resolution
	given := h.resolution
	if h.quantity == power {
		taken *= int64(to.length / time.Minute)
		given *= int64(from.length / time.Minute)
	} else {
		to.parts = [2][3]int64{}
	}
	for direction := range h.directions {
		for part := range h.parts {
			n := h.Int64N(from.parts[direction][part]/taken + 1)
			from.parts[direction][part] -= n * taken
			to.parts[direction][part] += n * given
		}
	}
}
