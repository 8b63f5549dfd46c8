package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/cache"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notice"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Block is the part of a proven block that the database stores.
type Block struct {
	state.BlockRef
	Entries []Entry
}

// Entry is a record of a block. Exactly one of its pointers is set.
type Entry struct {
	Index       uint64
	Measurement *receipt.Measurement
	Statement   *receipt.Stated
	Event       *recordv1.EventReport

	EventUnixNano int64 // the time of Event's block

	// Tested holds the earlier measurements whose counters a reveal or an equivocation names. The caller sets it,
	// because the database has no raw digests, and may have deleted the measurements.
	Tested []Entry
}

// Decode parses the measurements, statements and security events of a proven block.
func Decode(proven *blocks.Block) (Block, error) {
	b, index := Block{BlockRef: proven.BlockRef}, proven.FirstIndex
	for _, leaf := range proven.Leaves[:len(proven.Leaves)-1] {
		e := Entry{Index: index}
		index += 1 << leaf.Level
		if leaf.Record == nil {
			continue
		}
		if err := e.decode(leaf.Record, b.BlockTimeUnixNano); err != nil {
			return b, refused("certified record %d: %w", e.Index, err)
		}
		if e.Measurement != nil || e.Statement != nil || e.Event != nil {
			b.Entries = append(b.Entries, e)
		}
	}
	return b, nil
}

// DecodeRecord is like Decode for the proven record at an index.
func DecodeRecord(leaf []byte, index uint64, blockTimeUnixNano int64) (Entry, error) {
	e := Entry{Index: index}
	err := e.decode(leaf, blockTimeUnixNano)
	return e, err
}

func (e *Entry) decode(leaf []byte, blockTime int64) (err error) {
	if record.Kind(leaf) == record.KindMeasurement {
		e.Measurement, err = receipt.ParseMeasurement(leaf)
		return err
	}
	r, err := record.Parse(leaf)
	switch {
	case r.GetStatement() != nil:
		e.Statement = &receipt.Stated{Index: e.Index, BlockTimeUnixNano: blockTime,
			Envelope: record.ToEnvelope(r.GetStatement())}
	case r.GetSecurityEvent() != nil:
		e.Event = new(recordv1.EventReport)
		e.EventUnixNano = blockTime
		err = record.Decode(r.GetSecurityEvent().GetReport(), record.MaxBytes, e.Event)
	}
	return err
}

// Append commits the next blocks, and returns the number of measurements that it stored. ledgerBlocks is the number of
// certified blocks that the caller knows of. The first call is allowed to skip blocks, provided that
// list includes the statements of the skipped blocks.
func (s *Store) Append(ctx context.Context, list []Block, ledgerBlocks uint64) (stored int, err error) {
	last := list[len(list)-1]
	next := Position{Blocks: last.Height + 1, Root: last.Root.String(), AsOfUnixNano: last.BlockTimeUnixNano}
	s.pending.stored = 0
	err = s.transact(ctx, func() error {
		result, err := s.conn.ExecContext(ctx, `UPDATE mirror SET blocks = $1, ledger_blocks = $2, root = $3,
			as_of = $4, as_of_ns = $5 WHERE blocks = $6`, int64(next.Blocks), int64(ledgerBlocks), next.Root,
			s.dialect.time(next.AsOfUnixNano), next.AsOfUnixNano, int64(s.Blocks))
		if err != nil {
			return err
		}
		if n, err := result.RowsAffected(); err != nil || n != 1 {
			return errors.Join(fmt.Errorf("the database was changed by another program or restored from a backup: "+
				"it should contain %d blocks", s.Blocks), err)
		}
		for _, b := range list {
			recorded := s.dialect.time(b.BlockTimeUnixNano)
			for _, e := range b.Entries {
				if err := s.entry(ctx, e, recorded); err != nil {
					return fmt.Errorf("record %d: %w", e.Index, err)
				}
			}
		}
		return s.flush(ctx)
	})
	if err != nil {
		return 0, err
	}
	s.Position = next
	return s.pending.stored, nil
}

func (s *Store) entry(ctx context.Context, e Entry, recorded any) error {
	switch {
	case e.Measurement != nil:
		return s.measurement(ctx, e, recorded)
	case e.Statement != nil:
		return s.statement(ctx, e)
	}
	return s.event(ctx, e)
}

// pending holds the rows that flush inserts in bulk.
type pending struct {
	measurements, evidence, codes [][]any
	stored                        int // measurements in this transaction
}

var measurementColumns = []string{"record", "parameters", "approval", "counter", "captured_at", "captured_ns",
	"recorded_at", "late", "refusal", "caveats", "numbers", "unit", "scale", "considered", "considered_text",
	"measured_text", "period_from_ns", "period_until_ns", "nothing_to_deduct"}

