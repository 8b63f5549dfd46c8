package charging_test

import (
	"math/rand/v2"
	"testing"

	"github.com/lacre-metrology/lacre/audit/charging"
)

// The page counter restarts twice, and a shuffled import swaps the ends of two sessions. One of the pairs is refused.
func TestARefusedSessionWithinABilledOneMakesTheBillIncomplete(t *testing.T) {
	checkStation(t, rand.New(rand.NewPCG(32570, 283)), true)
}

// The first import has the begin of one session, and the end of a later one from after a restart. The second import has
// a page that cannot be part of that pair.
func TestAPageThatDisprovesASessionMakesTheBillIncomplete(t *testing.T) {
	for _, late := range []string{"the first end", "the second begin", "an error"} {
		t.Run(late, func(t *testing.T) {
			w := &world{t: t, running: true, page: 7, total: 1000, now: month(0)}
			session := func(innerStatus string) []*charging.Record {
				begin := w.sign(w.reading("B", "G"))
				w.charge(500)
				inner := w.sign(w.reading("C", innerStatus))
				w.charge(500)
				end := w.sign(w.reading("E", "G"))
				w.now += 86_400
				return []*charging.Record{begin, inner, end}
			}
			before := session("G")
			w.now = month(1) + 86_400
			w.page = 1
			first := session("G")
			w.page = 1
			second := session("M")
			w.now = month(2) + 86_400
			after := session("G")

			m := &importer{t: t, key: key(t), version: 2}
			m.take(before...)
			m.take(first[0], first[1], second[2])
			m.take(after...)
			if bill := m.bill(month(1), month(2)); !bill.Complete {
				t.Fatalf("the ledger looks like a sound station's, but the bill is incomplete: %+v", bill)
			}

			pages := map[string]*charging.Record{"the first end": first[2], "the second begin": second[0],
				"an error": second[1]}
			m.take(pages[late])
			if bill := m.bill(month(1), month(2)); bill.Complete {
				t.Errorf("the bill is complete: %+v", bill)
			}
		})
	}
}
