package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/sample"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// timedApprovals selects the approvals whose measurements may have a period.
const timedApprovals = "SELECT approval FROM fields WHERE unit = '" + schema.UnixTime + "'"

// uncertainApprovals selects the approvals whose measurements may state an uncertainty.
const uncertainApprovals = "SELECT approval FROM fields WHERE lower(name) LIKE '%uncertainty%'"

// withoutDeduction selects the timely values that have a national table, but no considered value.
const withoutDeduction = "considered IS NULL AND refusal IS NULL AND NOT late AND " +
	"parameters IN (SELECT record FROM parameters WHERE national_table <> '')"

// Reveals returns the stored reveals of canary tests that Reassess needs.
func (s *Store) Reveals() []receipt.Stated {
	if s.upgradedFrom > 1 {
		return nil
	}
	return slices.Clone(s.reveals.Below(^uint64(0)))
}

// Reassess assesses the measurements of a migrated database again, and lists the changed ones in reassessed.
// The entries are the reveals and the equivocations, with their measurements. The change feed gets one row, whose
// cursor is the last record in the database. That record is a block's header, so only an earlier upgrade at the same
// block can have used it.
func (s *Store) Reassess(ctx context.Context, reveals, equivocations []Entry, lastRecord uint64) error {
	cursor := int64(lastRecord)
	return s.transact(ctx, func() error {
		if s.upgradedFrom == 1 {
			if err := s.reassessVersion1(ctx, reveals); err != nil {
				return err
			}
		}
		if s.upgradedFrom < 4 {
			if err := s.reassessVersion3(ctx, equivocations, cursor); err != nil {
				return err
			}
		}
		err := s.eachResult(ctx, "refusal IS NULL AND caveats LIKE '%"+string(receipt.CaveatStatusFlags)+"%'",
			func(r storedResult) error { return s.markLost(ctx, r, cursor) })
		if err != nil {
			return fmt.Errorf("look for error flags: %w", err)
		}
		err = s.eachResult(ctx, withoutDeduction, func(r storedResult) error { return s.markNothingToDeduct(ctx, r) })
		if err != nil {
			return fmt.Errorf("look for tables that only state their error: %w", err)
		}

		err = s.exec(ctx, `INSERT INTO changes SELECT $1, 'statement' FROM mirror
			WHERE dropped_through > 0 OR EXISTS (SELECT 1 FROM reassessed) ON CONFLICT DO NOTHING`, cursor)
		if err != nil {
			return err
		}
		s.Reassessing = false
		return s.exec(ctx, "UPDATE mirror SET reassessing = FALSE")
	})
}

// reassessVersion3 adds what the schema versions up to 3 ignored: equivocations, invalid results and uncertainties.
func (s *Store) reassessVersion3(ctx context.Context, equivocations []Entry, cursor int64) error {
	if err := s.reassessEquivocations(ctx, equivocations); err != nil {
		return fmt.Errorf("apply the equivocations: %w", err)
	}
	err := s.eachResult(ctx, "refusal IS NULL", func(r storedResult) error { return s.refuseIfInvalid(ctx, r, cursor) })
	if err != nil {
		return fmt.Errorf("look for invalid results: %w", err)
	}
	err = s.eachResult(ctx, "considered IS NOT NULL AND approval IN ("+uncertainApprovals+")",
		func(r storedResult) error { return s.voidIfUncertain(ctx, r, cursor) })
	if err != nil {
		return fmt.Errorf("compare uncertainties: %w", err)
	}
	return nil
}

// reassessVersion1 adds what schema version 1 ignored: periods, canaries and corrections of corrections.
func (s *Store) reassessVersion1(ctx context.Context, reveals []Entry) error {
	err := s.eachResult(ctx, "refusal IS NULL AND approval IN ("+timedApprovals+")",
		func(r storedResult) error { return s.fillPeriod(ctx, r) })
	if err != nil {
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
	return nil
}

func (s *Store) reassessed(ctx context.Context, query string, args ...any) error {
	return s.exec(ctx, "INSERT INTO reassessed (record) "+query+" ON CONFLICT DO NOTHING", args...)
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
		if err := s.reassess(ctx, column, id); err != nil {
			return err
		}
	}
	return nil
}