func (s *Store) measurement(ctx context.Context, e Entry, recorded any) error {
	m, row := e.Measurement, int64(e.Index)
	id, captured := m.Sample.MeterID, m.Sample.CapturedAtUnixNano
	if _, isFiltered := s.terms.filtered.Get(id); captured < s.options.FromUnixNano || isFiltered {
		return nil
	}
	p, err := s.parameters(ctx, m.Claim.Registration, id)
	if err != nil {
		return err
	}
	if !p.wanted {
		s.terms.filtered.Put(id, true)
		return s.exec(ctx, "UPDATE meters SET filtered = TRUE WHERE meter = $1", id)
	}
	if _, err := s.markCanary(ctx, s.reveals, e); err != nil { // a signal can arrive after its reveal
		return err
	}
	if err := s.markArriving(ctx, e); err != nil {
		return err
	}
	a, err := s.approval(ctx, m.Approval)
	if err != nil {
		return err
	}
	table, err := s.table(ctx, p.NationalTable, captured)
	if err != nil {
		return err
	}
	summary, facts := interpret(m, &p.Parameters, a.Approval, table)
	var caveats []string
	for _, c := range facts.Caveats {
		caveats = append(caveats, string(c))
	}
	if tooUncertain(&summary, facts) {
		caveats = append(caveats, string(receipt.CaveatTooUncertain))
	}
	v := s.valuesOf(&summary)
	var from, until any
	if span, _ := receipt.PeriodOf(a.Schema.Values, a.Schema.Judge(m.Result), captured); !span.Empty() {
		from, until = span.From, span.Until
	}
	s.pending.measurements = append(s.pending.measurements, []any{row, p.record, a.record, int64(m.Sample.Counter),
		s.dialect.time(captured), captured, recorded, facts.Late, s.optional(facts.Refusal),
		s.optional(strings.Join(caveats, ",")), s.dialect.list(m.Result.Values), v.unit, v.scale, v.considered,
		v.consideredText, v.measuredText, from, until, nothingToDeduct(&summary, facts)})
	for i, e := range m.Sample.Evidence {
		s.pending.evidence = append(s.pending.evidence,
			[]any{row, int64(i + 1), e.Digest.String(), int64(e.Size), s.text(e.MediaType)})
	}
	if s.options.Codes {
		code := notice.Code{MeterID: id, Counter: m.Sample.Counter, Check: notice.CheckOf(m.Message.GetSignature())}
		s.pending.codes = append(s.pending.codes, []any{row, code.String()})
	}
	return nil
}

// interpret applies a national table, which may be nil, to a measurement. The summary withholds the considered value,
// because the view decides whether it may be used.
func interpret(m *receipt.Measurement, p *claim.Parameters, a *approval.Approval,
	table *recordv1.NationalTable) (receipt.Summary, receipt.Facts) {
	// The block is proven as a whole, so the receipt needs no proof.
	bare := &receipt.Receipt{Measurement: m, Proof: &tlog.Proof{Certificate: new(tlog.Certificate)}}
	summary := receipt.Describe(bare, &receipt.Contents{Parameters: p, Approval: a, Table: table})
	facts := receipt.FactsOf(&receipt.Report{Verdict: receipt.Verified}, &summary)
	return summary, facts
}

// tooUncertain reports whether a measurement has no considered value because of its uncertainty.
func tooUncertain(summary *receipt.Summary, facts receipt.Facts) bool {
	if c := &summary.Considered; c.Table == nil || c.NotToBeUsed != "" { // saves the assessment for most rows
		return false
	}
	return slices.Contains(receipt.Assess(facts).Caveats, receipt.CaveatTooUncertain)
}

// nothingToDeduct reports whether a measurement needs no considered value although its national table gives none.
func nothingToDeduct(summary *receipt.Summary, facts receipt.Facts) bool {
	if c := &summary.Considered; c.Table == nil || c.NotToBeUsed != "" {
		return false
	}
	return !slices.Contains(receipt.Assess(facts).Caveats, receipt.CaveatToleranceUnknown)
}

// valueColumns holds the columns that show a measurement's value. A nil field is NULL.
type valueColumns struct {
	unit, scale, considered, consideredText, measuredText any
}

// valuesOf returns the value that the national table applies to or, without a considered value, the module's first.
func (s *Store) valuesOf(summary *receipt.Summary) valueColumns {
	if v, ok := summary.Considered.Withheld(); ok {
		return valueColumns{unit: s.text(v.Unit), scale: int64(v.Scale), considered: v.Number, consideredText: v.Text,
			measuredText: summary.Considered.Measured}
	}
	if summary.Refused || len(summary.Measured) == 0 {
		return valueColumns{}
	}
	v := summary.Measured[0]
	return valueColumns{unit: s.text(v.Unit), scale: int64(v.Scale), measuredText: v.Text}
}

