package store

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// sharedColumns are the first columns of every instrument's view.
var sharedColumns = []string{"record", "meter", "counter", "site", "lane", "captured_at", "captured_ns", "recorded_at",
	"outcome", "as_of", "refusal", "caveats", "measured_text", "considered_text", "unit", "module"}

// maxColumns keeps a view within the column limits of both databases. Any further values of a module appear only in
// the view measurement_values.
const maxColumns = 1000

// approve stores an approval, and defines the view of its instrument.
func (s *Store) approve(ctx context.Context, st receipt.Stated) error {
	a, err := approval.ParseAccepted(st.Envelope.Payload)
	if err != nil {
		return &RefusedError{err}
	}
	index, instrument := int64(st.Index), identifier(a.ModuleName)
	err = s.exec(ctx, "INSERT INTO approvals VALUES ($1, $2, $3, $4)", index, a.Module.String(), instrument,
		s.text(a.ModuleVersion))
	if err != nil {
		return err
	}
	for i, f := range a.Schema.Values {
		err := s.exec(ctx, "INSERT INTO fields VALUES ($1, $2, $3, $4, $5)", index, i+1, s.text(f.Name), s.text(f.Unit),
			f.Scale)
		if err != nil {
			return err
		}
	}
	return s.defineView(ctx, instrument, index)
}

// column is a value in an instrument's view. Its position in the result can differ between module versions.
type column struct {
	field approval.Field
	name  string
	cases string
}

// alike selects the approvals that have the same field at the same place as a given approval.
const alike = `SELECT f.approval FROM fields f JOIN fields g USING (place, name, unit, scale)
  WHERE g.approval = %d AND g.place = %d`

// defineView creates or extends an instrument's view for its newest approval. Columns are in the order of their first
// approval, so a new approval can only append columns. The view covers every approval that repeats earlier fields.
func (s *Store) defineView(ctx context.Context, instrument string, newest int64) error {
	var columns []column
	var changed bool
	add := func(f approval.Field, name, when string) {
		i := slices.IndexFunc(columns, func(c column) bool { return c.field == f })
		if i < 0 {
			unique := name
			for n := 2; slices.Contains(sharedColumns, unique) ||
				slices.ContainsFunc(columns, func(c column) bool { return c.name == unique }); n++ {
				unique = name + "_" + strconv.Itoa(n)
			}
			i, columns = len(columns), append(columns, column{field: f, name: unique})
		}
		columns[i].cases += when
	}
	err := s.each(ctx, `SELECT min(f.approval), f.place, f.name, f.unit, f.scale FROM fields f JOIN approvals a
		ON a.record = f.approval WHERE a.instrument = $1 GROUP BY 2, 3, 4, 5 ORDER BY 1, 2`, []any{instrument},
		func(rows *sql.Rows) error {
			var index, place int64
			var f approval.Field
			if err := rows.Scan(&index, &place, &f.Name, &f.Unit, &f.Scale); err != nil {
				return err
			}
			changed = index == newest
			when := " WHEN m.approval IN (" + fmt.Sprintf(alike, index, place) + ")"
			if place == 1 { // the measured value
				add(approval.Field{Scale: f.Scale}, "considered"+suffix(f.Scale),
					fmt.Sprintf("%s AND m.scale = %d THEN m.considered", when, f.Scale))
			}
			add(f, identifier(f.Name)+suffix(f.Scale),
				when+" THEN "+fmt.Sprintf(s.dialect.element, "m.numbers", strconv.FormatInt(place, 10)))
			return nil
		})
	view := instrument + "_measurements"
	// Replacing a view blocks its readers in PostgreSQL. The view of an earlier build must be replaced once, because it
	// lists the approvals instead of joining the fields.
	if err == nil && !changed && s.dialect == postgres {
		err = s.conn.QueryRowContext(ctx,
			"SELECT COALESCE(pg_get_viewdef(to_regclass($1)), '') NOT LIKE '%JOIN fields %'", view).Scan(&changed)
	}
	if err != nil || !changed && s.dialect == postgres {
		return err
	}
	var query strings.Builder
	fmt.Fprintf(&query, s.dialect.view, view)
	query.WriteString("SELECT m." + strings.Join(sharedColumns, ", m."))
	for _, c := range columns[:min(len(columns), maxColumns)] {
		fmt.Fprintf(&query, ",\n  CASE WHEN m.refusal IS NOT NULL THEN NULL%s END AS %q", c.cases, c.name)
	}
	fmt.Fprintf(&query, "\nFROM measurements m WHERE m.approval IN (SELECT record FROM approvals WHERE instrument = '%s')",
		instrument)
	if err := s.exec(ctx, query.String()); err != nil {
		return fmt.Errorf("define the view %s: %w", view, err)
	}
	return nil
}

var otherCharacters = regexp.MustCompile(`[^a-z0-9]+`)

// identifier turns a name from the ledger into at most 46 letters, digits and underscores. The rest of PostgreSQL's 63
// characters is for a suffix. No other text from the ledger becomes part of a query.
func identifier(name string) string {
	name = otherCharacters.ReplaceAllString(strings.ToLower(name), "_")
	if name == "" || name[0] < 'a' || strings.HasPrefix(name, "sqlite") { // SQLite reserves that prefix
		name = "x" + name
	}
	return name[:min(len(name), 46)]
}

// suffix names a power of ten, so that a column's name shows the scale of its integers.
func suffix(scale int) string {
	names := map[int]string{0: "", -1: "_deci", -2: "_centi", -3: "_milli", -6: "_micro", -9: "_nano"}
	if name, ok := names[scale]; ok {
		return name
	}
	return strings.Replace("_e"+strconv.Itoa(scale), "-", "_minus", 1)
}
