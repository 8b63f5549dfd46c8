package batch

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/wire"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// field is one line of a statement's text, under the names of the messages around it.
type field struct {
	name, value string
	line        int // of the text behind its first line; -1 if it does not stand there
}

// entry is a statement in a list.
type entry struct {
	number  int // from 1
	subject string
	fields  []field
	was     map[string]string // what the ledger has, by the fields' names
}

const (
	// maxListed is the most statements of one kind that a Summary lists row by row.
	maxListed = 1000
	// sampleRows is how many rows it shows of more statements than that.
	sampleRows = 10
	// maxCounted is the most values of a column that it counts one by one.
	maxCounted = 10
)

// Text shows statements to those who sign them: one with all its fields, many as a Summary. Where the
// version before is known, changes are written as OLD -> NEW.
func (b Batch) Text(schemas statement.Schemas, known *Known) (string, error) {
	if len(b) > 1 {
		return b.Summary(schemas, known)
	}
	e := b[0]
	schemas = known.Schemas(schemas)
	text, err := statement.TextOf(e, schemas, known.computing(0))
	if err != nil {
		return "", err
	}
	if e.PayloadType == record.TypeApproval {
		return known.renewal(e, text)
	}
	kind, rest, _ := strings.Cut(text, "\n")
	var shown entry
	source, err := shown.describe(e, rest, schemas, known, 0)
	if err != nil || source == "" {
		return text, err
	}
	lines := strings.Split(strings.TrimSuffix(rest, "\n"), "\n")
	for _, f := range shown.fields {
		old, changed := shown.was[f.name]
		changed = changed && old != f.value
		switch {
		case f.line < 0:
			lines = append(lines, "  "+f.name+": "+shown.change(f))
		case changed:
			name, value, _ := strings.Cut(lines[f.line], ": ")
			lines[f.line] = name + ": " + old + " -> " + value
		}
	}
	return fmt.Sprintf("%s\n%s\nOLD -> NEW marks what changes, by %s\n", kind, strings.Join(lines, "\n"), source), nil
}

// List shows a batch to those who draft and sign it: what is the same in all statements
// once, and a table of what is not. Where the version before is known, changes are written
// as OLD -> NEW. Of the statements' headers it shows the subjects alone; statement.Text has
// all of a statement.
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
	groups := make(map[string][]entry)
	for i, e := range b {
		text, err := statement.TextOf(e, schemas, known.computing(i))
		if err != nil {
			return "", fmt.Errorf("statement %d: %w", i+1, err)
		}
		kind, rest, _ := strings.Cut(text, "\n")
		shown := entry{number: i + 1, subject: subjects[i]}
		if e.PayloadType == record.TypeApproval {
			shown.fields = []field{{"says", "see \"--full\"", -1}}
		} else if by, err := shown.describe(e, rest, schemas, known, i); err != nil {
			return "", fmt.Errorf("statement %d: %w", i+1, err)
		} else if by != "" {
			source = by
		}
		if len(groups[kind]) == 0 {
			kinds = append(kinds, kind)
		}
		groups[kind] = append(groups[kind], shown)
	}
	var out strings.Builder
	for _, kind := range kinds {
		if err := write(&out, kind, groups[kind], rows); err != nil {
			return "", err
		}
	}
	if source != "" {
		fmt.Fprintf(&out, "OLD -> NEW marks what changes, by %s\n", source)
	}
	return out.String(), nil
}

// describe fills in what a statement says, and what stood there before; source says who tells that.
func (s *entry) describe(e *envelope.Envelope, text string, schemas statement.Schemas, known *Known,
	number int) (source string, err error) {
	m, err := statement.Decode(e)
	if err != nil {
		return "", err
	}
	s.fields = flatten(text)
	before, err := known.before(number, m)
	if err != nil || before == nil {
		return "", err
	}
	for _, f := range []field{{"standing until then", before.Standing, -1}, {"the meter's site", before.Site, -1},
		{"the meter's seal", before.Seal, -1}} {
		if f.value != "" {
			s.fields = append(s.fields, f)
		}
	}
	if before.Message == nil {
		return before.Source, nil
	}
	unsigned, err := wire.Encode(before.Message)
	if err != nil {
		return "", err
	}
	old, err := statement.TextBy(&envelope.Envelope{PayloadType: e.PayloadType, Payload: unsigned}, schemas)
	if err != nil {
		return "", err
	}
	_, old, _ = strings.Cut(old, "\n")
	s.was = make(map[string]string)
	for _, f := range flatten(old) {
		s.was[f.name] = f.value
		if !slices.ContainsFunc(s.fields, func(now field) bool { return now.name == f.name }) {
			s.fields = append(s.fields, field{f.name, "none", -1})
		}
	}
	return before.Source, nil
}

