package account

// reportAmbiguousPlaces reports each gap into which an undated item fits, although the order has put it elsewhere. Its
// last page has the number that precedes the page after the gap. A restart of the page counter repeats such numbers,
// and no running total shows which of those pages the station signed there.
func (c *checker) reportAmbiguousPlaces() {
	undated := map[int64][]*item{} // by last page
	for _, it := range c.items {
		if !it.isBelieved() && it.copyOf == nil {
			undated[it.LastPage()] = append(undated[it.LastPage()], it)
		}
	}
	for i := 1; i < len(c.items); i++ {
		a, b := c.items[i-1], c.items[i]
		if a.hasRunningTotals() && b.hasRunningTotals() {
			continue
		}
		for _, rival := range undated[b.FirstPage()-1] {
			if rival != a {
				c.report(findingBetween(Fault, a, b, "%s has no usable time, and may belong before this T%d",
					rival.Pages(), b.FirstPage()))
				break
			}
		}
	}
}
