package batch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/formats/fieldtree"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/table"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// entry is a statement in a list.
type entry struct {
	number  int // position in the batch, starting at 1
	subject string
}

const (
	// maxListed is the largest number of statements of one kind that a Summary lists row by row.
	maxListed = 1000
	// sampleRows is the number of rows that a Summary shows when there are more than maxListed.
	sampleRows = 10
	// maxCounted is the largest number of distinct values in a column that a Summary counts individually.
	maxCounted = 10
)

// Text formats the batch for signers: all fields of a single statement, or a Summary of several. If the
// previous version is known, changes are shown as OLD -> NEW.
func (b Batch) Text(schemas statement.Schemas, known *Known) (string, error) {
	if len(b) > 1 {
		return b.Summary(schemas, known)
	}
	tree, source, err := known.compared(0, b[0], known.Schemas(schemas))
	if err != nil {
		return "", err
	}
	if err := known.checkRenewal(tree.Terms); err != nil {
		return "", err
	}
	return tree.String() + legend(source), nil
}

// legend explains the marks of a comparison. It returns "" if there is no source of previous values.
func legend(source string) string {
	if source == "" {
		return ""
	}
	return "OLD -> NEW marks what changes, according to " + source + "\n"
}

// List formats a batch for drafters and signers. It prints the fields common to all statements once,
// followed by a table of the others. If the previous version is known, changes are shown as OLD -> NEW. The
// subject and the network are the only header fields shown; statement.Text shows a whole statement.
func (b Batch) List(schemas statement.Schemas, known *Known) (string, error) {
	return b.list(schemas, known, len(b))
}

// Summary is like List, but a table of more than 1,000 rows, which would scroll everything else off a screen, is
// replaced by its first rows and a description of the values in each column.
func (b Batch) Summary(schemas statement.Schemas, known *Known) (string, error) {
	return b.list(schemas, known, maxListed)
}

func (b Batch) list(schemas statement.Schemas, known *Known, rows int) (string, error) {
	subjects, err := b.subjects()
	if err != nil {
		return "", err
	}
	schemas = remembered(known.Schemas(schemas))
	var kinds []string
	source := ""
	groups := make(map[string]*listTable)
	for i, e := range b {
		tree, by, err := known.compared(i, e, schemas)
		if err != nil {
			return "", fmt.Errorf("statement %d: %w", i+1, err)
		}
		source = cmp.Or(by, source)
		kind := tree.Label
		if groups[kind] == nil {
			kinds = append(kinds, kind)
			groups[kind] = &listTable{cells: make(map[string][]string)}
		}
		groups[kind].add(entry{number: i + 1, subject: fieldtree.Literal(subjects[i])}, tree)
	}

	var out strings.Builder
	for _, kind := range kinds {
		groups[kind].write(&out, kind, rows)
	}
	return out.String() + legend(source), nil
}

// listTable holds the statements of one kind by column. It keeps only the cells, not the statements' texts.
type listTable struct {
	entries []entry
	names   []string            // columns in order of appearance
	cells   map[string][]string // by column; one for each entry, "" if the entry lacks the field
}

func (t *listTable) add(s entry, tree *fieldtree.Tree) {
	t.entries = append(t.entries, s)
	for _, name := range t.names {
		t.cells[name] = append(t.cells[name], "")
	}
	if network := tree.Find("header.network_id"); network != nil {
		t.set(network.Label, network.Text)
	}
	for _, f := range tree.Rows() {
		t.set(f.Name, f.Marked())
	}
}

// set fills a cell of the last entry.
func (t *listTable) set(name, value string) {
	column := t.cells[name]
	if column == nil {
		column = make([]string, len(t.entries))
		t.names = append(t.names, name)
		t.cells[name] = column
	}
	if value == column[0] {
		value = column[0] // most columns have one value, which they store once
	}
	column[len(column)-1] = value
}

// write prints the statements. If there are more than maxRows, it describes the columns and shows a sample. Keys and
// digests are never abbreviated, because a key that only begins like the expected one can be searched for.
func (t *listTable) write(out *strings.Builder, kind string, maxRows int) {
	entries := t.entries
	names := slices.Clone(t.names)
	cells := t.cells
	same := func(name string) bool {
		return !slices.ContainsFunc(cells[name], func(c string) bool { return c != cells[name][0] })
	}
	fmt.Fprintf(out, "%s: %s\n", kind, plural.Count(len(entries), "statement"))
	var rows table.Text
	for _, name := range names {
		if same(name) {
			rows.Row("  "+name, cells[name][0])
		}
	}
	names = slices.DeleteFunc(names, same)
	shown := entries
	if len(entries) > maxRows {
		shown = entries[:sampleRows]
		for _, name := range names {
			describeColumn(&rows, name, cells[name])
		}
	}
	rows.Row()
	heading := append([]string{"   #", "about"}, names...)
	if len(names) == 0 {
		heading = append(heading, "") // the last cell is not aligned
	}
	rows.Row(heading...)
	for i, s := range shown {
		row := []string{fmt.Sprintf("%4d", s.number), s.subject}
		for _, name := range names {
			row = append(row, cmp.Or(cells[name][i], "-"))
		}
		rows.Row(row...)
	}
	out.WriteString(rows.String())
	if more := len(entries) - len(shown); more > 0 {
		fmt.Fprintf(out, "and %d more: \"lacre statement show FILE\" lists every statement\n", more)
	}
}

// describeColumn writes each value of a column with its count, so that an outlier is visible. If there are
// many values, it writes their number and range.
func describeColumn(out *table.Text, name string, cells []string) {
	counts := make(map[string]int)
	for _, c := range cells {
		counts[cmp.Or(c, "-")]++
	}
	values := slices.Sorted(maps.Keys(counts))
	if len(values) > maxCounted {
		out.Row("  "+name, fmt.Sprintf("%d different values, sorted as text from %s to %s", len(values),
			values[0], values[len(values)-1]))
		return
	}
	for _, value := range values {
		out.Row("  "+name, fmt.Sprintf("%s (in %d of them)", value, counts[value]))
	}
}
