package measurements

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// The columns before and after the value columns.
var (
	leading  = []string{"meter", "counter", "captured_at", "certified_at", "result", "disposition"}
	trailing = []string{"considered", "considered_of", "permissible_error", "no_considered_value", "against", "record"}
	// basis lists the columns that appear only in lists of many meters.
	basis = []string{"owner", "site", "module", "algorithm", "parameters", "certificate"}
)

// assessed lists the last columns. Files of earlier releases lack all of them or the last one, and are continued as
// they are.
var assessed = []string{"assessment", "use", "caveats", "not_to_be_used"}

// development is the extra column for rows of a development network.
const development = "development_network"

// CSV writes rows as CSV (RFC 4180, but with LF line endings). The header row names each value with its unit.
// A refused measurement has empty value cells, because its values are only diagnostics.
type CSV struct {
	out *table.CSV
	// Dropped, if set, is called for a value that has no column. This happens if the meter's module changes
	// after the header was written.
	Dropped func(column string, counter uint64)

	fields   []approval.Field // value columns; if nil, taken from the first row
	trailing []string
	assessed []string // shorter in a file of an earlier release
	header   []string
	dropped  []string

	// places has the position of each of placed among the value columns, or -1. Most rows have the same fields.
	placed []approval.Field
	places []int
}

// NewCSV returns a CSV that writes the header with the first row.
func NewCSV(w io.Writer) *CSV { return &CSV{out: table.NewCSV(w), trailing: trailing} }

// NewCSVOfMany is like NewCSV for rows of many meters. The rows must have a Basis, and
// fields defines the value columns.
func NewCSVOfMany(w io.Writer, fields []approval.Field) *CSV {
	return &CSV{out: table.NewCSV(w), fields: fields, trailing: slices.Concat(trailing, basis)}
}

// column returns the heading of a value, such as "speed (km/h)".
func column(name, unit string) string {
	if unit == "1" || unit == "" {
		return table.Guard(name)
	}
	return table.Guard(fmt.Sprintf("%s (%s)", name, unit))
}

// begin builds the header.
func (c *CSV) begin(first *Row) {
	if first.Development != "" {
		c.trailing = append(slices.Clone(c.trailing), development)
	}
	if c.fields == nil {
		c.fields = first.Fields
	}
	c.header = slices.Clone(leading)
	for _, f := range c.fields {
		if name := column(f.Name, f.Unit); !slices.Contains(c.header, name) {
			c.header = append(c.header, name)
		}
	}
	c.header, c.assessed = slices.Concat(c.header, c.trailing, assessed), assessed
}

// Write writes a row.
func (c *CSV) Write(r *Row) error {
	if c.header == nil {
		c.begin(r)
		if err := c.out.Row(table.Cells(c.header)...); err != nil {
			return err
		}
	}
	cells := slices.Repeat([]any{""}, len(c.header))
	end := len(c.header) - len(c.assessed)
	for i, at := range c.place(r) {
		if at >= 0 && !r.Refused && i < len(r.Measured) {
			cells[len(leading)+at] = table.Verbatim(r.Measured[i].Text)
		}
	}
	copy(cells, []any{r.Meter, r.Counter, r.CapturedAt, r.CertifiedAt, r.CodeName, r.disposition()})
	copy(cells[end-len(c.trailing):end], r.trailing())
	caveats := make([]string, len(r.Assessment.Caveats))
	for i, caveat := range r.Assessment.Caveats {
		caveats[i] = string(caveat)
	}
	copy(cells[end:], []any{r.Assessment.Outcome, r.Assessment.Use, strings.Join(caveats, " "),
		table.Verbatim(r.Considered.NotToBeUsed)})
	return c.out.Row(cells...)
}

// place returns the position of each of a row's fields among the value columns, or -1 if it has no column.
func (c *CSV) place(r *Row) []int {
	sameColumn := func(a, b approval.Field) bool { return a.Name == b.Name && a.Unit == b.Unit }
	if slices.EqualFunc(r.Fields, c.placed, sameColumn) {
		return c.places
	}
	values := c.header[len(leading) : len(c.header)-len(c.assessed)-len(c.trailing)]
	c.placed = r.Fields
	c.places = make([]int, len(r.Fields))
	for i, f := range r.Fields {
		name := column(f.Name, f.Unit)
		c.places[i] = slices.Index(values, name)
		if c.places[i] < 0 && c.Dropped != nil && !slices.Contains(c.dropped, name) {
			c.Dropped(name, r.Counter)
			c.dropped = append(c.dropped, name)
		}
	}
	return c.places
}

// trailing returns the cells after the values, in column order.
func (r *Row) trailing() []any {
	considered, of := &r.Considered, ""
	if considered.Considered != "" || considered.NotToBeUsed != "" {
		of = column(considered.Name, considered.Unit)
	}
	cells := []any{table.Verbatim(considered.Considered), of, table.Verbatim(considered.PermissibleError),
		considered.Why, r.against(), r.Record}
	if b := r.Basis; b != nil {
		cells = append(cells, b.Owner, b.Site, b.Module, b.Algorithm, b.Parameters, b.Certificate)
	}
	return append(cells, r.Development)
}

// Flush writes any buffered rows.
func (c *CSV) Flush() error { return c.out.Flush() }

func (r *Row) disposition() string {
	if r.Late {
		return "late"
	}
	return "on time"
}

const standingUnknown = "the replica does not tell all that was stated since"

// against joins the row's objections into one string.
func (r *Row) against() string {
	list := r.Against
	if r.StandingUnknown {
		list = append(slices.Clone(list), standingUnknown)
	}
	return strings.Join(list, "; ")
}

// JSON writes one object per line.
type JSON struct{ encoder *json.Encoder }

// NewJSON returns a JSON that writes to w.
func NewJSON(w io.Writer) *JSON {
	j := &JSON{escape.NewEncoder(w)}
	j.encoder.SetEscapeHTML(false)
	return j
}

// Write writes a row.
func (j *JSON) Write(r *Row) error { return j.encoder.Encode(r) }

// Flush does nothing.
func (j *JSON) Flush() error { return nil }