// flush inserts the pending rows, and lists them in the change feed.
func (s *Store) flush(ctx context.Context) error {
	p := s.pending
	if len(p.measurements) == 0 {
		return nil
	}
	s.pending = pending{stored: p.stored + len(p.measurements)}
	for _, t := range []struct {
		name    string
		columns []string
		rows    [][]any
	}{
		{"measurement_rows", measurementColumns, p.measurements},
		{"evidence", []string{"record", "place", "digest", "size", "media_type"}, p.evidence},
		{"notice_codes", []string{"record", "code"}, p.codes},
	} {
		if len(t.rows) == 0 {
			continue
		}
		if err := s.dialect.insert(ctx, s.conn, t.name, t.columns, t.rows); err != nil {
			return fmt.Errorf("insert into %s: %w", t.name, err)
		}
	}
	return s.exec(ctx, `INSERT INTO changes SELECT record, 'measurement' FROM measurement_rows
		WHERE record BETWEEN $1 AND $2`, p.measurements[0][0], p.measurements[len(p.measurements)-1][0])
}

// terms caches the stored parameters, approvals and tables that are needed to interpret a measurement.
type terms struct {
	parameters cache.Recent[digest.Digest, *parameters]
	approvals  map[digest.Digest]*approved
	tables     map[string][]*recordv1.NationalTable // oldest version first
	filtered   cache.Recent[string, bool]           // meters for which at least one measurement was skipped
}

type parameters struct {
	claim.Parameters // only NationalTable is set
	record           int64
	wanted           bool
}

type approved struct {
	*approval.Approval
	record int64
}

// metersKept is the size of one generation of each cache that has an entry for a meter. An evicted entry costs one
// query, or one write that changes nothing.
const metersKept = 1 << 16

func newTerms() terms {
	t := terms{approvals: map[digest.Digest]*approved{}, tables: map[string][]*recordv1.NationalTable{}}
	t.parameters.Limit, t.filtered.Limit = metersKept, metersKept
	return t
}

// missing replaces sql.ErrNoRows with an error that explains that a statement is missing from the database, although
// a certified measurement refers to it. It returns other errors unchanged.
func missing(what string, statement digest.Digest, err error) error {
	if errors.Is(err, sql.ErrNoRows) {
		return refused("the %s of statement %s are missing; rows were deleted by another program, so use a new database",
			what, statement.Short())
	}
	return err
}

func (s *Store) parameters(ctx context.Context, statement digest.Digest, meter string) (*parameters, error) {
	p, ok := s.terms.parameters.Get(statement)
	if ok {
		return p, nil
	}
	p = &parameters{wanted: s.wanted(meter)}
	s.terms.parameters.Put(statement, p)
	err := s.conn.QueryRowContext(ctx, `SELECT p.record, p.national_table FROM statements s
		JOIN parameters p ON p.record = s.record WHERE s.digest = $1`, statement.String()).
		Scan(&p.record, &p.NationalTable)
	return p, missing("parameters", statement, err)
}

func (s *Store) approval(ctx context.Context, statement digest.Digest) (*approved, error) {
	a := s.terms.approvals[statement]
	if a != nil {
		return a, nil
	}
	a = new(approved)
	s.terms.approvals[statement] = a
	var payload []byte
	err := s.conn.QueryRowContext(ctx, "SELECT record, payload FROM statements WHERE digest = $1", statement.String()).
		Scan(&a.record, &payload)
	if err != nil {
		return nil, missing("terms", statement, err)
	}
	a.Approval, err = approval.ParseAccepted(payload)
	return a, err
}

// table returns the version of a national table that is in force at the capture time, or nil if there is none.
func (s *Store) table(ctx context.Context, id string, captured int64) (inForce *recordv1.NationalTable, err error) {
	versions, ok := s.terms.tables[id]
	if !ok {
		life, err := s.life(ctx, "subject", record.SubjectTable(id))
		if err != nil {
			return nil, err
		}
		for _, st := range life {
			t := new(recordv1.NationalTable)
			if err := record.Decode(st.Envelope.Payload, record.MaxBytes, t); err != nil {
				return nil, err
			}
			versions = append(versions, t)
		}
		s.terms.tables[id] = versions
	}
	for _, t := range versions {
		if t.GetValidFromUnixNano() <= captured {
			inForce = t
		}
	}
	return inForce, nil
}
