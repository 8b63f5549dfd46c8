package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/audit/silence"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
)

// meter holds the counts for one meter.
type meter struct {
	tally       objections.Tally // measurements of the period
	runs        []objections.Run // the tally, with assessments
	lateAfter   uint64
	counters    counters
	first, last uint64 // indexes of the period's first and last record; last is 0 if there is none

	parameters digest.Digest // of the measurement that was tallied last
	table      string        // the national table that they name
}

type refusal struct {
	module digest.Digest
	code   uint32
}

// counters tracks a meter's missing counters.
type counters struct {
	newest  uint64
	begun   uint64 // the newest counter at the start of the period
	missing measurements.Counters
	older   uint64 // number of missing counters in spans that were dropped from missing
}

// maxMissing limits the spans that are kept for one meter. The oldest are dropped.
const maxMissing = 1000

// take records a counter that the ledger accepted. firstCounter is the meter's first counter. A gap that appears
// outside the period is not counted.
func (c *counters) take(firstCounter, counter uint64, within bool) {
	if counter <= c.newest {
		before := c.missing.Count()
		c.missing = c.missing.Without(measurements.Counters{{First: counter, Last: counter}})
		if counter > c.begun && c.missing.Count() == before && c.older > 0 {
			c.older--
		}
		return
	}
	expected := max(c.newest+1, firstCounter)
	c.newest = counter
	if !within {
		c.begun = counter
		return
	}
	c.missing = c.missing.With(measurements.Span{First: expected, Last: counter - 1})
	if len(c.missing) > maxMissing {
		c.older += c.missing[:1].Count()
		c.missing = c.missing[1:]
	}
}

// stated lists the types of statement that a report counts, in addition to those of package events.
//
// Ignores governance, canaries: the report lists events and canary tests separately.
// Ignores retention: it concerns stored data, not meters or modules.
var stated = []struct{ payload, what string }{
	{record.TypeApproval, "approvals"}, {record.TypeAlgorithmStatus, "changes of approvals"},
	{record.TypeMeterRegistration, "registrations of meters"}, {record.TypeMeterStatus, "changes of meters' standing"},
	{record.TypeMeterParameters, "parameters or seals"}, {record.TypeMeterKeyRollover, "new keys of meters"},
	{record.TypeMeterReverification, "re-verifications under a new seal"},
	{record.TypeCorrection, "corrections"}, {record.TypeDoubt, "doubts"}, {record.TypeNationalTable, "national tables"},
	{record.TypeResponsibility, "claims or transfers of responsibility"},
	{record.TypeSurveillance, "permissions for market surveillance"},
}

// objection records a statement if it may affect measurements.
func (c *collector) objection(e *envelope.Envelope, index uint64) error {
	var objects, shortens bool
	var err error
	// Ignores canaries: the report lists them separately.
	// Ignores governance, retention, oversight, MeterRegistration, MeterParameters, MeterKeyRollover, NationalTable:
	// they raise no objection.
	switch e.PayloadType {
	case record.TypeAlgorithmStatus, record.TypeCorrection, record.TypeDoubt:
		objects = true
	case record.TypeApproval:
		shortens, err = c.shortensApproval(e, index)
	case record.TypeMeterStatus, record.TypeMeterReverification:
		var s receipt.StatementOnMeter
		if s, err = receipt.DecodeOnMeter(e); err != nil {
			return err
		}
		if v, ok := s.(verifying); ok && v.GetVerification() != nil {
			shortens, err = c.shortensVerification(v, index)
		} else {
			objects = true
		}
	}
	if err != nil || !objects && !shortens {
		return err
	}

	subject, err := state.SubjectOf(e)
	if err != nil {
		return err
	}
	o := Objection{Record: index, Subject: strings.TrimPrefix(subject, record.SubjectDoubt(""))}
	if id, ok := strings.CutPrefix(subject, record.SubjectCorrection("")); ok {
		o.Subject = record.SubjectMeter(id)
	}
	if o.What, err = receipt.Say(e); err != nil {
		return err
	}
	if shortens {
		o.What = "validity shortened: " + o.What
	}
	if o.module, o.Of, err = audit.ModuleOf(c.view, o.Subject); err != nil {
		return err
	}
	o.Of = cmp.Or(o.Of, strings.TrimPrefix(o.Subject, record.SubjectMeter("")))
	c.objections = append(c.objections, o)
	return nil
}

// verifying is a statement that can verify a meter.
type verifying interface {
	GetMeterId() string
	GetVerification() *recordv1.Verification
}

