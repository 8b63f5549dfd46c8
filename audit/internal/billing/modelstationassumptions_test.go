package billing

// This file generates the histories of a charging station that its pages cannot tell from sound ones. Each breaks an
// assumption.

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	"github.com/lacre-metrology/lacre/audit/charging"
)

// The quirks that several functions refer to.
const (
	quirkStall       = "the meter stalls, and an earlier record reports that"
	quirkExportFirst = "the export register comes first"
	quirkRestart     = "the page counter restarts"
	quirkCoincidence = "quirks coincide"
)

// entangle records that quirks coincide which a bill can resolve only one at a time. Any bill may then be incomplete,
// but a complete one must still be true or name a broken assumption.
func (c *charger) entangle() {
	c.quirk(quirkCoincidence, 1)
	c.entangled = true
}

// restartCounter restarts the page counter. Unless the records arrive in order and have the right times, those from
// both sides of the restart can be taken for consecutive ones.
func (c *charger) restartCounter() {
	c.page = 1
	c.totalAtRestart = c.total
	c.restarts = append(c.restarts, len(c.records))
	if c.registers == sessionOnly {
		c.disputePause()
	}
	if !c.orderly {
		c.entangle()
	}
}

// looksNew reports whether the next session looks like the station's first, with page T1 and a register at zero.
// Version 1.0.0 reports only one register, which is that of the session if the station has one.
func (c *charger) looksNew() bool {
	beginsAtZero := c.total == 0 || c.version1 && c.registers != lifeOnly
	return c.page == 1 && beginsAtZero
}

// couldHideNextPage reports whether the loss of the next page could leave the ledger of a sound station. That takes a
// restart, no energy since then, and the loss of the pages in between. If that page reports a stall, or differs from
// its copy, the history is an exception in the docs.
func (c *charger) couldHideNextPage() bool {
	hasRunningTotal := c.registers != sessionOnly
	return hasRunningTotal && !c.orderly && len(c.restarts) > 0 && c.total == c.totalAtRestart
}

// copyCouldHideStall is like couldHideNextPage, for a stall directly before a restart. A copy of the next session has
// page T2, and can then seem to follow a page T1 from before the stall.
func (c *charger) copyCouldHideStall() bool { return c.stalled && c.couldHideNextPage() }

// hideRestart returns the indices of some records around a restart, without which the page numbers show no gap.
func (c *charger) hideRestart() (first, end int) {
	if c.orderly || len(c.restarts) == 0 {
		return 0, 0
	}
	page := func(i int) int64 { return ocmf.Page(ocmf.Member(c.records[i].Payload, "PG")) }
	restart := c.restarts[c.intN(len(c.restarts))]
	var choices [][2]int
	for before := range restart {
		for after := restart; after < len(c.records); after++ {
			if page(before) > 0 && page(after) == page(before)+1 {
				choices = append(choices, [2]int{before + 1, after})
			}
		}
	}
	if len(choices) == 0 {
		return 0, 0
	}
	c.quirk("the records around a restart are held back", 1)
	choice := choices[c.intN(len(choices))]
	return choice[0], choice[1]
}

// recordEntanglement records the effects of quirks that coincide. A restart can then confuse records from any two
// times, and a wrong clock can refute the right time of any other session.
func (c *charger) recordEntanglement() {
	c.damage(0, endOfTime)
	c.disputed = nil
	if len(c.restarts) > 0 {
		c.breaks(NoHiddenRestart, 0, endOfTime)
		c.breaks(RecordsOfOneSession, 0, endOfTime)
	}
	if c.namesBreach([]AssumptionID{UncheckedClockRight}, period{0, endOfTime}) {
		c.breaks(UncheckedClockRight, 0, endOfTime)
	}
}

// shiftedClock returns an unchecked clock for the next session that is wrong by the given time.
func (c *charger) shiftedClock(by time.Duration) func(time.Time) string {
	claimed := c.now.Add(by)
	// The station's last reading before the next session follows this one's end by an hour.
	c.breaks(UncheckedClockRight, min(c.now.UnixNano(), claimed.UnixNano()),
		max(c.now.UnixNano(), claimed.UnixNano())+int64(2*time.Hour))
	return func(at time.Time) string { return stamp(at.Add(by), "I") }
}

// recordBegin records whether a session begins with the same time as an earlier one. Without a running total, it may
// then be a copy, and no bill may count both.
func (c *charger) recordBegin(begin instant) {
	shown, _, _ := strings.Cut(begin.clock, " ") // without the state of the clock
	if c.registers == sessionOnly && slices.Contains(c.signedBegins, shown) {
		c.sharesBegin = true
	}
	c.signedBegins = append(c.signedBegins, shown)
}

