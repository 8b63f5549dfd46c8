package charging_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/charging"
)

// The page counter restarts twice, and a shuffled import swaps the ends of two sessions. One of the pairs is refused.
func TestARefusedSessionWithinABilledOneMakesTheBillIncomplete(t *testing.T) {
	checkStation(t, rand.New(rand.NewPCG(32570, 283)), true)
}

// After a restart, the pages of a session have the numbers of an earlier session whose end is implausible.
func TestARefusedSessionTakesNoPageFromAfterARestart(t *testing.T) {
	checkStation(t, rand.New(rand.NewPCG(10, 50)), true)
	checkStation(t, rand.New(rand.NewPCG(10, 213)), true)
	checkStation(t, rand.New(rand.NewPCG(14, 777)), true)
}

// The first import has the begin of one session, and the end of a later one from after a restart. The second import has
// a page that cannot be part of that pair.
func TestAPageThatDisprovesASessionMakesTheBillIncomplete(t *testing.T) {
	for _, late := range []string{"the first end", "the second begin", "an error"} {
		t.Run(late, func(t *testing.T) {
			m, first, second := sessionsAcrossARestart(t, month(1)+3*86_400)
			m.take(first[0], first[1], second[2])
			pages := map[string]*charging.Record{"the first end": first[2], "the second begin": second[0],
				"an error": second[1]}
			m.expectToMakeJanuaryIncomplete(pages[late])
		})
	}
}

// A meter error voids a pair that joins two sessions. The earlier session ended in a period that lies within the pair.
func TestAPageThatDisprovesAVoidSessionMakesEarlierBillsIncomplete(t *testing.T) {
	for _, late := range []string{"the first end", "the second begin"} {
		t.Run(late, func(t *testing.T) {
			m, first, second := sessionsAcrossARestart(t, month(2)+86_400)
			m.take(first[0], second[1], second[2])
			pages := map[string]*charging.Record{"the first end": first[2], "the second begin": second[0]}
			m.expectToMakeJanuaryIncomplete(pages[late])
		})
	}
}

// sessionsAcrossARestart signs T1 to T3 twice: in January, and with a meter error at secondBegin. The importer has
// only the sessions before and after those two.
func sessionsAcrossARestart(t *testing.T, secondBegin int64) (m *importer, first, second []*charging.Record) {
	t.Helper()
	w := &world{t: t, running: true, page: 7, total: 1000, now: month(0)}
	m = &importer{t: t, key: key(t)}
	m.take(w.threePages("G")...)
	w.page, w.now = 1, month(1)+86_400
	first = w.threePages("G")
	w.page, w.now = 1, secondBegin
	second = w.threePages("M")
	w.now = month(3) + 86_400
	m.take(w.threePages("G")...)
	return m, first, second
}

// expectToMakeJanuaryIncomplete checks that the bill is complete until the records are imported, and no longer.
func (m *importer) expectToMakeJanuaryIncomplete(records ...*charging.Record) {
	m.t.Helper()
	if bill := m.bill(month(1), month(2)); !bill.Complete {
		m.t.Fatalf("the ledger looks like a sound station's, but the bill is incomplete: %+v", bill)
	}
	m.take(records...)
	if bill := m.bill(month(1), month(2)); bill.Complete {
		m.t.Errorf("the bill is complete: %+v", bill)
	}
}

// threePages signs a session as a begin, a reading with the given status and an end, and lets a day pass.
func (w *world) threePages(innerStatus string) []*charging.Record {
	begin := w.sign(w.reading("B", "G"))
	w.charge(500)
	inner := w.sign(w.reading("C", innerStatus))
	w.charge(500)
	end := w.sign(w.reading("E", "G"))
	w.now += 86_400
	return []*charging.Record{begin, inner, end}
}

// The end of a session has an absurd total. The begin of the next session, after a restart, is closer to that total.
func TestAnImplausibleTotalDoesNotPairTwoSessions(t *testing.T) {
	w := &world{t: t, running: true, page: 1, total: 1000, now: month(0)}
	firstBegin := w.sign(w.reading("B", "G"))
	w.charge(500)
	spike := *w
	spike.total = 4_294_967_295
	firstEnd := w.sign(spike.reading("E", "G"))
	w.page, w.now = 1, month(1)
	secondBegin := w.sign(w.reading("B", "G"))
	w.charge(700)
	secondEnd := w.sign(w.reading("E", "G"))

	m := &importer{t: t, key: key(t)}
	m.take(firstBegin, firstEnd, secondBegin)
	m.take(secondEnd)
	if got := m.bill(0, 0).Registers[0].Amount; got != 700_000 {
		t.Errorf("the bill has %d mWh, want only the 700 Wh of the second session", got)
	}
}

// Two sessions are signed as T1, and the second has an unset clock. Without a running total, T2 may follow either.
func TestAnUndatedSessionThatFitsAGapMakesItsBillIncomplete(t *testing.T) {
	w := &world{t: t, perSession: true}
	session := func(page, at int64) {
		w.page, w.now, w.session = page, at, 0
		begin := w.reading("B", "G")
		w.charge(500)
		w.sign(begin, w.reading("E", "G"))
	}
	session(5, month(0))
	session(1, month(1)-86_400)
	w.unset = true
	session(1, month(1)+86_400)
	w.unset = false
	session(2, month(1)+2*86_400)
	session(3, month(2)+86_400)
	session(4, month(3)+86_400)

	m := &importer{t: t, key: key(t)}
	m.take(w.records...)
	if bill := m.bill(month(1), month(2)); bill.Complete {
		t.Errorf("the bill is complete: %+v", bill)
	}
	if bill := m.bill(month(2), month(3)); !bill.Complete {
		t.Errorf("the bill of the next month is incomplete: %+v", bill)
	}
}

// A begin with an unset clock is recorded together with a page from April. The whole session arrives later.
func TestAFragmentThatPassesTheEndOfItsSessionDoesNotDateThatSession(t *testing.T) {
	w := &world{t: t, running: true, page: 7, total: 1000, now: month(2)}
	m := &importer{t: t, key: key(t)}
	m.take(w.threePages("G")...)
	w.page = 1
	w.unset = true
	march := w.threePages("G")
	w.page = 1
	w.unset = false
	w.now = month(4) + day
	april := w.threePages("G")

	wrongPair := ocmf2.Read(march[0].Payload, april[1].Payload)
	m.take(march...)
	m.take(april...)
	m.add(abi.Output{Code: wrongPair.Code, Values: wrongPair.Values[:]})
	slices.Reverse(m.rows) // the fragment came first
	if bill := m.bill(month(3), month(4)); bill.Complete {
		t.Errorf("the bill is complete:\n%s", bill)
	}
}
