package timeline

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/notation"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Spans are periods of capture time, as a doubt lists them. An end of 0 means that a period is open.
type Spans []*recordv1.CaptureSpan

func end(s *recordv1.CaptureSpan) int64 { return cmp.Or(s.GetUntilUnixNano(), math.MaxInt64) }

// with appends a period, unless it is empty. An end of math.MaxInt64 leaves it open.
func (list Spans) with(from, until int64) Spans {
	if from >= until {
		return list
	}
	if until == math.MaxInt64 {
		until = 0
	}
	return append(list, &recordv1.CaptureSpan{FromUnixNano: from, UntilUnixNano: until})
}

// Since returns the parts of the periods from a time on.
func (list Spans) Since(unixNano int64) (rest Spans) {
	for _, s := range list {
		rest = rest.with(max(s.GetFromUnixNano(), unixNano), end(s))
	}
	return rest
}

// Without returns the parts of the periods that are in none of the others.
func (list Spans) Without(others Spans) Spans {
	for _, other := range others {
		var rest Spans
		for _, s := range list {
			rest = rest.with(s.GetFromUnixNano(), min(end(s), other.GetFromUnixNano()))
			rest = rest.with(max(s.GetFromUnixNano(), end(other)), end(s))
		}
		list = rest
	}
	return list
}

// Join returns the times that are in either list, as ascending periods that do not touch. It changes neither list.
func (list Spans) Join(others Spans) (joined Spans) {
	all := slices.Concat(list, others)
	slices.SortFunc(all, func(a, b *recordv1.CaptureSpan) int {
		return cmp.Compare(a.GetFromUnixNano(), b.GetFromUnixNano())
	})
	for _, s := range all {
		last := len(joined) - 1
		if last < 0 || s.GetFromUnixNano() > end(joined[last]) {
			joined = joined.with(s.GetFromUnixNano(), end(s))
			continue
		}
		joined = joined[:last].with(joined[last].GetFromUnixNano(), max(end(joined[last]), end(s)))
	}
	return joined
}

// String returns the periods as a message names them, to the second.
func (list Spans) String() string {
	var texts []string
	for _, s := range list {
		until := "on"
		if s.GetUntilUnixNano() != 0 {
			until = "until " + notation.Second(s.GetUntilUnixNano())
		}
		texts = append(texts, "from "+notation.Second(s.GetFromUnixNano())+" "+until)
	}
	return strings.Join(texts, " and ")
}
