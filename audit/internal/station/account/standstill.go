package account

// A standstill is the time during which the running total had one value.
type standstill struct{ earliest, latest int64 }

// standstillsOf returns the standstill at each running total that the items report. It returns nil if the page
// counter never restarts, because the pages then give each item's place.
func standstillsOf(items []*item) map[int64]standstill {
	if !hasRestart(items) {
		return nil
	}
	standstills := map[int64]standstill{}
	include := func(total, earliest, latest int64) {
		if known, ok := standstills[total]; ok {
			earliest = min(earliest, known.earliest)
			latest = max(latest, known.latest)
		}
		standstills[total] = standstill{earliest: earliest, latest: latest}
	}
	for _, it := range items {
		if it.copyOf != nil {
			continue // it has the readings of an earlier time
		}
		begin, end := it.totalsForSorting()
		include(begin, min(it.earliestEnd, it.latestBegin()), it.latestBegin())
		include(end, it.earliestEnd, it.latestEnd)
	}
	return standstills
}

// hasRestart reports whether the page numbers of items ever fail to rise.
func hasRestart(items []*item) bool {
	for i := 1; i < len(items); i++ {
		if items[i].FirstPage() <= items[i-1].LastPage() {
			return true
		}
	}
	return false
}

// extendOverStandstill widens the finding about a refused session that has neither energy nor a synchronised clock.
// Nothing shows on which side of a restart it belongs, so it may have been at any time of its standstill.
func (c *checker) extendOverStandstill(f *Finding, it *item) {
	total := it.Total()
	isUnplaced := !it.IsValid() && total.Begin > 0 && total.rise() == 0 && it.End().Clock != synchronised
	if s, ok := c.standstills[total.Begin]; ok && isUnplaced {
		f.Earliest = min(f.Earliest, s.earliest)
		f.Latest = max(f.Latest, s.latest)
	}
}
