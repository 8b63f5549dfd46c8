package receipt

import (
	"math"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
)

// Span is a half-open range of Unix nanoseconds or of log indices. A span without an end has Until math.MaxInt64.
type Span struct{ From, Until int64 }

var always = Span{0, math.MaxInt64}

// Empty reports whether s contains nothing.
func (s Span) Empty() bool { return s.From >= s.Until }

// Contains reports whether n is in s.
func (s Span) Contains(n int64) bool { return s.From <= n && n < s.Until }

// And returns the intersection of two spans.
func (s Span) And(other Span) Span { return Span{max(s.From, other.From), min(s.Until, other.Until)} }

// without returns the parts of s that are in none of the other spans.
func (s Span) without(others ...Span) (rest []Span) {
	if !s.Empty() {
		rest = []Span{s}
	}
	for _, other := range others {
		var next []Span
		for _, r := range rest {
			parts := []Span{r}
			if !r.And(other).Empty() {
				parts = []Span{{r.From, other.From}, {other.Until, r.Until}}
			}
			for _, part := range parts {
				if !part.Empty() {
					next = append(next, part)
				}
			}
		}
		rest = next
	}
	return rest
}

// spanOf converts a span of the state or of a statement, in which an end of 0 means no end.
func spanOf(s interface {
	GetFromUnixNano() int64
	GetUntilUnixNano() int64
}) Span {
	if s.GetUntilUnixNano() == 0 {
		return Span{s.GetFromUnixNano(), always.Until}
	}
	return Span{s.GetFromUnixNano(), s.GetUntilUnixNano()}
}

// Period describes the time that a charging session or a sample of intervals covers.
type Period struct {
	From  string `json:"from,omitempty"` // RFC 3339; both are empty if the result's times are unusable
	Until string `json:"until,omitempty"`
}

// The values that state a charging station's clock, and some of their states. A state of 0 means that the record has
// none.
const (
	begunClock, endedClock                                = "begun_clock", "ended_clock"
	clockUnsynchronised, clockRelative, clockSynchronised = 1, 3, 4
)

// synchronised reports whether the clock that dated a measurement was synchronised. That is the station's clock if the
// result states it, because the sample's header then describes only the importer's clock.
func (s *Summary) synchronised() bool {
	var begun, ended int64
	for _, v := range s.Measured {
		switch v.Name {
		case begunClock:
			begun = v.Number
		case endedClock:
			ended = v.Number
		}
	}
	if begun == 0 && ended == 0 {
		return s.ClockSync == "synchronised" || s.ClockSync == "holdover"
	}
	return begun == clockSynchronised && (ended == clockSynchronised || ended == clockRelative)
}

// PeriodOf returns the time that a measurement covers, up to its capture. The fields describe the module's values. The
// second result reports whether the measurement has a period at all. If it has one but the span is empty, the times
// are unusable.
func PeriodOf(fields []approval.Field, result abi.Output, capturedAtUnixNano int64) (period Span, has bool) {
	if result.Code != abi.CodeValid {
		return Span{}, false
	}
	var from, until int64
	times, usable := 0, true
	for i, f := range fields[:min(len(fields), len(result.Values))] {
		switch v, isTime := result.Values[i], f.Unit == schema.UnixTime && f.Scale == 0; {
		case isTime && (f.Name == schema.BegunAt || f.Name == schema.StartsAt):
			from, times = v, times|1
		case isTime && (f.Name == schema.EndedAt || f.Name == schema.EndsAt):
			until, times = v, times|2
		case f.Name == "time_error" && v != 0, (f.Name == begunClock || f.Name == endedClock) && v == clockUnsynchronised:
			usable = false
		}
	}
	captured := capturedAtUnixNano / second
	if times != 3 || !usable || from < schema.Earliest || until < from || from > captured {
		return Span{}, times == 3
	}
	return Span{from * second, max(from*second+1, min(min(until, captured+1)*second, capturedAtUnixNano))}, true
}

// StatesPeriod reports whether valid results with these fields state the time that they cover.
func StatesPeriod(fields []approval.Field) bool {
	_, has := PeriodOf(fields, abi.Output{Values: make([]int64, len(fields))}, 0)
	return has
}

// describePeriod returns a measurement's period, or nil if it has none. The schema may be nil.
func describePeriod(m *Measurement, names *approval.Schema) *Period {
	if names == nil {
		return nil
	}
	switch period, has := PeriodOf(names.Values, names.Judge(m.Result), m.Sample.CapturedAtUnixNano); {
	case !has:
		return nil
	case period.Empty():
		return new(Period)
	default:
		return &Period{timeText(period.From), timeText(period.Until)}
	}
}
