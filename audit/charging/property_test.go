package charging_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/audit/internal/billing"
	"github.com/lacre-metrology/lacre/core/testseed"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// truth is what happened in one session.
type truth struct {
	endedAt, energy, export int64 // Unix seconds and Wh
	void                    bool  // it has an error or no end
	lost                    bool  // one of its records never arrives
	stray                   bool  // the running total rose between the session before and this one
}

func (s *truth) mayLackEnd() bool { return s.void || s.lost }

// world is a station that signs what happens to it.
type world struct {
	t *testing.T

	running, perSession, exports, driver bool // which registers and fields the records have
	restartsOften                        bool // before about every other session; no page is lost
	resetsTotal                          bool // the per-session register has the code of a running total

	page, fiscal, now       int64
	total, session, fedBack int64 // Wh
	unset                   bool  // the clock
	restarted               bool  // the page counter, at least once

	records  []*charging.Record
	sessions []*truth
	owner    map[*charging.Record]*truth
}

func (w *world) charge(wh int64) {
	w.total, w.session, w.now = w.total+wh, w.session+wh, w.now+600
}

func (w *world) reading(reason, status string) string {
	at := time.Unix(w.now, 0).UTC().Format("2006-01-02T15:04:05") + ",000+0000 S"
	if w.unset {
		at = time.Unix(w.now%86_399, 0).UTC().Format("2006-01-02T15:04:05") + ",000+0100 U"
	}
	var list []string
	add := func(has bool, code string, wh int64) {
		if has {
			list = append(list, fmt.Sprintf(`{"TM":%q,"TX":%q,"RV":%d,"RI":%q,"RU":"Wh","ST":%q}`, at, reason, wh, code,
				status))
		}
	}
	add(w.exports, "1-0:2.8.0", w.fedBack)
	add(w.running, "1-0:1.8.0", w.total)
	add(w.perSession && !w.resetsTotal, "01-00:B3.08.00*FF", w.session)
	add(w.resetsTotal, "1-0:1.8.0", w.session)
	return strings.Join(list, ",")
}

func (w *world) record(pagination string, readings ...string) *charging.Record {
	id := ""
	if w.driver {
		id = fmt.Sprint(driver, len(w.sessions)%2)
	}
	r := signed(w.t, fmt.Sprintf(`{"PG":%q,"MS":"M-1","ID":%q,"RD":[%s]}`, pagination, id, strings.Join(readings, ",")))
	w.records = append(w.records, r)
	return r
}

func (w *world) sign(readings ...string) *charging.Record {
	w.page++
	return w.record(fmt.Sprint("T", w.page-1), readings...)
}

func (w *world) fiscalReading() {
	w.fiscal++
	w.record(fmt.Sprint("F", w.fiscal), w.reading("", "G"))
}

// live simulates sessions from December to May. The first and the last have no fault, so that they enclose the months
// between. It returns the records that arrive.
func (w *world) live(rng *rand.Rand, faulty bool) (arriving []*charging.Record) {
	shape := rng.IntN(5)
	for last := false; !last; {
		last = w.now >= month(5)
		inner := len(w.sessions) > 0 && !last
		fault := func() bool { return faulty && inner && rng.IntN(14) == 0 }
		s, from := new(truth), len(w.records)
		// Without a running total, several restarts with lost pages can hide each other.
		if fault() && (w.running && !w.perSession || !w.restarted) {
			w.page, w.restarted = 1, true
		}
		if w.restartsOften && inner && rng.IntN(2) == 0 {
			w.page, w.restarted = 1, true
		}
		if s.stray = fault() && w.running; s.stray {
			w.total += 1 + rng.Int64N(500)
		}
		// A lost begin after a restart would join this session to one without an end. No ledger can show that.
		keepsBegin := inner && w.page == 1 && w.sessions[len(w.sessions)-1].mayLackEnd()
		w.sessions, w.unset, w.session = append(w.sessions, s), fault(), 0
		if w.restartsOften && inner && rng.IntN(5) == 0 {
			w.unset = true // a power failure often resets the clock too
		}
		w.oneSession(s, shape, rng, fault)
		for _, r := range w.records[from:] {
			w.owner[r] = s
		}
		w.unset = false
		switch w.now += 3600; rng.IntN(8) {
		case 0:
			w.fiscalReading()
		case 1:
			w.sign(w.reading("", "G")) // a periodic reading between sessions
		}
		for i, r := range w.records[from:] {
			loses := !w.restartsOften && fault() && rng.IntN(2) == 0
			if loses && (i > 0 || !keepsBegin) {
				s.lost = s.lost || w.owner[r] == s
				continue
			}
			arriving = append(arriving, r)
		}
		w.now += 86_400 * (1 + rng.Int64N(25))
	}
	return arriving
}

