package account

// markCopies sets copyOf in each valid session that repeats energy of an earlier one, so that no energy is billed
// twice. It compares a session with two originals: the latest that has the same begin reading, and the latest of all.
// The items are in the station's order.
func markCopies(items []*item) {
	type beginReading struct{ time, register int64 }
	originals := map[beginReading]*item{}
	var latestOriginal *item
	for _, it := range items {
		if !it.IsValid() || it.Late || it.ImportEnergy()+it.ExportEnergy() == 0 {
			continue
		}
		begin := beginReading{time: it.BegunAt(), register: it.Import().Begin}
		sameBegin := originals[begin]
		switch {
		case sameBegin != nil && it.repeatsPartOf(sameBegin):
			it.copyOf = sameBegin
		case latestOriginal != nil && it.repeatsPartOf(latestOriginal):
			it.copyOf = latestOriginal
		default:
			originals[begin] = it
			latestOriginal = it
		}
	}
}

// repeatsPartOf reports whether the item has some or all of the energy of original. The best evidence decides.
func (it *item) repeatsPartOf(original *item) bool {
	switch {
	case it.Repeats(&original.Entry):
		return true
	case haveTotals(original.End(), it.End()):
		return original.Total().Begin < it.Total().End && it.Total().Begin < original.Total().End
	case it.SameBegin(&original.Entry) && it.Begin().Time != 0:
		return true
	default:
		return it.overlapsInTime(original)
	}
}

// overlapsInTime reports whether synchronised clocks show that the item and original ran at the same time.
func (it *item) overlapsInTime(original *item) bool {
	begin := it.Begin()
	if original.End().Clock != synchronised || begin.Clock != synchronised || !haveTimes(original.Begin(), begin) {
		return false
	}
	return original.Begin().Time < it.End().Time && begin.Time+maxClockSlipSeconds < original.End().Time
}
