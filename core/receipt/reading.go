package receipt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Reading holds a measurement's figures, for tables of many measurements. Summary has the full details of one.
type Reading struct {
	Code       uint32     `json:"code"`
	CodeName   string     `json:"codeName"`
	Refused    bool       `json:"refused"`    // the module gave no measured value
	Late       bool       `json:"late"`       // recorded after the lateness bound, so not a legal result
	Measured   []Measured `json:"measured"`   // measured values; only diagnostic values if Refused is set
	Considered Considered `json:"considered"` // always shown with the measured values
	// Against lists the objections to the values.
	Against []string `json:"against,omitempty"`
	// StandingUnknown reports that Against may be incomplete.
	StandingUnknown bool `json:"standingUnknown,omitempty"`
	// Assessment does not include a recalculation, because recalculating needs the raw vector.
	Assessment Assessment `json:"assessment"`

	Lives  *Lives           `json:"-"` // the statements that were assessed; nil if the replica sent none
	Fields []approval.Field `json:"-"` // the approval's description of the values; set even for a refusal
}

// AssessMeasured returns the assessment for a caller that never deducts a tolerance, such as a bill.
func (r *Reading) AssessMeasured() Assessment {
	a := r.Assessment
	if slices.Contains(a.Caveats, CaveatToleranceUnknown) {
		a.Caveats = slices.DeleteFunc(slices.Clone(a.Caveats), func(c Caveat) bool {
			return c == CaveatToleranceUnknown || c == CaveatTooUncertain
		})
		a.tolerance = toleranceSettled
		a.Use = a.usable()
		a.Headline = a.HeadlineIn(time.UTC)
	}
	return a
}

// Measured is a value with the uncertainty that the module states for it.
type Measured struct {
	Value
	Uncertainty string `json:"expandedUncertainty,omitempty"` // expanded uncertainty (k = 2), in the value's unit
}

// Reader interprets a meter's measurements. Many measurements share the same approval, parameters, national table
// and statements on meter and module. Reader takes these from the bundle of the first measurement with each
// combination. It is not safe for concurrent use.
type Reader struct {
	// Verifier verifies the bundles. If its Trust is set, an unverified bundle is an error. Otherwise only a
	// bundle's internal consistency is checked, and no reading has a value to use unless OwnLedger is set.
	Verifier Verifier
	// OwnLedger states that the caller is a replica, and builds the bundles from the blocks that it has certified.
	OwnLedger bool
	// Bundle fetches the bundle of a measurement. The bundle includes the standing part but not the raw vector.
	Bundle func(context.Context, *Measurement) ([]byte, error)
	// BundleWithRegister, if set, is called instead of Bundle. It also returns the register proof, which may be
	// empty.
	BundleWithRegister func(context.Context, *Measurement) (bundle, registerProof []byte, err error)
	// MayBeCanary, if set, reports whether a revealed canary test names a counter. A bundle has only the reveals
	// of its own measurement, so the Reader fetches one for each such counter.
	MayBeCanary func(counter uint64) bool
	// Reveals holds verified reveals that the caller has from another source. It may be nil.
	Reveals []Stated
	// Equivocations holds those of the meter, which no bundle has. Like Reveals, it is read after each call for a bundle.
	Equivocations *Equivocations

	known map[terms]*read
}

// read is a verified bundle with the objections that follow from its statements.
type read struct {
	*Contents
	origin     string // of the ledger's log
	objections *ObjectionSet
	signers    Step // the bundle's StepSigners, if it has one
}

// terms identifies the statements needed to interpret a measurement.
type terms struct {
	registration, approval digest.Digest
	table                  uint32 // version of the national table; 0 for none
}

// BundleError reports that a bundle does not prove the statements needed to interpret a measurement.
type BundleError struct {
	Counter uint64
	Verdict Verdict // Refuted or Undecidable
	Why     string
}

func (e *BundleError) Error() string {
	return fmt.Sprintf("the bundle of counter %d is %s: %s", e.Counter, e.Verdict, e.Why)
}

// Read interprets the measurement at index. table is the version of the national table that was in force on the
// ledger at the capture, or 0 for none; the record does not name it. Read returns an error if that version did not
// cover the capture, or if a register proof or another bundle shows that the version was replaced (rule S6).
//
// The reading is unsettled if the bundle's signers have been replaced (rule B6). The caller must verify m's own
// receipt, and settle it if its signers have been replaced.
func (r *Reader) Read(ctx context.Context, m *Measurement, index uint64, table uint32) (*Reading, error) {
	c, err := r.contents(ctx, m, table)
	if err != nil {
		return nil, err
	}
	report := &Report{Verdict: Verified, Steps: []Step{c.signers}}
	if r.Verifier.Trust == nil && !r.OwnLedger {
		report = &Report{Verdict: Undecidable, Conclusion: "no trust bundle was given"}
	}
	lacksRegister := r.BundleWithRegister != nil && c.LacksRegister()
	whole := c.Lives != nil && c.Lives.Whole && c.signers.Name == "" && !lacksRegister
	return c.reading(m, index, report, whole), nil
}

