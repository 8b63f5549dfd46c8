package billing

import "github.com/lacre-metrology/lacre/core/receipt"

// HasIntervals reports whether the row comes from a built-in module for interval meters.
func (row Row) HasIntervals() bool {
	builtIn := row.builtInInstrument()
	return builtIn != nil && builtIn.Intervals
}

// Coverage returns the time that the intervals of such a row cover, whether or not they can be billed. The span is
// empty if their times are unusable.
func (row Row) Coverage() receipt.Span {
	var s sample
	s.setTableTimes(row.Measurement)
	if s.timeUnknown {
		return receipt.Span{}
	}
	return receipt.Span{From: s.from, Until: s.until}
}

// FinishedCoverage is like Coverage, but leaves out an interval that was signed before it ended.
func (row Row) FinishedCoverage() receipt.Span {
	var s sample
	s.setTableTimes(row.Measurement)
	if s.timeUnknown || s.intervalNano <= 0 {
		return receipt.Span{}
	}
	return receipt.Span{From: s.from, Until: s.until - (s.until-s.from)%s.intervalNano}
}
