package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// timedApprovals selects the approvals whose measurements may have a period.
const timedApprovals = "SELECT approval FROM fields WHERE unit = '" + schema.UnixTime + "'"

// Reveals returns the stored reveals of canary tests.
func (s *Store) Reveals() []receipt.Stated { return slices.Clone(s.reveals.Below(^uint64(0))) }

// Reassess assesses the measurements of a migrated database again, and lists the changed ones in reassessed.
// The entries are the reveals with their measurements. The change feed gets one row, whose cursor is the last record
// in the database. That record is a block's header, so no other row has that cursor and no consumer has passed it.
func (s *Store) Reassess(ctx context.Context, reveals []Entry, lastRecord uint64) error {
	return s.transact(ctx, func() error {
		if err := s.fillPeriods(ctx); err != nil {
			return err
		}
		for _, column := range []string{"meter", "module"} {
			if err := s.reassessEach(ctx, column); err != nil {
				return err
			}
		}
		for _, e := range reveals {
			canaries, err := s.reveal(ctx, e)
			if err != nil {
				return err
			}
			for _, index := range canaries {
				if err := s.reassessed(ctx, "VALUES ($1)", index); err != nil {
					return err
				}
			}
		}
		err := s.exec(ctx, `INSERT INTO changes SELECT $1, 'statement' FROM mirror
			WHERE dropped_through > 0 OR EXISTS (SELECT 1 FROM reassessed)`, int64(lastRecord))
		if err != nil {
			return err
		}
		s.Reassessing = false
		return s.exec(ctx, "UPDATE mirror SET reassessing = FALSE")
	})
}

func (s *Store) reassessed(ctx context.Context, query string, args ...any) error {
	return s.exec(ctx, "INSERT INTO reassessed "+query+" ON CONFLICT DO NOTHING", args...)
}

// reassessEach recomputes the objections for every meter or every module.
func (s *Store) reassessEach(ctx context.Context, column string) error {
	var ids []string
	err := s.each(ctx, "SELECT DISTINCT "+column+" FROM statements WHERE "+column+" IS NOT NULL", nil,
		func(rows *sql.Rows) error {
			ids = append(ids, "")
			return rows.Scan(&ids[len(ids)-1])
		})
	if err != nil {
		return err
	}
	for _, id := range ids {
		changed, err := s.assess(ctx, column, id)
		if err != nil {
			return err
		}
		for _, r := range changed {
			query, args := s.selectIn(column, id, r)
			if err := s.reassessed(ctx, query, args...); err != nil {
				return err
			}
		}
	}
	return nil
}

// fillPeriods stores the period of each measurement that has one, or the caveat that its times are unusable.
func (s *Store) fillPeriods(ctx context.Context) error {
	type row struct {
		record, captured  int64
		approval, numbers string
	}
	brackets := strings.NewReplacer("{", "[", "}", "]") // PostgreSQL's arrays
	for after := int64(0); ; {
		var page []row
		err := s.each(ctx, `SELECT record, captured_ns, (SELECT digest FROM statements s WHERE s.record = approval),
			CAST(numbers AS TEXT) FROM measurement_rows WHERE record > $1 AND refusal IS NULL
			AND approval IN (`+timedApprovals+") ORDER BY record LIMIT 10000", []any{after}, func(rows *sql.Rows) error {
			var r row
			err := rows.Scan(&r.record, &r.captured, &r.approval, &r.numbers)
			page = append(page, r)
			return err
		})
		if err != nil || len(page) == 0 {
			return err
		}
		for _, r := range page {
			var result abi.Output
			if err := json.Unmarshal([]byte(brackets.Replace(r.numbers)), &result.Values); err != nil {
				return err
			}
			if err := s.fillPeriod(ctx, r.record, r.approval, result, r.captured); err != nil {
				return err
			}
			after = r.record
		}
	}
}

func (s *Store) fillPeriod(ctx context.Context, index int64, approval string, result abi.Output,
	captured int64) error {
	statement, err := digest.Parse(approval)
	if err != nil {
		return err
	}
	a, err := s.approval(ctx, statement)
	if err != nil {
		return err
	}
	switch span, has := receipt.PeriodOf(a.Schema.Values, result, captured); {
	case !has:
		return nil
	case !span.Empty():
		return s.exec(ctx, "UPDATE measurement_rows SET period_from_ns = $1, period_until_ns = $2 WHERE record = $3",
			span.From, span.Until, index)
	}
	err = s.exec(ctx, "UPDATE measurement_rows SET caveats = COALESCE(caveats || ',', '') || $1 WHERE record = $2",
		string(receipt.CaveatPeriodUnknown), index)
	if err != nil {
		return err
	}
	return s.reassessed(ctx, "VALUES ($1)", index)
}
