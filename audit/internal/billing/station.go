package billing

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/internal/station/account"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Station is the part of a bill that only charging stations have.
type Station struct {
	Sessions []Session // those of the period, billed or not, ordered as in account.History for each station
	// Earliest and Latest are the times of the first and the last page on the ledger, of any station and period.
	Earliest, Latest time.Time

	unsettled []timeRange // the times to which missing or undated energy may belong
}

// Session is a charging session in a bill.
type Session struct {
	Counter     uint64
	From, Until time.Time
	Billed      bool
	Extract     bool // only the importer has checked a signature
	Assessment  *receipt.Assessment
}

// A timeRange includes both of its ends.
type timeRange struct{ earliest, latest int64 }

// includePages widens s.Earliest and s.Latest to include the pages of one station. Both are the Unix epoch until a
// station has a page with a time.
func (s *Station) includePages(station *account.History) {
	earliest := utc(nanos(station.Earliest))
	latest := utc(nanos(station.Latest))
	noneYet := s.Latest.Unix() <= 0
	if noneYet || station.Latest > 0 && earliest.Before(s.Earliest) {
		s.Earliest = earliest
	}
	if latest.After(s.Latest) {
		s.Latest = latest
	}
}

// markUnsettled prevents the steps from earliest to latest, inclusive, from being complete.
func (s *Station) markUnsettled(earliest, latest int64) {
	s.unsettled = append(s.unsettled, timeRange{earliest: earliest, latest: latest})
}

// isSettled reports whether no missing or undated energy may belong to step.
func (s *Station) isSettled(step *Step) bool {
	return !slices.ContainsFunc(s.unsettled, func(r timeRange) bool {
		return r.latest >= step.From.UnixNano() && r.earliest < step.Until.UnixNano()
	})
}

// A stationLog holds the measurements of a charging station, of all periods.
type stationLog struct {
	layout      *Layout
	rows        []account.Row
	assessments []rowAssessment // one for each row

	// Stage 1 sets the remaining fields.
	from, until int64              // enclose the period's sessions and faults
	billed      []*account.Session // the valid sessions of the period
	earlier     []*account.Session // the valid sessions before the period
	moved       []int64            // the times in the period from or to which other pages have moved a session
}

// A rowAssessment is the assessment of a measurement, with everything needed to repeat it for another time.
type rowAssessment struct {
	receipt.Case
	assessment *receipt.Assessment
	module     digest.Digest
	lives      *receipt.Lives // the histories of the meter and the module
}

// addStationRow adds a measurement of a charging station.
func (m *billedMeter) addStationRow(layout *Layout, row Row, assessment *receipt.Assessment) {
	if m.station == nil {
		m.station = &stationLog{layout: layout, from: math.MaxInt64}
	}
	if assessment.Applies(receipt.OutcomeCanary) { // it is not one of the station's sessions
		return
	}
	found := row.Measurement
	m.station.rows = append(m.station.rows, account.Row{
		Entry:      account.EntryOf(found.Result),
		ImportedAt: found.Sample.CapturedAtUnixNano / nanosPerSecond,
		Late:       isLate(found),
	})
	m.station.assessments = append(m.station.assessments, rowAssessment{
		Case:       receipt.CaseOf(found, row.Record, row.Fields),
		assessment: assessment,
		module:     found.Claim.Algorithm,
		lives:      row.Lives,
	})
}

// reading returns what session s counted for one of the bill's columns.
func (l *stationLog) reading(s *account.Session, column int) account.Reading {
	direction := l.layout.valueAt[column]
	return s.Readings[direction]
}

// enclose widens l.from and l.until to include from and until.
func (l *stationLog) enclose(from, until int64) {
	l.from = min(l.from, from)
	l.until = max(l.until, until)
}

// nanos converts the Unix seconds of package account. It caps them, because a station's clock may show years that do
// not fit in an int64 of nanoseconds.
func nanos(seconds int64) int64 {
	return min(seconds, math.MaxInt64/nanosPerSecond) * nanosPerSecond
}

// findSessions makes a span of each valid session that ended in the period, and records what may be missing (stage 1).
// It does nothing unless a meter is a charging station.
func (b *billBuilder) findSessions() {
	for _, m := range b.meters {
		if m.station != nil {
			b.addStation(m)
		}
	}
	if b.bill.Station == nil {
		return
	}
	// Stations are billed only with other stations, so any other meter is a station that has sent nothing.
	for _, m := range b.meters {
		if m.station == nil {
			b.bill.Open = append(b.bill.Open, "the ledger has no page of meter "+m.id)
			b.bill.Station.markUnsettled(0, math.MaxInt64)
		}
	}
}

