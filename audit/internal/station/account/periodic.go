package account

import (
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// Some stations repeat a session's begin on its last page. If that page is imported first, it is a session by itself,
// and the earlier pages follow as one fragment. But the importer may have recorded those pages one by one while they
// waited. The module then takes each periodic reading for a reading between sessions.

// joinPeriodicReadings extends each fragment over the readings between it and a valid session that repeats its begin.
// The result is the fragment that the module gives for those pages together, so the order of arrival does not matter.
// It returns the items without those readings.
func joinPeriodicReadings(items []*item) []*item {
	sessions := map[beginReading][]*item{}
	readings := map[int64][]*item{} // by page
	for _, it := range items {
		if it.IsValid() {
			sessions[it.beginReading()] = append(sessions[it.beginReading()], it)
		} else if it.Code == ocmf2.NoSession && it.FirstPage() == it.LastPage() {
			readings[it.FirstPage()] = append(readings[it.FirstPage()], it)
		}
	}

	joined := map[*item]bool{}
	for _, fragment := range items {
		if !fragment.isFragment() || fragment.Version1 {
			continue
		}
		for _, session := range sessions[fragment.beginReading()] {
			if !beginTogether(fragment, session) {
				continue
			}
			for _, reading := range readingsBetween(fragment, session, readings) {
				fragment.endWith(&reading.Entry)
				joined[reading] = true
			}
		}
	}
	return slices.DeleteFunc(items, func(it *item) bool { return joined[it] })
}

// readingsBetween returns a reading for each page between fragment and session. It returns nil unless all of those
// pages are there, and lead from the end of fragment to the end of session.
func readingsBetween(fragment, session *item, readings map[int64][]*item) []*item {
	var between []*item
	previous := fragment
	for page := fragment.LastPage() + 1; page < session.FirstPage(); page++ {
		fits := func(reading *item) bool { return reading.endsBetween(&previous.Entry, &session.Entry) }
		i := slices.IndexFunc(readings[page], fits)
		if i < 0 {
			return nil
		}
		previous = readings[page][i]
		between = append(between, previous)
	}
	return between
}

// endsBetween reports whether e has the registers of a and b, and its time and readings are between their ends.
func (e *Entry) endsBetween(a, b *Entry) bool {
	for _, register := range []func(*Entry) Register{(*Entry).Import, (*Entry).Export, (*Entry).Total} {
		low, own, high := register(a), register(e), register(b)
		sameRegister := low.Code == own.Code && own.Code == high.Code
		if !sameRegister || !slices.IsSorted([]int64{low.End, own.Begin, own.End, high.End}) {
			return false
		}
	}
	return slices.IsSorted([]int64{a.EndedAt(), e.BegunAt(), e.EndedAt(), b.EndedAt()})
}

// endWith makes reading the last page of e.
func (e *Entry) endWith(reading *Entry) {
	for _, value := range []int{
		ocmf2.ValueLastPage, ocmf2.ValueEndedAt, ocmf2.ValueEndedClock,
		ocmf2.ValueRegisterEnd, ocmf2.ValueExportEnd, ocmf2.ValueTotalEnd,
	} {
		e.Values[value] = reading.Values[value]
	}
	e.Values[ocmf2.ValueTimeError] = max(e.Values[ocmf2.ValueTimeError], reading.Values[ocmf2.ValueTimeError])
}