// reassess recomputes the objections for one meter or module.
func (s *Store) reassess(ctx context.Context, column, id string) error {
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
	return nil
}

// A storedResult holds the stored fields of a measurement that the module did not refuse.
type storedResult struct {
	record, captured int64
	approval         digest.Digest
	table            string // the ID of the national table, or ""
	output           abi.Output
	caveats          string
	isConsidered     bool // it has a considered value
}

// eachResult calls visit for every measurement that meets an SQL condition. visit is allowed to use the connection.
func (s *Store) eachResult(ctx context.Context, condition string, visit func(storedResult) error) error {
	query := `SELECT record, captured_ns, (SELECT digest FROM statements s WHERE s.record = m.approval),
		(SELECT national_table FROM parameters p WHERE p.record = m.parameters), CAST(numbers AS TEXT),
		COALESCE(caveats, ''), considered IS NOT NULL
		FROM measurement_rows m WHERE record > $1 AND ` + condition + " ORDER BY record LIMIT 10000"
	for after := int64(0); ; {
		var page []storedResult
		err := s.each(ctx, query, []any{after}, func(rows *sql.Rows) error {
			r, err := scanResult(rows)
			page = append(page, r)
			return err
		})
		if err != nil || len(page) == 0 {
			return err
		}
		for _, r := range page {
			if err := visit(r); err != nil {
				return fmt.Errorf("record %d: %w", r.record, err)
			}
			after = r.record
		}
	}
}

var arrayBrackets = strings.NewReplacer("{", "[", "}", "]") // turns PostgreSQL's arrays into JSON

func scanResult(rows *sql.Rows) (r storedResult, err error) {
	var statement, numbers string
	err = rows.Scan(&r.record, &r.captured, &statement, &r.table, &numbers, &r.caveats, &r.isConsidered)
	if err != nil {
		return r, err
	}
	if r.approval, err = digest.Parse(statement); err != nil {
		return r, err
	}
	err = json.Unmarshal([]byte(arrayBrackets.Replace(numbers)), &r.output.Values)
	return r, err
}

// fillPeriod stores a measurement's period if it has one, or the caveat that its times are unusable.
func (s *Store) fillPeriod(ctx context.Context, r storedResult) error {
	a, err := s.approval(ctx, r.approval)
	if err != nil {
		return err
	}
	switch span, has := receipt.PeriodOf(a.Schema.Values, r.output, r.captured); {
	case !has:
		return nil
	case !span.Empty():
		return s.exec(ctx, "UPDATE measurement_rows SET period_from_ns = $1, period_until_ns = $2 WHERE record = $3",
			span.From, span.Until, r.record)
	}
	return s.addCaveat(ctx, r.record, receipt.CaveatPeriodUnknown)
}

// refuseIfInvalid turns an invalid result into a refusal. cursor is the row of the change feed that announces the
// upgrade.
func (s *Store) refuseIfInvalid(ctx context.Context, r storedResult, cursor int64) error {
	a, err := s.approval(ctx, r.approval)
	if err != nil {
		return err
	}
	if a.Schema.WhyInvalid(r.output) == "" {
		return nil
	}

	// A refusal has only the caveats that describe the meter.
	caveats := slices.DeleteFunc(strings.Split(r.caveats, ","), func(c string) bool {
		return c != string(receipt.CaveatClock) && c != string(receipt.CaveatStatusFlags)
	})
	err = s.exec(ctx, `UPDATE measurement_rows SET refusal = $1, caveats = $2, considered = NULL, considered_text = NULL,
		unit = NULL, scale = NULL, measured_text = NULL, period_from_ns = NULL, period_until_ns = NULL WHERE record = $3`,
		approval.InvalidResult, s.optional(strings.Join(caveats, ",")), r.record)
	if err != nil {
		return err
	}
	return s.markLost(ctx, r, cursor)
}

