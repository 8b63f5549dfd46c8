package account

import (
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
)

// findCopies marks the valid sessions that repeat energy of an earlier one. Such a session has the same begin reading,
// or overlaps the session before it in its running total or, without one, by a synchronised clock.
func findCopies(items []*item) {
	var last *item
	begun := map[[2]int64]*item{}
	for _, it := range items {
		v := &it.Values
		if it.Code != ocmf2.Valid || it.Late || v[ocmf2.ValueEnergy]+v[ocmf2.ValueExportEnergy] == 0 {
			continue
		}
		begin := [2]int64{v[ocmf2.ValueBegunAt], v[ocmf2.ValueRegisterBegin]}
		for _, first := range []*item{begun[begin], last} {
			if first != nil && it.copyOf == nil && it.repeatsPartOf(first) {
				it.copyOf = first
			}
		}
		if it.copyOf == nil {
			begun[begin], last = it, it
		}
	}
}

func (it *item) repeatsPartOf(first *item) bool {
	a, b := [2]Point{first.Begin(), first.End()}, [2]Point{it.Begin(), it.End()}
	switch {
	case it.Repeats(&first.Entry):
		return true
	case a[1].totals(b[1]):
		return a[0].Total < b[1].Total && b[0].Total < a[1].Total
	case it.SameBegin(&first.Entry) && b[0].Time != 0:
		return true
	}
	return a[1].Clock == synchronised && b[0].Clock == synchronised && a[0].Time != 0 && a[0].Time < b[1].Time &&
		b[0].Time != 0 && b[0].Time+clockSlip < a[1].Time
}

// clockSlip is how far synchronising may set a clock back between two sessions, in seconds.
const clockSlip = 60
