package metering_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/cli/internal/metering"
)

// This file generates utilities that deliver a file for each direction, or that leave a cell empty for no energy.

var directionNames = [2]string{"import", "export"}

// chooseEmptyCells decides what an empty cell means.
func (h *household) chooseEmptyCells() {
	h.answer("--empty-cells", "gap")
	if h.directions == 1 || h.quantity == readings || h.layout == netColumn || !h.quirk("an empty cell means zero", 4) {
		return
	}
	h.emptyIsZero = true
	h.answer("--empty-cells", "zero")
	for i := range h.slots {
		if h.IntN(3) == 0 {
			h.slots[i].parts[interval.Export] = [3]int64{}
		}
	}
}

// splitColumns may give each direction a file. The columns from first on have the energies, with those of import
// before those of export. In the file of export, the latter take the place of the former. splitColumns returns args
// for these files.
func (h *household) splitColumns(first int, args []string) []string {
	h.split = h.directions == 2 && h.layout != netColumn && h.quirk("a file for each direction", 3)
	if !h.split {
		return args
	}
	if h.quirk("the files of the directions cover different periods", 4) {
		if !slices.Contains(h.mishaps, absent) {
			h.mishaps = append(h.mishaps, absent)
		}
		h.trimsFiles = true
	}
	if h.layout == registerRows {
		return args
	}

	width := (len(h.columns) - first) / 2
	exports := slices.Clone(h.columns[first+width:])
	h.columns = h.columns[:first+width]
	for i := range exports {
		h.columns[first+i].inExportFile = &exports[i]
	}
	byHeading := h.layout == directionColumns
	if byHeading && h.quirk("both directions have the same heading", 2) {
		heading := h.words.value
		if h.unitPlace == unitInHeading {
			heading = fmt.Sprintf(h.unitPattern, heading, h.unit)
		}
		h.columns[first].heading = heading
		exports[0].heading = heading
		byHeading = false
	}

	rewrite := func(args []string) {
		for i := 1; i < len(args); i++ {
			direction := slices.Index(columnFlags[:], args[i-1])
			number, err := strconv.Atoi(args[i])
			switch {
			case direction < 0 || err != nil:
			case byHeading:
				args[i] = h.columnsOf(direction)[first].heading + "*"
			default:
				args[i] = fmt.Sprintf("%d where file=%s*", number-direction*width, directionNames[direction])
			}
		}
	}
	rewrite(args)
	for _, contradiction := range h.contradictions {
		rewrite(contradiction)
	}
	return args
}

// columnsOf returns the columns of a direction's file.
func (h *household) columnsOf(direction int) []column {
	columns := slices.Clone(h.columns)
	for i, c := range columns {
		if direction == interval.Export && c.inExportFile != nil {
			columns[i] = *c.inExportFile
		}
	}
	return columns
}

// write returns the files of one download, and logs them with the given remark.
func (t *trial) write(rows []row, remark string) (files []metering.File) {
	style := t.Uint64()
	add := func(name string, rows []row) {
		text := t.joinInStyle(t.table(rows), style)
		content, encoding := t.encode(text)
		t.logf("-- %s (%s%s) --\n%s", name, remark, encoding, text)
		files = append(files, metering.File{Name: name, Content: content})
	}
	if !t.split {
		add(fmt.Sprint(t.files, ".csv"), rows)
		return files
	}

	for direction, own := range t.rowsByDirection(rows) {
		t.fileDirection = direction
		name := fmt.Sprint(directionNames[direction], "-", t.files)
		if n := len(own); n >= 8 && !t.numbered && !t.replaced && t.quirk("a direction has two files", 3) {
			add(name+"a.csv", own[:n/2+1+t.IntN(2)])
			add(name+"b.csv", own[n/2:])
		} else {
			add(name+".csv", own)
		}
	}
	t.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
	return files
}

// joinInStyle is like join, but takes its choices from a seed, so that the files of one download look alike.
func (h *household) joinInStyle(lines [][]string, style uint64) string {
	usual := h.Rand
	defer func() { h.Rand = usual }()
	h.Rand = rand.New(rand.NewPCG(style, 0))
	return h.join(lines)
}

// rowsByDirection returns the rows of each direction's file. A mishap may affect only one of them.
func (h *household) rowsByDirection(rows []row) [2][]row {
	both := [2][]row{slices.Clone(rows), slices.Clone(rows)}
	for i, r := range rows {
		if r.state == measured || !h.quirk("only one direction lacks a measured value", 2) {
			continue
		}
		r.state = measured
		if h.quantity != readings {
			r.parts = h.slots[r.index].parts
		}
		r.parts = h.writtenValues(r)
		both[h.IntN(2)][i] = r
	}
	return both
}

// mayLeaveGaps reports whether empty cells that mean zero may become gaps without a question. The command asks only if
// an empty cell would discard energy of the other direction.
func (h *household) mayLeaveGaps() bool {
	if h.spans != nil {
		return h.emptyIsZero // any short row may be without energy
	}
	for _, s := range h.slots {
		for direction := range h.directions {
			for part := range h.parts {
				if s.parts[direction][part] == 0 && !h.isOtherTariff(s, part) && s.energy(1-direction) == 0 {
					return h.emptyIsZero
				}
			}
		}
	}
	return false
}

func recordingFlags(files []metering.File) string {
	var text strings.Builder
	for _, file := range files {
		text.WriteString(" --recording " + file.Name)
	}
	return text.String()
}