// Known holds the statements on a measurement's meter and module, for a caller that has proven all statements of a
// ledger and so needs no bundle.
type Known struct {
	Origin     string             // of the ledger's log
	Approval   *approval.Approval // the one that the measurement names
	Lives      Lives
	Objections *ObjectionSet // those that follow from Lives
	Tables     state.View    // the certified state at or after the measurement; only its national tables are read
}

// Read is like Reader.Read. The caller must have proven that m is at index, under signers that have not been replaced.
func (k *Known) Read(m *Measurement, index uint64) (*Reading, error) {
	parameters, err := parametersIn(k.Lives.Meter, m.Claim.Registration)
	if err != nil {
		return nil, fmt.Errorf("parameters of meter %s: %w", m.Sample.MeterID, err)
	}
	if parameters == nil || k.Approval == nil {
		return nil, errors.New("the statements lack the approval or the parameters that the measurement names")
	}
	lives := k.Lives
	lives.tables = nil // they depend on the capture time
	if err := lives.readTable(m, k.Tables, parameters.NationalTable); err != nil {
		return nil, fmt.Errorf("national table %s: %w", parameters.NationalTable, err)
	}
	table, _ := lives.table(parameters.NationalTable)

	contents := &Contents{Parameters: parameters, Approval: k.Approval, Table: table, Lives: &lives}
	c := &read{Contents: contents, origin: k.Origin, objections: k.Objections}
	reading := c.reading(m, index, &Report{Verdict: Verified}, lives.Whole)
	if table != nil {
		reading.Considered.Table.ReplacedFrom = replacedFrom(k.Tables, table)
	}
	return reading, nil
}

// reading interprets the measurement at index. whole reports whether c has every statement that concerns it.
func (c *read) reading(m *Measurement, index uint64, report *Report, whole bool) *Reading {
	s := &Summary{Disposition: dispositionOf(m), ClockSync: words(m.Sample.ClockSync.String(), "CLOCK_SYNC_"),
		StatusFlags: m.Sample.StatusFlags}
	s.setResult(m, &c.Approval.Schema)
	measured := s.Measured
	reading := &Reading{
		Code: s.Code, CodeName: s.CodeName, Refused: s.Refused,
		Late:     m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE,
		Measured: make([]Measured, len(measured)), Considered: considered(m, c.Contents), Fields: c.Approval.Schema.Values,
	}
	for i, v := range measured {
		reading.Measured[i].Value = v
		if u, ok := approval.Uncertainty(measured, v); ok {
			reading.Measured[i].Uncertainty = u.Text
		}
	}
	reading.StandingUnknown = !whole
	standing := &Standing{Whole: whole, EquivocationsUnproven: c.Lives.equivocationsUnproven()}
	if c.Lives != nil {
		standing.Checkpoint = timeText(c.Lives.KnownUnixNano)
		standing.object(c.objections.To(CaseOf(m, index, reading.Fields))...)
	}
	s.Standing = standing
	// Below record version 5, a list relies on the replica's word that no version of the table was in force.
	if !reading.StandingUnknown && reading.Considered.tolerance == toleranceUnproven {
		reading.Considered.absent = c.Parameters.NationalTable
		reading.Considered.tolerance = toleranceUnfit
	}
	s.Considered = reading.Considered
	s.Ledger.Origin = c.origin
	reading.Against = standing.Against
	reading.Lives = c.Lives
	reading.Assessment = s.Assess(report)
	reading.Considered = s.Considered
	return reading
}

// HasValue reports whether m has a value to use if no statement objects to it. c needs only the approval, the
// parameters and the national table that was in force, if any.
func HasValue(m *Measurement, c *Contents) bool {
	s := &Summary{Disposition: dispositionOf(m), StatusFlags: m.Sample.StatusFlags, Considered: considered(m, c),
		Standing: &Standing{Whole: true, Checkpoint: timeText(m.Sample.CapturedAtUnixNano)}}
	s.setResult(m, &c.Approval.Schema)
	return assessGenuine(FactsOf(&Report{Verdict: Verified}, s)).Use == CertifiedValue
}

