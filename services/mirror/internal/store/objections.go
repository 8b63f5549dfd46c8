package store

import (
	"context"
	"database/sql"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// A rangeRow is a row of the table objections or, if ofPeriod is set, of period_objections.
type rangeRow struct {
	objection
	spans [3]receipt.Span // indexed by records, captures and period
}

type objection struct {
	statement           int64
	reason, effect, why string
	ofPeriod            bool
}

const records, captures, period = 0, 1, 2

var always = receipt.Span{Until: math.MaxInt64}

func (s *Store) rowOf(r receipt.Range) rangeRow {
	o := objection{int64(r.Record), string(r.ID), objections.Effect(r.Objection), s.text(r.Why), !r.Period.Empty()}
	if !o.ofPeriod {
		r.Period = always
	}
	return rangeRow{o, [3]receipt.Span{r.Records, r.Captures, r.Period}}
}

// without returns the parts of the rows that are in no row of others with the same objection.
func without(rows, others []rangeRow) []rangeRow {
	for _, other := range others {
		var rest []rangeRow
		for _, r := range rows {
			overlap := r.objection == other.objection
			for i, s := range r.spans {
				overlap = overlap && !s.And(other.spans[i]).Empty()
			}
			if !overlap {
				rest = append(rest, r)
				continue
			}
			for i, s := range other.spans { // cut off both sides in each dimension
				for _, side := range []receipt.Span{{Until: s.From}, {From: s.Until, Until: always.Until}} {
					if part := r; !r.spans[i].And(side).Empty() {
						part.spans[i] = r.spans[i].And(side)
						rest = append(rest, part)
					}
				}
				r.spans[i] = r.spans[i].And(s)
			}
		}
		rows = rest
	}
	return rows
}

// rangesWhere returns the condition for the objections to a meter's or a module's measurements, except those that name
// a single measurement. The argument column is "meter" or "module".
func rangesWhere(column string) string { return " WHERE " + column + " = $1 AND NOT " + isSingle }

// storedRanges returns the rows that rangesWhere selects.
func (s *Store) storedRanges(ctx context.Context, column, id string) (list []rangeRow, err error) {
	const columns = "SELECT statement, reason, effect, why, from_record, until_record, from_ns, until_ns, "
	where := rangesWhere(column)
	err = s.each(ctx, columns+"FALSE, 0, 9223372036854775807 FROM objections"+where+" UNION ALL "+
		columns+"TRUE, period_from_ns, period_until_ns FROM period_objections"+where, []any{id}, func(rows *sql.Rows) error {
		var r rangeRow
		err := rows.Scan(&r.statement, &r.reason, &r.effect, &r.why, &r.spans[records].From, &r.spans[records].Until,
			&r.spans[captures].From, &r.spans[captures].Until, &r.ofPeriod, &r.spans[period].From, &r.spans[period].Until)
		list = append(list, r)
		return err
	})
	return list, err
}

// rangesOf returns the rows of a set of objections, except those that name a single measurement.
func (s *Store) rangesOf(set *receipt.ObjectionSet) (list []rangeRow) {
	for _, r := range set.Ranges {
		if r.Counters.Empty() {
			list = append(list, without([]rangeRow{s.rowOf(r)}, list)...)
		}
	}
	return list
}

// replace replaces the rows that rangesWhere selects. It returns the ranges in which an objection was added or lifted.
func (s *Store) replace(ctx context.Context, column, id string, set *receipt.ObjectionSet) ([]rangeRow, error) {
	before, err := s.storedRanges(ctx, column, id)
	if err != nil {
		return nil, err
	}
	after := s.rangesOf(set)
	changed := slices.Concat(without(before, after), without(after, before))
	if len(changed) == 0 {
		return nil, nil
	}
	for _, table := range []string{"objections", "period_objections"} {
		if err := s.exec(ctx, "DELETE FROM "+table+rangesWhere(column), id); err != nil {
			return nil, err
		}
	}
	for _, r := range after {
		if err := s.insertRange(ctx, column, id, r); err != nil {
			return nil, err
		}
	}
	return changed, nil
}

func (s *Store) insertRange(ctx context.Context, column, id string, r rangeRow) error {
	columns := column + ", statement, reason, effect, why, from_record, until_record, from_ns, until_ns"
	const values = "$1, $2, $3, $4, $5, $6, $7, $8, $9"
	args := []any{id, r.statement, r.reason, r.effect, r.why, r.spans[records].From, r.spans[records].Until,
		r.spans[captures].From, r.spans[captures].Until}
	if !r.ofPeriod {
		return s.exec(ctx, "INSERT INTO objections ("+columns+") VALUES ("+values+")", args...)
	}
	return s.exec(ctx, "INSERT INTO period_objections ("+columns+", period_from_ns, period_until_ns) VALUES ("+values+
		", $10, $11)", append(args, r.spans[period].From, r.spans[period].Until)...)
}

// insertSingle adds an objection to one measurement of a meter.
func (s *Store) insertSingle(ctx context.Context, meter string, o receipt.Objection, c receipt.Case) error {
	index := int64(c.Index)
	r := s.rowOf(receipt.Range{Objection: o, Records: receipt.Span{From: index, Until: index + 1},
		Captures: receipt.Span{From: c.Captured, Until: c.Captured + 1}})
	return s.insertRange(ctx, "meter", meter, r)
}

// includes reports whether the options include a measurement.
func (s *Store) includes(m *receipt.Measurement) bool {
	return m.Sample.CapturedAtUnixNano >= s.options.FromUnixNano && s.wanted(m.Sample.MeterID)
}

// markCanary adds an objection to a measurement for each reveal that shows it to be a canary. It reports whether there
// is such a reveal in x.
func (s *Store) markCanary(ctx context.Context, x *objections.Index, e Entry) (bool, error) {
	list, err := x.Revealing(e.Measurement)
	if err != nil {
		return false, &RefusedError{err}
	}
	c := receipt.CaseOf(e.Measurement, e.Index, nil)
	for _, o := range list {
		if err := s.insertSingle(ctx, e.Measurement.Sample.MeterID, o, c); err != nil {
			return false, err
		}
	}
	return len(list) > 0, nil
}

// reveal marks the canaries among the measurements that a reveal names, and returns their records. It skips those that
// the options exclude.
func (s *Store) reveal(ctx context.Context, reveal Entry) (found []int64, err error) {
	x, err := objections.Of([]receipt.Stated{*reveal.Statement})
	if err != nil {
		return nil, &RefusedError{err}
	}
	for _, e := range reveal.Tested {
		if !s.includes(e.Measurement) {
			continue
		}
		if is, err := s.markCanary(ctx, x, e); err != nil {
			return nil, err
		} else if is {
			found = append(found, int64(e.Index))
		}
	}
	return found, nil
}

// mayBeDeleted reports whether a range might include deleted measurements. A consumer might have acted on them.
func (s *Store) mayBeDeleted(r rangeRow) bool {
	return s.droppedThrough > 0 && r.spans[records].From <= s.droppedThrough &&
		max(r.spans[captures].From, r.spans[period].From) < s.CompleteUnixNano
}

// selectIn returns a query for the records of a meter's or a module's measurements in a range.
func (s *Store) selectIn(column, id string, r rangeRow) (query string, args []any) {
	times := r.spans[captures]
	times.From = max(times.From, r.spans[period].From) // a period ends with its capture
	query = `SELECT record FROM measurement_rows
		WHERE parameters IN (SELECT record FROM parameters WHERE ` + column + ` = $1) AND captured_at BETWEEN $2 AND $3
		AND captured_ns >= $4 AND captured_ns < $5 AND record + 0 >= $6 AND record + 0 < $7` // + 0: use the index
	args = []any{id, s.dialect.time(times.From), s.dialect.time(times.Until), times.From, times.Until,
		r.spans[records].From, r.spans[records].Until}
	if r.ofPeriod {
		query += " AND approval IN (" + timedApprovals + ") AND period_until_ns > $8 AND period_from_ns < $9"
		args = append(args, r.spans[period].From, r.spans[period].Until)
	}
	return query, args
}

// anyIn reports whether a meter or a module has, or may have had, a measurement in one of the ranges.
func (s *Store) anyIn(ctx context.Context, column, id string, list []rangeRow) (found bool, err error) {
	if len(list) == 0 || slices.ContainsFunc(list, s.mayBeDeleted) {
		return len(list) > 0, nil
	}
	if err := s.flush(ctx); err != nil {
		return false, err
	}
	for _, r := range list {
		query, args := s.selectIn(column, id, r)
		if err := s.conn.QueryRowContext(ctx, "SELECT EXISTS ("+query+")", args...).Scan(&found); err != nil || found {
			return found, err
		}
	}
	return false, nil
}
