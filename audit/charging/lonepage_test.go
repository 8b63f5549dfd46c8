package charging_test

import (
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/audit/charging"
)

// forEachSessionRegister runs test on stations whose only register restarts with each session.
func forEachSessionRegister(t *testing.T, test func(t *testing.T, w *world, m *importer)) {
	t.Helper()
	for name, resetsTotal := range map[string]bool{"own code": false, "code of a total": true} {
		t.Run(name, func(t *testing.T) {
			test(t, &world{t: t, perSession: true, resetsTotal: resetsTotal}, &importer{t: t, key: key(t)})
		})
	}
}

// pagesAround returns a session in December, a page in January with that session's energy, and a session in February.
func (w *world) pagesAround(reason string) []*charging.Record {
	w.twoPages(1, month(0))
	w.now = month(1) + day
	w.sign(w.reading(reason, "G"))
	w.twoPages(4, month(2)+day)
	return w.records
}

func TestALoneEndWithTheLastSessionsEnergyIsNoReading(t *testing.T) {
	forEachSessionRegister(t, func(t *testing.T, w *world, m *importer) {
		for _, r := range w.pagesAround("E") {
			m.take(r)
		}
		if b := m.bill(month(1), month(2)); b.Complete {
			t.Errorf("a session of 500 Wh is missing, but the bill is complete:\n%s", b)
		}
		if again := m.take(w.records...); len(again.Import) > 0 {
			t.Errorf("imported again: %s", again.Import[0].Text)
		}
	})
}

func TestAReadingBetweenSessionsLeavesTheBillComplete(t *testing.T) {
	for _, reason := range []string{"", "C"} {
		forEachSessionRegister(t, func(t *testing.T, w *world, m *importer) {
			m.take(w.pagesAround(reason)...)
			if b := m.bill(month(1), month(2)); !b.Complete {
				t.Errorf("reason %q: the bill is incomplete:\n%s", reason, b)
			}
		})
	}
}

func TestARepeatedEndLeavesTheBillComplete(t *testing.T) {
	forEachSessionRegister(t, func(t *testing.T, w *world, m *importer) {
		w.twoPages(1, month(0))
		w.sign(w.reading("E", "G"))
		w.twoPages(4, month(2)+day)
		m.take(w.records...)
		if b := m.bill(0, 0); !b.Complete {
			t.Errorf("the bill is incomplete:\n%s", b)
		}
	})
}

// Release 0.6.0 recorded a lone end for version 1.0.0 exactly like a reading.
func TestAnotherImportRevealsALoneEnd(t *testing.T) {
	forEachSessionRegister(t, func(t *testing.T, w *world, m *importer) {
		records := w.pagesAround("E")
		m.add(m.measureAsVersion1(ocmf.Extract(records[0].Payload) + ocmf.Extract(records[1].Payload)))
		m.add(m.measureAsVersion1(ocmf.Extract(
			`{"PG":"T3","RD":[{"TM":"2026-01-02T00:00:00,000+0000","TX":"B","RV":500,"RU":"Wh","ST":"G"}]}`)))
		m.add(m.measureAsVersion1(ocmf.Extract(records[3].Payload) + ocmf.Extract(records[4].Payload)))
		if b := m.bill(month(1), month(2)); !b.Complete {
			t.Fatalf("the ledger should look like that of a sound station:\n%s", b)
		}
		m.expectOnVersion1(records, false)

		m.take(records...)
		if b := m.bill(month(1), month(2)); b.Complete {
			t.Errorf("the bill is still complete:\n%s", b)
		}
		if again := m.take(records...); len(again.Import) > 0 {
			t.Errorf("imported again: %s", again.Import[0].Text)
		}
	})
}