func (w *world) oneSession(s *truth, shape int, rng *rand.Rand, fault func() bool) {
	begin := w.reading("B", "G")
	if shape > 0 {
		w.sign(begin)
	}
	for i := rng.IntN(3); shape >= 2 && i > 0; i-- {
		w.charge(rng.Int64N(9000))
		status := "G"
		if fault() {
			status, s.void = "M", true
		}
		w.sign(w.reading("C", status))
	}
	w.charge(1 + rng.Int64N(9000))
	if w.exports {
		s.export = rng.Int64N(3000)
		w.fedBack += s.export
	}
	s.energy, s.endedAt = w.session, w.now
	end := w.reading("E", "G")
	switch {
	case fault():
		spike := *w
		spike.total, spike.session = 4_294_967_295, 4_294_967_295
		end, s.void = spike.reading("E", "G"), true
	case shape > 0 && fault():
		s.void = true // a power failure: the end is never signed
		return
	}
	if shape == 0 || shape == 3 {
		w.sign(begin, end)
	} else {
		w.sign(end)
	}
	if shape == 4 && !s.void { // a summary of the whole session under a new page
		w.sign(begin, end)
	}
}

// For random stations, faults, losses and orders of import, a complete bill states exactly what happened, and no fault
// keeps another session from being billed.
func TestCompleteMeansThatTheArithmeticCloses(t *testing.T) {
	forEachStation(t, func(t *testing.T, rng *rand.Rand, i uint64) { checkStation(t, rng, i%4 != 0) })
}

// Frequent restarts give many pages the same number, so a shuffled import often pairs a begin with the wrong end.
func TestCompleteMeansThatTheArithmeticClosesAfterManyRestarts(t *testing.T) {
	forEachStation(t, func(t *testing.T, rng *rand.Rand, i uint64) {
		newRestartingWorld(t, rng, i%3 == 0).check(rng, true)
	})
}

// forEachStation runs check as a subtest for each of many seeds.
func forEachStation(t *testing.T, check func(t *testing.T, rng *rand.Rand, i uint64)) {
	t.Helper()
	seed, stations := uint64(1), uint64(60)
	if os.Getenv(testseed.Variable) != "" { // a search, rather than a regression test
		seed, stations = testseed.New(t), testtier.Sample(t, stations, 1000)
	}
	t.Logf("%d stations from seed %d", stations, seed)
	for i := range stations {
		t.Run(fmt.Sprint(i), func(t *testing.T) { check(t, rand.New(rand.NewPCG(seed, i)), i) })
	}
}

// In these stations, a session after a counter restart arrives in parts that resemble pages from before the restart.
func TestASessionKeepsItsPagesWhileItWaits(t *testing.T) {
	checkStation(t, rand.New(rand.NewPCG(1, 855)), true)
	checkStation(t, rand.New(rand.NewPCG(4, 894)), true)
}

func checkStation(t *testing.T, rng *rand.Rand, faulty bool) {
	t.Helper()
	newWorld(t, rng).check(rng, faulty)
}

func newRestartingWorld(t *testing.T, rng *rand.Rand, withoutTotal bool) *world {
	t.Helper()
	w := newWorld(t, rng)
	w.restartsOften = true
	if withoutTotal {
		w.running, w.perSession = false, true
	}
	return w
}

func newWorld(t *testing.T, rng *rand.Rand) *world {
	t.Helper()
	registers := rng.IntN(4)
	return &world{t: t, running: registers != 0, perSession: registers < 2, exports: rng.IntN(3) == 0,
		driver: rng.IntN(2) == 0, page: 1 + rng.Int64N(20), total: 1 + rng.Int64N(1e6), now: month(0),
		owner: map[*charging.Record]*truth{}}
}

