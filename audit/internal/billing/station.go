package billing

import (
	"cmp"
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
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Station is the part of a bill that only charging stations have.
type Station struct {
	Sessions []Session // those of the period, billed or not, in each station's order
	// Earliest and Latest are the times of the first and the last page on the ledger, in any period.
	Earliest, Latest time.Time

	unsettled [][2]int64 // inclusive ranges of time in which a step cannot be complete
}

// Session is a charging session in a bill.
type Session struct {
	Counter     uint64
	From, Until time.Time
	Billed      bool
	Extract     bool // only the importer has checked a signature
	Assessment  *receipt.Assessment
}

// settles reports whether nothing that may belong to a step is in doubt.
func (s *Station) settles(step *Step) bool {
	return !slices.ContainsFunc(s.unsettled, func(r [2]int64) bool {
		return r[1] >= step.From.UnixNano() && r[0] < step.Until.UnixNano()
	})
}

// station holds all measurements of a charging station.
type station struct {
	layout *Layout
	rows   []account.Row
	judged []judged // for each row

	from, until    int64              // enclose the period's sessions and faults
	billed, before []*account.Session // the valid sessions of the period, and of earlier periods
}

// judged is the assessment of a row, and what it depends on.
type judged struct {
	receipt.Case
	assessment *receipt.Assessment
	module     digest.Digest
	lives      *receipt.Lives
}

// addPages adds a measurement of a charging station.
func (m *named) addPages(l *Layout, row Row, a *receipt.Assessment) {
	if m.pages == nil {
		m.pages = &station{layout: l, from: math.MaxInt64}
	}
	if a.Applies(receipt.OutcomeCanary) { // it is not one of the station's sessions
		return
	}
	p, found := m.pages, row.Measurement
	p.rows = append(p.rows, account.Row{Entry: account.EntryOf(found.Result),
		ImportedAt: found.Sample.CapturedAtUnixNano / int64(time.Second),
		Late:       found.Message.GetDisposition() == recordv1.Disposition_DISPOSITION_LATE})
	p.judged = append(p.judged,
		judged{receipt.CaseOf(found, row.Record, row.Fields), a, found.Claim.Algorithm, row.Lives})
}

// nanos converts Unix seconds. A station's clock may show years that do not fit in an int64 of nanoseconds.
func nanos(seconds int64) int64 {
	return min(seconds, math.MaxInt64/int64(time.Second)) * int64(time.Second)
}

// sessions makes a span of each session that a station ended in the period, and records the findings that may concern
// the period. Package account has put the pages in order and has compared their readings.
func (c *closing) sessions(m *named) {
	p, h := m.pages, account.Read(m.pages.rows)
	c.Station, m.before = cmp.Or(c.Station, new(Station)), new(pair)
	c.Station.Earliest, c.Station.Latest = utc(nanos(h.Earliest)), utc(nanos(h.Latest))
	for i := range h.Sessions {
		s := &h.Sessions[i]
		j := &p.judged[s.Row]
		one := span{counters: counters{j.Counter, j.Counter}, from: nanos(s.Begun), until: nanos(s.At),
			remarks: &remarks{assessment: j.assessment}, windows: 1, session: true}
		if s.Valid {
			for r := range p.layout.fields {
				one.amounts[r] = s.Readings[p.layout.value[r]].Energy
			}
			c.checkTime(m, s)
		}
		if one.until < c.FromUnixNano && s.Valid {
			p.before = append(p.before, s)
			_ = m.before.add(one.amounts) // a session has at most ocmf2.MaxEnergy
		}
		if !c.within(one.until) {
			continue
		}
		if s.Valid && s.Undated && s.Claimed == 0 && s.Low != 0 && s.High != math.MaxInt64 {
			one.assessment = j.during(m.ID, receipt.Span{From: nanos(s.Low), Until: nanos(s.High) + 1})
		}
		c.Station.Sessions = append(c.Station.Sessions,
			Session{one.first, utc(one.from), utc(one.until), s.Valid, s.Extract, one.assessment})
		if p.from, p.until = min(p.from, one.from), max(p.until, one.until+int64(time.Second)); s.Valid {
			m.spans, p.billed = append(m.spans, one), append(p.billed, s)
		}
	}
	for _, f := range h.Findings {
		c.find(m, f)
	}
}

// during returns the assessment of a session that lies within a span, by the better clocks of other pages. A receipt
// has only the session's own times. If those are outside the span, the statements about the span count instead.
func (j *judged) during(meter string, span receipt.Span) *receipt.Assessment {
	if j.lives == nil || j.Period.Empty() || !j.Period.And(span).Empty() {
		return j.assessment
	}
	objections, err := receipt.NewObjectionSet(meter, j.module, j.lives)
	if err != nil { // the first assessment was made from the same statements
		return j.assessment
	}
	moved := j.Case
	moved.Period = span
	return new(receipt.Assess(receipt.Facts{Verdict: receipt.Verified, Objections: objections.To(moved),
		AsOf: j.assessment.AsOf, Caveats: j.assessment.Caveats}))
}

// checkTime reports a session without a usable time. Its pages place it between two other sessions, which settles its
// period only if both are on the same side of each end of the period.
func (c *closing) checkTime(m *named, s *account.Session) {
	low, high := nanos(s.Low), nanos(s.High)
	if !s.Undated || s.Readings[0].Energy+s.Readings[1].Energy == 0 {
		return
	}
	f := account.Finding{Kind: account.Note, Low: s.Low, High: s.High, From: s.Low, Until: s.At, Row: s.Row,
		Text: s.Pages + " has no usable time, and is billed by its pages"}
	claimed := s.Claimed != 0 && c.within(nanos(s.Claimed)) && !c.within(nanos(s.At))
	if claimed {
		f.Low, f.High = min(f.Low, s.Claimed), max(f.High, s.Claimed)
	}
	if claimed || !c.within(low) || !c.within(high) {
		f.Kind, f.Text = account.Fault, fmt.Sprintf("%s has no usable time, so its %s may belong to another period",
			s.Pages, account.Energy(s.Readings[0].Energy))
	}
	c.Station.unsettled = append(c.Station.unsettled, [2]int64{low, high}, [2]int64{nanos(s.Claimed), nanos(s.Claimed)})
	c.find(m, f)
}

// find records a finding, if it may concern the period.
func (c *closing) find(m *named, f account.Finding) {
	low, high := nanos(f.Low), nanos(f.High)
	if !c.touches(low, high) || f.Kind == account.Start && c.FromUnixNano == 0 ||
		f.Kind == account.End && c.UntilUnixNano == 0 {
		return
	}
	if f.Kind == account.Note {
		c.note("%s", f.Text)
		return
	}
	if c.Station.unsettled = append(c.Station.unsettled, [2]int64{low, high}); f.Kind != account.Fault {
		c.Open = append(c.Open, f.Text)
		return
	}
	p := m.pages
	missing := Missing{From: utc(nanos(f.From)), Until: utc(nanos(f.Until)), Why: f.Text}
	if f.Row >= 0 {
		missing.Meter, missing.FirstCounter, missing.LastCounter = m.ID, p.judged[f.Row].Counter, p.judged[f.Row].Counter
	}
	c.Missing, p.until = append(c.Missing, missing), max(p.until, nanos(f.Until)+1)
	p.from = min(p.from, nanos(f.Until))
}

// stationRegister names the station's register that has a value of the bill, and returns its readings. The last
// argument is the sum of the earlier sessions. The last check here is the definition of a complete bill, regardless of
// what the other checks found.
func (c *closing) stationRegister(m *named, value int, r *Register, earlier int64) (opening, closing int64) {
	readingsOf := func(sessions []*account.Session) (list []account.Reading) {
		for _, s := range sessions {
			if reading := s.Readings[m.pages.layout.value[value]]; reading.Register != ocmf2.None {
				list = append(list, reading)
			}
		}
		return list
	}
	read := readingsOf(m.pages.billed)
	if n := len(read); n > 0 {
		opening, closing = read[0].Begin, read[n-1].Begin+read[n-1].Energy
	} else if before := readingsOf(m.pages.before); len(before) > 0 {
		read = before[len(before)-1:]
		opening, closing = read[0].Begin+read[0].Energy, read[0].Begin+read[0].Energy
	}
	var codes []string
	r.Compensated, r.Absent = len(read) > 0, len(read) == 0
	for _, reading := range read {
		if reading.Register != ocmf2.Unnamed {
			codes = union(codes, approval.Field{Unit: schema.OBIS}.Value(int64(reading.Register)).Text)
		}
		r.PerSession, r.Compensated = r.PerSession || reading.PerSession, r.Compensated && reading.Register.Compensated()
	}
	if r.OBIS = strings.Join(codes, " "); r.PerSession {
		return earlier, earlier + r.Amount
	}
	if closing-opening != r.Amount && len(c.Missing) == 0 {
		c.miss(m.pages.from, m.pages.until, owned{}, fmt.Sprintf("the register of %s counted %s, and the sessions %s",
			r.Name, account.Energy(closing-opening), account.Energy(r.Amount)))
	}
	return opening, closing
}
