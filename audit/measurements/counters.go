package measurements

import (
	"fmt"
	"slices"
	"sort"
)

// Span is an inclusive range of counters.
type Span struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// String formats the span for display.
func (s Span) String() string {
	if s.First == s.Last {
		return fmt.Sprintf("counter %d", s.First)
	}
	return fmt.Sprintf("counters %d to %d", s.First, s.Last)
}

// endsBefore reports whether at least one counter is between s and a later span.
func (s Span) endsBefore(later Span) bool { return s.Last < later.First && later.First-s.Last > 1 }

// Counters is a set of counters, as ascending spans that neither overlap nor
// touch.
type Counters []Span

// With returns c with a span added. Adding at the end is cheap.
func (c Counters) With(s Span) Counters {
	if s.Last < s.First {
		return c
	}
	if n := len(c); n == 0 || c[n-1].endsBefore(s) {
		return append(c, s)
	} else if s.First >= c[n-1].First {
		c[n-1].Last = max(c[n-1].Last, s.Last)
		return c
	}
	// The spans from first up to end overlap or touch s, and merge with it.
	first := sort.Search(len(c), func(i int) bool { return !c[i].endsBefore(s) })
	end := first
	for ; end < len(c) && !s.endsBefore(c[end]); end++ {
		s = Span{min(s.First, c[end].First), max(s.Last, c[end].Last)}
	}
	return slices.Concat(c[:first], Counters{s}, c[end:])
}

// Without returns the counters of c that are not in the given set.
func (c Counters) Without(others Counters) Counters {
	var out Counters
	for _, s := range c {
		for _, o := range others {
			if o.Last < s.First || o.First > s.Last {
				continue
			}
			if o.First > s.First {
				out = append(out, Span{s.First, o.First - 1})
			}
			if o.Last >= s.Last {
				s = Span{1, 0}
				break
			}
			s.First = o.Last + 1
		}
		if s.First <= s.Last {
			out = append(out, s)
		}
	}
	return out
}

// Has reports whether c contains a counter.
func (c Counters) Has(counter uint64) bool { return len(Counters{{counter, counter}}.Without(c)) == 0 }

// Count returns the number of counters.
func (c Counters) Count() uint64 {
	var n uint64
	for _, s := range c {
		n += s.Last - s.First + 1
	}
	return n
}
