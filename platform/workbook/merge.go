package workbook

import (
	"fmt"
	"slices"
	"strings"
)

// merge is a range of cells that a sheet shows as one. Its bounds are 1-based and inclusive.
type merge struct{ top, left, bottom, right int }

// parseMerge reads a range such as "B2:C4".
func parseMerge(reference string) (m merge, ok bool) {
	cell := func(s string) (row, column int) {
		row = parsePosition(strings.TrimLeft(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZ")) // 0 is refused below
		return row, columnOf(s)
	}
	first, last, _ := strings.Cut(strings.ReplaceAll(reference, "$", ""), ":")
	m.top, m.left = cell(first)
	m.bottom, m.right = cell(last)
	return m, m.top >= 1 && m.left >= 1 && m.bottom >= m.top && m.right >= m.left
}

// addMerge records a merged range of the sheet that is being read.
func (p *pack) addMerge(s *Sheet, m merge) error {
	if m.left > maxColumns {
		return nil
	}
	m.right = min(m.right, maxColumns)
	p.merges = append(p.merges, m)
	return p.spend(s, m.top, m.left, 1)
}

// unmerge applies the recorded ranges to a sheet. Each row of a range gets the range's value in its first column, and
// the range's other columns become Covered. A row that has no content outside merged ranges stays empty, because it
// only makes the merged cells taller.
func (p *pack) unmerge(s *Sheet) error {
	merges := p.merges
	if p.merges = nil; len(merges) == 0 {
		return nil
	}
	rowsOf := func(m merge) []Row {
		at := func(number int) int {
			i, _ := slices.BinarySearchFunc(s.Rows, number, func(r Row, number int) int { return r.Number - number })
			return i
		}
		return s.Rows[at(m.top):at(m.bottom+1)]
	}
	for i := range s.Rows {
		s.Rows[i].Cells = slices.Clone(s.Rows[i].Cells) // repeated rows share their cells
	}
	values, left := make([]Cell, len(merges)), 2*maxCells
	for i, m := range merges { // Clear the old values that programs keep beneath a range.
		rows := rowsOf(m)
		if left -= len(rows) * (m.right - m.left + 1); left < 0 {
			return &CellError{s.Name, m.top, m.left, fmt.Sprintf("more than %d cells are merged: unmerge them", 2*maxCells)}
		}
		for _, r := range rows {
			beneath := r.Cells[min(m.left-1, len(r.Cells)):min(m.right, len(r.Cells))]
			if r.Number == m.top && len(beneath) > 0 {
				values[i], beneath = beneath[0], beneath[1:]
			}
			clear(beneath)
		}
	}
	for i := range s.Rows {
		r := &s.Rows[i]
		for len(r.Cells) > 0 && r.Cells[len(r.Cells)-1] == (Cell{}) {
			r.Cells = r.Cells[:len(r.Cells)-1]
		}
	}
	s.Rows = slices.DeleteFunc(s.Rows, func(r Row) bool { return len(r.Cells) == 0 })
	s.Hidden = min(s.Hidden, len(s.Rows))
	for i, m := range merges {
		rows := rowsOf(m)
		for j := 0; values[i] != (Cell{}) && j < len(rows); j++ {
			if err := p.widen(s, &rows[j], m.right); err != nil {
				return err
			}
			if err := p.spendText(values[i]); err != nil {
				return err
			}
			rows[j].Cells[m.left-1] = values[i]
			for column := m.left; column < m.right; column++ {
				rows[j].Cells[column] = Cell{Covered: true}
			}
		}
	}
	return nil
}
