package store

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"math"
	"strings"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// statement stores a statement, and updates the rows of the meter or module that it concerns.
func (s *Store) statement(ctx context.Context, entry Entry) error {
	st, e := *entry.Statement, entry.Statement.Envelope
	subject, err := state.SubjectOf(e)
	if err != nil {
		return &RefusedError{err}
	}
	meter, module, err := s.about(ctx, subject)
	if err != nil {
		return err
	}
	summary, err := receipt.Say(e)
	if err != nil { // Say describes only statements about meters and modules
		summary = ""
	}
	err = s.exec(ctx, "INSERT INTO statements VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)", int64(st.Index),
		s.dialect.time(st.BlockTimeUnixNano), kindOf(e), subject, s.optional(meter), s.optional(module),
		s.optional(summary), e.Digest().String(), e.PayloadType, e.Payload)
	if err != nil {
		return err
	}
	if changes, err := s.apply(ctx, entry, meter, module); err != nil || !changes {
		return err
	}
	return s.exec(ctx, "INSERT INTO changes VALUES ($1, 'statement')", int64(st.Index))
}

// apply updates the rows that follow from a stored statement. It reports whether the statement adds or lifts an
// objection to an earlier measurement.
func (s *Store) apply(ctx context.Context, e Entry, meter, module string) (changes bool, err error) {
	st := *e.Statement
	column := "module"
	id := module
	// Default for AlgorithmStatus, MeterStatus, MeterParameters, MeterKeyRollover, MeterReverification, Correction,
	// Doubt: their meter or module is reassessed.
	// Ignores governance, retention, oversight, CanaryCommitment: no other row follows from them.
	switch kind := st.Envelope.PayloadType; {
	case kind == record.TypeCanaryReveal:
		canaries, err := s.reveal(ctx, e)
		return len(canaries) > 0, cmp.Or(err, s.reveals.Add(st))
	case kind == record.TypeNationalTable:
		clear(s.terms.tables)
		err = s.separateUnits(ctx)
	case kind == record.TypeApproval:
		err = s.approve(ctx, st)
	case meter != "":
		// A doubt can refer to a statement that is recorded later. Assign such doubts to this meter now.
		column, id = "meter", meter
		err = s.exec(ctx, "UPDATE statements SET meter = $1 WHERE subject = $2", id,
			record.SubjectDoubt(record.SubjectStatement(st.Envelope.Digest())))
	}
	if err != nil || id == "" {
		return false, err
	}
	changed, err := s.assess(ctx, column, id)
	if err != nil || st.Envelope.PayloadType == record.TypeMeterRegistration {
		return false, err
	}
	return s.anyIn(ctx, column, id, changed)
}

// kindOf returns a name such as meter_status.
func kindOf(e *envelope.Envelope) string {
	if e.PayloadType == record.TypeApproval {
		return "approval"
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(e.PayloadType, "application/vnd.lacre."), ".")
	return strings.ReplaceAll(name, "-", "_")
}

// about returns the meter or the module that a subject concerns, if any.
func (s *Store) about(ctx context.Context, subject string) (meter, module string, err error) {
	switch kind, id, _ := strings.Cut(strings.TrimPrefix(subject, record.SubjectDoubt("")), "/"); kind {
	case "meter", "correction":
		meter = id
	case "algorithm":
		module = id
	case "statement":
		err = s.conn.QueryRowContext(ctx, "SELECT meter FROM statements WHERE digest = $1 AND meter IS NOT NULL", id).
			Scan(&meter)
		if errors.Is(err, sql.ErrNoRows) {
			err = nil
		}
	}
	return meter, module, err
}

// life returns the stored statements whose given column equals value, in ledger order.
func (s *Store) life(ctx context.Context, column, value string) (l []receipt.Stated, err error) {
	err = s.each(ctx, "SELECT record, payload_type, payload FROM statements WHERE "+column+" = $1 ORDER BY record",
		[]any{value}, func(rows *sql.Rows) error {
			st := receipt.Stated{Envelope: new(envelope.Envelope)}
			err := rows.Scan(&st.Index, &st.Envelope.PayloadType, &st.Envelope.Payload)
			l = append(l, st)
			return err
		})
	return l, err
}

