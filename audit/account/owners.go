package account

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

const maxOwners = 1 << 20

// ReadOwners reads a file that maps meters to owners. See ParseOwners.
func ReadOwners(path string) (map[string]string, error) {
	text, err := userfile.ReadText(path)
	if err != nil {
		return nil, err
	}
	owners, err := ParseOwners(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w; want lines of METER,OWNER", path, err)
	}
	return owners, nil
}

// ParseOwners parses lines of the form METER,OWNER. If a header row names both
// columns, they may be in any order, other columns are allowed, and title rows may
// precede the header. Owner names that differ only in whitespace or Unicode
// normalisation are equal. A meter must not have two owners.
func ParseOwners(text string) (map[string]string, error) {
	rows, err := tabular.Texts(text, maxOwners)
	if err != nil {
		return nil, err
	}
	meter := 0
	owner := 1
	named := false
	titles := 0 // single-cell rows above the header
	for titles < len(rows) && len(rows[titles].Cells) == 1 {
		titles++
	}
	if titles < len(rows) {
		m, o := headed(rows[titles], "meter", "meter id"), headed(rows[titles], "owner")
		if m >= 0 && o >= 0 {
			meter = m
			owner = o
			named = true
			rows = rows[titles+1:]
		}
	}
	owners := make(map[string]string)
	lines := make(map[string]int)
	for _, r := range rows {
		fault := func(column int, format string, args ...any) error {
			return &tabular.Error{Line: r.Line, Column: column, Reason: fmt.Sprintf(format, args...)}
		}
		if len(r.Cells) <= max(meter, owner) || r.Cells[meter] == "" || r.Cells[owner] == "" {
			return nil, fault(0, "%.80q is missing the meter or its owner", strings.Join(r.Cells, ","))
		}
		if len(r.Cells) > 2 && !named {
			return nil, fault(3, "%.40q is one cell too many: quote a name that contains the separator", r.Cells[2])
		}
		id, name := r.Cells[meter], norm.NFC.String(strings.Join(strings.Fields(r.Cells[owner]), " "))
		if record.CheckID(id) != nil {
			return nil, fault(meter+1, "%.80q is not a meter id: want 1 to %d characters from a-z, 0-9, '-' and '.'", id,
				record.MaxIDBytes)
		}
		if reason := tabular.Rounded(name); reason != "" {
			return nil, fault(owner+1, "%s", reason)
		}
		if tabular.ErrorValue(name) {
			return nil, fault(owner+1, "%.40q is a spreadsheet error, not an owner: correct the cell", name)
		}
		if before, ok := owners[id]; ok && before != name {
			return nil, fault(0, "meter %s belongs to %q here, but to %q in line %d; list each meter only once",
				id, name, before,
				lines[id])
		}
		owners[id], lines[id] = name, r.Line
	}
	return owners, nil
}

// headed returns the column that has one of the names, ignoring case, or -1.
func headed(r tabular.Row, names ...string) int {
	return slices.IndexFunc(r.Cells, func(cell string) bool {
		return slices.Contains(names, strings.ToLower(strings.NewReplacer("_", " ", "-", " ").Replace(cell)))
	})
}
