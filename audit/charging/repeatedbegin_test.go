package charging_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/audit/charging"
)

// sessionWithAClockBehind imports sessions in December, January and February. It returns the pages of another session
// in January, whose unchecked clock has jumped back: a begin, periodic readings, and a page with both begin and end.
// The importer records those pages one by one, because their times suggest a restart of the page counter.
func sessionWithAClockBehind(t *testing.T, readings int, alter func(*world)) (*importer, []*charging.Record) {
	t.Helper()
	w := &world{t: t, perSession: true, exports: true}
	m := &importer{t: t, key: key(t)}
	m.take(w.twoPages(1, month(0))...)
	m.take(w.twoPages(3, month(1)+9*day)...)

	read := func(w *world, reason string) string {
		return strings.ReplaceAll(w.reading(reason, "G"), "+0000 S", "+0000 I")
	}
	w.now = month(1) + 5*day
	w.session = 0
	begin := read(w, "B")
	pages := []*charging.Record{w.sign(begin)}
	for range readings {
		w.charge(100)
		w.fedBack += 10
		shown := *w
		alter(&shown)
		pages = append(pages, w.sign(read(&shown, "C")))
	}
	w.charge(700 - 100*int64(readings))
	pages = append(pages, w.sign(begin, read(w, "E")))

	m.take(w.twoPages(w.page, month(1)+12*day)...)
	m.take(w.twoPages(w.page, month(2)+day)...)
	return m, pages
}

// permutations returns the records in every order.
func permutations(records []*charging.Record) [][]*charging.Record {
	if len(records) == 1 {
		return [][]*charging.Record{records}
	}
	var all [][]*charging.Record
	for i, last := range records {
		for _, others := range permutations(slices.Concat(records[:i], records[i+1:])) {
			all = append(all, append(others, last))
		}
	}
	return all
}

func TestASessionThatRepeatsItsBeginIsCompleteInAnyOrderOfArrival(t *testing.T) {
	for readings := range 3 {
		_, pages := sessionWithAClockBehind(t, readings, func(*world) {})
		for i, arriving := range permutations(pages) {
			t.Run(fmt.Sprintf("%d readings, order %d", readings, i), func(t *testing.T) {
				m, _ := sessionWithAClockBehind(t, readings, func(*world) {})
				for _, r := range arriving {
					m.take(r)
				}
				if b := m.bill(month(1), month(2)); !b.Complete || b.Registers[0].Amount != 1_700_000 {
					t.Errorf("want a complete bill of 1700 Wh:\n%s", b)
				}
			})
		}
	}
}

func TestAPageThatDoesNotFitItsSessionLeavesTheBillIncomplete(t *testing.T) {
	for name, alter := range map[string]func(*world){
		"before the begin":    func(w *world) { w.now -= 601 },
		"after the end":       func(w *world) { w.now += 601 },
		"more import":         func(w *world) { w.session = 701 },
		"more export":         func(w *world) { w.fedBack++ },
		"of another register": func(w *world) { w.resetsTotal = true },
	} {
		t.Run(name, func(t *testing.T) {
			m, pages := sessionWithAClockBehind(t, 1, alter)
			for _, i := range []int{0, 2, 1} {
				m.take(pages[i])
			}
			if b := m.bill(month(1), month(2)); b.Complete {
				t.Errorf("the bill is complete:\n%s", b)
			}
		})
	}
}

func TestAMissingPeriodicReadingLeavesTheBillIncomplete(t *testing.T) {
	for _, arriving := range [][]int{{0, 3, 1}, {0, 3, 2}} {
		m, pages := sessionWithAClockBehind(t, 2, func(*world) {})
		for _, i := range arriving {
			m.take(pages[i])
		}
		if b := m.bill(month(1), month(2)); b.Complete {
			t.Errorf("the pages %v give a complete bill:\n%s", arriving, b)
		}
	}
}
