package intervalfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/internal/text/warn"
)

// Join returns the tables that the files of one command amount to. If some have only import and others only export,
// one table takes their place, with the intervals that both directions cover. Read must have read all with o.
func Join(tables []*Table, o Options) ([]*Table, error) {
	var parts, whole []*Table
	position := 0 // of the joined table
	for _, t := range tables {
		if !slices.ContainsFunc(tables, t.complements) {
			whole = append(whole, t)
			continue
		}
		if parts == nil {
			position = len(whole)
		}
		parts = append(parts, t)
	}
	if err := checkOptionsApply(tables, whole, o); err != nil {
		return nil, err
	}
	if err := checkAnswersApply(tables, o); err != nil {
		return nil, err
	}
	if err := checkLabels(tables); err != nil {
		return nil, err
	}
	if parts == nil {
		findEvidence(tables)
		return tables, nil
	}

	joined, err := joinParts(parts, o.Minutes)
	if err != nil {
		return nil, err
	}
	return slices.Insert(whole, position, joined), nil
}

// checkOptionsApply fails if a choice of columns is missing from a table that is not joined, or from all tables.
func checkOptionsApply(tables, unjoined []*Table, o Options) error {
	for _, t := range unjoined {
		switch {
		case t.unjoinedErr == nil:
		case o.Net:
			return ask("%s: %v; with --net, each file must have both directions, so to join files, leave out --net "+
				"and remove the minus signs", t.Name, t.unjoinedErr)
		default:
			return fmt.Errorf("%s: %w", t.Name, t.unjoinedErr)
		}
	}
	for d, list := range o.Columns {
		for _, text := range list {
			if !slices.ContainsFunc(tables, func(t *Table) bool { return slices.Contains(t.applied[d], text) }) {
				return ask("--%s-column %q matches none of the files: check the name", directions[d], text)
			}
		}
	}
	return nil
}

// checkLabels fails if two files are read as the same direction, although one calls it import and the other export.
func checkLabels(tables []*Table) error {
	for d := range directions {
		calling := func(name int) int {
			return slices.IndexFunc(tables, func(t *Table) bool { return t.lacks(1-d) && t.Lack.isCalled(name) })
		}
		imported := calling(interval.Import)
		exported := calling(interval.Export)
		if imported >= 0 && exported >= 0 {
			return ask("%s seems to have import and %s export, but both are read as %s: choose each by its heading "+
				"with --import-column and --export-column", tables[imported].Name, tables[exported].Name, directions[d])
		}
	}
	return nil
}

// findEvidence records for each table that lacks a direction whether another table has energy in it.
func findEvidence(tables []*Table) {
	for d, name := range directions {
		i := slices.IndexFunc(tables, func(t *Table) bool { return t.hasEnergy(d) })
		for _, t := range tables {
			if i >= 0 && t.lacks(d) && t.Lack.Evidence == "" {
				t.Lack.Evidence = fmt.Sprintf("%s has %s", tables[i].Name, name)
			}
		}
	}
}

// joinParts joins tables that each have one direction.
func joinParts(parts []*Table, minutes int64) (*Table, error) {
	joined, err := describeParts(parts)
	if err != nil {
		return nil, err
	}
	var rows [2]map[uint32]partRow
	for d := range rows {
		if rows[d], err = rowsOf(parts, d); err != nil {
			return nil, err
		}
	}

	for d := range rows {
		lone, err := loneIntervals(parts, rows, d)
		if err != nil {
			return nil, err
		}
		if len(lone) > 0 {
			joined.Remarks = append(joined.Remarks, fmt.Sprintf(warn.Gap+"the %s is missing for %d of the intervals "+
				"with %s, between %s and %s; they are left out until one command has both", directions[1-d], len(lone),
				directions[d], timeOf(int64(lone[0])), timeOf(int64(lone[len(lone)-1])+minutes)))
		}
	}

	for _, minute := range slices.Sorted(maps.Keys(rows[interval.Import])) {
		if exported, ok := rows[interval.Export][minute]; ok {
			joined.Rows = append(joined.Rows, joinRows(rows[interval.Import][minute].Sample, exported.Sample))
		}
	}
	if len(joined.Rows) == 0 {
		return nil, fmt.Errorf("%s: no interval has both import and export: give files of the same period", joined.Name)
	}
	if err := joined.checkRegisters(minutes); err != nil {
		return nil, err
	}
	return joined, nil
}