// shortensVerification reports whether the verification in the record at index ends before the one that it replaces.
func (c *collector) shortensVerification(v verifying, index uint64) (_ bool, err error) {
	var before *statev1.Meter
	for _, st := range c.known.OnMeter(v.GetMeterId()) {
		if st.Index >= index {
			break
		}
		if before, err = state.MeterAfter(before, st.Envelope, st.Index); err != nil {
			return false, err
		}
	}
	endsLater := func(s *statev1.Span) bool { return s.GetUntilUnixNano() > v.GetVerification().GetValidUntilUnixNano() }
	return slices.ContainsFunc(before.GetVerifications(), endsLater), nil
}

// shortensApproval reports whether the approval in the record at index begins later or ends earlier than the one that
// it renews.
func (c *collector) shortensApproval(e *envelope.Envelope, index uint64) (bool, error) {
	renewed, err := approval.ParseAccepted(e.Payload)
	if err != nil {
		return false, err
	}
	for _, st := range slices.Backward(c.known.Lives("", renewed.Module).Algorithm) {
		if st.Index >= index || st.Envelope.PayloadType != record.TypeApproval {
			continue
		}
		before, err := approval.ParseAccepted(st.Envelope.Payload)
		if err != nil {
			return false, err
		}
		return renewed.NotAfterUnix < before.NotAfterUnix || renewed.NotBeforeUnix > before.NotBeforeUnix, nil
	}
	return false, nil
}

// measurements counts the measurements and statements in a block.
func (c *collector) measurements(b *audit.Block) error {
	ref, _, err := c.view.Block(b.Height)
	if err != nil {
		return err
	}
	within := c.within(ref.BlockTimeUnixNano)
	for i, leaf := range b.Leaves {
		r, err := record.Parse(leaf)
		if err != nil {
			return err
		}
		if r.GetStatement().GetPayloadType() == record.TypeNationalTable {
			clear(c.tables)
		}
		if r.GetStatement() != nil {
			if err := c.known.Add(receipt.Stated{Index: ref.FirstIndex + uint64(i),
				BlockTimeUnixNano: ref.BlockTimeUnixNano, Envelope: record.ToEnvelope(r.GetStatement())}); err != nil {
				return err
			}
		}
		if within && b.Height > 0 && r.GetStatement() != nil {
			c.statements[r.GetStatement().GetPayloadType()]++
			if err := c.objection(record.ToEnvelope(r.GetStatement()), ref.FirstIndex+uint64(i)); err != nil {
				return fmt.Errorf("record %d: %w", ref.FirstIndex+uint64(i), err)
			}
		}
		if r.GetMeasurement() == nil {
			continue
		}
		m, err := receipt.ParseMeasurement(leaf)
		if err != nil {
			return fmt.Errorf("record %d: %w", ref.FirstIndex+uint64(i), err)
		}
		if err := c.measurement(m, ref.FirstIndex+uint64(i), within); err != nil {
			return err
		}
	}
	return nil
}

func (c *collector) measurement(m *receipt.Measurement, index uint64, within bool) error {
	one := c.meters[m.Sample.MeterID]
	if one == nil {
		one = new(meter)
		c.meters[m.Sample.MeterID] = one
		known, err := state.GetMeter(c.view, m.Sample.MeterID)
		if err != nil {
			return err
		}
		one.counters.newest = max(1, known.GetKeys()[0].GetFirstCounter()) - 1
		one.counters.begun = one.counters.newest
	}
	one.counters.take(1, m.Sample.Counter, within)
	if !within {
		c.lateAfter(m)
		return nil
	}
	if one.last == 0 {
		one.first = index
	}
	one.last = index
	return c.tally(m, index)
}

// lateAfter counts a measurement from outside the period's blocks if it is late and was captured in the period.
func (c *collector) lateAfter(m *receipt.Measurement) {
	if m.Message.GetDisposition() != recordv1.Disposition_DISPOSITION_LATE || !c.within(m.Sample.CapturedAtUnixNano) {
		return
	}
	id := m.Sample.MeterID
	if c.meters[id] == nil {
		c.meters[id] = new(meter)
	}
	c.meters[id].lateAfter++
}

