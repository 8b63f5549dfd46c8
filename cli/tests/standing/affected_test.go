package standing

import (
	"fmt"
	"slices"
)

// checkAffectedPeriods compares "affected" for a minute of each measurement's period, and for the time of its capture.
func (s *served) checkAffectedPeriods() {
	const mostQuestions = 6
	var questions []span
	for _, m := range s.all() {
		if m.period != (span{}) {
			questions = append(questions, span{m.period.from, m.period.from + minute})
		}
		questions = append(questions, span{m.captured, m.captured + 1})
	}
	type row struct {
		Meter   string
		Counter uint64
	}
	for _, asked := range questions[:min(len(questions), mostQuestions)] {
		got := each[row](s, "affected --module %s %v", s.instrument.Name, asked)
		for _, m := range s.all() {
			isWindow := m.period == span{} && !m.unusable
			if isWindow && m.captured < asked.from {
				continue // the model does not know how long a raw vector lasts
			}
			overlaps := max(m.period.from, asked.from) < min(m.period.until, asked.until)
			want := asked.has(m.captured) || overlaps || m.unusable && m.captured >= asked.from
			s.agree(fmt.Sprint("listed by affected ", asked), m, slices.Contains(got, row{m.meter, m.counter}), want)
		}
	}
}
