package store

// This file stores the objections from equivocations. The table objections has no counters, so a range that depends on
// them becomes one row for each measurement, as a revealed canary does.

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// isSingle selects the rows of objections that name one measurement. They outlast that measurement's row.
const isSingle = "(effect = 'canary' OR reason = '" + string(receipt.MeterEquivocated) +
	"' AND from_ns = until_ns - 1)"

// loadEquivocations reads the stored equivocations.
func (s *Store) loadEquivocations(ctx context.Context) error {
	s.equivocations = new(objections.Equivocations)
	s.counted = map[string][]receipt.Range{}
	return s.each(ctx, `SELECT record, recorded_at, subject, COALESCE(counter, 9223372036854775807) FROM security_events
		WHERE kind = 'meter_equivocation' ORDER BY record`, nil, func(rows *sql.Rows) error {
		var e receipt.Equivocation
		var recorded any
		var subject string
		err := rows.Scan(&e.Index, &recorded, &subject, &e.Counter)
		if err != nil {
			return err
		}
		if e.BlockTimeUnixNano, err = unixNanoOf(recorded); err != nil {
			return fmt.Errorf("the event in record %d: %w", e.Index, err)
		}
		s.equivocations.Add(strings.TrimPrefix(subject, record.SubjectMeter("")), e)
		return nil
	})
}

// unixNanoOf converts the value of a column of times.
func unixNanoOf(value any) (int64, error) {
	if at, ok := value.(time.Time); ok {
		return at.UnixNano(), nil
	}
	at, err := time.Parse(time.DateTime, fmt.Sprint(value))
	return at.UnixNano(), err
}

// event stores a security event. If it is an equivocation, event updates the objections to its meter's measurements.
func (s *Store) event(ctx context.Context, e Entry) error {
	meter, err := s.keepEvent(ctx, e)
	if err != nil || meter == "" {
		return err
	}
	if _, err := s.assess(ctx, "meter", meter); err != nil { // its ranges have only later records
		return err
	}
	marked, err := s.markEarlier(ctx, meter, e)
	if err != nil || len(marked) == 0 {
		return err
	}
	return s.exec(ctx, "INSERT INTO changes VALUES ($1, 'statement')", int64(e.Index))
}

// keepEvent stores a security event unless the database has it. It returns the meter if the event is an equivocation.
func (s *Store) keepEvent(ctx context.Context, e Entry) (meter string, err error) {
	var counter any
	if n := e.Event.GetCounter(); n > 0 && n <= math.MaxInt64 {
		counter = int64(n)
	}
	// Omit the event's evidence. It contains meters' signatures, from which notice codes can be derived.
	err = s.exec(ctx, "INSERT INTO security_events VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT DO NOTHING",
		int64(e.Index), s.dialect.time(e.EventUnixNano),
		strings.ToLower(strings.TrimPrefix(e.Event.GetKind().String(), "EVENT_KIND_")), s.text(e.Event.GetReporter()),
		s.text(e.Event.GetSubject()), counter, s.text(e.Event.GetDetail()))
	meter, ok := objections.Equivocator(e.Event)
	if err != nil || !ok {
		return "", err
	}
	s.equivocations.Add(meter,
		receipt.Equivocation{Index: e.Index, BlockTimeUnixNano: e.EventUnixNano, Counter: e.Event.GetCounter()})
	return meter, nil
}

// countedRanges returns the ranges of a meter that depend on counters.
func (s *Store) countedRanges(ctx context.Context, meter string) ([]receipt.Range, error) {
	ranges, ok := s.counted[meter]
	if ok || !s.equivocations.Has(meter) {
		return ranges, nil
	}
	x, err := s.indexOf(ctx, "meter", meter)
	if err != nil {
		return nil, err
	}
	set, err := x.Set(meter, digest.Zero)
	if err != nil {
		return nil, &RefusedError{err}
	}
	s.counted[meter] = slices.DeleteFunc(set.Ranges, func(r receipt.Range) bool { return r.Counters.Empty() })
	return s.counted[meter], nil
}

// markArriving adds the objections that depend on its counter to a new measurement.
func (s *Store) markArriving(ctx context.Context, e Entry) error {
	meter := e.Measurement.Sample.MeterID
	ranges, err := s.countedRanges(ctx, meter)
	if err != nil {
		return err
	}
	c := receipt.CaseOf(e.Measurement, e.Index, nil)
	for _, r := range ranges {
		if !r.Applies(c) {
			continue
		}
		if err := s.insertSingle(ctx, meter, r.Objection, c); err != nil {
			return err
		}
	}
	return nil
}

// markEarlier adds the objections that depend on counters, and that an equivocation raises, to the stored measurements
// and to those in its field Tested. It returns their records.
func (s *Store) markEarlier(ctx context.Context, meter string, event Entry) (marked []int64, err error) {
	ranges, err := s.countedRanges(ctx, meter)
	if err != nil {
		return nil, err
	}
	for _, r := range ranges {
		if r.Record != event.Index {
			continue
		}
		cases, err := s.casesIn(ctx, meter, r, event.Tested)
		if err != nil {
			return nil, err
		}
		for _, c := range cases {
			if err := s.insertSingle(ctx, meter, r.Objection, c); err != nil {
				return nil, err
			}
			marked = append(marked, int64(c.Index))
		}
	}
	return marked, nil
}

// casesIn returns the measurements in a range, among the stored ones and others, which may have been deleted.
func (s *Store) casesIn(ctx context.Context, meter string, r receipt.Range, others []Entry) ([]receipt.Case, error) {
	if err := s.flush(ctx); err != nil {
		return nil, err
	}
	var cases []receipt.Case
	query, args := s.selectIn("meter", meter, s.rowOf(r))
	query = "SELECT record, captured_ns FROM measurement_rows WHERE record IN (" + query +
		" AND counter >= $8 AND counter < $9) ORDER BY record"
	err := s.each(ctx, query, append(args, r.Counters.From, r.Counters.Until), func(rows *sql.Rows) error {
		var c receipt.Case
		err := rows.Scan(&c.Index, &c.Captured)
		cases = append(cases, c)
		return err
	})
	for _, e := range others {
		c := receipt.CaseOf(e.Measurement, e.Index, nil)
		stored := slices.ContainsFunc(cases, func(other receipt.Case) bool { return other.Index == c.Index })
		if !stored && r.Applies(c) && s.includes(e.Measurement) {
			cases = append(cases, c)
		}
	}
	return cases, err
}

// reassessEquivocations adds the objections that the schema versions before 4 lacked. events has the ledger's
// equivocations up to the database's last block, including those in blocks that the mirror skipped.
func (s *Store) reassessEquivocations(ctx context.Context, events []Entry) error {
	byIndex := map[uint64]Entry{}
	for _, e := range events {
		byIndex[e.Index] = e
		if _, err := s.keepEvent(ctx, e); err != nil {
			return err
		}
	}
	for _, meter := range s.equivocations.Meters() {
		if err := s.reassess(ctx, "meter", meter); err != nil {
			return err
		}
		for _, e := range s.equivocations.Of(meter).List {
			marked, err := s.markEarlier(ctx, meter, Entry{Index: e.Index, Tested: byIndex[e.Index].Tested})
			if err != nil {
				return err
			}
			for _, index := range marked {
				if err := s.reassessed(ctx, "VALUES ($1)", index); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