// signError signs a record that repeats the begin of the latest session, and reports an error of the meter. The
// session's other record does not show that error.
func (c *charger) signError(begin instant) {
	begin.status = "M"
	c.sign(begin)
	at := c.truth[len(c.truth)-1].at
	c.breaks(NoErrorInMissingPages, at, at)
}

// chooseModule may register the station with version 1.0.0, which reads neither the state of a clock nor any register
// but the first.
func (c *charger) chooseModule() {
	c.version1 = c.quirk("the module is version 1.0.0", 3)
	if c.version1 && c.quirk(quirkExportFirst, 2) {
		c.exportFirst = true
		c.exports = false
	}
	if c.version1 && (c.exports || c.exportFirst) {
		c.breaks(ImportRegisterRead, 0, endOfTime)
	}
}

// submitAsVersion1 records m as a station on version 1.0.0 has it: a session with the first values of version 2, and a
// filler for the pages that version 1.0.0 does not read.
func (c *charger) submitAsVersion1(key *charging.Key, m *charging.Measurement) {
	values := m.Result.Values
	first, last := values[ocmf2.ValueFirstPage], values[ocmf2.ValueLastPage]
	if values[ocmf2.ValueFiscal] != 0 {
		return
	}
	if !m.Session {
		filler := version1Filler(values, first, last)
		if c.exportFirst && m.Result.Code == ocmf2.Incomplete { // version 1.0.0 reads that register in a fragment too
			filler.Values[ocmf.ValueRegisterBegin] = c.measureAsVersion1(key, m.Records).Values[ocmf.ValueRegisterBegin]
		}
		c.submit(filler)
		return
	}

	if c.exportFirst {
		c.submit(c.measureAsVersion1(key, m.Records))
	} else {
		c.submit(abi.Output{Code: m.Result.Code, Values: values[:ocmf.ValueCount]})
	}
	if m.Result.Code == ocmf2.Valid && last-first > 1 {
		c.submit(version1Filler(values, first+1, last-1))
	}
}

// version1Filler returns the refusal that accounts for pages, and repeats the begin reading in values.
func version1Filler(values []int64, firstPage, lastPage int64) abi.Output {
	filler := make([]int64, ocmf.ValueCount)
	filler[ocmf.ValueFirstPage] = firstPage
	filler[ocmf.ValueLastPage] = lastPage
	filler[ocmf.ValueBegunAt] = values[ocmf2.ValueBegunAt]
	filler[ocmf.ValueRegisterBegin] = values[ocmf2.ValueRegisterBegin]
	return abi.Output{Code: ocmf.Incomplete, Values: filler}
}

// measureAsVersion1 returns what version 1.0.0 certified for a session, whose first and last record the importer of
// that version submitted unchecked.
func (c *charger) measureAsVersion1(key *charging.Key, records []*charging.Record) abi.Output {
	var text strings.Builder
	for _, r := range slices.Compact([]*charging.Record{records[0], records[len(records)-1]}) {
		text.WriteString(ocmf.Extract(r.Payload))
	}
	samples, err := ocmf.Samples(text.String())
	if err != nil {
		c.Fatal(err)
	}
	return run(ocmf.Measure, abi.Input{SampleRateMillihertz: ocmf.SampleRateMillihertz, Samples: samples,
		Parameters: key.Parameters()})
}

// hasFalseSession reports whether the ledger may have a session that lacks its import, or that joins several. The
// digits of an amount then do not show which sessions it includes.
func (h *history) hasFalseSession() bool {
	return h.quirks[quirkStall] || h.quirks[quirkExportFirst] || h.quirks[quirkRestart] && h.quirks[quirkCoincidence]
}

// A sound station has a running total, version 2.0.0 of the module, a synchronised clock and its own page counter.
func (c *charger) isSound() bool {
	hasAllPages := !c.quirks["another meter shares the page counter"] && len(c.restarts) == 0
	return c.registers != sessionOnly && c.state == "S" && hasAllPages && len(c.damaged)+len(c.broken) == 0
}

func TestMostBillsOfSoundStationsNameNoAssumption(t *testing.T) {
	var bills, complete, assuming int
	generator := rapid.Custom(func(t *rapid.T) bool {
		c := simulateStation(newHistory(t), day, false)
		if !c.isSound() {
			return false
		}
		for i := range c.cuts[1:] {
			v := c.bill(c.ledger, period{c.cuts[i], c.cuts[i+1]})
			bills++
			if v.complete {
				complete++
			}
			if len(v.assumed) > 0 {
				assuming++
			}
		}
		return true
	})
	for seed := range max(100, *deliveries/3) {
		generator.Example(seed)
	}
	t.Logf("%d bills, of which %d are complete and %d name an assumption", bills, complete, assuming)
	if bills == 0 || complete < bills || assuming > bills/4 {
		t.Error("want all bills complete, and at most a quarter with an assumption")
	}
}
