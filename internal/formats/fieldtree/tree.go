// Package fieldtree turns a statement into a tree of typed fields, and compares two such trees. Everything that a
// signer sees of a statement is rendered from its tree.
//
// Invariants:
//   - The tree has every field that is set, except the hashes and signatures that prove a quoted record.
//   - The text of a value is exact. A text that a person wrote cannot imitate another field or a change.
//   - No two fields have the same path, whatever a module calls its parameters.
package fieldtree

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/approval"
)

// A Tree is a statement with its fields in the order of its schema.
type Tree struct {
	Field                      // the root, whose label is the title that signers see
	Message proto.Message      // nil for an approval
	Terms   *approval.Approval // nil for any other statement
}

// A Field is a value or a group of fields.
type Field struct {
	Path  string // identifies the field, such as "bands[1].up_to"
	Label string // names it within its group, such as "up to"
	Name  string // names it within the statement, such as "bands 2 up to"

	// Value is a time.Time, a time.Duration, a digest.Digest, an approval.Value, or else has the type that the decoded
	// statement gives it. It is nil for a group, a remark and a field that is not set.
	Value  any
	Text   string // empty for a group
	Fields []*Field
	Old    *Field // set by Compare; nil if the previous value is unknown

	remark     string // follows the value in the text of a single statement
	layout     layout
	omitted    bool // from tables and comparisons, with the fields below it
	uncompared bool // it has no previous value, or differs between any two statements
}

// A layout is the form of a field's line.
type layout int

const (
	labelled layout = iota // "label: value"
	aligned                // the value is in a second column
	title                  // only the label
)

// none is the text of a field that is not set.
const none = "none"

// IsSet reports whether a field, which may be nil, is in its statement.
func (f *Field) IsSet() bool { return f != nil && (f.Value != nil || f.Text != none) }

// add appends a field to a group, and qualifies its path and its name.
func (f *Field) add(child *Field) *Field {
	if f.Path != "" {
		child.Path = f.Path + "." + child.Path
		child.Name = strings.TrimSpace(f.Name + " " + child.Name)
	}
	f.Fields = append(f.Fields, child)
	return child
}

// Find returns the field with a path, or nil if it is not set.
func (f *Field) Find(path string) *Field {
	for _, child := range f.Fields {
		if child.Path == path {
			return child
		}
		if found := child.Find(path); found != nil {
			return found
		}
	}
	return nil
}

// Values returns the fields below f that have a text. It omits a protobuf statement's header, a meter id that repeats
// the subject, and the evidence for a claim.
func (f *Field) Values() (values []*Field) {
	for _, child := range f.Fields {
		if child.omitted {
			continue
		}
		if child.Text != "" {
			values = append(values, child)
		}
		values = append(values, child.Values()...)
	}
	return values
}

// Rows is like Values, but joins fields that share a name, such as an approval's refusal codes.
func (f *Field) Rows() (rows []*Field) {
	join := func(a, b *Field) *Field {
		if a == nil || b == nil {
			return nil
		}
		return &Field{Path: a.Path, Label: a.Label, Name: a.Name, Text: a.Text + "; " + b.Text}
	}

	index := make(map[string]int)
	for _, value := range f.Values() {
		i, seen := index[value.Name]
		if !seen {
			index[value.Name] = len(rows)
			rows = append(rows, value)
			continue
		}
		joined := join(rows[i], value)
		joined.Old = join(rows[i].Old, value.Old)
		rows[i] = joined
	}
	return rows
}

// String returns the field and those below it, one on each line.
func (f *Field) String() string {
	var b strings.Builder
	f.write(&b, "")
	return b.String()
}

func (f *Field) write(b *strings.Builder, indent string) {
	switch {
	case f.layout == title:
		fmt.Fprintf(b, "%s%s\n", indent, f.Label)
	case f.layout == aligned:
		fmt.Fprintf(b, "%s%-19s %s\n", indent, f.Label, f.Marked())
	case f.Text == "":
		fmt.Fprintf(b, "%s%s:\n", indent, f.Label)
	default:
		fmt.Fprintf(b, "%s%s: %s%s\n", indent, f.Label, f.Marked(), f.remark)
	}
	for _, child := range f.Fields {
		child.write(b, indent+"  ")
	}
}

// Literal returns a text as it is, unless a reader could mistake it for a part of the review. It then quotes the text.
// The separators are those that surround the text.
func Literal(text string, separators ...string) string {
	contains := func(part string) bool { return strings.Contains(text, part) }
	hasSeparator := contains("->") || contains("  ") || slices.ContainsFunc(separators, contains)
	hasInvisible := text != strings.TrimSpace(text) || strings.ContainsFunc(text, func(r rune) bool {
		return !strconv.IsPrint(r)
	})
	if hasSeparator || hasInvisible || text == none || strings.HasPrefix(text, `"`) {
		return strconv.Quote(text)
	}
	return text
}
