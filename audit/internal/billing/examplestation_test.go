package billing

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	ocmfsim "github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// sessions returns a session for each letter, in the last 20 minutes of each hour. A session is valid (v), late
// (l) or lost (x), or it has an unset clock (u), that and no energy (z), or a clock that is hours behind (b).
// An unchecked clock is right (i).
func (e *examples) sessions(registers int, letters string) (list []*receipt.Measurement) {
	public, err := ocmfsim.PublicKey(stationKey)
	e.check(err)
	key, err := charging.ParseKey([]byte(hex.EncodeToString(public)))
	e.check(err)
	c := &charger{history: new(history), registers: registers, page: 1, total: 1000}
	for i, letter := range letters {
		clock := func(at time.Time) string { return stamp(at, "S") }
		switch letter {
		case 'u', 'z':
			clock = func(at time.Time) string { return stamp(at.AddDate(-56, 0, 0), "U") }
		case 'i':
			clock = func(at time.Time) string { return stamp(at, "I") }
		case 'b':
			clock = func(at time.Time) string { return stamp(at.Add(-150*time.Minute), "I") }
		}
		energy := int64(1) << i
		if letter == 'z' {
			energy = 0
		}
		c.now = day.Add(time.Duration(i)*time.Hour + 40*time.Minute)
		begin := c.read(clock, "B", 0)
		c.now = c.now.Add(20 * time.Minute)
		c.total += energy
		c.sign(begin, c.read(clock, "E", energy))
		plan, err := new(charging.Ledger).Plan(key.Point().Parameters(), c.records[i:])
		e.check(err)
		m := window("a", uint64(len(list))+1, at(24*time.Hour), 0)
		m.Claim.Algorithm = instrument.ModuleNamed("ocmf").Digest
		m.Result = c.measure(key, plan.Import[0].Text)
		if letter == 'l' {
			m.Message.Disposition = recordv1.Disposition_DISPOSITION_LATE
		}
		if letter != 'x' {
			list = append(list, m)
		}
	}
	return list
}

func TestExamplesOfSessions(t *testing.T) {
	e := newExamples(t, "sessions")
	middle := between(2*time.Hour, 5*time.Hour)
	middle.Every = Every(time.Hour)
	for _, letters := range []string{"vvvvv", "vvv", "lvlvv", "vvxvv", "vvuvv", "vuvvv", "vvvuv", "vzvvv",
		"vvvvvbv", "iiiiibi", "iiibiii", "iiiiiiiibi"} {
		list := e.sessions(lifeOnly, letters)
		e.brief(letters, middle, list...)
		e.brief(letters+" with open ends", Options{}, list...)
	}
	for _, registers := range []int{lifeOnly, sessionOnly} {
		list := e.sessions(registers, "vlvv")
		for _, from := range []time.Duration{0, 3 * time.Hour, 3*time.Hour + time.Minute} {
			e.brief(fmt.Sprint("registers ", registers), between(from, from+quarter), list...)
		}
	}
	e.brief("a period that contains only the time that a later session claims",
		Options{UntilUnixNano: at(7 * time.Hour)}, e.sessions(lifeOnly, "iiiiiiiibi")...)
	exporting := e.sessions(lifeOnly, "vzvvv")
	exporting[1].Result.Values[ocmf2.ValueExportEnergy] = 5000
	e.brief("an undated session with only export", middle, exporting...)
	list := e.sessions(lifeOnly, "vvvvv")
	e.full("a complete bill", middle, list...)
	e.full("an incomplete bill", between(0, 2*time.Hour), list...)
	e.assessments[list[1]] = assessed(receipt.Objection{ID: receipt.MeterDoubted, Text: "a doubt"})
	e.meters = []string{"b"}
	middle.Zone = zoneNamed(t, "Europe/Berlin")
	e.brief("a doubt, and a station without pages", middle, list...)
}

