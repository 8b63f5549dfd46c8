package main

import (
	"fmt"
	"slices"
	"time"
)

// firstWrite is the time from a leader's death to the first receipt for a sample signed after it. A bound can be
// promised only while enough nodes can reach each other. With many faults, other nodes are often down when a leader
// dies, and nothing can be certified until one returns.
type firstWrite struct {
	Ms int64 `json:"ms"` // time since the leader's death
	// time since enough nodes became free of faults; equal to Ms if they were throughout
	WholeMs int64 `json:"whole_ms"`
}

// whole reports whether enough nodes were available all the time.
func (w firstWrite) whole() bool { return w.Ms == w.WholeMs }

func (w firstWrite) String() string {
	if w.whole() {
		return fmt.Sprint(w.Ms)
	}
	return fmt.Sprintf("%d (%d since enough nodes were available)", w.Ms, w.WholeMs)
}

// firstWrites finds, for each death of a leader, the first acknowledged sample that was signed after it. The callback
// is the method outages.whole.
func (r *result) firstWrites(deaths []death, acks []acknowledged,
	whole func(sets [][]string, from, until time.Time) time.Time) {
	for _, d := range deaths {
		if d.perhaps || r.Liar != "" {
			continue // there is no bound while a replica lies
		}
		first := firstReceipt(acks, d.at)
		if first.IsZero() {
			r.NoWrite++
			continue
		}
		r.FirstWrites = append(r.FirstWrites, firstWrite{
			Ms:      first.Sub(d.at).Milliseconds(),
			WholeMs: first.Sub(whole(d.enough, d.at, first)).Milliseconds(),
		})
	}
}

// firstReceipt returns when the first sample that was signed after a time was acknowledged, or zero if none was.
func firstReceipt(acks []acknowledged, after time.Time) (first time.Time) {
	for _, a := range acks {
		if a.signed.After(after) && (first.IsZero() || a.at.Before(first)) {
			first = a.at
		}
	}
	return first
}

// summariseFirstWrites prints statistics of the first writes, separately for those with enough nodes available
// throughout.
func summariseFirstWrites(all []firstWrite) {
	var whole, degraded, restored []int64
	for _, w := range all {
		if w.whole() {
			whole = append(whole, w.Ms)
		} else {
			degraded, restored = append(degraded, w.Ms), append(restored, w.WholeMs)
		}
	}
	for _, group := range []struct {
		what string
		ms   []int64
	}{
		{"first write after a leader's death with enough nodes available", whole},
		{"first write after a leader's death with other nodes down", degraded},
		{"the same, measured from when enough nodes were available again", restored},
	} {
		slices.Sort(group.ms)
		if n := len(group.ms); n > 0 {
			fmt.Printf("%s, of %d: median %d ms, 99th percentile %d ms, longest %d ms\n",
				group.what, n, percentile(group.ms, 50), percentile(group.ms, 99), group.ms[n-1])
		}
	}
}

// percentile returns the nearest-rank percentile of an ascending list.
func percentile(sorted []int64, p int) int64 {
	return sorted[max(0, (len(sorted)*p+99)/100-1)]
}
