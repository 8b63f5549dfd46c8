package billing

import "github.com/lacre-metrology/lacre/core/receipt"

// FinishedCoverage is like Coverage, but leaves out an interval that was signed before it ended.
func (row Row) FinishedCoverage() receipt.Span {
	var s sample
	s.setTableTimes(row.Measurement)
	if s.timeUnknown || s.intervalNano <= 0 {
		return receipt.Span{}
	}
	return receipt.Span{From: s.from, Until: s.until - (s.until-s.from)%s.intervalNano}
}
