package indexer

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/lacre-metrology/lacre/audit/daily"
)

func TestSpansDoNotDependOnTheOrder(t *testing.T) {
	counters := []uint64{1, 2, 3, 5, 6, 9, 10, 11, 20}
	want := spans{{First: 1, Last: 3}, {First: 5, Last: 6}, {First: 9, Last: 11}, {First: 20, Last: 20}}
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		var s spans
		for _, i := range r.Perm(2 * len(counters)) { // each twice
			s = s.with(counters[i%len(counters)])
		}
		if !reflect.DeepEqual(s, want) {
			t.Fatalf("seed %d: %v, want %v", seed, s, want)
		}
	}
	count, list := want.missing()
	if count != 1+2+8 || !reflect.DeepEqual(list, []daily.CounterSpan{{First: 4, Last: 4}, {First: 7, Last: 8},
		{First: 12, Last: 19}}) {
		t.Errorf("%d missing: %v", count, list)
	}
}
