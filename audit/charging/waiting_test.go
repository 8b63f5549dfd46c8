package charging_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
)

// The sessions of a station without a running total have consecutive page numbers, as if it were sound. But its page
// counter restarted between two of them, in January, and all pages were lost until it had the same value again. Only a
// part of one session from that time arrives. That part waits for the rest, and no bill may overlook it.
func TestNoPageWaitsWhileItsBillIsComplete(t *testing.T) {
	forEachStation(t, func(t *testing.T, rng *rand.Rand, i uint64) {
		w := &world{t: t, perSession: true, resetsTotal: i%3 == 1, driver: rng.IntN(2) == 0, page: 1 + rng.Int64N(8)}
		m := &importer{t: t, key: key(t)}
		arriving := w.drawSession(rng, month(0))
		innerPage := w.page
		for _, at := range []int64{month(0) + 9*day, month(1) + 2*day} {
			arriving = append(arriving, w.drawSession(rng, at)...)
		}

		nextPage := w.page
		w.page = 1 + rng.Int64N(30)
		if w.unset = rng.IntN(4) == 0; w.unset {
			w.page = innerPage + rng.Int64N(3) // otherwise it may be from before the first page, or after the last
		}
		hidden := w.drawSession(rng, month(1)+10*day)
		rng.Shuffle(len(hidden), func(i, j int) { hidden[i], hidden[j] = hidden[j], hidden[i] })
		hidden = hidden[:1+rng.IntN(len(hidden)-1)]
		arriving = append(arriving, hidden...)
		undated := w.unset
		from, until := month(1), month(2)
		if undated { // only the bill of all periods is sure to concern it
			from, until = 0, 0
		}

		w.page = nextPage
		w.unset = false
		for _, at := range []int64{month(1) + 20*day, month(2) + 2*day, month(3)}[rng.IntN(2):] {
			arriving = append(arriving, w.drawSession(rng, at)...)
		}

		if rng.IntN(2) == 0 {
			rng.Shuffle(len(arriving), func(i, j int) { arriving[i], arriving[j] = arriving[j], arriving[i] })
		}
		for batch := range slices.Chunk(arriving, 1+rng.IntN(len(arriving))) {
			m.take(batch...)
		}
		// An undated page that arrives early can take the place of another session's inner page. It does not wait, and
		// the result of that session does not show it.
		b := m.bill(from, until)
		absorbed := undated && m.hasAllInSessions(hidden) && len(m.waiting) == 0
		excused := absorbed && slices.Contains(b.Assumptions.IDs(), billing.NoHiddenRestart)
		if b.Complete && !excused {
			t.Errorf("%d records wait, but the bill is complete:\n%s", len(m.waiting), b)
			for _, r := range arriving {
				t.Log(r.Payload)
			}
			for _, row := range m.rows {
				t.Log(row)
			}
		}
		m.expectWaitingRecordsToSettle()
	})
}

// hasAllInSessions reports whether each of the records is an inner page of an imported session.
func (m *importer) hasAllInSessions(records []*charging.Record) bool {
	for _, r := range records {
		hasInside := func(one charging.Measurement) bool {
			i := slices.Index(one.Records, r)
			return one.Session && 0 < i && i < len(one.Records)-1
		}
		if !slices.ContainsFunc(m.imported, hasInside) {
			return false
		}
	}
	return true
}

// drawSession signs a session in two to four pages. Its readings are often those of other sessions too.
func (w *world) drawSession(rng *rand.Rand, at int64) []*charging.Record {
	w.now = at
	w.session = 0
	pages := []*charging.Record{w.sign(w.reading("B", "G"))}
	for range rng.IntN(3) {
		w.charge(100 + 100*rng.Int64N(2))
		pages = append(pages, w.sign(w.reading("C", "G")))
	}
	w.charge(100 + 100*rng.Int64N(2))
	return append(pages, w.sign(w.reading("E", "G")))
}

