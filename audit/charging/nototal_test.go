package charging_test

import (
	"math/rand/v2"
	"testing"

	"github.com/lacre-metrology/lacre/audit/charging"
)

// These stations have no running total, so only page numbers and times can show that a session is missing.

// twoPages signs a session of 500 Wh from the given page and time on.
func (w *world) twoPages(page, at int64) []*charging.Record {
	w.page, w.now, w.session = page, at, 0
	begin := w.sign(w.reading("B", "G"))
	w.charge(500)
	return []*charging.Record{begin, w.sign(w.reading("E", "G"))}
}

// A session begins with T3 and never ends. After a restart, another session has T3.
func TestAWaitingPageWithTheNumberOfALaterOneMakesTheBillIncomplete(t *testing.T) {
	w := &world{t: t, perSession: true}
	m := &importer{t: t, key: key(t)}
	m.take(w.twoPages(1, month(0))...)
	m.take(w.twoPages(3, month(1)+20*86_400)...)
	m.take(w.twoPages(5, month(2)+86_400)...)
	m.expectToMakeJanuaryIncomplete(w.twoPages(3, month(1)+86_400)[0])
}

func TestASessionIsBilledAlthoughItsBeginWasImportedAsAFragment(t *testing.T) {
	w := &world{t: t, perSession: true}
	m := &importer{t: t, key: key(t)}
	m.take(w.twoPages(1, month(0))...)
	w.unset = true
	afterRestart := w.twoPages(1, month(1))
	m.take(afterRestart[0])
	m.take() // the fragment is imported only once, and keeps waiting
	if len(m.rows) != 2 || len(m.waiting) != 1 {
		t.Fatalf("%d rows and %d waiting records, want 2 and 1", len(m.rows), len(m.waiting))
	}

	m.take(afterRestart[1])
	if got := m.bill(0, 0).Registers[0].Amount; got != 1_000_000 || len(m.waiting) != 0 {
		t.Errorf("the bill has %d mWh and %d records wait, want both sessions and none", got, len(m.waiting))
	}
}

// A begin in January is paired with an end in March, and the other two pages are lost.
func TestAPairThatSpansAnotherSessionWithItsPagesMakesEarlierBillsIncomplete(t *testing.T) {
	w := &world{t: t, perSession: true}
	m := &importer{t: t, key: key(t)}
	m.take(w.twoPages(1, month(0))...)
	january := w.twoPages(1, month(1)+86_400)
	m.take(w.twoPages(3, month(1)+20*86_400)...)
	m.take(w.twoPages(5, month(2)+86_400)...)
	february := w.twoPages(1, month(2)+20*86_400)
	march := w.twoPages(1, month(3)+86_400)
	m.take(append(february, w.twoPages(3, month(4))...)...)

	// Another importer knows nothing of the session in February, and so accepts the pair.
	other := &importer{t: t, key: key(t)}
	other.take(january[0], march[1])
	m.add(other.rows[0])
	if bill := m.bill(month(1), month(2)); bill.Complete {
		t.Errorf("the bill is complete: %+v", bill)
	}
}

// In these stations, a shuffled import pairs pages that have an unset clock with pages from after another restart.
func TestWrongPairsWithAnUnsetClockMakeTheBillIncomplete(t *testing.T) {
	seeds := [][2]uint64{{77, 8294}, {77, 8463}, {78, 1260}, {78, 4686}, {79, 987}, {79, 10985}, {80, 12249},
		{81, 15398}, {82, 7102}}
	for _, seed := range seeds {
		rng := rand.New(rand.NewPCG(seed[0], seed[1]))
		newRestartingWorld(t, rng, true).check(rng, true)
	}
}

// A session never ends, and its fragment includes the next reading, whose register is back at zero.
func TestAPeriodicReadingOfASessionWithoutAnEndIsRecordedOnce(t *testing.T) {
	w := &world{t: t, perSession: true}
	m := &importer{t: t, key: key(t)}
	w.twoPages(1, month(0))
	w.now += day
	w.session = 0
	w.sign(w.reading("B", "G"))
	w.charge(100)
	periodic := w.sign(w.reading("C", "G"))
	w.charge(100)
	w.session = 0
	w.sign(w.reading("", "G"))
	for _, at := range []int64{month(0) + 2*day, month(1) + day, month(2) + day} {
		w.twoPages(w.page, at)
	}
	m.take(w.records...)

	if again := m.take(periodic); len(again.Import)+len(again.Waiting) > 0 {
		t.Errorf("%d measurements are imported again, and %d records wait", len(again.Import), len(again.Waiting))
	}
	if b := m.bill(month(1), month(2)); !b.Complete {
		t.Errorf("the bill of a later month is incomplete:\n%s", b)
	}
}