// indexOf returns the statements on a meter or a module, with the equivocations. column is as for assess.
func (s *Store) indexOf(ctx context.Context, column, id string) (*objections.Index, error) {
	life, err := s.life(ctx, column, id)
	if err != nil {
		return nil, err
	}
	return s.indexOfLife(life)
}

// indexOfLife is like indexOf for the given statements.
func (s *Store) indexOfLife(life []receipt.Stated) (*objections.Index, error) {
	x, err := objections.Of(life)
	if err != nil {
		return nil, &RefusedError{err}
	}
	x.Equivocations = s.equivocations
	return x, nil
}

// setOf returns the objections to the measurements of a meter or a module. column is as for assess.
func setOf(x *objections.Index, column, id string) (set *receipt.ObjectionSet, err error) {
	meter, module := id, digest.Zero
	if column == "module" {
		meter = ""
		if module, err = digest.Parse(id); err != nil {
			return nil, err
		}
	}
	if set, err = x.Set(meter, module); err != nil {
		return nil, &RefusedError{err}
	}
	return set, nil
}

// assess recomputes the rows of a meter or a module from all statements on it. The argument column is "meter" or
// "module". It returns the ranges in which an objection was added or lifted.
func (s *Store) assess(ctx context.Context, column, id string) ([]rangeRow, error) {
	x, err := s.indexOf(ctx, column, id)
	if err != nil {
		return nil, err
	}
	if column == "meter" {
		delete(s.counted, id)
		if err := s.describe(ctx, id, x); err != nil {
			return nil, err
		}
	}
	set, err := setOf(x, column, id)
	if err != nil {
		return nil, err
	}
	return s.replace(ctx, column, id, set)
}

// describe writes a meter's row, and a row for each version of its parameters, with the site as corrected.
func (s *Store) describe(ctx context.Context, id string, x *objections.Index) error {
	meter, err := x.Meter(id)
	if err != nil {
		return &RefusedError{err}
	}
	newest, err := state.ParametersAt(meter, math.MaxInt64)
	if err != nil {
		return err
	}
	versions, err := objections.VersionsDuring(meter, always)
	if err != nil {
		return err
	}
	inForce := map[digest.Digest]receipt.Span{}
	for _, v := range versions {
		inForce[v.Statement] = v.Span
	}
	registration := new(recordv1.MeterRegistration)
	for _, st := range x.OnMeter(id) {
		message, err := receipt.DecodeOnMeter(st.Envelope)
		var p *claim.Parameters
		// Ignores Correction: x has applied it to the sites and the periods.
		// Ignores governance, modules, canaries, retention, oversight, MeterStatus, MeterKeyRollover,
		// MeterReverification, NationalTable, Doubt: they add no version of the parameters.
		switch m := message.(type) {
		case *recordv1.MeterRegistration:
			registration = m
			p, err = claim.FirstParameters(m, st.Envelope.Digest())
		case *recordv1.MeterParameters:
			p, err = claim.LaterParameters(registration, m, st.Envelope.Digest())
		}
		if err != nil {
			return err
		}
		if p == nil {
			continue
		}
		site, err := x.Site(id, p)
		if err != nil {
			return err
		}
		err = s.exec(ctx, `INSERT INTO parameters VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)
			ON CONFLICT (record) DO UPDATE SET site = $5, lane = $6, latitude_e7 = $7, longitude_e7 = $8, from_ns = $11,
			until_ns = $12`, int64(st.Index), id, int64(p.Version), p.Algorithm.String(), s.text(site.GetName()),
			int64(site.GetLane()), int64(site.GetLatitudeE7()), int64(site.GetLongitudeE7()), s.text(p.Site.GetName()),
			p.NationalTable, inForce[p.Statement].From, inForce[p.Statement].Until)
		if err != nil {
			return err
		}
	}

	site, err := x.Site(id, newest)
	if err != nil {
		return err
	}
	var until any
	if spans := meter.GetVerifications(); len(spans) > 0 {
		until = s.dialect.time(spans[len(spans)-1].GetUntilUnixNano())
	}
	return s.exec(ctx, `INSERT INTO meters (meter, model, type_approval, site, lane, barred, verified_until)
		VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT (meter)
		DO UPDATE SET site = $4, lane = $5, barred = $6, verified_until = $7`, id, s.text(registration.GetModel()),
		s.text(registration.GetTypeApproval()), s.text(site.GetName()), int64(site.GetLane()),
		meter.GetBarred(), until)
}
