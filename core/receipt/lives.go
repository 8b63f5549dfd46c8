package receipt

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// Lives holds the histories of a measurement's meter and module, from which their standing (their status over time)
// is derived. The statements come from a bundle or from following a ledger.
type Lives struct {
	RecordedUnixNano int64    // time of the measurement's block; 0 if unknown
	KnownUnixNano    int64    // time up to which the statements are known
	Whole            bool     // whether all statements from the measurement's block until KnownUnixNano are present
	Meter            []Stated // statements on the meter, in order, starting with the registration
	Algorithm        []Stated // statements on the module, in order, starting with the first approval; nil if unknown
	// Corrections holds the corrections of statements on the meter, and the doubts (see SubjectsOfMarks), in order.
	Corrections []Stated
	// Reveals holds reveals of canary tests, in order. Whole does not cover them.
	Reveals []Stated
	// Equivocations is nil unless a ledger was asked for those of the meter. Whole does not cover them.
	Equivocations *Equivocations

	// tables holds the proven version of each national table at the capture, or nil if none was in force.
	tables map[string]*recordv1.NationalTable
}

// onMeter returns the statements on the meter and their corrections, in order.
func (l *Lives) onMeter() []Stated {
	list := slices.Concat(l.Meter, correctionsOf(l.Corrections))
	slices.SortStableFunc(list, func(a, b Stated) int { return cmp.Compare(a.Index, b.Index) })
	return list
}

// equivocationsUnproven reports whether the meter's equivocations rest on a replica's word. l may be nil.
func (l *Lives) equivocationsUnproven() bool {
	return l != nil && l.Equivocations != nil && l.Equivocations.Unproven
}

// approvalOf returns the approval that a measurement names, or nil if l does not have it.
func (l *Lives) approvalOf(m *Measurement) *approval.Approval {
	for _, st := range l.Algorithm {
		if st.Envelope.Digest() == m.Approval {
			terms, _ := approval.ParseAccepted(st.Envelope.Payload) // NewObjectionSet reports the error
			return terms
		}
	}
	return nil
}

// Stated is a statement on the ledger.
type Stated struct {
	Index             uint64 // index in the log
	BlockTimeUnixNano int64  // 0 if unknown
	Envelope          *envelope.Envelope
}

// StandingOf returns the standing of the measurement at index. It returns an error if no ledger would have accepted
// the statements.
func StandingOf(m *Measurement, index uint64, lives *Lives) (*Standing, error) {
	return standingOf(m, index, lives, lives.approvalOf(m))
}

// standingOf is like StandingOf. The approval, which may be nil, names the values that give the measurement's period.
func standingOf(m *Measurement, index uint64, lives *Lives, terms *approval.Approval) (*Standing, error) {
	captured := m.Sample.CapturedAtUnixNano
	known := max(lives.KnownUnixNano, captured) // a meter's clock may run ahead of the blocks
	v := &view{index: index, capturedUnixNano: captured, knownUnixNano: known}
	s := &Standing{Checkpoint: timeText(lives.KnownUnixNano), Whole: lives.Whole, Limit: limit}
	if lives.Whole {
		s.Limit = fmt.Sprintf("No other statement on module or meter was made between the recording of this measurement and %s.", s.Checkpoint)
	}
	if lives.Whole && lives.Equivocations == nil {
		s.Limit += " Only the ledger can show whether the meter's key signed a counter twice."
	}
	s.EquivocationsUnproven = lives.equivocationsUnproven()
	if at := lives.RecordedUnixNano; at != 0 {
		s.Recorded = timeText(at)
	}
	set, err := NewObjectionSet(m.Sample.MeterID, m.Claim.Algorithm, lives)
	if err != nil {
		return nil, err
	}
	var objections []Objection
	objections, s.Marks = set.to(CaseOf(m, index, fieldsOf(terms)))
	s.object(objections...)
	onMeter := lives.onMeter()
	meter, err := v.meter(onMeter, objections)
	if err != nil {
		return nil, err
	}
	s.AtMeasurement, s.AtCheckpoint = meter.recorded, meter.now
	if err := v.parameters(s, meter.before); err != nil {
		return nil, err
	}
	algorithm, err := v.algorithm(lives.Algorithm)
	if err != nil {
		return nil, err
	}
	site, err := CorrectedSite(m, lives.Meter, lives.Corrections)
	if err != nil {
		return nil, err
	}
	if site != nil {
		s.CorrectedSite, s.CorrectedSiteName = siteOf(site).Place(), site.GetName()
	}
	if len(lives.Corrections) > 0 {
		used, err := correctedVersion(m.Claim.Registration, lives.Meter, lives.Corrections)
		if err != nil {
			return nil, err
		}
		s.Changes = used.changes(s.Seal, terms)
	}
	s.Subjects = []SubjectStanding{
		{Of: "module", Name: moduleName(m.Claim.Algorithm, lives.Algorithm), AtCapture: algorithm.capture,
			Now: algorithm.since(string(state.InForce), lives.Whole)},
		{Of: "meter", Name: m.Sample.MeterID, AtCapture: meter.capture, Now: meter.since(string(state.MeterInService),
			lives.Whole)},
	}
	if err := v.certificate(s, onMeter, meter.after); err != nil {
		return nil, err
	}
	for _, list := range []struct {
		of         string
		statements []Stated
	}{{"meter", lives.Meter}, {"module", lives.Algorithm}, {"corrections", lives.Corrections}} {
		for i, st := range list.statements {
			says, err := Say(st.Envelope)
			if err != nil {
				return nil, err
			}
			l := ListedStanding{Of: list.of, Number: uint64(i) + 1, Index: st.Index, Says: says}
			if st.BlockTimeUnixNano != 0 {
				l.Stated = timeText(st.BlockTimeUnixNano)
			}
			s.Statements = append(s.Statements, l)
		}
	}
	slices.SortStableFunc(s.Statements, func(a, b ListedStanding) int { return cmp.Compare(a.Index, b.Index) })
	return s, nil
}

