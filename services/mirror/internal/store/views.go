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
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// sharedColumns are the first columns of every instrument's view.
var sharedColumns = []string{"record", "meter", "counter", "site", "lane", "captured_at", "captured_ns", "recorded_at",
	"outcome", "as_of", "refusal", "caveats", "measured_text", "considered_text", "unit", "module"}

// useColumn is shared too. It follows the columns that a view had when it gained it.
const useColumn = "use"

// versionOfViews is the schema version that last changed the definition of the instruments' views.
const versionOfViews = 6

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
	tables, err := s.tableUnits(ctx)
	if err != nil {
		return err
	}
	v, err := s.planView(ctx, instrument, tables)
	if err != nil {
		return err
	}
	if v.extendedBy != index {
		return nil
	}
	return s.defineView(ctx, v)
}

// upgradeViews redefines the views of a database that was just migrated.
func (s *Store) upgradeViews(ctx context.Context) error {
	return s.eachView(ctx, func(v *view) error {
		existing, err := s.texts(ctx, s.dialect.columns, v.name())
		if err != nil {
			return err
		}
		if slices.Contains(existing, useColumn) { // a value of that name, which PostgreSQL cannot rename by a replacement
			if err := s.exec(ctx, "DROP VIEW "+v.name()); err != nil {
				return fmt.Errorf("rename the column %s of the view %s: %w", useColumn, v.name(), err)
			}
		}
		return s.defineView(ctx, v)
	})
}

// separateUnits redefines the views that would otherwise have considered values of two units in one column.
func (s *Store) separateUnits(ctx context.Context) error {
	return s.eachView(ctx, func(v *view) error {
		if !v.mixed {
			return nil
		}
		return s.renewView(ctx, v, "fields unit_of")
	})
}

