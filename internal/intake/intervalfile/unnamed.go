package intervalfile

import (
	"slices"
	"strings"
)

// findUnnamedMeters treats a column without a known heading as one of meter numbers if it has two texts that look like
// serial numbers, and the chosen rows of one column of energy have both.
func (r *reader) findUnnamedMeters() error {
	for c := range r.columns {
		col := &r.columns[c]
		if col.role != "" || col.silent || col.ignored || col.unit != "" || len(col.texts) != 2 ||
			!serialNumber.MatchString(col.texts[0]) || r.resemblesEnergy(col) {
			continue
		}
		has := func(s source, text string) bool {
			return slices.ContainsFunc(r.body, func(t row) bool { return s.selects(t) && t.cell(c) == text })
		}
		if slices.ContainsFunc(r.sources, func(s source) bool { return has(s, col.texts[0]) && has(s, col.texts[1]) }) {
			r.meterColumns = append(r.meterColumns, c)
			col.use(roleMeter)
		}
	}
	return nil
}

// resemblesEnergy reports whether a heading begins like that of a chosen column, as "Import L2" and "Import L1" do.
func (r *reader) resemblesEnergy(col *column) bool {
	first, _, _ := strings.Cut(col.words, " ")
	return slices.ContainsFunc(r.sources, func(s source) bool {
		return strings.HasPrefix(r.columns[s.column].words, first+" ")
	})
}