// addStation adds the sessions and findings of m that concern the period. Package account derives both for all
// periods at once, by putting the pages in order and comparing their readings.
func (b *billBuilder) addStation(m *billedMeter) {
	all := account.Read(m.station.rows)
	if b.bill.Station == nil {
		b.bill.Station = new(Station)
	}
	b.bill.Station.includePages(all)

	m.earlierSum = new(pair)
	for i := range all.Sessions {
		s := &all.Sessions[i]
		if s.Valid && s.Undated {
			b.reportUndated(m, s)
		}
		endedAt := nanos(s.At)
		switch {
		case b.options.contains(endedAt):
			b.addSession(m, s)
		case s.Valid && endedAt < b.options.FromUnixNano:
			m.station.earlier = append(m.station.earlier, s)
			_ = m.earlierSum.add(m.station.amountsOf(s)) // no overflow: a session has at most ocmf2.MaxEnergy
		}
	}
	for _, finding := range all.Findings {
		b.addFinding(m, finding)
	}
	b.addStationAssumptions(m, all.Assumptions)
}

// amountsOf returns the energy of session s in the bill's columns.
func (l *stationLog) amountsOf(s *account.Session) pair {
	var amounts pair
	for column := range l.layout.fields {
		amounts[column] = l.reading(s, column).Energy
	}
	return amounts
}

// addSession lists a session of the period, and gives m a span for it if it is valid.
func (b *billBuilder) addSession(m *billedMeter, s *account.Session) {
	row := &m.station.assessments[s.Row]
	assessment := row.assessment
	if s.Valid && isDatedByNeighbours(s) {
		assessment = row.reassess(m.id, receipt.Span{From: nanos(s.Earliest), Until: nanos(s.Latest) + 1})
	}
	from := nanos(s.Begun)
	until := nanos(s.At)
	b.bill.Station.Sessions = append(b.bill.Station.Sessions, Session{
		Counter:    row.Counter,
		From:       utc(from),
		Until:      utc(until),
		Billed:     s.Valid,
		Extract:    s.Extract,
		Assessment: assessment,
	})
	m.station.enclose(from, until+nanosPerSecond) // the period must contain the session's end
	if !s.Valid {
		return
	}
	m.station.billed = append(m.station.billed, s)
	m.spans = append(m.spans, span{
		counters: oneCounter(row.Counter),
		from:     from,
		until:    until,
		amounts:  m.station.amountsOf(s),
		status:   &status{assessment: assessment},
		count:    1,
		discrete: true,
	})
}

// isDatedByNeighbours reports whether the time of s is absent or refuted, and other pages bound it on both sides.
func isDatedByNeighbours(s *account.Session) bool {
	noOwnTime := s.Undated && s.DisputedEnd == 0
	bounded := s.Earliest != 0 && s.Latest != math.MaxInt64
	return noOwnTime && bounded
}

// reassess returns the assessment of a session that the better clocks of other pages place within actual. The first
// assessment used the session's own times. If those are outside actual, the statements about actual count instead.
func (r *rowAssessment) reassess(meterID string, actual receipt.Span) *receipt.Assessment {
	misdated := !r.Period.Empty() && r.Period.And(actual).Empty()
	if !misdated || r.lives == nil {
		return r.assessment
	}
	statements, err := receipt.NewObjectionSet(meterID, r.module, r.lives)
	if err != nil { // not expected: the first assessment was made from the same statements
		return r.assessment
	}
	moved := r.Case
	moved.Period = actual
	return new(receipt.Assess(receipt.Facts{
		Verdict:    receipt.Verified,
		Objections: statements.To(moved),
		AsOf:       r.assessment.AsOf,
		Caveats:    r.assessment.Caveats,
	}))
}

// reportUndated reports a session without a usable time. Its pages show that it ended between s.Earliest and s.Latest.
// That needs only a note if the period contains both times, and is a fault if the session may or may not be in the
// period.
func (b *billBuilder) reportUndated(m *billedMeter, s *account.Session) {
	imported := s.Readings[0].Energy
	exported := s.Readings[1].Energy
	if imported+exported == 0 {
		return // no amount depends on its time
	}
	earliest := nanos(s.Earliest)
	latest := nanos(s.Latest)
	claimed := nanos(s.DisputedEnd) // 0 without a disputed end, which is before every step
	b.bill.Station.markUnsettled(earliest, latest)
	b.bill.Station.markUnsettled(claimed, claimed)
	for _, at := range []int64{nanos(s.StatedEnd), nanos(s.At)} {
		if s.At != s.StatedEnd && b.options.contains(at) {
			m.station.moved = append(m.station.moved, at)
		}
	}

	finding := account.Finding{Earliest: s.Earliest, Latest: s.Latest, From: s.Earliest, Until: s.At, Row: s.Row}
	// The session's own clock may put it in this period, although it is billed in another.
	onlyClaimsPeriod := s.DisputedEnd != 0 && b.options.contains(claimed) && !b.options.contains(nanos(s.At))
	if onlyClaimsPeriod {
		finding.Earliest = min(finding.Earliest, s.DisputedEnd)
		finding.Latest = max(finding.Latest, s.DisputedEnd)
	}
	boundsInPeriod := b.options.contains(earliest) && b.options.contains(latest)
	if boundsInPeriod && !onlyClaimsPeriod {
		finding.Kind = account.Note
		finding.Text = s.Pages + " has no usable time, and is billed by its pages"
		if s.DisputedEnd != 0 && s.At == s.DisputedEnd {
			finding.Text = s.Pages + " is billed at its own time, although other pages contradict that time"
		}
	} else {
		finding.Kind = account.Fault
		finding.Text = fmt.Sprintf("%s has no usable time, so its %s may belong to another period",
			s.Pages, describeEnergy(imported, exported))
	}
	b.addFinding(m, finding)
}

