package metering_test

import (
	"math/rand/v2"
	"time"
	_ "time/tzdata" // the tests do not depend on the machine's zones

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// This file generates a household's truth, and the rows that each of its downloads has.

// A household is one generated case: the truth, the utility's way of writing it, and the user's knowledge.
type household struct {
	*rand.Rand
	truth
	quirks map[string]bool // every quirk that was considered, and whether it was chosen

	words       language
	documented  bool   // the table has the documented headings, and times with an offset
	quantity    string // the true answer to --energy
	layout      string
	directions  int            // 2 if the household exports
	parts       int            // number of tariffs or phases
	resolution  int64          // every energy is a multiple of this, in mWh
	openings    [2][2][3]int64 // the first readings of each meter, like slot.parts
	numbered    bool           // the intervals of each day are numbered
	hourRepeats bool           // the clocks go back in or near the period
	hourSkipped bool           // the clocks go forward in or near the period
	replaced    bool
	mishaps     []rowState // what can happen to a row
	spans       [][]span   // of the rows of each slot; nil if no row is short

	addLengthUnit func() // edits the heading of the lengths; nil if there is no need
	periodColumn  string // the number of the column that has the period of the document, if there is one

	emptyIsZero   bool // a cell without energy is empty
	split         bool // each direction has separate files
	trimsFiles    bool // the missing rows are the first or the last
	fileDirection int  // of the file that is being written, if split

	format
	answers        map[string][]string // the true arguments, by the flag that a refusal names
	contradictions [][]string          // arguments that contradict what the file states
}

// The values of household.quantity.
const (
	amounts  = "amounts"
	power    = "power"
	readings = "readings"
)

// The values of household.layout.
const (
	directionColumns = "a column for each direction"
	tariffColumns    = "a column for each tariff"
	phaseColumns     = "a column for each phase"
	registerRows     = "a row for each register"
	netColumn        = "net values"
)

// quirk reports whether something happens, with a chance of one in n.
func (h *household) quirk(name string, n int) bool {
	happens := h.IntN(n) == 0
	h.quirks[name] = h.quirks[name] || happens
	return happens
}

// oneQuirkOf chooses one of several quirks that exclude each other.
func (h *household) oneQuirkOf(names ...string) string {
	chosen := pick(h, names...)
	for _, name := range names {
		h.quirks[name] = h.quirks[name] || name == chosen
	}
	return chosen
}

func pick[T any](h *household, list ...T) T { return list[h.IntN(len(list))] }

func newHousehold(seed uint64) *household {
	h := &household{Rand: rand.New(rand.NewPCG(seed, 0)), quirks: map[string]bool{}, answers: map[string][]string{}}
	// A wrong guess is most likely where the command has nothing to ask, so some tables resemble the documented one.
	h.documented = h.quirk("the documented headings", 5)
	if h.documented {
		h.words = languages["English"]
		h.words.directions = [][2]string{{"import", "export"}}
	} else {
		h.words = languages[h.oneQuirkOf("English", "German", "French", "Dutch", "Spanish", "Portuguese")]
	}
	h.quantity = h.oneQuirkOf(amounts, amounts, power, readings)
	layouts := []string{directionColumns, directionColumns, tariffColumns, phaseColumns, registerRows}
	if h.quantity != readings {
		layouts = append(layouts, netColumn)
		h.numbered = h.quirk("numbered intervals", 8)
	}
	h.layout = h.oneQuirkOf(layouts...)
	h.choosePeriod()
	h.chooseRegisters()
	h.generateEnergies()
	h.chooseShortRows()
	h.chooseFormat()
	return h
}

var zones = []*time.Location{
	time.UTC,
	must(time.LoadLocation("Europe/Madrid")),
	must(time.LoadLocation("Europe/Lisbon")),
	must(time.LoadLocation("America/New_York")),
	must(time.LoadLocation("America/Sao_Paulo")),
	must(time.LoadLocation("America/Santiago")),   // the clocks change at midnight
	must(time.LoadLocation("Australia/Adelaide")), // the offset has half an hour
}

// choosePeriod chooses whole days, or a few intervals around a midnight or a change of the clocks.
func (h *household) choosePeriod() {
	centre := time.Date(2025, time.January, 1+h.IntN(365), 0, 0, 0, 0, pick(h, zones...))
	_, change := centre.ZoneBounds()
	if change.After(centre) && change.Before(signingTime) && h.quirk("the clocks change", 2) {
		centre = change
	}
	_, offsetBefore := centre.AddDate(0, 0, -3).Zone()
	_, offsetAfter := centre.AddDate(0, 0, 3).Zone()
	h.hourRepeats = offsetAfter < offsetBefore
	h.hourSkipped = offsetAfter > offsetBefore

	wholeDays := h.numbered && !h.quirk("a part of a numbered day", 2) || h.quirk("whole days", 10)
	h.length = time.Duration(pick(h, 5, 10, 15, 15, 30, 30, 60, 60)) * time.Minute
	if wholeDays {
		h.length = time.Duration(pick(h, 15, 30, 60, 60, 60, 60, 60, 60)) * time.Minute
	}
	if offsetBefore%3600 != 0 {
		h.length = min(h.length, 30*time.Minute)
	}
	if wholeDays {
		h.start = startOfDay(centre.Add(-time.Duration(h.IntN(2)) * time.Hour))
		lastNoon := h.start.Add(time.Duration(pick(h, 12, 12, 12, 36)) * time.Hour)
		h.slots = make([]slot, h.indexOf(startOfDay(lastNoon.AddDate(0, 0, 1))))
		return
	}
	h.slots = make([]slot, 5+h.IntN(10))
	h.start = centre.Add(-time.Duration(h.IntN(len(h.slots)+1)) * h.length)
	if h.quirk("the period begins some hours later", 8) {
		h.start = centre.Add(time.Duration(1+h.IntN(12)) * time.Hour)
	} else if h.hourRepeats && h.IntN(3) > 0 { // most exports include all of the repeated hour
		h.start = centre.Add(-time.Hour - h.length)
		h.slots = make([]slot, h.indexOf(centre.Add(time.Hour))+2)
	}
}

// startOfDay returns the first instant of t's local date, which is not always 00:00.
func startOfDay(t time.Time) time.Time {
	const step = 30 * time.Minute
	first := t.Truncate(step)
	for first.Add(-step).Day() == t.Day() {
		first = first.Add(-step)
	}
	return first
}

func (h *household) chooseRegisters() {
	h.directions = 1
	if h.layout == netColumn || h.quirk("export", 2) {
		h.directions = 2
	}
	h.parts = 1
	if h.layout == phaseColumns {
		h.parts = 3
	}
	if h.layout == tariffColumns || h.layout == registerRows && h.quirk("rows name their tariff", 2) {
		h.parts = 2
	}
	h.resolution = pick[int64](h, 1000, 1000, 10_000)
	if h.quantity == power && h.length >= 15*time.Minute {
		h.resolution /= int64(time.Hour / h.length) // whole watts
	}
	for meter := range h.openings {
		for direction := range h.directions {
			for part := range h.parts {
				h.openings[meter][direction][part] = h.resolution * h.Int64N(pick[int64](h, 2000, 2000, 9_000_000))
			}
		}
	}
}

func (h *household) generateEnergies() {
	most := int64(3_000_000*h.length.Hours()) / h.resolution
	idleOften := h.quirk("many intervals without energy", 8)
	steady := h.quirk("a steady load", 15)
	tariff := h.IntN(2)
	for i := range h.slots {
		if h.IntN(4) == 0 {
			tariff = 1 - tariff
		}
		s := &h.slots[i]
		s.tariff = tariff
		for direction := range h.directions {
			for part := range h.parts {
				if !h.isOtherTariff(*s, part) && (!idleOften || h.IntN(3) == 0) {
					s.parts[direction][part] = h.resolution * h.Int64N(most)
				}
			}
		}
		if h.layout == netColumn {
			s.parts[pick(h, interval.Import, interval.Export, interval.Export)] = [3]int64{}
		}
		if steady {
			*s = h.slots[0]
		}
	}
	h.replaced = h.quirk("the meter is replaced", 8)
	if h.replaced {
		for i := 2 + h.IntN(len(h.slots)-3); i < len(h.slots); i++ {
			h.slots[i].meter = 1
		}
	}
}

// isOtherTariff reports whether part is a tariff that does not apply in s.
func (h *household) isOtherTariff(s slot, part int) bool { return h.parts == 2 && part != s.tariff }

// A rowState is what the utility knows about a value when it writes a file.
type rowState int

const (
	measured rowState = iota
	estimated
	chipFault
	blank  // the row has no value
	absent // the file has no such row
)

// A row is what a file says about an interval, or about the readings at its start.
type row struct {
	slot // with the values as written, in mWh
	span
	index           int
	state           rowState
	direction, part int // only if there is a row for each register
}

// download returns the rows for a range of slots, and marks the slots whose measured energy they give.
func (h *household) download(from, until int, mishaps []rowState) []row {
	var rows []row
	for i := from; i < until; i++ {
		rows = append(rows, row{slot: h.slots[i], index: i})
		if h.quantity != readings {
			continue
		}
		if i == until-1 || h.slots[i].meter != h.slots[i+1].meter && h.quirk("the old meter has a final reading", 2) {
			rows = append(rows, row{slot: h.slots[i], index: i + 1})
		}
	}
	for _, state := range mishaps {
		if state == absent && len(rows) < 4 {
			continue // a single row cannot show whether 00:00 closes its date
		}
		first := h.IntN(len(rows))
		if state == absent && h.trimsFiles {
			first = pick(h, 0, len(rows)-1)
		}
		for i := range min(1+h.IntN(2), len(rows)-first) {
			rows[first+i].state = state
		}
		if state == estimated && h.quirk("every row is estimated", 20) {
			for i := range rows {
				rows[i].state = estimated
			}
		}
	}
	for i, r := range rows {
		rows[i].parts = h.writtenValues(r)
		hasClosingReading := i+1 < len(rows) && rows[i+1].state == measured && rows[i+1].meter == r.meter
		if r.state == measured && (h.quantity != readings || hasClosingReading) {
			h.slots[r.index].measured = true
		}
	}
	return rows
}

// writtenValues returns the amounts or readings of a row. Those that were not measured are plausible, but wrong.
func (h *household) writtenValues(r row) (values [2][3]int64) {
	for direction := range h.directions {
		for part := range h.parts {
			amount := r.parts[direction][part]
			deviation := int64(0)
			if r.state != measured {
				deviation = amount / h.resolution / 2 * h.resolution
			}
			if h.quantity != readings {
				values[direction][part] = amount + deviation
				continue
			}
			values[direction][part] = h.openings[r.meter][direction][part] + deviation
			for _, earlier := range h.slots[:r.index] {
				if earlier.meter == r.meter {
					values[direction][part] += earlier.parts[direction][part]
				}
			}
		}
	}
	return values
}
