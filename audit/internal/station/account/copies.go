package account

import "slices"

// markCopies sets copyOf in each valid session that repeats energy of an earlier one, so that no energy is billed
// twice. It compares a session with the latest original that has the same begin reading, with the latest of all, and,
// if its running total has been passed before, with those of other runs. The items are in the station's order.
func markCopies(items []*item) {
	type beginReading struct{ time, register int64 }
	originals := map[beginReading]*item{}
	var inOrder []*item // the originals
	var highestTotal int64
	for _, it := range items {
		if !it.IsValid() || it.Late || it.ImportEnergy()+it.ExportEnergy() == 0 {
			continue
		}
		begin := beginReading{time: it.BegunAt(), register: it.Import().Begin}
		sameBegin := originals[begin]
		switch {
		case sameBegin != nil && it.repeatsPartOf(sameBegin):
			it.copyOf = sameBegin
		case len(inOrder) > 0 && it.repeatsPartOf(inOrder[len(inOrder)-1]):
			it.copyOf = inOrder[len(inOrder)-1]
		case it.Total().Present() && it.Total().Begin < highestTotal:
			if i := slices.IndexFunc(inOrder, it.overlapsAcrossRestart); i >= 0 {
				it.copyOf = inOrder[i]
			}
		}
		if it.copyOf == nil {
			originals[begin] = it
			inOrder = append(inOrder, it)
			highestTotal = max(highestTotal, it.Total().End)
		}
	}
}

// overlapsAcrossRestart reports whether the item and original, from different runs, have some of the same energy. One
// of them then joins records from both sides of a restart. Within a run, or if synchronised clocks separate the two,
// the register was reset instead.
func (it *item) overlapsAcrossRestart(original *item) bool {
	if it.run == original.run || !it.overlapsInTotal(original) {
		return false
	}
	isBefore := func(a, b Point) bool {
		return haveTimes(a, b) && min(a.Clock, b.Clock) == synchronised && a.Time <= b.Time
	}
	return !isBefore(original.End(), it.Begin()) && !isBefore(it.End(), original.Begin())
}

func (it *item) overlapsInTotal(original *item) bool {
	return original.Total().Begin < it.Total().End && it.Total().Begin < original.Total().End
}

// repeatsPartOf reports whether the item has some or all of the energy of original. The best evidence decides.
func (it *item) repeatsPartOf(original *item) bool {
	switch {
	case it.Repeats(&original.Entry):
		return true
	case haveTotals(original.End(), it.End()):
		return it.overlapsInTotal(original)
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
