package metering_test

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// This file chooses the columns of a utility's tables. Each choice records the flags that describe it truly, and
// those that it contradicts.

// A format is what all files of one utility have in common.
type format struct {
	columns      []column
	settings     [][2]string // names and values above the header
	meterNumbers [2]string
	separator    string
	decimalMark  string
	groupMark    string // separates thousands; usually empty
	decimals     int    // -1 for as few as needed
	noise        string
	noValue      string
	unit         string
	unitPlace    string
	unitPattern  string           // joins a heading and a unit
	sortKey      func(row) string // nil unless a spreadsheet has sorted the rows
}

type column struct {
	heading string
	unit    string // for a row of units
	cell    func(row) string

	inExportFile *column // takes this column's place, if each direction has a file
}

// The values of format.unitPlace.
const (
	unitInHeading = "the unit is in the heading"
	unitInRow     = "the unit is below the heading"
	unitInTitle   = "the unit is in a title"
	unitInColumn  = "the unit has a column"
	unitInLabel   = "the unit is in a text in each row"
	unitInValue   = "the unit follows each number"
	unitUnstated  = "the unit is not stated"
)

// The values of format.noise.
const (
	noNoise         = "exact decimals"
	lastBitNoise    = "floating-point noise in the last digit"
	differenceNoise = "floating-point noise from subtracting readings"
)

func (h *household) answer(args ...string)     { h.answers[args[0]] = args }
func (h *household) contradict(args ...string) { h.contradictions = append(h.contradictions, args) }

// addColumn returns the number of the new column, as flags take it.
func (h *household) addColumn(heading string, cell func(row) string) string {
	h.columns = append(h.columns, column{heading: heading, cell: cell})
	return strconv.Itoa(len(h.columns))
}

func (h *household) chooseFormat() {
	h.chooseUnit()
	h.chooseNumberFormat()
	h.chooseEmptyCells()
	if h.quirk("missing rows", 8) {
		h.mishaps = append(h.mishaps, absent)
	}
	if h.quirk("a column has the customer's number", 8) {
		h.addColumn(h.words.customer, func(row) string { return "30001234567" })
	}
	groups := []func(){h.addMeterColumn, h.addTimeColumns, h.addEnergyColumns, h.addOtherQuantity, h.addMarks}
	if h.quirk("the columns have another order", 4) {
		h.Shuffle(len(groups), func(i, j int) { groups[i], groups[j] = groups[j], groups[i] })
	}
	for _, add := range groups {
		add()
	}
	if h.quirk("rows without a value", 8) {
		h.mishaps = append(h.mishaps, blank)
		h.noValue = pick(h, "", "", "-", "NaN", "#N/A")
		if h.emptyIsZero {
			h.noValue = pick(h, "-", "NaN", "#N/A")
		}
	}
}

func (h *household) chooseUnit() {
	h.unit = pick(h, "kWh", "kWh", "kWh", "Wh", "Wh", "MWh")
	if h.quantity == power {
		h.unit = strings.TrimSuffix(h.unit, "h")
	}
	h.answer("--energy", h.quantity)
	h.answer("--energy-unit", h.unit)
	h.unitPattern = pick(h, "%s (%s)", "%s (%s)", "%s [%s]", "%s_%s", "%s %s")
	h.unitPlace = h.oneQuirkOf(unitInHeading, unitInHeading, unitInHeading, unitInHeading, unitInRow, unitInTitle,
		unitInTitle, unitInColumn, unitInLabel, unitInValue, unitUnstated)
	if h.unitPlace == unitUnstated {
		return
	}
	if h.unitPlace == unitInTitle {
		h.settings = append(h.settings, [2]string{h.words.unit, h.unit})
	}
	for _, other := range []string{"kWh", "Wh", "kW"} {
		if other != h.unit {
			h.contradict("--energy-unit", other)
		}
	}
	if h.quantity == power {
		h.contradict("--energy", amounts)
	} else {
		h.contradict("--energy", power)
	}
}

