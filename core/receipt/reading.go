package receipt

import (
	"context"
	"fmt"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Reading is a measurement in figures, for tables of many; a Summary has all of one.
type Reading struct {
	Code       uint32     `json:"code"`
	CodeName   string     `json:"codeName"`
	Refused    bool       `json:"refused"`    // the module gave no measured value
	Late       bool       `json:"late"`       // recorded beyond the lateness bound, no legal result
	Measured   []Measured `json:"measured"`   // measured values; after a refusal diagnostics only
	Considered Considered `json:"considered"` // no measured value is shown without it
	// Against is what was stated after the recording and speaks against the values.
	Against []string `json:"against,omitempty"`
	// StandingUnknown says that there may be more than Against.
	StandingUnknown bool `json:"standingUnknown,omitempty"`
	// Assessment has no recalculation, which needs the raw vector.
	Assessment Assessment `json:"assessment"`

	Lives  *Lives           `json:"-"` // the statements that were assessed; nil if the replica sent none
	Fields []approval.Field `json:"-"` // what the approval says that the values are, also where a refusal has none
}

// Measured is a value with what the module states of its uncertainty.
type Measured struct {
	Value
	Uncertainty string `json:"expandedUncertainty,omitempty"` // k = 2, in the value's unit
}

// Reader reads a meter's measurements. What they are read by is the same for many:
// approval, parameters, national table, and the statements on meter and module. It is
// taken from the bundle of the first measurement under each. A Reader is used by one
// goroutine.
type Reader struct {
	// Verifier judges the bundles. With its Trust a bundle that is not verified is an
	// error; without, nothing is certain but that the parts fit together.
	Verifier Verifier
	// Bundle gets the bundle of a measurement, with standing and without raw vector.
	Bundle func(context.Context, *Measurement) ([]byte, error)
	// BundleWithRegister, if set, is called instead of Bundle. It also returns the register proof, which may be empty.
	BundleWithRegister func(context.Context, *Measurement) (bundle, registerProof []byte, err error)

	known map[terms]*Contents
}

// terms name what a measurement is read by.
type terms struct {
	registration, approval digest.Digest
	table                  uint32 // version of the national table; 0 for none
}

// BundleError says that a bundle does not show what a measurement is read by.
type BundleError struct {
	Counter uint64
	Verdict Verdict // Refuted or Undecidable
	Why     string
}

func (e *BundleError) Error() string {
	return fmt.Sprintf("the bundle of counter %d is %s: %s", e.Counter, e.Verdict, e.Why)
}

// Read reads the measurement at an index. table is the version of the national table
// that the ledger has in force at the capture, 0 for none: a record does not name it. A
// version that did not cover the capture is an error, and so is one that was replaced,
// as far as a register proof or another bundle shows (rule S6).
func (r *Reader) Read(ctx context.Context, m *Measurement, index uint64, table uint32) (*Reading, error) {
	c, err := r.contents(ctx, m, table)
	if err != nil {
		return nil, err
	}
	measured := c.Approval.Schema.Measured(m.Result)
	reading := &Reading{
		Code: m.Result.Code, CodeName: c.Approval.Schema.CodeName(m.Result.Code), Refused: m.Result.Code != abi.CodeValid,
		Late:     m.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE,
		Measured: make([]Measured, len(measured)), Considered: considered(m, c), Fields: c.Approval.Schema.Values,
	}
	for i, v := range measured {
		reading.Measured[i].Value = v
		if u, ok := approval.Uncertainty(measured, v); ok {
			reading.Measured[i].Uncertainty = u.Text
		}
	}
	if c.Lives == nil || !c.Lives.Whole || r.BundleWithRegister != nil && c.LacksRegister() {
		reading.StandingUnknown = true
	}
	standing, err := c.Lives.Objections(m, index)
	if err != nil {
		return nil, err
	}
	standing.Whole = !reading.StandingUnknown
	s := &Summary{Refused: reading.Refused, CodeName: reading.CodeName, Measured: measured, Standing: standing,
		Disposition: strings.TrimPrefix(m.Message.GetDisposition().String(), "DISPOSITION_"),
		ClockSync:   words(m.Sample.ClockSync.String(), "CLOCK_SYNC_"), StatusFlags: m.Sample.StatusFlags}
	s.Ledger.Origin = c.Receipt.Proof.Certificate.Checkpoint.Origin
	report := &Report{Verdict: Verified}
	if r.Verifier.Trust == nil {
		report = &Report{Verdict: Undecidable, Conclusion: "no trust bundle was given"}
	}
	reading.Against, reading.Lives, reading.Assessment = standing.Against, c.Lives, Assess(FactsOf(report, s))
	return reading, nil
}

// Objections is like StandingOf for lists of many measurements. If no statement can concern the measurement, it
// returns at once with only Checkpoint set. l may be nil.
func (l *Lives) Objections(m *Measurement, index uint64) (*Standing, error) {
	switch {
	case l == nil:
		return new(Standing), nil
	case len(l.Corrections) == 0 && !l.after(index):
		return &Standing{Checkpoint: timeText(l.KnownUnixNano)}, nil
	}
	return StandingOf(m, index, l)
}

func (r *Reader) contents(ctx context.Context, m *Measurement, table uint32) (*Contents, error) {
	named := terms{m.Claim.Registration, m.Approval, table}
	c := r.known[named]
	if c == nil {
		bundle, registerProof, err := r.fetch(ctx, m)
		if err != nil {
			return nil, err
		}
		if c, err = r.open(bundle, registerProof, m); err != nil {
			return nil, err
		}
		if r.known == nil {
			r.known = map[terms]*Contents{}
		}
		r.known[named] = c
	}
	return c, r.covers(m, c, table)
}

func (r *Reader) fetch(ctx context.Context, m *Measurement) (bundle, registerProof []byte, err error) {
	if r.BundleWithRegister != nil {
		return r.BundleWithRegister(ctx, m)
	}
	bundle, err = r.Bundle(ctx, m)
	return bundle, nil, err
}

// open takes in a bundle.
func (r *Reader) open(bundle, registerProof []byte, m *Measurement) (*Contents, error) {
	c, report := r.Verifier.BundleWithRegister(bundle, registerProof)
	fail := func(verdict Verdict, why string) error { return &BundleError{m.Sample.Counter, verdict, why} }
	switch {
	case report.Verdict == Refuted, report.Verdict != Verified && r.Verifier.Trust != nil:
		return nil, fail(report.Verdict, report.Conclusion)
	case c.Receipt.Sample.Digest != m.Sample.Digest:
		return nil, fail(Refuted, fmt.Sprintf("it is of counter %d of meter %s", c.Receipt.Sample.Counter,
			c.Receipt.Sample.MeterID))
	case c.Parameters == nil || c.Approval == nil:
		return nil, fail(Undecidable, "it does not show the approval and the meter's parameters")
	}
	if c.Lives != nil {
		lives := *c.Lives
		lives.RecordedUnixNano = 0 // of this measurement alone
		c.Lives = &lives
	}
	return c, nil
}

// covers wants the national table to be the one in force at the capture, as far as the
// reader can know.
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
		return refuted("version %d of the national table is valid from %s, the sample was captured %s", table,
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

// after says whether a statement follows an index.
func (l *Lives) after(index uint64) bool {
	for _, list := range [][]Stated{l.Meter, l.Algorithm} {
		if n := len(list); n > 0 && list[n-1].Index > index {
			return true
		}
	}
	return false
}
