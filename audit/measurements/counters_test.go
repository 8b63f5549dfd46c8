package measurements

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// Counters say the same as a set of single ones.
func TestCountersAreASet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	list := func(c Counters) (all []uint64) {
		for i, s := range c {
			if s.Last < s.First || i > 0 && s.First <= c[i-1].Last+1 {
				t.Fatalf("%v are not apart and ascending", c)
			}
			for n := s.First; n <= s.Last; n++ {
				all = append(all, n)
			}
		}
		return all
	}
	for range 2000 {
		var a, b Counters
		inA, inB := map[uint64]bool{}, map[uint64]bool{}
		for range 6 {
			first := 1 + random.Uint64N(30)
			s := Span{first, first + random.Uint64N(6)}
			target, in := &a, inA
			if random.IntN(2) == 0 {
				target, in = &b, inB
			}
			*target = target.With(s)
			for n := s.First; n <= s.Last; n++ {
				in[n] = true
			}
		}
		var with, without []uint64
		for n := uint64(1); n < 40; n++ {
			if inA[n] {
				with = append(with, n)
				if !inB[n] {
					without = append(without, n)
				}
			}
		}
		if !slices.Equal(list(a), with) || a.Count() != uint64(len(with)) {
			t.Fatalf("%v, want %v", a, with)
		}
		if got := list(a.Without(b)); !slices.Equal(got, without) {
			t.Fatalf("%v without %v is %v, want %v", a, b, got, without)
		}
	}
}

func TestCountersMergeUpToTheLargest(t *testing.T) {
	const largest = math.MaxUint64
	for _, spans := range [][]Span{{{3, largest}, {5, 6}}, {{5, 6}, {3, largest}}, {{5, largest}, {3, 6}}} {
		got := Counters{}.With(spans[0]).With(spans[1])
		if len(got) != 1 || got[0] != (Span{3, largest}) {
			t.Errorf("%v merged into %v", spans, got)
		}
	}
}
