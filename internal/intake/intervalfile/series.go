package intervalfile

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// Values of Options.Energy.
const (
	readings = "readings"
	power    = "power"
)

// A series is the values of one register or tariff, by their time in minutes since 1970.
type series struct {
	source
	key           string   // the text that selects its rows
	label         string   // the folded heading and key
	onlyEstimates bool     // the heading calls the values estimated
	units         []string // in which the values are written
	values        map[int64]value
	emptyLines    map[int64]int // the lines of its empty cells
}

// A value is what a series has for one time. Power is in microwatts until integrate converts it.
type value struct {
	counts   uint64
	opposite uint64 // counts in the other direction, from a negative net value
	register uint64
	status   interval.Status
	estimate bool  // its number is not read
	rows     int64 // how many numbers it is the sum of
	line     int
}

func (v *value) add(part value) {
	v.counts += part.counts
	v.opposite += part.opposite
	v.status |= part.status
	v.rows += part.rows
}

// looksLikeReadings reports whether the values are not all 0, and fall much less often than they rise.
func (s *series) looksLikeReadings(times []int64) bool {
	var rises, falls int
	var previous uint64
	for _, t := range times {
		if v, ok := s.values[t]; ok && s.emptyLines[t] == 0 {
			size := v.counts + v.opposite
			if size > previous {
				rises++
			} else if size < previous {
				falls++
			}
			previous = size
		}
	}
	return rises > 4*falls
}

// seriesName describes a series for a message.
func (r *reader) seriesName(s *series) string {
	if s.where < 0 {
		return r.name(s.column)
	}
	return fmt.Sprintf("%s of %.60q", r.name(s.column), s.key)
}

func (r *reader) newSeries(from source, key string) *series {
	heading := r.columns[from.column].words
	return &series{
		source:        from,
		key:           key,
		label:         strings.TrimSpace(heading + " " + foldWithoutUnit(key)),
		onlyEstimates: saysEstimate.MatchString(heading),
		values:        make(map[int64]value),
		emptyLines:    make(map[int64]int),
	}
}

// readSeries reads the chosen columns. The rows that a pattern selects form one series for each matching text.
func (r *reader) readSeries() (all []*series, err error) {
	if r.trend < 0 {
		slices.Reverse(r.body)
	}
	for i, from := range r.sources {
		var keys []string
		groups := make(map[string][]row)
		for _, t := range r.body {
			if !from.selects(t) {
				continue
			}
			if slices.ContainsFunc(r.sources[:i], func(s source) bool { return s.column == from.column && s.selects(t) }) {
				return nil, ask("%s is chosen twice: check --import-column and --export-column", r.name(from.column))
			}
			key := t.cell(from.where)
			if groups[key] = append(groups[key], t); len(groups[key]) == 1 {
				keys = append(keys, key)
			}
		}
		for _, key := range keys {
			s := r.newSeries(from, key)
			if all = append(all, s); len(all) > 100 {
				return nil, ask("more than 100 columns and registers are chosen: check --import-column and --export-column")
			}
			if err := r.checkOneMeter(groups[key]); err != nil {
				return nil, err
			}
			if err := r.checkDirections(s, groups[key]); err != nil {
				return nil, err
			}
			if err := r.fill(s, groups[key]); err != nil {
				return nil, err
			}
			r.noteRepeatedTimes(groups[key])
		}
	}
	return all, nil
}

func (s source) selects(t row) bool { return s.where < 0 || s.pattern.MatchString(t.cell(s.where)) }