func (h *household) chooseNumberFormat() {
	separators := map[string]string{"commas": ",", "semicolons": ";", "tabs": "\t"}
	h.separator = separators[h.oneQuirkOf("commas", "commas", "semicolons", "semicolons", "tabs")]
	h.decimalMark = "."
	groupMark := ","
	if h.words.decimalComma && h.quirk("decimal commas", 2) {
		h.decimalMark = ","
		groupMark = "."
		h.answer("--decimal-comma")
	} else {
		h.answer("--decimal-point")
	}
	// Between commas, nothing distinguishes the thousands of 1.234 from a decimal fraction.
	switch {
	case (h.separator != "," || groupMark == ",") && h.quirk("thousands separators", 20):
		h.groupMark = groupMark
		h.answer("--thousands")
	case h.decimalMark == ".":
		h.contradict("--decimal-comma")
	default:
		h.contradict("--decimal-point")
	}
	h.noise = h.oneQuirkOf(append(slices.Repeat([]string{noNoise}, 8), lastBitNoise, differenceNoise)...)
	h.decimals = h.unitExponent()
	if h.noise != noNoise || h.quirk("no trailing zeros", 2) {
		h.decimals = -1
	}
}

// unitExponent returns the power of ten of the unit's prefix.
func (h *household) unitExponent() int { return 3 * strings.IndexByte("WkM", h.unit[0]) }

// number writes an energy in the utility's unit.
func (h *household) number(milliwattHours int64) string {
	if h.emptyIsZero && milliwattHours == 0 {
		return ""
	}
	thousandths := milliwattHours
	if h.quantity == power {
		thousandths *= int64(time.Hour / h.length)
	}
	scale := math.Pow10(3 + h.unitExponent())
	x := float64(thousandths) / scale
	switch {
	case h.noise == lastBitNoise && x != 0:
		x = math.Nextafter(x, pick(h, 0, x, 2*x))
	case h.noise == differenceNoise:
		reading := 1000 * h.Int64N(50_000_000)
		x = float64(reading+thousandths)/scale - float64(reading)/scale
	}
	text, fraction, hasFraction := strings.Cut(strconv.FormatFloat(math.Abs(x), 'f', h.decimals, 64), ".")
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + h.groupMark + text[i:]
	}
	if hasFraction {
		text += h.decimalMark + fraction
	}
	if x < 0 {
		text = "-" + text
	}
	if h.unitPlace == unitInValue {
		text += " " + h.unit
	}
	return text
}

// addValues is like addColumn for a column of energies.
func (h *household) addValues(heading string, cell func(row) string) string {
	if h.unitPlace == unitInHeading {
		heading = fmt.Sprintf(h.unitPattern, heading, h.unit)
	}
	number := h.addColumn(heading, func(r row) string {
		if r.state == blank {
			return h.noValue
		}
		return cell(r)
	})
	h.columns[len(h.columns)-1].unit = h.unit
	return number
}

var columnFlags = [2]string{"--import-column", "--export-column"}

func (h *household) addEnergyColumns() {
	names := pick(h, h.words.directions...)
	if h.unitPlace == unitUnstated && strings.EqualFold(names[0], "import") {
		names = [2]string{"Usage", "Feed-in"} // without a unit, "import" is documented to have counts
	}
	var args []string
	first := len(h.columns)
	switch h.layout {
	case directionColumns:
		for direction := range h.directions {
			args = append(args, columnFlags[direction], h.addTotal(names[direction], direction))
		}
	case netColumn:
		net := func(r row) string { return h.number(r.energy(interval.Import) - r.energy(interval.Export)) }
		args = []string{"--import-column", h.addValues(pick(h, h.words.net, names[0]), net)}
		h.answer("--net")
	case registerRows:
		args = h.addRegisterColumns(names)
	default:
		args = h.addPartColumns(names)
	}
	args = h.splitColumns(first, args)
	if h.directions == 1 || h.layout == netColumn { // a net column without a negative number has one direction
		h.answer("--one-direction")
	}
	h.answer(args...)
	h.answers["--export-column"] = args
	if h.unitPlace == unitInColumn {
		h.addColumn(h.words.unit, func(row) string { return h.unit })
	}
	if h.unitPlace == unitInLabel && h.layout != registerRows {
		h.addColumn(h.words.register, func(row) string { return fmt.Sprintf(h.unitPattern, h.words.value, h.unit) })
	}
}

func (h *household) addTotal(heading string, direction int) string {
	return h.addValues(heading, func(r row) string { return h.number(r.energy(direction)) })
}