// The end of a session in January is late. The sessions before and after it have consecutive page numbers.
func TestAWaitingPageIsRecordedOnceALaterSessionHidesIt(t *testing.T) {
	for _, page := range []int64{1, 5, 7, 20} {
		w := &world{t: t, perSession: true}
		m := &importer{t: t, key: key(t)}
		m.take(w.twoPages(5, month(0))...)
		hidden := w.twoPages(page, month(1)+day)
		m.take(hidden[0])
		if len(m.rows) != 1 {
			t.Errorf("T%d is recorded, although no bill of its time can be complete yet", page)
		}
		m.take(w.twoPages(7, month(2)+day)...)
		if b := m.bill(month(1), month(2)); b.Complete {
			t.Errorf("T%d waits, but the bill is complete:\n%s", page, b)
		}

		m.take(hidden[1])
		if got := m.bill(month(1), month(2)).Registers[0].Amount; got != 500_000 || len(m.waiting) != 0 {
			t.Errorf("T%d: %d mWh are billed and %d records wait, want 500 Wh and none", page, got, len(m.waiting))
		}
	}
}

func TestAPageWaitsUnrecordedIfTheLedgerShowsItsGap(t *testing.T) {
	w := &world{t: t, perSession: true}
	m := &importer{t: t, key: key(t)}
	m.take(w.twoPages(1, month(0))...)
	m.take(w.twoPages(5, month(2)+day)...)
	m.take(w.twoPages(7, month(1))...) // its clock has jumped back
	if batch := m.take(w.twoPages(3, month(1)+day)[0]); len(batch.Import) != 0 || len(batch.Waiting) != 1 {
		t.Errorf("the plan is %+v, want the record to wait", batch)
	}
}

// The next session's clock has jumped back, which looks like a restart. The last pages of a session are therefore
// recorded while they wait.
func TestRecordedPagesKeepWaitingForTheirBegin(t *testing.T) {
	w := &world{t: t, perSession: true, page: 1, now: month(1)}
	m := &importer{t: t, key: key(t)}
	session := w.threePages("G")
	m.take(w.twoPages(4, month(0))...)
	m.take(w.twoPages(6, month(2))...)
	m.take(session[1:]...)
	m.take()
	m.take(session[0])
	last := m.imported[len(m.imported)-1]
	if !slices.Equal(last.Records, session) || len(m.waiting) != 0 {
		t.Errorf("the last measurement is %v and %d records wait, want the whole session", last.Result, len(m.waiting))
	}
}

// The second page of a session in January has not arrived, but that of a session in February has.
func TestASessionTakesNoPageThatIsLaterThanItsEnd(t *testing.T) {
	w := &world{t: t, perSession: true, page: 1, now: month(1)}
	january := w.threePages("G")
	w.page = 1
	w.now = month(2)
	w.session = 0
	february := w.threePages("G")

	m := &importer{t: t, key: key(t)}
	m.take(january[0], february[1], january[2])
	m.take(january[1], february[0], february[2])
	var sessions [][]*charging.Record
	for _, one := range m.imported {
		if one.Session {
			sessions = append(sessions, one.Records)
		}
	}
	if !slices.EqualFunc(sessions, [][]*charging.Record{january, february}, slices.Equal) || len(m.waiting) != 0 {
		t.Errorf("%d sessions are imported and %d records wait, want both sessions with their own pages",
			len(sessions), len(m.waiting))
	}
}

// A begin without a usable time is paired with the end of another session, whose own begin is recorded as a fragment.
func TestAWrongPairDoesNotSupersedeTheBeginThatItDisplaced(t *testing.T) {
	w := &world{t: t, perSession: true, resetsTotal: true}
	m := &importer{t: t, key: key(t)}
	m.take(w.twoPages(1, month(0))...)
	m.take(w.twoPages(5, month(2))...)
	dated := w.twoPages(3, month(1))
	w.unset = true
	undated := w.twoPages(3, month(1)+day)
	m.take(dated[0], w.innerPage(4))
	m.take(undated[0], dated[1])
	if b := m.bill(0, 0); b.Complete {
		t.Errorf("the bill is complete:\n%s", b)
	}
}

func (w *world) innerPage(page int64) *charging.Record {
	w.page = page
	w.session = 100
	return w.sign(w.reading("C", "G"))
}

// In this station, an earlier session took one page of a session without an end, and the other page waited.
func TestASessionWithoutAnEndIsNoticedAfterAShuffledImport(t *testing.T) {
	rng := rand.New(rand.NewPCG(83, 17890))
	newRestartingWorld(t, rng, true).check(rng, true)
}