// flatten reads the lines of statement.TextBy behind the first, each under the names of the
// messages around it, which are numbered from the second on. What the header has and the meter's id
// stand in the subject.
func flatten(text string) []field {
	var fields []field
	var above []string
	seen := make(map[string]int)
	number := -1
	for line := range strings.Lines(text) {
		number++
		plain := strings.TrimLeft(line, " ")
		depth := (len(line)-len(plain))/2 - 1
		name, value, _ := strings.Cut(strings.TrimRight(plain, "\n"), ":")
		above = above[:min(max(depth, 0), len(above))]
		value = strings.TrimSpace(value)
		if path := strings.Join(append(above, name), " "); value == "" {
			if seen[path]++; seen[path] > 1 {
				name = fmt.Sprintf("%s %d", name, seen[path])
			}
		}
		above = append(above, name)
		if value == "" || above[0] == "header" || name == "meter id" {
			continue
		}
		if strings.HasPrefix(above[0], "parameters") { // each has a name of its own
			value, _, _ = strings.Cut(value, " (")
		} else {
			name = strings.Join(above, " ")
		}
		fields = append(fields, field{name, value, number})
	}
	return fields
}

// change is a field's value, with the one before if the ledger has another.
func (s *entry) change(f field) string {
	if old, known := s.was[f.name]; known && old != f.value {
		return old + " -> " + f.value
	}
	return f.value
}

// write shows statements of one kind. If there are more than maxRows, it describes the columns and shows a sample.
func write(out *strings.Builder, kind string, entries []entry, maxRows int) error {
	var names []string
	cells := make([]map[string]string, len(entries))
	for i, s := range entries {
		cells[i] = make(map[string]string)
		for _, f := range s.fields {
			if !slices.Contains(names, f.name) {
				names = append(names, f.name)
			}
			cells[i][f.name] = s.change(f)
		}
	}
	same := func(name string) bool {
		return !slices.ContainsFunc(cells, func(c map[string]string) bool { return c[name] != cells[0][name] })
	}
	fmt.Fprintf(out, "%s: %d statements\n", kind, len(entries))
	var rows strings.Builder
	for _, name := range names {
		if same(name) {
			fmt.Fprintf(&rows, "  %s\t%s\n", name, cells[0][name])
		}
	}
	names = slices.DeleteFunc(names, same)
	shown := entries
	if len(entries) > maxRows {
		shown = entries[:sampleRows]
		for _, name := range names {
			describeColumn(&rows, name, cells)
		}
	}
	fmt.Fprintf(&rows, "\n   #\tabout\t%s\n", strings.Join(names, "\t"))
	for i, s := range shown {
		fmt.Fprintf(&rows, "%4d\t%s", s.number, s.subject)
		for _, name := range names {
			fmt.Fprintf(&rows, "\t%s", short(cmp.Or(cells[i][name], "-")))
		}
		rows.WriteByte('\n')
	}
	if more := len(entries) - len(shown); more > 0 {
		fmt.Fprintf(&rows, "and %d more: \"lacre approval show FILE\" lists every statement\n", more)
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if _, err := io.WriteString(table, rows.String()); err != nil {
		return err
	}
	return table.Flush()
}

// describeColumn writes each value of a column with its count, so that a single odd one shows. If there are many
// values, it writes their number and range.
func describeColumn(out *strings.Builder, name string, cells []map[string]string) {
	counts := make(map[string]int)
	for _, c := range cells {
		counts[cmp.Or(c[name], "-")]++
	}
	values := slices.Sorted(maps.Keys(counts))
	if len(values) > maxCounted {
		fmt.Fprintf(out, "  %s\t%d different values, sorted as text from %s to %s\n", name, len(values), short(values[0]),
			short(values[len(values)-1]))
		return
	}
	for _, value := range values {
		fmt.Fprintf(out, "  %s\t%s (in %d of them)\n", name, short(value), counts[value])
	}
}

// short cuts digests and keys so that a table stays one.
func short(value string) string {
	if len(value) >= 2*digest.Size && strings.Trim(value, "0123456789abcdef") == "" {
		return value[:16] + ".."
	}
	return value
}
