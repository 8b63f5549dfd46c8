package account

import (
	"cmp"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// reportAmbiguousPlaces reports each gap into which an undated item fits, although the order has put it elsewhere. It
// has the number of the page that follows the start of the gap, or of the one that precedes its end. A restart of the
// page counter repeats such numbers, and no running total shows which of those pages the station signed there.
func (c *checker) reportAmbiguousPlaces() {
	var undated Index
	for _, it := range c.items {
		hasUnusableTime := !it.isBelieved() && it.copyOf == nil
		hasUnsetClock := min(it.BegunAt(), it.EndedAt()) < schema.Earliest // a wrong pair may have it at only one end
		if hasUnusableTime || hasUnsetClock {
			undated.Add(&it.Entry)
		}
	}
	for i := 1; i < len(c.items); i++ {
		a, b := c.items[i-1], c.items[i]
		if a.HasRunningTotals() && b.HasRunningTotals() {
			continue
		}
		followsA := undated.Find(false, a.LastPage()+1, func(e *Entry) bool { return e != &b.Entry })
		precedesB := undated.Find(false, b.FirstPage()-1, func(e *Entry) bool { return e != &a.Entry })
		if rival := cmp.Or(precedesB, followsA); rival != nil {
			c.report(findingBetween(Fault, a, b, "%s has no usable time, and may belong before this T%d",
				rival.Pages(), b.FirstPage()))
		}
	}
}
