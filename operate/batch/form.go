package batch

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/tabular"
)

// This file exposes tables and statements as structured data, for front ends that do their own layout.

// OneLine returns a table with the given columns and one line of values.
func OneLine(columns, values []string) *Table {
	return &Table{form: true, rows: []tabular.Row{{Line: 1, Cells: columns}, {Line: 2, Cells: values}}}
}

// Rows returns the row that names the columns, followed by the rows below it. The caller must not change them.
func (t *Table) Rows() []tabular.Row { return t.rows[max(t.head(), 0):] }

// ColumnOf returns the 1-based column of a fault, even if its cell is empty. It returns 0 if the table lacks that
// column.
func (t *Table) ColumnOf(fault *tabular.Error) int {
	if fault.Column != 0 {
		return fault.Column
	}
	head := t.head()
	if head < 0 {
		return 0
	}
	name, _, _ := strings.Cut(fault.Reason, ": ")
	return 1 + slices.IndexFunc(t.rows[head].Cells, func(column string) bool {
		bare, _ := splitUnit(tidy(column))
		_, same := spell(bare, []string{name})
		return same
	})
}

// Described is a statement with the values that it replaces.
type Described struct {
	Kind    string // first line of its text, such as MeterRegistration
	Subject string
	Fields  []Change // without the header
}

// Change is a field of a statement. Old is empty if the previous value is unknown, and "none" if it was not set.
type Change struct{ Name, Old, New string }

// Describe returns the content of Text as data.
func (b Batch) Describe(schemas statement.Schemas, known *Known) ([]Described, error) {
	subjects, err := b.subjects()
	if err != nil {
		return nil, err
	}
	schemas = remembered(known.Schemas(schemas))
	all := make([]Described, len(b))
	for i, e := range b {
		tree, _, err := known.compared(i, e, schemas)
		if err != nil {
			return nil, fmt.Errorf("statement %d: %w", i+1, err)
		}
		all[i] = Described{Kind: tree.Label, Subject: subjects[i]}
		for _, f := range tree.Rows() {
			change := Change{Name: f.Name, New: f.Text}
			if f.Old != nil {
				change.Old = f.Old.Text
			}
			all[i].Fields = append(all[i].Fields, change)
		}
	}
	return all, nil
}
