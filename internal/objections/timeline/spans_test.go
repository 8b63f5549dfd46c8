package timeline

import (
	"math/bits"
	"testing"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A set is the model of Spans. Bit i stands for the nanosecond i+1, and the last bit for all later time too.
type set uint

const setBits = 6

func (s set) has(i int) bool { return s>>i&1 == 1 }

// spans returns the only list of ascending periods that do not touch and cover s.
func (s set) spans() (list Spans) {
	for i := range setBits {
		if !s.has(i) {
			continue
		}
		if i == 0 || !s.has(i-1) {
			list = append(list, &recordv1.CaptureSpan{FromUnixNano: int64(i + 1)})
		}
		if i+1 < setBits && !s.has(i+1) {
			list[len(list)-1].UntilUnixNano = int64(i + 2)
		}
	}
	return list
}

func equal(a, b Spans) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i].GetFromUnixNano() != b[i].GetFromUnixNano() || a[i].GetUntilUnixNano() != b[i].GetUntilUnixNano() {
			return false
		}
	}
	return true
}

func TestSpansAgreeWithSetsOfTimes(t *testing.T) {
	for a := range set(1 << setBits) {
		for b := range set(1 << setBits) {
			x := a.spans()
			y := b.spans()
			check := func(operation string, got Spans, want set) {
				if !equal(got, want.spans()) {
					t.Fatalf("%06b %s %06b is %#v, want %06b", a, operation, b, got, want)
				}
			}
			check("joined with", x.Join(y), a|b)
			check("without", x.Without(y), a&^b)
			if b != 0 {
				first := bits.TrailingZeros(uint(b))
				check("since the start of", x.Since(int64(first+1)), a>>first<<first)
			}
			check("after the operations with", x, a)
			check("as the operand, after the operations with", y, b)
		}
	}
}

func TestSpansAreNamedToTheSecond(t *testing.T) {
	list := Spans{{FromUnixNano: 1e9, UntilUnixNano: 2e9}, {FromUnixNano: 60e9}}
	const want = "from 1970-01-01T00:00:01Z until 1970-01-01T00:00:02Z and from 1970-01-01T00:01:00Z on"
	if got := list.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
