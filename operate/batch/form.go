package batch

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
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

// Change is a field of a statement. Old is empty if the previous value is unknown, or if there is none.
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
		text, err := statement.TextOf(e, schemas, known.computing(i))
		if err != nil {
			return nil, fmt.Errorf("statement %d: %w", i+1, err)
		}
		kind, rest, _ := strings.Cut(text, "\n")
		var shown entry
		if e.PayloadType == record.TypeApproval {
			err = shown.describeApproval(e, rest, known)
		} else {
			_, err = shown.describe(e, rest, schemas, known, i)
		}
		if err != nil {
			return nil, fmt.Errorf("statement %d: %w", i+1, err)
		}
		all[i] = Described{Kind: kind, Subject: subjects[i]}
		for _, f := range shown.fields {
			all[i].Fields = append(all[i].Fields, Change{f.name, shown.was[f.name], f.value})
		}
	}
	return all, nil
}

// describeApproval is like describe for an approval. It takes previous values only from the ledger.
func (s *entry) describeApproval(e *envelope.Envelope, text string, known *Known) error {
	s.fields = approvalFields(text)
	terms, err := approval.Parse(e.Payload)
	if err != nil || known == nil || known.Ledger == nil {
		return err
	}
	before, err := state.GetAlgorithm(known.Ledger, terms.Module)
	if err != nil || before == nil {
		return err
	}
	was, err := statement.Text(&envelope.Envelope{PayloadType: e.PayloadType, Payload: before.GetApprovalPayload()})
	_, was, _ = strings.Cut(was, "\n")
	s.was = make(map[string]string)
	for _, f := range approvalFields(was) {
		s.was[f.name] = f.value
	}
	return err
}

// approvalFields parses the rows of an approval's text. A row without a new name continues the previous field.
func approvalFields(text string) (fields []field) {
	const column = len("  ") + 19 + len(" ") // as statement.TextBy writes them
	for line := range strings.Lines(text) {
		at := min(column, len(line))
		name, value := strings.TrimSpace(line[:at]), strings.TrimSpace(line[at:])
		if last := len(fields) - 1; last >= 0 && (name == "" || name == fields[last].name) {
			fields[last].value += "; " + value
		} else {
			fields = append(fields, field{name, value, -1})
		}
	}
	return fields
}
