package charging_test

import (
	"testing"
)

const day = 86_400

// twoRecordSession signs a session on the given day after the start of March, as a begin and an end.
func (w *world) twoRecordSession(days, wh int64) {
	w.now = month(3) + days*day
	w.sign(w.reading("B", "G"))
	w.charge(wh)
	w.sign(w.reading("E", "G"))
}

func TestASessionWithAnUnsetClockAndNoEndMayPrecedeTheNextReadingByDays(t *testing.T) {
	w := world{t: t, running: true, page: 1, total: 100}
	w.twoRecordSession(0, 1)
	w.now = month(3) + 3*day
	w.unset = true
	w.sign(w.reading("B", "G"))
	w.charge(9)
	w.now = month(3) + 8*day
	w.unset = false
	w.sign(w.reading("", "G"))
	w.twoRecordSession(12, 27)

	m := importer{t: t, key: key(t)}
	m.take(w.records...)
	if b := m.bill(month(3)+2*day, month(3)+4*day); b.Complete {
		t.Errorf("the session without an end was in this period:\n%s", b)
	}
}

// The begin of day 3 is paired with the end of day 8, which has the next page number and a lower export register.
func TestASessionThatIsRefusedAcrossAResetLeavesTheTimeOfItsBeginIncomplete(t *testing.T) {
	w := world{t: t, running: true, exports: true, page: 7, total: 100, fedBack: 50}
	w.twoRecordSession(0, 1)
	w.page = 1
	w.twoRecordSession(3, 9)
	w.page = 1
	w.fedBack = 0
	w.twoRecordSession(8, 27)
	w.twoRecordSession(12, 81)

	m := importer{t: t, key: key(t)}
	m.take(w.records[:3]...)
	m.take(w.records[5:]...)
	if b := m.bill(month(3)+2*day, month(3)+4*day); b.Complete {
		t.Errorf("the session of day 3 was in this period:\n%s", b)
	}
}

// The last page before a restart is a reading between sessions, and the next session has an unset clock. The reading
// has the number of that session's end, which has not arrived yet.
func TestAReadingFromBeforeARestartDoesNotEndTheWaitForASession(t *testing.T) {
	w := world{t: t, running: true, page: 1, total: 100}
	w.twoRecordSession(0, 1)
	w.sign(w.reading("", "G"))
	w.page = 1
	w.unset = true
	w.sign(w.reading("B", "G"))
	w.charge(4)
	w.sign(w.reading("C", "G"))
	w.charge(5)
	w.sign(w.reading("E", "G"))

	m := importer{t: t, key: key(t)}
	m.take(w.records[:3]...)
	if batch := m.take(w.records[3:5]...); len(batch.Import) > 0 || len(batch.Waiting) != 2 {
		t.Errorf("the plan is %+v, want both records to wait", batch)
	}
}

// A session without an end is followed by a reading, a restart and a session with an unset clock. That session begins
// at the reading's total, and both sessions begin with page T1.
func TestAReadingFromBeforeARestartDoesNotContinueTheNextSession(t *testing.T) {
	w := world{t: t, running: true, page: 1, total: 100, now: month(3)}
	w.sign(w.reading("B", "G"))
	w.charge(3)
	w.sign(w.reading("", "G"))
	w.page = 1
	w.unset = true
	w.twoRecordSession(3, 9)
	w.unset = false
	w.twoRecordSession(8, 27)

	m := importer{t: t, key: key(t)}
	m.take(w.records...)
	if b := m.bill(0, 0); b.Registers[0].Amount != 36_000 {
		t.Errorf("want the 36 Wh of the two whole sessions:\n%s", b)
	}
}
