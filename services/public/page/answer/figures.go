package answer

import (
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/receipt"
)

// Session has the times of a charging session by the station's clock, in RFC 3339. The capture time of such a
// measurement is that of its import.
type Session struct {
	Begun string `json:"begun"`
	Ended string `json:"ended"`
}

// values fills in the values that the assessment allows.
func (a *Answer) values(s *receipt.Summary) {
	if a.Report.Verdict != receipt.Verified || s.Refused {
		return
	}
	a.Session = sessionOf(s.Measured)
	a.Shown = s.Figure(a.Assessment.Show)
	if a.Assessment.Applies(receipt.OutcomeCorrected) {
		a.Replaced = s.Figure(receipt.CertifiedValue)
	}
}

func sessionOf(values []receipt.Value) *Session {
	var s Session
	for _, v := range values {
		switch {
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