// describeParts returns the joined table without its rows.
func describeParts(parts []*Table) (*Table, error) {
	first := parts[0]
	joined := &Table{
		Name:         joinedName(parts),
		Parts:        parts,
		HasRegisters: first.HasRegisters,
		From:         first.From,
		Until:        first.Until,
	}
	estimated := make(map[int64]bool)
	for _, t := range parts {
		if t.HasRegisters != first.HasRegisters {
			return nil, fmt.Errorf("only one of %s and %s has a column of registers: give registers in all files that "+
				"are joined, or in none", first.Name, t.Name)
		}
		joined.HasEnergies = joined.HasEnergies || t.HasEnergies
		if t.From.Before(joined.From) {
			joined.From = t.From
		}
		if t.Until.After(joined.Until) {
			joined.Until = t.Until
		}
		maps.Copy(estimated, t.estimatedTimes)
		for _, e := range t.Explanations {
			joined.Explanations = append(joined.Explanations, Explanation{e.Subject, t.Name + ": " + e.Meaning})
		}
	}
	joined.Estimates = len(estimated)
	return joined, nil
}

func joinedName(parts []*Table) string {
	const maxNamed = 4
	if len(parts) > maxNamed {
		return fmt.Sprintf("%s + %d more files", parts[0].Name, len(parts)-1)
	}
	var names []string
	for _, t := range parts {
		names = append(names, t.Name)
	}
	return strings.Join(names, " + ")
}

// A partRow is an interval of one direction, with the name of its file.
type partRow struct {
	interval.Sample
	file string
}

// isFlagged reports whether a row's status says that its counts cannot be trusted.
func isFlagged(row interval.Sample) bool { return row.Intervals[0].Status > interval.PowerWasCut }

// rowsOf returns the rows of one direction by their start. Files may overlap where they agree. A sound row replaces a
// flagged one, as it would in a later command.
func rowsOf(parts []*Table, direction int) (map[uint32]partRow, error) {
	rows := make(map[uint32]partRow)
	for _, t := range parts {
		if t.lacks(direction) {
			continue
		}
		for _, row := range t.Rows {
			earlier, seen := rows[row.StartMinute]
			switch {
			case !seen || isFlagged(earlier.Sample):
				rows[row.StartMinute] = partRow{row, t.Name}
			case isFlagged(row):
			case row.Intervals[0].Energy != earlier.Intervals[0].Energy || row.Registers != earlier.Registers:
				return nil, fmt.Errorf("%s and %s differ in the %s at %s: check the columns, or delete the wrong rows",
					earlier.file, t.Name, directions[direction], timeOf(int64(row.StartMinute)))
			case row.Intervals[0].Status == interval.PowerWasCut:
				rows[row.StartMinute] = partRow{row, t.Name}
			}
		}
	}
	return rows, nil
}

// loneIntervals returns the starts of the intervals that only the given direction has. It fails if an empty cell of
// the other direction is the reason why energy is left out, and the options do not say what that cell means.
func loneIntervals(parts []*Table, rows [2]map[uint32]partRow, direction int) ([]uint32, error) {
	var lone []uint32
	for _, minute := range slices.Sorted(maps.Keys(rows[direction])) {
		if _, paired := rows[1-direction][minute]; paired {
			continue
		}
		lone = append(lone, minute)
		if rows[direction][minute].Intervals[0].Energy[direction] == 0 {
			continue
		}
		for _, t := range parts {
			if line, empty := t.emptyLines[minute]; empty && t.lacks(direction) {
				return nil, fmt.Errorf("%s: %w", t.Name, askAboutEmptyCell(line, 1-direction))
			}
		}
	}
	return lone, nil
}

func joinRows(imported, exported interval.Sample) interval.Sample {
	counts := imported.Intervals[0]
	counts.Energy[interval.Export] = exported.Intervals[0].Energy[interval.Export]
	counts.Status |= exported.Intervals[0].Status

	joined := imported
	joined.Registers[interval.Export] = exported.Registers[interval.Export]
	joined.Intervals = []interval.Counts{counts}
	return joined
}

// checkRegisters fails if the registers jump from one file to the next. A sample has only its first row's registers,
// so it would hide the jump.
func (t *Table) checkRegisters(minutes int64) error {
	for i := 1; t.HasRegisters && i < len(t.Rows); i++ {
		row := t.Rows[i]
		next := t.Rows[i-1].Next(minutes)
		if row.StartMinute == next.StartMinute && row.Registers != next.Registers && !isFlagged(t.Rows[i-1]) {
			return fmt.Errorf("%s: the registers (import, export) are %d at %s, but the previous interval leads to "+
				"%d: check that the files are of one meter, or send each period with a separate command", t.Name,
				row.Registers, timeOf(int64(row.StartMinute)), next.Registers)
		}
	}
	return nil
}