// describeEnergy returns the energy of a session for a message. It names the directions only if there is export.
func describeEnergy(imported, exported int64) string {
	if exported == 0 {
		return account.Energy(imported)
	}
	return fmt.Sprintf("%s of import and %s of export", account.Energy(imported), account.Energy(exported))
}

// addFinding records f as a note, an unproven end or a fault, if f concerns the period.
func (b *billBuilder) addFinding(m *billedMeter, f account.Finding) {
	if !concernsPeriod(f, b.options) {
		return
	}
	switch f.Kind {
	case account.Note:
		b.addNote("%s", f.Text)
	case account.Fault:
		b.bill.Station.markUnsettled(nanos(f.Earliest), nanos(f.Latest))
		fault := Missing{From: utc(nanos(f.From)), Until: utc(nanos(f.Until)), Why: f.Text}
		if f.Row >= 0 {
			fault.Meter = m.id
			fault.FirstCounter = m.station.assessments[f.Row].Counter
			fault.LastCounter = fault.FirstCounter
		}
		b.bill.Missing = append(b.bill.Missing, fault)
		m.station.enclose(nanos(f.Until), nanos(f.Until)+1)
	default: // sessions may precede the first page, or follow the last
		b.bill.Station.markUnsettled(nanos(f.Earliest), nanos(f.Latest))
		b.bill.Open = append(b.bill.Open, f.Text)
	}
}

// concernsPeriod reports whether f may concern the period. An end that o leaves open needs no proof.
func concernsPeriod(f account.Finding, o *Options) bool {
	if f.Kind == account.Start && o.FromUnixNano == 0 {
		return false
	}
	if f.Kind == account.End && o.UntilUnixNano == 0 {
		return false
	}
	return o.touches(nanos(f.Earliest), nanos(f.Latest))
}

// closeStationRegister describes in r the station's register for a column of the bill, and returns the register's
// readings (stage 6). earlierSum is the sum of the sessions before the period. It serves as the opening reading if the
// register restarts with each session.
func (b *billBuilder) closeStationRegister(station *stationLog, column int, r *Register,
	earlierSum int64) (opening, closing int64) {
	readings := station.periodReadings(column)
	r.describeStationRegister(readings)
	if r.PerSession {
		return earlierSum, earlierSum + r.Amount
	}
	if len(readings) > 0 {
		last := readings[len(readings)-1]
		opening = readings[0].Begin
		closing = last.Begin + last.Energy
	}

	// By definition, a complete bill equals what the register counted. This catches whatever the other checks missed.
	// The difference is not reported if the bill already has a fault, even one of another station.
	counted := closing - opening
	if counted != r.Amount && len(b.bill.Missing) == 0 {
		why := fmt.Sprintf("the register of %s counted %s, and the sessions %s",
			r.Name, account.Energy(counted), account.Energy(r.Amount))
		b.addMissing(station.from, station.until, noSamples, why)
	}
	return opening, closing
}

// periodReadings returns the readings of the billed sessions for a column. If there are none, the register stood
// still, and the result is one reading without energy at the end of the last earlier session, if there is one.
func (l *stationLog) periodReadings(column int) []account.Reading {
	var readings []account.Reading
	for _, s := range l.billed {
		if reading := l.reading(s, column); reading.Register != ocmf2.None {
			readings = append(readings, reading)
		}
	}
	if len(readings) > 0 {
		return readings
	}
	for _, s := range slices.Backward(l.earlier) {
		if reading := l.reading(s, column); reading.Register != ocmf2.None {
			reading.Begin += reading.Energy
			reading.Energy = 0
			return []account.Reading{reading}
		}
	}
	return nil
}

// describeStationRegister sets the fields of r that identify the station's registers behind readings.
func (r *Register) describeStationRegister(readings []account.Reading) {
	if len(readings) == 0 {
		r.Absent = true
		return
	}
	obis := approval.Field{Unit: schema.OBIS}
	var names []string
	r.Compensated = true
	for _, reading := range readings {
		if reading.Register != ocmf2.Unnamed {
			names = appendDistinct(names, obis.Value(int64(reading.Register)).Text)
		}
		if reading.PerSession {
			r.PerSession = true
		}
		if !reading.Register.Compensated() {
			r.Compensated = false
		}
	}
	r.OBIS = strings.Join(names, " ")
}
