package intervalfile

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/internal/text/warn"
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
	values        valueList
	emptyLines    map[int64]int // the lines of its empty cells
}

// looksLikeReadings reports whether the values are not all 0, and fall much less often than they rise.
func (s *series) looksLikeReadings() bool {
	var rises, falls int
	var previous uint64
	for _, v := range s.values {
		if s.emptyLines[v.time()] != 0 {
			continue
		}
		size := v.counts + v.opposite
		if size > previous {
			rises++
		} else if size < previous {
			falls++
		}
		previous = size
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
		emptyLines:    make(map[int64]int),
	}
}

// readSeries reads the chosen columns. The rows that a pattern selects form one series for each matching text.
func (r *reader) readSeries() (all []*series, err error) {
	if r.trend < 0 {
		slices.Reverse(r.body)
	}
	for i, from := range r.sources {
		keys, groups, err := r.rowsByKey(from, r.sources[:i])
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			s := r.newSeries(from, key)
			if all = append(all, s); len(all) > maxSeries {
				return nil, ask("more than %d columns and registers are chosen: check --import-column and "+
					"--export-column", maxSeries)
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

// rowsByKey returns the rows that a source selects, by the text that selects them. It fails if an earlier source has
// one of their cells.
func (r *reader) rowsByKey(from source, earlier []source) (keys []string, groups map[string][]row, err error) {
	sizes := make(map[string]int)
	for _, t := range r.body {
		if !from.selects(t) {
			continue
		}
		if slices.ContainsFunc(earlier, func(s source) bool { return s.column == from.column && s.selects(t) }) {
			return nil, nil, ask("%s is chosen twice: check --import-column and --export-column", r.name(from.column))
		}
		key := t.cell(from.where)
		if sizes[key]++; sizes[key] == 1 {
			keys = append(keys, key)
		}
	}
	if len(keys) == 1 && sizes[keys[0]] == len(r.body) {
		return keys, map[string][]row{keys[0]: r.body}, nil
	}

	groups = make(map[string][]row)
	for _, key := range keys {
		groups[key] = make([]row, 0, sizes[key])
	}
	for _, t := range r.body {
		if key := t.cell(from.where); sizes[key] > 0 {
			groups[key] = append(groups[key], t)
		}
	}
	return keys, groups, nil
}

// checkDensity fails if a file of the given size has more chosen cells than its share of memory can hold.
func (r *reader) checkDensity(sizeBytes int) error {
	allowed := freeValues + sizeBytes/bytesPerValue
	chosen := 0
	for _, s := range r.sources {
		for _, t := range r.body {
			if s.selects(t) {
				chosen++
			}
		}
		if chosen > allowed {
			return fmt.Errorf("the chosen columns have more than %d cells, too many for its size: choose fewer "+
				"columns, or split the file by month", allowed)
		}
	}
	return nil
}

func (s source) selects(t row) bool { return s.where < 0 || s.pattern.MatchString(t.cell(s.where)) }

// fill reads the values of a series. Of two rows with a time that the clocks repeat, the first is the earlier.
func (r *reader) fill(s *series, rows []row) (err error) {
	total := make(map[int64]int)
	seen := make(map[int64]int)
	for _, t := range rows {
		if len(t.instants) == 2 {
			total[t.instants[0].Unix()]++
		}
	}
	values := make([]value, 0, len(rows))
	for _, t := range rows {
		at := t.instants[0].Unix()
		if len(t.instants) == 2 {
			if total[at] != 2 || r.trend == 0 {
				r.unplaced = fmt.Sprintf("the clocks go back on %s (UTC), but the table does not have each repeated "+
					"time exactly twice in a clear order; those rows are left out, so check --zone, export whole "+
					"days, or give --times numbered if the hours are counted", t.instants[0].Format(time.DateOnly))
				r.remark(warn.Gap+"%s", r.unplaced)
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
		if v.weight > 0 || v.estimate {
			v.minute = int32(minute)
			values = append(values, v)
		}
	}
	s.values, err = listOf(values, s.column)
	return err
}

// valueOf reads a row's energy, length, register and status.
func (r *reader) valueOf(s *series, t row) (v value, err error) {
	v.line = int32(t.Line)
	if !isEmpty(t.cell(s.column)) || r.isZeroCell(t, s.column) {
		v.weight = 1
	}
	v.estimate, err = r.isEstimate(s, t)
	if err != nil || v.estimate || v.weight == 0 {
		return v, err
	}
	r.checkMarks(t, r.isZeroCell(t, s.column))
	if v.length, err = r.lengthOf(t, s.column); err != nil {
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