// markLost lists a measurement in reassessed that no longer has a value to use.
func (s *Store) markLost(ctx context.Context, r storedResult, cursor int64) error {
	if r.isConsidered {
		return s.markVoided(ctx, r.record, cursor)
	}
	return s.reassessed(ctx, "VALUES ($1)", r.record)
}

// interpretStored is like interpret for a stored measurement that was on time.
func (s *Store) interpretStored(ctx context.Context, r storedResult) (receipt.Summary, receipt.Facts, error) {
	a, err := s.approval(ctx, r.approval)
	if err != nil {
		return receipt.Summary{}, receipt.Facts{}, err
	}
	table, err := s.table(ctx, r.table, r.captured)
	if err != nil {
		return receipt.Summary{}, receipt.Facts{}, err
	}
	m := &receipt.Measurement{Result: r.output, Claim: new(claim.Claim), Sample: new(sample.Sample),
		Message: &recordv1.Measurement{Disposition: recordv1.Disposition_DISPOSITION_ON_TIME}}
	summary, facts := interpret(m, &claim.Parameters{NationalTable: r.table}, a.Approval, table)
	return summary, facts, nil
}

// markNothingToDeduct marks a measurement that needs no considered value, and lists it in reassessed.
func (s *Store) markNothingToDeduct(ctx context.Context, r storedResult) error {
	summary, facts, err := s.interpretStored(ctx, r)
	if err != nil || !nothingToDeduct(&summary, facts) {
		return err
	}
	err = s.exec(ctx, "UPDATE measurement_rows SET nothing_to_deduct = TRUE WHERE record = $1", r.record)
	if err != nil {
		return err
	}
	return s.reassessed(ctx, "VALUES ($1)", r.record)
}

// voidIfUncertain removes the considered value of a measurement whose uncertainty exceeds the permissible error, or
// cannot be compared with it.
func (s *Store) voidIfUncertain(ctx context.Context, r storedResult, cursor int64) error {
	summary, facts, err := s.interpretStored(ctx, r) // the row has a considered value, so it was on time
	if err != nil {
		return err
	}
	if _, isConsidered := summary.Considered.Withheld(); isConsidered {
		return nil
	}

	v := s.valuesOf(&summary)
	err = s.exec(ctx, `UPDATE measurement_rows SET considered = NULL, considered_text = NULL, unit = $1, scale = $2,
		measured_text = $3 WHERE record = $4`, v.unit, v.scale, v.measuredText, r.record)
	if err != nil {
		return err
	}
	if tooUncertain(&summary, facts) {
		if err := s.addCaveat(ctx, r.record, receipt.CaveatTooUncertain); err != nil {
			return err
		}
	}
	return s.markVoided(ctx, r.record, cursor)
}

// markVoided lists a measurement in reassessed as one that has lost its considered value.
func (s *Store) markVoided(ctx context.Context, index, cursor int64) error {
	if err := s.reassessed(ctx, "VALUES ($1)", index); err != nil {
		return err
	}
	return s.exec(ctx, "UPDATE reassessed SET voided_by = $1 WHERE record = $2", cursor, index)
}

// addCaveat appends a caveat to a measurement's row, and lists that row in reassessed.
func (s *Store) addCaveat(ctx context.Context, index int64, c receipt.Caveat) error {
	err := s.exec(ctx, "UPDATE measurement_rows SET caveats = COALESCE(caveats || ',', '') || $1 WHERE record = $2",
		string(c), index)
	if err != nil {
		return err
	}
	return s.reassessed(ctx, "VALUES ($1)", index)
}