// view is a measurement and the times for which its standing is evaluated.
type view struct {
	index                           uint64 // log index of the measurement's record
	capturedUnixNano, knownUnixNano int64
}

// timeline describes how the standing of a meter or module changed over time.
type timeline[S any] struct {
	before   S      // state after the statements that precede the measurement
	after    S      // state after all statements
	recorded string // standing at the capture time, according to the before field
	// standing at the capture time, according to the after field; ignores statements that apply to all capture times
	// (rule S2)
	capture string
	now     string // standing for a capture at the latest known time
}

// follow applies the statements as the ledger did. The second callback (standing) returns the standing at a capture
// time, and reports whether that standing applies to all capture times.
func follow[S any](v *view, statements []Stated, after func(S, *envelope.Envelope, uint64) (S, error),
	standing func(S, int64) (is string, always bool),
) (c timeline[S], err error) {
	var value S
	for _, st := range statements {
		if value, err = after(value, st.Envelope, st.Index); err != nil {
			return c, fmt.Errorf("statement at index %d: %w", st.Index, err)
		}
		is, always := standing(value, v.capturedUnixNano)
		if !always || c.capture == "" {
			c.capture = is
		}
		if st.Index < v.index {
			c.before, c.recorded = value, is
		}
	}
	if len(statements) == 0 {
		return c, errors.New("there are no statements")
	}
	c.after = value
	c.now, _ = standing(value, v.knownUnixNano)
	return c, nil
}

// reverified is the value of SubjectStanding.Now for a meter that is back in service after a bar that contests the
// measurement. A meter is barred when its seal is reported broken or its key is reported compromised.
const reverified = "re-verified"

// meter replays the statements on the meter. A bar does not contest every measurement, so it is left out of the
// standing at the capture time.
func (v *view) meter(statements []Stated, objections []Objection) (timeline[*statev1.Meter], error) {
	c, err := follow(v, statements, state.MeterAfter, func(meter *statev1.Meter, at int64) (string, bool) {
		unbarred := &statev1.Meter{Verifications: meter.GetVerifications(), Suspensions: meter.GetSuspensions(),
			DecommissionedAtUnixNano: meter.GetDecommissionedAtUnixNano()}
		return string(state.MeterStandingAt(unbarred, at)), false
	})
	if c.before.GetBarred() {
		c.recorded = string(state.MeterBarred)
	}
	if c.after.GetBarred() {
		c.now = string(state.MeterBarred)
	} else if c.now == string(state.MeterInService) && slices.ContainsFunc(objections, func(o Objection) bool {
		return o.ID == MeterSealBroken || o.ID == MeterKeyCompromised
	}) {
		c.now = reverified
	}
	return c, err
}

// Values of SubjectStanding.Now when no statement changes the standing.
const (
	notKnown  = "not known" // the known statements may be incomplete
	unchanged = "unchanged" // no later statement affects this capture
)