func TestTheTimesOfThePagesCoverAllStations(t *testing.T) {
	e := &examples{t: t}
	for _, id := range []string{"0", "b"} { // before and after the other station
		list := e.sessions(lifeOnly, "xvx")
		list[0].Sample.MeterID = id
		s := mustBill(t, Options{}, append(list, e.sessions(lifeOnly, "vvv")...)).Station
		if s.Earliest.UnixNano() != at(time.Hour) || s.Latest.UnixNano() != at(3*time.Hour) {
			t.Errorf("with station %s, the pages are from %v to %v", id, s.Earliest, s.Latest)
		}
	}
}

// The session after a lost page claims to precede all others, which suggests that the page counter restarted.
func TestAClockThatJumpsBackAfterALostPageHidesNoGap(t *testing.T) {
	e := &examples{t: t}
	list := e.sessions(sessionOnly, "ixbiiii")
	if b := mustBill(t, between(90*time.Minute, 150*time.Minute), list); b.Complete {
		t.Errorf("the lost session ended in this period:\n%s", b)
	}
}

// The page counter restarts after the second session, and the pages suggest an order that contradicts the clock.
// The first session is refused, so its running total does not show that the second one follows it.
func TestTheNoteOnASessionThatKeepsItsSynchronisedTime(t *testing.T) {
	e := &examples{t: t}
	list := e.sessions(lifeOnly, "vvxvvxv")
	list[0].Result.Code = ocmf2.MeterError
	for i, page := range []int64{3, 5, 4, 5, 9} {
		list[i].Result.Values[ocmf2.ValueFirstPage] = page
		list[i].Result.Values[ocmf2.ValueLastPage] = page
	}
	text := mustBill(t, Options{}, list).String()
	if !strings.Contains(text, "is billed at its own time") || strings.Contains(text, "is billed by its pages") {
		t.Errorf("want a note that the session is billed at its own time:\n%s", text)
	}
}

// The ledger begins with page T1 and a total of zero, but the station may have been reset after earlier sessions.
func TestABillBeforeAFirstPageAtZeroAssumesNoReset(t *testing.T) {
	e := &examples{t: t}
	list := e.sessions(lifeOnly, "vvv")
	for _, m := range list {
		for _, value := range []int{ocmf2.ValueRegisterBegin, ocmf2.ValueRegisterEnd, ocmf2.ValueTotalBegin,
			ocmf2.ValueTotalEnd} {
			m.Result.Values[value] -= 1_000_000
		}
	}
	for name, test := range map[string]struct {
		options Options
		want    string
	}{
		"before the page":     {between(0, quarter), "noHiddenRestart"},
		"after the page":      {between(90*time.Minute, 150*time.Minute), ""},
		"without a beginning": {Options{}, ""},
	} {
		if b := mustBill(t, test.options, list); !b.Complete || JoinIDs(b.Assumptions.IDs()) != test.want {
			t.Errorf("%s: want a complete bill with the assumptions %q:\n%s", name, test.want, b)
		}
	}
}

// The clock of one session is hours behind, so the other pages decide in which period it is billed.
func TestAPageThatMovesASessionMayBeAHiddenTest(t *testing.T) {
	e := &examples{t: t}
	for _, test := range []struct {
		name, letters string
		options       Options
		want          bool
	}{
		{"moved into the period", "vvbvvv", between(90*time.Minute, 270*time.Minute), true},
		{"moved out of the period", "vvvbvv", between(70*time.Minute, 110*time.Minute), true},
		{"moved within other periods", "vvvbvv", between(130*time.Minute, 170*time.Minute), false},
		{"not moved", "vvvvvv", between(90*time.Minute, 270*time.Minute), false},
	} {
		list := e.sessions(lifeOnly, test.letters)
		b, err := Read(test.options, duringTest(sourcesOf(list, nil), list[len(list)-1:])...)
		e.check(err)
		if named := slices.Contains(b.Assumptions.IDs(), NoHiddenTest); !b.Complete || named != test.want {
			t.Errorf("%s: want a complete bill that names the assumption (%v):\n%s", test.name, test.want, b)
		}
	}
}
