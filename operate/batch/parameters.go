package batch

import (
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/review/ranges"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file reads a module's parameters from a line. Their names are the manufacturer's, so they may equal those of
// the table's own columns.

// parameterPrefix marks a heading as the name of a module's parameter. It is optional unless that name is taken.
const parameterPrefix = "parameter "

// taken maps each heading that is not a parameter, in the form that fold returns, to its column.
var taken = func() map[string]string {
	columns := make(map[string]string)
	for _, column := range slices.Concat(listed, []string{"report", recordDigest}, slices.Sorted(maps.Keys(names))) {
		for _, heading := range slices.Concat([]string{column}, names[column], portuguese[column]) {
			columns[fold(heading)] = column
		}
	}
	return columns
}()

// parameterColumn returns the name of a parameter's column.
func parameterColumn(name string) string {
	if taken[fold(name)] != "" {
		return parameterPrefix + name
	}
	return name
}

// parameterColumns returns the sorted columns of the parameters of all schemas.
func parameterColumns(schemas []approval.Schema) []string {
	all := make(map[string]bool)
	for _, s := range schemas {
		for _, name := range statable(&s) {
			all[parameterColumn(name)] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// splitHeading is like splitUnit, but also removes an optional parameterPrefix, and keeps brackets that belong to the
// name of one of the columns.
func splitHeading(heading string, columns []string) (bare, unit string) {
	bare, unit = splitUnit(heading)
	if slices.Contains(columns, strings.TrimPrefix(heading, parameterPrefix)) {
		bare = heading
		unit = ""
	}
	if name, ok := strings.CutPrefix(bare, parameterPrefix); ok && slices.Contains(columns, parameterColumn(name)) {
		return parameterColumn(name), unit
	}
	return bare, unit
}

// values returns the module's parameters from a line. Parameters that the line omits keep the quantities in before.
func (l *line) values(schema *approval.Schema, before []approval.Value) []int64 {
	given := make(map[string]string)
	faults := len(*l.faults)
	if l.has("spacing") {
		given[statement.Spacing] = l.quantity("spacing", "mm")
	}
	for _, name := range statable(schema) {
		column := parameterColumn(name)
		if !l.has(column) {
			l.refuseNamesake(name)
			if _, stated := given[name]; !stated {
				l.refuseOmitted(name)
			}
			continue
		}
		given[name] = l.quantity(column, "")
		if _, err := statement.ParseParameter(schema, name, given[name]); err != nil && given[name] != "" {
			l.fault(column, "%v", err)
		}
	}
	if len(*l.faults) > faults {
		return nil
	}
	values, err := statement.Parameters(schema, given, before)
	switch {
	case err == nil:
	case l.has("spacing") && !isSpacing(schema, given[statement.Spacing]),
		before == nil && hasColumn(schema, statement.Spacing):
		l.fault("spacing", "%v", err)
	default:
		l.fault("module", "%v", err)
	}
	return values
}

// refuseOmitted records a fault if the line must give a parameter that it leaves out.
func (l *line) refuseOmitted(parameter string) {
	switch {
	case !slices.ContainsFunc(l.demanded, func(f approval.Field) bool { return f.Name == parameter }):
	case parameter == statement.Spacing:
		l.needs("spacing")
	default:
		l.needs(parameterColumn(parameter))
	}
}

// demand records a fault for each field among the facts that the line leaves out. Its parameters are checked when
// they are read.
func (l *line) demand(facts statement.Facts) {
	l.demanded = facts.Parameters
	for _, column := range facts.Fields {
		if column == "table" && !l.has(column) {
			l.fault(column, "is missing: write the id of the national table, or %s", statement.NoTable)
		} else {
			l.needs(column)
		}
	}
}

// refuseExcesses records a fault for each value that is outside the module's limits.
func (l *line) refuseExcesses(excesses []ranges.Excess) {
	for _, e := range excesses {
		column := e.Field
		if e.Parameter == statement.Spacing && !l.has(statement.Spacing) {
			column = "spacing"
		} else if e.Parameter != "" {
			column = parameterColumn(e.Parameter)
		}
		l.fault(column, "%s", e.Refusal())
	}
}

// isSpacing reports whether a module accepts text as its channel spacing.
func isSpacing(schema *approval.Schema, text string) bool {
	_, err := statement.ParseParameter(schema, statement.Spacing, text)
	return err == nil
}

// statable returns the names of a module's parameters, and of those that it assumes to be zero.
func statable(schema *approval.Schema) (list []string) {
	for _, f := range schema.Parameters {
		list = append(list, f.Name)
	}
	for _, a := range statement.Assumptions(schema) {
		if !slices.Contains(list, a.Parameter) {
			list = append(list, a.Parameter)
		}
	}
	return list
}

func hasColumn(schema *approval.Schema, column string) bool {
	return slices.ContainsFunc(statable(schema), func(name string) bool { return parameterColumn(name) == column })
}

// refuseNamesake records a fault if the author of a table may have meant a cell, such as "rate", for the parameter of
// the same name.
func (l *line) refuseNamesake(parameter string) {
	column := taken[fold(parameter)]
	if !l.form && !l.listing && l.has(column) && slices.Contains(sited, column) {
		l.fault(column, "the module also has a parameter %q, which this column does not set: give its value in a column %q",
			parameter, parameterColumn(parameter))
	}
}

// refuseDropped records a fault for each cell that gives a parameter that the line's module lacks, such as one of
// another version. A default for all lines may be meant for other modules.
func (l *line) refuseDropped(schema *approval.Schema) {
	for name, c := range l.cells {
		if c.column > 0 && taken[fold(name)] == "" && !hasColumn(schema, name) {
			l.fault(name, "the module has no such parameter: remove the value; its parameters are %s",
				statement.Names(schema.Parameters))
		}
	}
}