// since returns the standing at the latest known time, relative to the standing at the capture.
func (c *timeline[S]) since(good string, whole bool) string {
	switch {
	case c.now != good:
		return c.now
	case !whole:
		return notKnown
	case c.capture == good:
		return unchanged
	}
	return c.now
}

// algorithm replays the statements on the module. Even without them, the measurement's record shows that the
// approval was in force.
func (v *view) algorithm(statements []Stated) (timeline[*statev1.Algorithm], error) {
	if statements == nil {
		return timeline[*statev1.Algorithm]{capture: string(state.InForce), now: notKnown}, nil
	}
	var failed error
	c, err := follow(v, statements, state.AlgorithmAfter, func(a *statev1.Algorithm, at int64) (string, bool) {
		terms, err := approval.ParseAccepted(a.GetApprovalPayload())
		if err != nil {
			failed = err
			return "", false
		}
		standing := state.AlgorithmStanding(a, terms, at)
		return string(standing), standing == state.Withdrawn
	})
	return c, errors.Join(err, failed)
}

// moduleName returns a module's display name, taken from its first approval.
func moduleName(module digest.Digest, statements []Stated) string {
	if len(statements) > 0 {
		if a, err := approval.ParseAccepted(statements[0].Envelope.Payload); err == nil {
			return approvedName(a)
		}
	}
	return module.Short()
}

func approvedName(a *approval.Approval) string {
	return fmt.Sprintf("%s %s (%s)", a.ModuleName, a.ModuleVersion, a.Module.Short())
}

// parameters sets the fields of s that give the parameter version and the seal in force at the capture time.
func (v *view) parameters(s *Standing, meter *statev1.Meter) error {
	if meter == nil {
		return fmt.Errorf("the meter's first statement follows the measurement, record %d", v.index)
	}
	p, err := state.ParametersAt(meter, v.capturedUnixNano)
	if err != nil {
		return err
	}
	s.Seal, s.Parameters = p.Seal, p.Version
	return nil
}

// certificate sets the fields of s that give the verification that covers the capture. It also adds the later status
// of the verification under which the measurement was recorded.
func (v *view) certificate(s *Standing, statements []Stated, meter *statev1.Meter) error {
	h, err := historyOf(statements)
	if err != nil {
		return err
	}
	at := h.Certificate(v.capturedUnixNano, v.index)
	if at == nil {
		return nil
	}
	counting := cmp.Or(h.Certificate(v.capturedUnixNano, ^uint64(0)), at)
	s.Certificate = counting.GetCertificate()
	s.VerifiedFrom = timeText(counting.GetValidFromUnixNano())
	s.VerifiedUntil = timeText(counting.GetValidUntilUnixNano())
	now := notKnown
	switch {
	case v.knownUnixNano >= at.GetValidUntilUnixNano():
		now = "expired"
	case s.Whole:
		now = unchanged
	}
	by, _ := h.certificate(v.capturedUnixNano, v.index)
	if next := h.Certificate(v.knownUnixNano, ^uint64(0)); next != nil && next != at {
		now = "followed by " + next.GetCertificate()
	}
	for _, st := range h.Statements {
		if c, ok := st.Message.(*recordv1.Correction); ok && st.Index > v.index && wrongStatement(c) == by &&
			len(c.GetParameters()) == 0 {
			now = "corrected: " + describeCorrection(c)
		}
	}
	atCapture := valid
	if !state.Covers(meter.GetVerifications(), v.capturedUnixNano) {
		atCapture = "not valid, according to a later statement"
	}
	s.Subjects = append(s.Subjects, SubjectStanding{Of: "certificate", Name: at.GetCertificate(), AtCapture: atCapture,
		Now: now})
	return nil
}

func historyOf(statements []Stated) (*MeterHistory, error) {
	h := &MeterHistory{}
	for _, st := range statements {
		m, err := DecodeOnMeter(st.Envelope)
		if err != nil {
			return nil, err
		}
		h.Statements = append(h.Statements, MeterStatement{Index: st.Index, Message: m, envelope: st.Envelope})
	}
	return h, nil
}

// CertificateAt returns the newest verification that covers a capture according to all statements on a meter, or
// nil if there is none.
func CertificateAt(statements []Stated, capturedAtUnixNano int64) (*recordv1.Verification, error) {
	h, err := historyOf(statements)
	if err != nil {
		return nil, err
	}
	return h.Certificate(capturedAtUnixNano, ^uint64(0)), nil
}