// addRegisterColumns adds a register's name and its value, and returns the arguments that choose them.
func (h *household) addRegisterColumns(names [2]string) (args []string) {
	h.addColumn(h.words.register, func(r row) string {
		name := names[r.direction]
		if h.parts > 1 {
			name += " " + h.words.tariffs[r.part]
		}
		if h.unitPlace == unitInLabel {
			return fmt.Sprintf(h.unitPattern, name, h.unit)
		}
		return name
	})
	number := h.addValues(h.words.value, func(r row) string { return h.number(r.parts[r.direction][r.part]) })
	for direction := range h.directions {
		selection := fmt.Sprintf("%s where %s=%s*", number, h.words.register, names[direction])
		args = append(args, columnFlags[direction], selection)
	}
	return args
}

// addPartColumns adds tariffs or phases, possibly with their total, and returns the arguments that choose them.
func (h *household) addPartColumns(names [2]string) []string {
	partNames := []string{"L1", "L2", "L3"}
	totalName := pick(h, " "+h.words.total, " T0")
	if h.quirk("the heading of a total does not call it one", 3) {
		totalName = " house"
	}
	if h.layout == tariffColumns {
		partNames = pick(h, []string{"T1", "T2"}, h.words.tariffs[:])
	}
	hasTotal := h.quirk("a total beside its parts", 2)
	leavesEmpty := h.layout == tariffColumns && h.quantity != readings && h.quirk("the other tariff is empty", 3)
	var totals, parts, wildcards []string
	for direction := range h.directions {
		flag := columnFlags[direction]
		wildcards = append(wildcards, flag, names[direction]+"*")
		if hasTotal {
			totals = append(totals, flag, h.addTotal(names[direction]+totalName, direction))
		}
		for part, name := range partNames {
			parts = append(parts, flag, h.addValues(names[direction]+" "+name, func(r row) string {
				if leavesEmpty && h.isOtherTariff(r.slot, part) && r.parts[direction][part] == 0 {
					return ""
				}
				return h.number(r.parts[direction][part])
			}))
		}
	}
	if !hasTotal {
		h.answer("--add-columns")
		return pick(h, parts, wildcards)
	}
	h.contradict(wildcards...)
	h.contradict(slices.Concat(parts, totals)...)
	return pick(h, parts, totals)
}

func (h *household) addMeterColumn() {
	if !h.replaced && !h.quirk("a column has the number of the only meter", 6) {
		return
	}
	h.meterNumbers = pick(h, [2]string{"M1", "M2"}, [2]string{"31774820", "34019257"},
		[2]string{"1SAG1100042", "1ISK0070915"})
	h.addColumn(pick(h, h.words.meters...), func(r row) string { return h.meterNumbers[r.meter] })
}

// addOtherQuantity may add a column that says nothing about the active energy.
func (h *household) addOtherQuantity() {
	if h.quirk("a column has another quantity", 6) {
		heading := pick(h, h.words.cost, h.words.reactive+" (kvarh)", h.words.peak+" (kW)")
		h.addColumn(heading, func(row) string {
			return fmt.Sprintf("%d%s%02d", h.IntN(3), h.decimalMark, h.IntN(100))
		})
	}
}

// addMarks may add a column that marks estimates, or one with the metering chip's status.
func (h *household) addMarks() {
	m := pick(h, h.words.marks...)
	isUnknown := h.IntN(3) == 0
	if isUnknown {
		m = pick(h, unknownMarks...)
	}
	switch {
	case h.quirk("estimates", 4):
		h.mishaps = append(h.mishaps, estimated)
	case h.quirk("every row is marked as measured", 8):
	case h.quirk("a status reports a chip fault", 12):
		h.mishaps = append(h.mishaps, chipFault)
		sound := pick(h, "0", "OK")
		h.addColumn("status", func(r row) string {
			if r.state == chipFault {
				return "4"
			}
			return pick(h, "0", sound)
		})
		return
	default:
		return
	}
	h.answer("--skip-estimates")
	measuredMarks := []string{m.measured}
	if isUnknown && h.quirk("some measured rows have another mark", 2) {
		measuredMarks = append(measuredMarks, "K")
	}
	number := h.addColumn(m.heading, func(r row) string {
		if r.state == estimated {
			return m.estimated
		}
		return pick(h, measuredMarks...)
	})
	if isUnknown && h.quirk("only the user knows the marks", 1) {
		var args []string
		for _, mark := range measuredMarks {
			args = append(args, "--measured-mark", number+"="+mark)
		}
		h.answer(args...)
		h.answer("--skip-mark", number+"="+m.estimated)
	}
}