// check imports the station's records in random batches, and compares the bills with what happened.
func (w *world) check(rng *rand.Rand, faulty bool) {
	t := w.t
	t.Helper()
	m := &importer{t: t, key: key(t)}
	if !w.restartsOften && !w.exports && (!w.running || !w.perSession) && rng.IntN(2) == 0 {
		rng.IntN(12) // the seeds of past faults give their stations only after these draws
	}
	arriving := w.live(rng, faulty)
	queue := slices.Clone(arriving)
	shuffled := rng.IntN(2) == 0
	if shuffled {
		rng.Shuffle(len(queue), func(i, j int) { queue[i], queue[j] = queue[j], queue[i] })
	}
	var seen []*charging.Record // each batch repeats one of them
	for len(queue) > 0 {
		n := min(len(queue), 1+rng.IntN(8))
		seen = append(seen, queue[:n]...)
		for _, left := range m.take(append(queue[:n:n], seen[rng.IntN(len(seen))])...).Left {
			t.Errorf("left out: %v", left)
		}
		queue = queue[n:]
	}
	if rng.IntN(2) == 0 {
		m.take(arriving...)
	}
	// Pages that arrive out of order across a restart may be paired wrongly. The bill must still not be complete.
	// After frequent restarts, even the record that a batch repeats can be taken for a page of a later session.
	unambiguous := !w.restarted || !shuffled && w.running && !w.restartsOften
	defer func() {
		if t.Failed() {
			for _, r := range w.records {
				t.Log(slices.Contains(arriving, r), r.Payload)
			}
			for _, row := range m.rows {
				t.Log(row)
			}
		}
	}()
	for _, one := range m.imported {
		if unambiguous && one.Result.Code == ocmf2.Valid && slices.ContainsFunc(one.Records, func(r *charging.Record) bool {
			return w.owner[r] != w.owner[one.Records[0]]
		}) {
			t.Errorf("two sessions are merged: %v", one.Result)
		}
	}
	whole := m.bill(0, 0)
	billed := map[*truth]int{}
	for _, s := range whole.Station.Sessions {
		if s.Billed {
			billed[w.owner[m.imported[s.Counter-1].Records[0]]]++
		}
	}
	for i, s := range w.sessions {
		if unambiguous && (billed[s] > 1 || billed[s] == 0 && !s.void && !s.lost) {
			t.Errorf("session %d is billed %d times: %+v", i, billed[s], s)
		}
	}
	w.checkPeriod(whole, 0, month(12), faulty)
	sum := m.bill(0, month(1)).Registers[0].Amount + m.bill(month(5), 0).Registers[0].Amount
	for n := 1; n < 5; n++ {
		s := m.bill(month(n), month(n+1))
		w.checkPeriod(s, month(n), month(n+1), faulty)
		sum += s.Registers[0].Amount
	}
	if sum != whole.Registers[0].Amount {
		t.Errorf("the periods add up to %d mWh, the whole bill is %d mWh", sum, whole.Registers[0].Amount)
	}
	m.expectWaitingRecordsToSettle()
}

// expectWaitingRecordsToSettle checks that an importer which polls without new records stops adding measurements. One
// import can end the wait of other records, so that may take several polls.
func (m *importer) expectWaitingRecordsToSettle() {
	for range len(m.waiting) + 1 {
		if len(m.take().Import) == 0 {
			return
		}
	}
	m.t.Errorf("%d waiting records are imported again and again", len(m.waiting))
}

func (w *world) checkPeriod(s *billing.Bill, from, until int64, faulty bool) {
	if !s.Complete {
		if !faulty {
			w.t.Errorf("no fault, but from %d the bill is incomplete: %+v", from, s)
		}
		return
	}
	var energy, export int64
	for _, one := range w.sessions {
		if one.endedAt < from || one.endedAt >= until {
			continue
		}
		if one.void || one.stray {
			w.t.Errorf("from %d the bill is complete despite %+v: %+v", from, one, s)
		}
		energy, export = energy+1000*one.energy, export+1000*one.export
	}
	if s.Registers[0].Amount != energy || s.Registers[1].Amount != export || rise(s.Registers[0]) != energy ||
		rise(s.Registers[1]) != export {
		w.t.Errorf("from %d the bill is complete, but the truth is %d and %d mWh: %+v", from, energy, export, s)
	}
}

// rise returns the difference between a register's readings, in mWh.
func rise(r billing.Register) int64 {
	opening, _ := strconv.ParseInt(strings.Replace(r.Opening, ".", "", 1), 10, 64)
	closing, _ := strconv.ParseInt(strings.Replace(r.Closing, ".", "", 1), 10, 64)
	return closing - opening
}
