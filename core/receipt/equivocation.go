package receipt

import (
	"fmt"
	"math"
	"slices"

	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
)

// An Equivocation is a security event that proves that a meter's key signed a counter twice (rule S3). The ledger
// accepts such an event only with both signed samples.
type Equivocation struct {
	Index             uint64 `json:"record"` // index of the event in the log
	BlockTimeUnixNano int64  `json:"blockTimeUnixNano"`
	Counter           uint64 `json:"counter"`
}

// Equivocations holds the equivocations of one meter. No bundle contains them, so they come from a ledger.
type Equivocations struct {
	List []Equivocation `json:"list,omitempty"` // in the order of the log
	// Unproven reports that only a replica's word shows List to be right and complete.
	Unproven bool `json:"unproven,omitempty"`
}

// equivocationReach is how long before a key's first equivocation a measurement can have been captured, and still be
// contested by a further one. Without a limit, a thief could void a history by signing every old counter again.
const equivocationReach = 24 * 3600 * second

// equivocations adds the objections from a meter's equivocations (ADR 72). meter is its state after all statements.
//
// An equivocation contests the measurement with its counter, and those that are recorded after it. That lasts until a
// re-verification gives the meter a new key. A rollover does not end it, because a clone can sign a rollover too. If a
// rollover came first, the equivocation reaches neither the records before that rollover nor those of the new key.
func (b *rangeBuilder) equivocations(meter *statev1.Meter, list []Equivocation) {
	keys := meter.GetKeys()
	firstOfKey := map[int]Equivocation{}
	for _, e := range list {
		at := signerOf(keys, e)
		if at < 0 {
			continue
		}
		end := nextRekeying(meter, keys[at].GetIndex())
		if end < int64(e.Index) {
			continue
		}
		records := Span{0, end}
		var counters Span
		if next := at + 1; next < len(keys) && keys[next].GetIndex() < e.Index {
			records.From = int64(keys[next].GetIndex())
			counters = Span{int64(keys[at].GetFirstCounter()), int64(keys[next].GetFirstCounter())}
		}

		event := Stated{Index: e.Index, BlockTimeUnixNano: e.BlockTimeUnixNano}
		o := event.objection(Objection{ID: MeterEquivocated, Of: b.meter})
		o.Text = fmt.Sprintf("the key of meter %s signed counter %d twice, as proven %s, so two devices may have it",
			b.meter, e.Counter, event.when())
		captures := always
		first, repeated := firstOfKey[at]
		if repeated {
			captures.From = first.BlockTimeUnixNano - equivocationReach
		} else {
			first = e
			firstOfKey[at] = e
			b.add(Range{Objection: o, Counters: counters}, records.And(onwards(int64(e.Index))), always)
		}
		counter := int64(min(e.Counter, math.MaxInt64-1)) // an overflow would give an empty span, which means all
		b.add(Range{Objection: o, Counters: Span{counter, counter + 1}}, records.And(Span{0, int64(first.Index)}), captures)
	}
}

// signerOf returns the position of the key under which the ledger verified an equivocation's counter, or -1.
func signerOf(keys []*statev1.MeterKey, e Equivocation) int {
	for i, key := range slices.Backward(keys) {
		if key.GetIndex() < e.Index && key.GetFirstCounter() <= e.Counter {
			return i
		}
	}
	return -1
}

// nextRekeying returns the index of the first re-verification after a record that gave the meter a new key. Without
// one, it returns the highest index.
func nextRekeying(meter *statev1.Meter, after uint64) int64 {
	for _, r := range meter.GetReverifications() {
		index := r.GetStatement().GetIndex()
		hasKey := slices.ContainsFunc(meter.GetKeys(), func(key *statev1.MeterKey) bool { return key.GetIndex() == index })
		if hasKey && index > after {
			return int64(index)
		}
	}
	return always.Until
}
