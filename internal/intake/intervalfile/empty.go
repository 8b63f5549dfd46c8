package intervalfile

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// zero is the value of Options.EmptyCells that reads an empty cell as no energy.
const zero = "zero"

// isZeroCell reports whether a cell of energy is empty, and the options say that this means zero. A mark such as "-"
// or "NaN" states that the value is unknown, and is never zero.
func (r *reader) isZeroCell(t row, column int) bool {
	return r.EmptyCells == zero && r.Energy != readings && r.columns[column].role == roleEnergy && t.cell(column) == ""
}

// checkEmptyCells fails if an empty cell would discard energy of the other direction, and the options do not say what
// the cell means. It records the other empty cells, because Join may find that energy in another file.
func (r *reader) checkEmptyCells(all []*series, needed [2]int) error {
	switch {
	case r.EmptyCells == zero:
		r.reportZeroCells(all)
		return nil
	case r.Energy == readings || r.EmptyCells != "":
		return nil
	}

	r.emptyLines = make(map[uint32]int)
	for _, s := range all {
		for _, t := range slices.Sorted(maps.Keys(s.emptyLines)) {
			if r.estimatedTimes[t] || filled(all, s.direction, t) >= needed[s.direction] {
				continue
			}
			if hasEnergyAt(all, 1-s.direction, t) {
				return askAboutEmptyCell(s.emptyLines[t], s.direction)
			}
			r.emptyLines[r.intervalOf(t)] = s.emptyLines[t]
		}
	}
	return nil
}

func askAboutEmptyCell(line, direction int) error {
	return ask("the %s in line %d is empty, but %s was measured at that time: give --empty-cells zero if an empty "+
		"cell means no energy, or --empty-cells gap to leave such intervals out in both directions",
		directions[direction], line, directions[1-direction])
}

// withEmptyCells explains an error that may be due to empty cells.
func (r *reader) withEmptyCells(all []*series, err error) error {
	hasEmpty := slices.ContainsFunc(all, func(s *series) bool { return len(s.emptyLines) > 0 })
	if !hasEmpty || r.EmptyCells != "" || r.Energy == readings {
		return err
	}
	return fmt.Errorf("%w; if the empty cells mean no energy, give --empty-cells zero", err)
}

func (r *reader) reportZeroCells(all []*series) {
	cells := 0
	for _, s := range all {
		for t := range s.emptyLines {
			if _, used := s.values.at(t); used {
				cells++
			}
		}
	}
	if cells > 0 {
		r.remark("%s read as zero", plural.Phrase(cells, "empty cell is", "empty cells are"))
	}
}

// hasEnergyAt reports whether a series of a direction has a value other than zero for a time.
func hasEnergyAt(all []*series, direction int, minute int64) bool {
	return slices.ContainsFunc(all, func(s *series) bool {
		v, _ := s.values.at(minute)
		return s.direction == direction && v.counts+v.opposite > 0
	})
}

// intervalOf returns the start of the interval to which the amount with the given time belongs.
func (r *reader) intervalOf(minute int64) uint32 {
	if r.Times == end {
		minute--
	}
	return uint32(minute - minute%r.Minutes)
}