// eachView calls visit with the plan of each instrument's view.
func (s *Store) eachView(ctx context.Context, visit func(*view) error) error {
	tables, err := s.tableUnits(ctx)
	if err != nil {
		return err
	}
	instruments, err := s.texts(ctx, "SELECT DISTINCT instrument FROM approvals ORDER BY 1")
	if err != nil {
		return err
	}
	for _, instrument := range instruments {
		v, err := s.planView(ctx, instrument, tables)
		if err == nil {
			err = visit(v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tableUnits returns the units and scales of all national tables, as fields without a name.
func (s *Store) tableUnits(ctx context.Context) (map[approval.Field]bool, error) {
	stated, err := s.life(ctx, "payload_type", record.TypeNationalTable)
	if err != nil {
		return nil, err
	}
	units := make(map[approval.Field]bool)
	for _, st := range stated {
		table := new(recordv1.NationalTable)
		if err := record.Decode(st.Envelope.Payload, record.MaxBytes, table); err != nil {
			return nil, &RefusedError{err}
		}
		units[approval.Field{Unit: s.text(table.GetUnit()), Scale: int(table.GetScale())}] = true
	}
	return units, nil
}

// A view is the definition of an instrument's view. It covers every later approval that repeats earlier fields.
type view struct {
	instrument string
	columns    []column // in the order of their first approval
	extendedBy int64    // the last approval that added a field or moved one
	// mixed is set if the scale of a considered value does not determine its unit. Only then does the view compare
	// units, because the index of capture times does not cover them.
	mixed bool
}

func (v *view) name() string { return v.instrument + "_measurements" }

// column is a value in an instrument's view. Its position in the result can differ between module versions.
type column struct {
	field approval.Field // without a name for a considered value
	name  string
	cases string
}

// add adds a case to a field's column, which it creates if necessary.
func (v *view) add(f approval.Field, name, when string) {
	i := slices.IndexFunc(v.columns, func(c column) bool { return c.field == f })
	if i < 0 {
		unique := name
		for n := 2; unique == useColumn || slices.Contains(sharedColumns, unique) ||
			slices.ContainsFunc(v.columns, func(c column) bool { return c.name == unique }); n++ {
			unique = name + "_" + strconv.Itoa(n)
		}
		i = len(v.columns)
		v.columns = append(v.columns, column{field: f, name: unique})
	}
	v.columns[i].cases += when
}

// A placedField is a field at one place of the result, with the first approval that has it there.
type placedField struct {
	approval.Field
	approval, place int64
}

// measured reports whether the field is the module's measured value.
func (f placedField) measured() bool { return f.place == 1 }

func (f placedField) unnamed() approval.Field { return approval.Field{Unit: f.Unit, Scale: f.Scale} }

const (
	// alike selects the approvals that have the same field at the same place as a given approval.
	alike = `SELECT f.approval FROM fields f JOIN fields g USING (place, name, unit, scale)
  WHERE g.approval = %d AND g.place = %d`
	// measuredUnit selects the unit of an approval's measured value.
	measuredUnit = "SELECT unit_of.unit FROM fields unit_of WHERE unit_of.approval = %d AND unit_of.place = 1"
)

// planView returns an instrument's view. tables is the result of tableUnits.
func (s *Store) planView(ctx context.Context, instrument string, tables map[approval.Field]bool) (*view, error) {
	var fields []placedField
	err := s.each(ctx, `SELECT min(f.approval), f.place, f.name, f.unit, f.scale FROM fields f JOIN approvals a
		ON a.record = f.approval WHERE a.instrument = $1 GROUP BY 2, 3, 4, 5 ORDER BY 1, 2`, []any{instrument},
		func(rows *sql.Rows) error {
			var f placedField
			err := rows.Scan(&f.approval, &f.place, &f.Name, &f.Unit, &f.Scale)
			fields = append(fields, f)
			return err
		})
	if err != nil {
		return nil, err
	}
	v := &view{instrument: instrument, mixed: mixesUnits(fields, tables)}
	for _, f := range fields {
		v.extendedBy = f.approval
		when := " WHEN m.approval IN (" + fmt.Sprintf(alike, f.approval, f.place) + ")"
		if f.measured() {
			sameSteps := fmt.Sprintf(" AND m.scale = %d", f.Scale)
			if v.mixed {
				sameSteps += " AND m.unit = (" + fmt.Sprintf(measuredUnit, f.approval) + ")"
			}
			v.add(f.unnamed(), "considered"+suffix(f.Scale), when+sameSteps+" THEN m.considered")
		}
		v.add(f.Field, identifier(f.Name)+suffix(f.Scale),
			when+" THEN "+fmt.Sprintf(s.dialect.element, "m.numbers", strconv.FormatInt(f.place, 10)))
	}
	return v, nil
}

// mixesUnits reports whether a table may apply to a field that has the scale of a measured value, but another unit.
func mixesUnits(fields []placedField, tables map[approval.Field]bool) bool {
	for _, f := range fields {
		confusable := func(other placedField) bool {
			return other.Scale == f.Scale && other.Unit != f.Unit && tables[other.unnamed()]
		}
		if f.measured() && slices.ContainsFunc(fields, confusable) {
			return true
		}
	}
	return false
}

// renewView is like defineView, but keeps a view of PostgreSQL whose definition contains mark. Replacing a view blocks
// its readers there.
func (s *Store) renewView(ctx context.Context, v *view, mark string) error {
	if s.dialect == postgres {
		var definition string
		row := s.conn.QueryRowContext(ctx, "SELECT COALESCE(pg_get_viewdef(to_regclass($1)), '')", v.name())
		if err := row.Scan(&definition); err != nil || strings.Contains(definition, mark) {
			return err
		}
	}
	return s.defineView(ctx, v)
}

// defineView creates or replaces a view. Existing columns keep their positions, because users' views depend on them.
func (s *Store) defineView(ctx context.Context, v *view) error {
	existing, err := s.texts(ctx, s.dialect.columns, v.name())
	if err != nil {
		return err
	}
	position := func(c column) int {
		if i := slices.Index(existing, c.name); i >= 0 {
			return i
		}
		return len(existing)
	}
	byPosition := func(a, b column) int { return position(a) - position(b) }
	columns := slices.SortedStableFunc(slices.Values(v.columns), byPosition)
	columns = append(columns[:min(len(columns), maxColumns)], column{name: useColumn})
	slices.SortStableFunc(columns, byPosition)
	var query strings.Builder
	fmt.Fprintf(&query, s.dialect.view, v.name())
	query.WriteString("SELECT m." + strings.Join(sharedColumns, ", m."))
	for _, c := range columns {
		if c.name == useColumn {
			query.WriteString(",\n  m." + useColumn)
			continue
		}
		fmt.Fprintf(&query, ",\n  CASE WHEN m.refusal IS NOT NULL THEN NULL%s END AS %q", c.cases, c.name)
	}
	fmt.Fprintf(&query, "\nFROM measurements m WHERE m.approval IN (SELECT record FROM approvals WHERE instrument = '%s')",
		v.instrument)
	if err := s.exec(ctx, query.String()); err != nil {
		return fmt.Errorf("define the view %s: %w", v.name(), err)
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