// bySeriousness lists the outcomes from the least to the most serious.
var bySeriousness = []Outcome{OutcomeUnchallenged, OutcomeUnknown, OutcomeCorrected, OutcomeContested, OutcomeCanary,
	OutcomeLate, OutcomeRefused, OutcomeUncheckable, OutcomeForged}

// MoreSerious reports whether a sum of both values must have the assessment a rather than other.
func (a *Assessment) MoreSerious(other *Assessment) bool {
	if a.Outcome == other.Outcome {
		return a.Use == NoValue && other.Use != NoValue
	}
	return slices.Index(bySeriousness, a.Outcome) > slices.Index(bySeriousness, other.Outcome)
}

func (r *Reader) contents(ctx context.Context, m *Measurement, table uint32) (*read, error) {
	named := terms{m.Claim.Registration, m.Approval, table}
	c := r.known[named]
	if c == nil || r.MayBeCanary != nil && r.MayBeCanary(m.Sample.Counter) {
		bundle, registerProof, err := r.fetch(ctx, m)
		if err != nil {
			return nil, err
		}
		if c, err = r.open(bundle, registerProof, m); err != nil {
			return nil, err
		}
		if r.known == nil {
			r.known = map[terms]*read{}
		}
		r.known[named] = c
	}
	return c, r.covers(m, c.Contents, table)
}

func (r *Reader) fetch(ctx context.Context, m *Measurement) (bundle, registerProof []byte, err error) {
	if r.BundleWithRegister != nil {
		return r.BundleWithRegister(ctx, m)
	}
	bundle, err = r.Bundle(ctx, m)
	return bundle, nil, err
}

// open verifies a bundle and returns its contents.
func (r *Reader) open(bundle, registerProof []byte, m *Measurement) (*read, error) {
	c, report := r.Verifier.BundleWithRegister(bundle, registerProof)
	fail := func(verdict Verdict, why string) error { return &BundleError{m.Sample.Counter, verdict, why} }
	switch {
	case report.Verdict == Refuted, report.Verdict != Verified && r.Verifier.Trust != nil:
		return nil, fail(report.Verdict, report.Conclusion)
	case c.Receipt.Sample.Digest != m.Sample.Digest:
		return nil, fail(Refuted, fmt.Sprintf("it is for counter %d of meter %s", c.Receipt.Sample.Counter,
			c.Receipt.Sample.MeterID))
	case !bytes.Equal(c.Receipt.Record, m.Record):
		return nil, fail(Refuted, "it has another record for the same sample")
	case c.Parameters == nil || c.Approval == nil:
		return nil, fail(Undecidable, "it does not show the approval and the meter's parameters")
	}
	opened := &read{Contents: c, origin: c.Receipt.Proof.Certificate.Checkpoint.Origin, signers: report.Step(StepSigners)}
	if c.Lives == nil {
		return opened, nil
	}
	lives := *c.Lives
	lives.RecordedUnixNano, c.Lives = 0, &lives // that time applies to this measurement only
	// The first copy of a reveal counts, and the bundle's may lack its time.
	lives.Reveals = slices.Concat(r.Reveals, lives.Reveals)
	lives.Equivocations = r.Equivocations
	var err error
	opened.objections, err = NewObjectionSet(m.Sample.MeterID, m.Claim.Algorithm, &lives)
	return opened, err
}

// covers checks, as far as the reader's data allow, that the national table is the one in force at the capture.
func (r *Reader) covers(m *Measurement, c *Contents, table uint32) error {
	captured := m.Sample.CapturedAtUnixNano
	refuted := func(format string, args ...any) error {
		return &BundleError{m.Sample.Counter, Refuted, fmt.Sprintf(format, args...)}
	}
	if c.Register != nil {
		inForce, err := tableVersion(c.Register, c.Parameters.NationalTable, captured)
		if err != nil {
			return err
		}
		if inForce > table {
			return refuted("version %d of the national table was in force, not %d", inForce, table)
		}
	}
	if have := c.Table.GetVersion(); have != table {
		return refuted("it has version %d of the national table, not %d", have, table)
	}
	if from := c.Table.GetValidFromUnixNano(); c.Table != nil && from > captured {
		return refuted("version %d of the national table is valid from %s, but the sample was captured %s", table,
			timeText(from), timeText(captured))
	}
	for _, other := range r.known {
		if t := other.Table; t.GetVersion() > table && t.GetTableId() == c.Parameters.NationalTable &&
			t.GetValidFromUnixNano() <= captured {
			return refuted("version %d of the national table was in force, not %d", t.GetVersion(), table)
		}
	}
	return nil
}