// fill reads the values of a series. Of two rows with a time that the clocks repeat, the first is the earlier.
func (r *reader) fill(s *series, rows []row) error {
	total := make(map[int64]int)
	seen := make(map[int64]int)
	placed := make(map[int64]row)
	for _, t := range rows {
		total[t.instants[0].Unix()]++
	}
	for _, t := range rows {
		at := t.instants[0].Unix()
		if len(t.instants) == 2 {
			if total[at] != 2 || r.trend == 0 {
				r.unplaced = fmt.Sprintf("the clocks go back on %s (UTC), but the table does not have each repeated "+
					"time exactly twice in a clear order; those rows are left out, so check --zone, export whole "+
					"days, or give --times numbered if the hours are counted", t.instants[0].Format(time.DateOnly))
				r.remark("warning: %s", r.unplaced)
				continue
			}
			seen[at]++
			at = t.instants[seen[at]-1].Unix()
		}
		minute := at / 60
		r.earliest = min(r.earliest, minute)
		r.latest = max(r.latest, minute)
		v, err := r.valueOf(s, t)
		if err != nil {
			return err
		}
		if t.cell(s.column) == "" {
			s.emptyLines[minute] = t.Line
		}
		if v.rows == 0 && !v.estimate {
			continue
		}
		if other, twice := placed[at]; twice {
			earlier := s.values[minute]
			earlier.line = v.line
			switch {
			case v.estimate && (earlier.estimate || v.rows == 0):
				continue
			case earlier != v && earlier.rows > 0:
				return ask(`lines %d and %d have different values for %s: if they belong to different registers or `+
					`meters, choose the rows, as in --import-column "%d where COLUMN=VALUE"; otherwise check --zone, or `+
					`delete the wrong row`, other.Line, t.Line, timeOf(minute), s.column+1)
			}
		}
		placed[at] = t
		s.values[minute] = v
	}
	return nil
}

// valueOf reads a row's energy, register and status.
func (r *reader) valueOf(s *series, t row) (v value, err error) {
	v.line = t.Line
	if !isEmpty(t.cell(s.column)) || r.isZeroCell(t, s.column) {
		v.rows = 1
	}
	v.estimate, err = r.isEstimate(s, t)
	if err != nil || v.estimate || v.rows == 0 {
		return v, err
	}
	if err := r.checkMarks(t, r.isZeroCell(t, s.column)); err != nil {
		return v, err
	}
	if err := r.checkLength(t, s.column); err != nil {
		return v, err
	}
	energy, err := r.amountAt(t, s.column)
	if err != nil {
		return v, err
	}
	if energy.unit != "" && !slices.Contains(s.units, energy.unit) {
		s.units = append(s.units, energy.unit)
	}
	if energy.negative {
		if err := r.checkSign(s, t); err != nil {
			return v, err
		}
		v.opposite = energy.size
	} else {
		v.counts = energy.size
	}
	if c := r.registers[s.direction]; c >= 0 {
		register, err := r.amountAt(t, c)
		if err != nil {
			return v, err
		}
		if register.negative {
			return v, faultAt(t.Line, c, "the register is negative: give the sum of all counts before the interval")
		}
		v.register = register.size
	}
	v.status, err = r.statusOf(t)
	return v, err
}

// statusOf reads a row's status. A word such as "OK" stands for 0.
func (r *reader) statusOf(t row) (interval.Status, error) {
	cell := t.cell(r.status)
	if isEmpty(cell) {
		return 0, nil
	}
	if n, ok := wholeNumber(cell); ok && n <= math.MaxUint16 {
		return interval.Status(n), nil
	}
	if saysMeasured.MatchString(fold(cell)) || r.isDeclaredMeasured(t, r.status) {
		return 0, nil
	}
	return 0, faultAt(t.Line, r.status, "%.40q is not a status: want OK or the sum of 1 (power cut), 2 (invalid "+
		"clock) and 4 (fault); %s", cell, r.markRemedy(r.status, cell))
}

// checkLength checks the interval length in the first cell after a column that states one, or else in a title.
func (r *reader) checkLength(t row, column int) error {
	for i := range t.Cells {
		c := (column + i) % len(t.Cells)
		switch minutes := r.meaningAt(t, c).minutes; minutes {
		case 0:
		case r.Minutes:
			r.columns[c].use(roleLength)
			return nil
		default:
			return r.otherLength(fmt.Sprintf("the table says that line %d covers %d min (if not, give %s)",
				t.Line, minutes, r.ignoreColumn(c)), minutes)
		}
	}
	if r.lengthNote != nil && r.statedMinutes != r.Minutes {
		return r.otherLength(fmt.Sprintf("the table says that line %d covers %d min (if not, give %s)",
			t.Line, r.statedMinutes, r.ignoreLine(r.lengthNote.Line)), r.statedMinutes)
	}
	return nil
}