// Meter is a row of the report.
type Meter struct {
	Meter      string `json:"meter"`
	Site       string `json:"site,omitempty"`
	Instrument string `json:"instrument"` // name of its module, such as "speed"
	Standing   string `json:"standing"`   // at the end of the period
	Owner      string `json:"owner,omitempty"`

	// Outcomes counts each measurement once, by its assessment. Its total equals Measured + Refused + Late. However,
	// Outcomes counts a late refusal as refused, whereas those fields count it in Late.
	Outcomes measurements.Outcomes `json:"outcomes"`

	Measured uint64 `json:"measured"` // measurements with a value
	Refused  uint64 `json:"refused"`  // the module gave no value
	Late     uint64 `json:"late"`     // delivered after the lateness bound, so without legal effect
	// LateAfter counts late samples that were captured in the period but recorded after it. Late excludes them.
	LateAfter uint64          `json:"late_after_period,omitempty"`
	Refusals  []daily.Refusal `json:"refusals"` // most frequent first
	// Neighbours is the refusal rate of the nearest meters of the same instrument, in per mille, or -1 if there are no
	// such meters.
	Neighbours int `json:"neighbours_refused_permille"`
	// StandsOut describes an unusual refusal rate. It is empty if the rate is normal.
	StandsOut string `json:"refusals_stand_out,omitempty"`

	Missing      uint64              `json:"missing"`                 // counters that the ledger does not have
	Spans        []daily.CounterSpan `json:"missing_spans,omitempty"` // the newest spans of missing counters
	Undelivered  uint64              `json:"undelivered"`             // counters signed above the newest recorded one
	Pauses       []silence.Pause     `json:"silent"`                  // longest first
	MorePauses   uint64              `json:"silent_more,omitempty"`
	FirstRecord  uint64              `json:"first_record"` // index of the meter's first measurement in the period
	LastRecord   uint64              `json:"last_record"`  // index of its last one; 0 if there is none
	Computations map[string]uint64   `json:"computations"` // by endorsing organisation

	latitude, longitude int32
}

// RefusedPermille returns the refusal rate in per mille, or -1 if the meter has no measurement.
func (m *Meter) RefusedPermille() int {
	if m.Measured+m.Refused == 0 {
		return -1
	}
	return int(m.Refused * 1000 / (m.Measured + m.Refused))
}

// row builds a meter's row of the report.
func (c *collector) row(id string, end int64) (*Meter, error) {
	known, err := state.GetMeter(c.view, id)
	if err != nil {
		return nil, err
	}
	parameters, err := state.ParametersAt(known, end)
	if err != nil {
		return nil, err
	}
	instrument, err := state.Instrument(c.view, parameters.Algorithm)
	if err != nil {
		return nil, err
	}
	site, err := c.known.Site(id, parameters)
	if err != nil {
		return nil, err
	}
	m := &Meter{Meter: id, Site: site.GetName(), Instrument: instrument, Owner: c.Owners[id], Neighbours: -1,
		Standing: string(state.MeterStandingAt(known, end)), Refusals: []daily.Refusal{}, Computations: map[string]uint64{},
		latitude: site.GetLatitudeE7(), longitude: site.GetLongitudeE7(), Outcomes: measurements.Outcomes{}}
	pauses, more, err := c.pauses.Of(c.view, id, end)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(pauses, func(a, b silence.Pause) int { return cmp.Compare(b.Seconds, a.Seconds) })
	m.Pauses, m.MorePauses = append([]silence.Pause{}, pauses...), more
	if m.Undelivered, err = c.undelivered(id, known); err != nil {
		return nil, err
	}
	one := c.meters[id]
	if one == nil {
		return m, nil
	}
	m.FirstRecord = one.first
	m.LastRecord = one.last
	m.LateAfter = one.lateAfter
	m.Missing = one.counters.missing.Count() + one.counters.older
	for _, s := range one.counters.missing[max(0, len(one.counters.missing)-daily.MaxListed):] {
		m.Spans = append(m.Spans, daily.CounterSpan{First: s.First, Last: s.Last})
	}
	for of, n := range m.count(one.runs) {
		name, err := c.reason(of)
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(m.Refusals, func(r daily.Refusal) bool { return r.Name == name })
		if at < 0 {
			at, m.Refusals = len(m.Refusals), append(m.Refusals, daily.Refusal{Code: of.code, Name: name})
		}
		m.Refusals[at].Count += n
	}
	slices.SortFunc(m.Refusals, func(a, b daily.Refusal) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Name, b.Name))
	})
	return m, nil
}

// reason returns the name that the module's approval gives to a refusal code.
func (c *collector) reason(of refusal) (string, error) {
	if of.code == approval.CodeInvalidResult {
		return approval.InvalidResult, nil
	}
	known, err := state.GetAlgorithm(c.view, of.module)
	if err != nil || known == nil {
		return "", err
	}
	terms, err := approval.ParseAccepted(known.GetApprovalPayload())
	if err != nil {
		return "", err
	}
	for _, r := range terms.Schema.Refusals {
		if r.Code == of.code {
			return r.Name, nil
		}
	}
	return fmt.Sprintf("code %d", of.code), nil
}
