package answer

import (
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Session has the times of a charging session by the station's clock, in RFC 3339. The capture time of such a
// measurement is the time of its import.
type Session struct {
	Begun string `json:"begun"`
	Ended string `json:"ended"`
	// Register is the OBIS code of the register that counted the energy; empty if the module does not state one.
	Register string `json:"register,omitempty"`
}

// Intervals has the period that an interval meter's measurement covers, in RFC 3339. The capture time of such a
// measurement is the time at which the meter signed it.
type Intervals struct {
	From  string `json:"from"`
	Until string `json:"until"`
}

// values fills in the values that the assessment allows.
func (a *Answer) values(s *receipt.Summary) {
	if a.Report.Verdict != receipt.Verified || s.Refused {
		return
	}
	if a.Instrument != "" { // another module's begun_at is not the start of a charging session
		a.Session = sessionOf(s.Measured)
	}
	if v := s.Measured; len(v) == interval.ValueCount && v[interval.ValueIntervals].Name == schema.Intervals {
		a.Intervals = &Intervals{From: v[interval.ValueStart].Quantity(), Until: v[interval.ValueEnd].Quantity()}
	}
	a.Shown = s.Figure(a.Assessment.Show)
	if a.Assessment.Applies(receipt.OutcomeCorrected) {
		a.Replaced = s.Figure(receipt.CertifiedValue)
	}
}

func sessionOf(values []receipt.Value) *Session {
	var s Session
	for _, v := range values {
		switch {
		case v.Unit == schema.OBIS && v.Name == "register" && v.Number > 1:
			s.Register = v.Quantity()
		case v.Unit != schema.UnixTime:
		case v.Name == "begun_at":
			s.Begun = v.Quantity()
		case v.Name == "ended_at":
			s.Ended = v.Quantity()
		}
	}
	if s.Begun == "" || s.Ended == "" {
		return nil
	}
	return &s
}
