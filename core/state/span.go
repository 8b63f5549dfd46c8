package state

import (
	"slices"

	"github.com/lacre-metrology/lacre/core/reason"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// The spans of a state value are in ascending order and do not overlap. Only the last may be open. The functions
// below return a new list and do not modify the old one.

// maxSpans bounds the suspensions and verifications that a state value keeps.
const maxSpans = 256

// Covers reports whether one of the spans contains a time.
func Covers(spans []*statev1.Span, unixNano int64) bool {
	for _, s := range spans {
		if unixNano >= s.GetFromUnixNano() && (s.GetUntilUnixNano() == 0 || unixNano < s.GetUntilUnixNano()) {
			return true
		}
	}
	return false
}

// suspend opens a span.
func suspend(spans []*statev1.Span, from int64) ([]*statev1.Span, error) {
	if n := len(spans); n > 0 {
		last := spans[n-1]
		if last.GetUntilUnixNano() == 0 {
			return nil, reason.New(reason.InvalidStatement, "already suspended since %s", moment(last.GetFromUnixNano()))
		}
		if from < last.GetUntilUnixNano() {
			return nil, overlapping("suspended from %s, but an earlier suspension ended only at %s", moment(from),
				moment(last.GetUntilUnixNano()))
		}
	}
	return addSpan(spans, &statev1.Span{FromUnixNano: from})
}

// resume closes the open span.
func resume(spans []*statev1.Span, until int64) ([]*statev1.Span, error) {
	n := len(spans)
	if n == 0 || spans[n-1].GetUntilUnixNano() != 0 {
		return nil, reason.New(reason.InvalidStatement, "there is no suspension to end")
	}
	if from := spans[n-1].GetFromUnixNano(); until < from {
		return nil, reason.New(reason.InvalidStatement, "resumed at %s, but suspended only from %s",
			moment(until), moment(from))
	}
	spans = slices.Clone(spans)
	spans[n-1] = &statev1.Span{FromUnixNano: spans[n-1].GetFromUnixNano(), UntilUnixNano: until}
	return spans, nil
}

// replaceFrom appends a span. If the previous span overlaps it, the previous span is cut short.
func replaceFrom(spans []*statev1.Span, next *statev1.Span) ([]*statev1.Span, error) {
	if n := len(spans); n > 0 {
		last := spans[n-1]
		if next.GetFromUnixNano() <= last.GetFromUnixNano() {
			return nil, overlapping("valid from %s, but the current period starts at %s; want a later time",
				moment(next.GetFromUnixNano()),
				moment(last.GetFromUnixNano()))
		}
		if next.GetFromUnixNano() < last.GetUntilUnixNano() {
			spans = slices.Clone(spans)
			spans[n-1] = &statev1.Span{FromUnixNano: last.GetFromUnixNano(), UntilUnixNano: next.GetFromUnixNano()}
		}
	}
	return addSpan(spans, next)
}

// replaceSpan replaces one span (was) with another (right). If the replacement is nil, it removes the span. As in
// replaceFrom, a later span cuts an overlapping earlier one short.
func replaceSpan(spans []*statev1.Span, was, right *statev1.Span) ([]*statev1.Span, error) {
	i := slices.IndexFunc(spans, func(s *statev1.Span) bool { return s.GetFromUnixNano() == was.GetFromUnixNano() })
	if i < 0 {
		return nil, reason.New(reason.InvalidStatement, "no span begins at %s", moment(was.GetFromUnixNano()))
	}
	spans = slices.Clone(spans)
	if right == nil {
		return slices.Delete(spans, i, i+1), nil
	}
	from, until := right.GetFromUnixNano(), right.GetUntilUnixNano()
	if i > 0 {
		before := spans[i-1]
		if from <= before.GetFromUnixNano() {
			return nil, overlapping("valid from %s, but the previous period starts at %s; correct that one first", moment(from),
				moment(before.GetFromUnixNano()))
		}
		spans[i-1] = &statev1.Span{FromUnixNano: before.GetFromUnixNano(),
			UntilUnixNano: min(before.GetUntilUnixNano(), from)}
	}
	if i+1 < len(spans) {
		next := spans[i+1].GetFromUnixNano()
		if from >= next {
			return nil, overlapping("valid from %s, but the next period starts at %s; correct that one first",
				moment(from), moment(next))
		}
		until = min(until, next)
	}
	spans[i] = &statev1.Span{FromUnixNano: from, UntilUnixNano: until}
	return spans, nil
}

// overlapping returns the refusal for a time that overlaps a period that was already assigned or used.
func overlapping(format string, args ...any) error {
	return reason.New(reason.Overlapping, format, args...)
}

func addSpan(spans []*statev1.Span, s *statev1.Span) ([]*statev1.Span, error) {
	if len(spans) >= maxSpans {
		return nil, reason.New(reason.InvalidStatement, "more than %d spans", maxSpans)
	}
	return append(slices.Clone(spans), s), nil
}

func checkEffective(unixNano int64) error {
	if unixNano <= 0 {
		return reason.New(reason.InvalidStatement, "effective at %s, want a time after 1970", moment(unixNano))
	}
	return nil
}
