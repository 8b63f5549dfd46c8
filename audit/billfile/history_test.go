package billfile_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A history is the true consumption of a household, and what became of it on a ledger.
type history struct {
	*ledger
	random *rand.Rand
	counts tally
	log    []string

	truth     []interval.Counts // by slot
	samples   []*signedTable    // by counter, from 1
	contested receipt.Span      // the capture times to which a statement certainly objects
	unsound   bool              // a bill may be incomplete or contested

	inventsReadings bool     // the tables have no registers, so their sender carries the readings over
	recalibrated    bool     // the registration no longer has the parameters in force
	postponed       []func() // what happens after the last slot
	late            []*statetest.Capture
}

// A signedTable is what the model knows about a sample.
type signedTable struct {
	*statetest.Capture
	table         interval.Sample
	from, until   int  // its slots
	billable      bool // it is valid, on time, and not known to be a test signal
	contradicts   bool // it has other amounts than the truth from its first slot onwards, and nothing excuses it
	lost, undated bool
}

func (s *signedTable) capturedAt() int64 { return s.Sample.CapturedAtUnixNano }

// A tally counts events and results by name. An event that was possible and never happened has the count 0.
type tally map[string]int

// note counts a result that may or may not have occurred.
func (t tally) note(result string, occurred bool) {
	t[result] += 0
	if occurred {
		t[result]++
	}
}

// happens decides on an event with a chance of 1 in n.
func (h *history) happens(event string, n int) bool {
	h.counts[event] += 0
	if h.random.IntN(n) != 0 {
		return false
	}
	h.counts[event]++
	h.log = append(h.log, event)
	return true
}

func generate(t *testing.T, seed uint64, counts tally) *history {
	h := &history{ledger: newLedger(t, state.RecordVersion), random: rand.New(rand.NewPCG(seed, 0)), counts: counts}
	for range 12 + h.random.IntN(interval.MaxIntervals-11) {
		h.truth = append(h.truth, interval.Counts{Energy: [2]uint32{2 + h.random.Uint32N(900), h.random.Uint32N(90)}})
	}
	h.inventsReadings = h.happens("the tables have no registers", 3)
	if h.happens("all tables are signed weeks later", 6) {
		h.waitUntil(slotTime(2000))
	}
	for from := 0; from < len(h.truth); {
		until := min(from+1+h.random.IntN(5), len(h.truth))
		h.live(from, until)
		from = until
	}
	h.finish()
	h.object()
	return h
}

// table returns the true table of some slots.
func (h *history) table(from, until int) interval.Sample {
	before := interval.Sample{
		StartMinute: uint32(slotTime(0).Unix() / 60),
		Registers:   [2]uint64{70_000, 500},
		Intervals:   h.truth[:from],
	}
	table := before.Next(15)
	table.Intervals = slices.Clone(h.truth[from:until])
	if !h.inventsReadings {
		return table
	}
	table.Registers = [2]uint64{}
	for _, earlier := range h.samples {
		if earlier.billable && earlier.capturedAt() >= slotTime(earlier.until).UnixNano() {
			table.Registers = earlier.table.Next(15).Registers
			if earlier.until == from {
				break
			}
		}
	}
	return table
}

// inflated returns a table with more energy in every interval.
func inflated(table interval.Sample) interval.Sample {
	for i := range table.Intervals {
		table.Intervals[i].Energy[interval.Import] += 1000
	}
	return table
}

func (h *history) sign(table interval.Sample) *signedTable {
	s := &signedTable{Capture: sign(h.home, table), table: table, from: int(table.Start().Sub(slotTime(0)) / quarter)}
	s.until = s.from + len(table.Intervals)
	h.samples = append(h.samples, s)
	h.log = append(h.log, fmt.Sprintf("  counter %d at %v: slots %d until %d, readings %v",
		s.Sample.Counter, h.now(), s.from, s.until, table.Registers))
	return s
}

func (h *history) send(table interval.Sample) {
	s := h.sign(table)
	s.billable = true
	h.deliver(s.Capture)
}

// live passes the time of some slots.
func (h *history) live(from, until int) {
	if early := slotTime(until).Add(-quarter / 3); h.now().Before(early) && h.happens("an interval is unfinished", 8) {
		h.waitUntil(early)
		table := h.table(from, until)
		table.Intervals[until-from-1].Energy[interval.Import] /= 2
		h.send(table)
		h.unsound = h.unsound || h.inventsReadings
	}
	h.waitUntil(slotTime(until))
	h.NowUnix += h.random.Int64N(2)
	if h.happens("a canary precedes the true table", 12) {
		reveal := h.deliverCanary(h.sign(inflated(h.table(from, until))).Capture)
		h.postponed = append(h.postponed, func() { h.Accept(reveal) })
	}
	h.transmit(from, until)
	if h.happens("the parameters change", 20) {
		h.setParameter(interval.ParameterUncertainty, 6000+int64(from))
		h.recalibrated = true
	}
	if h.happens("the key rolls over", 15) && len(h.samples) > 0 {
		h.rollOver()
		h.send(h.table(from, until)) // a key must sign before the next one can replace it
	}
}

// transmit sends the table of some slots, or fails to.
func (h *history) transmit(from, until int) {
	table := h.table(from, until)
	switch {
	case h.happens("a table is left out", 12):
	case h.happens("a sample is lost", 25):
		h.sign(table).lost = true
		h.unsound = true
	case h.happens("a sample is late", 25):
		h.late = append(h.late, h.sign(table).Capture)
	case h.happens("a sample is refused", 20):
		table.Intervals[0].Status = interval.ChipHadFault
		h.deliver(h.sign(table).Capture)
	case h.happens("a sample has no time", 25):
		table.Intervals[0].Status = interval.ClockWasInvalid
		s := h.sign(table)
		s.undated = true
		h.deliver(s.Capture)
	case h.happens("a sample is overtaken", 20):
		s := h.sign(table)
		s.billable = true
		h.postponed = append(h.postponed, func() { h.deliver(s.Capture) })
		return
	default:
		h.send(table)
		return
	}
	if h.happens("the gap stays", 5) {
		h.unsound = true
		return
	}
	h.postponed = append(h.postponed, func() { h.send(h.table(from, until)) })
}

// finish adds the records that follow the last slot.
func (h *history) finish() {
	for _, step := range h.postponed {
		step()
	}
	h.waitUntil(h.now().Add(48 * time.Hour))
	for _, s := range h.late {
		h.deliver(s)
	}

	all := len(h.truth)
	h.deliver(sign(h.neighbour, inflated(h.table(0, all))))
	if h.happens("the neighbour gets a canary", 3) {
		reveal := h.deliverCanary(sign(h.neighbour, h.table(0, 1)))
		if h.happens("the neighbour's canary is revealed", 2) {
			h.Accept(reveal)
		}
	}
	// A false table follows the true ones, because no verifier can recognise it without them.
	switch {
	case h.happens("everything is sent again", 3):
		h.send(h.table(0, all))
	case h.unsound:
	case h.happens("everything is sent again with other amounts", 5):
		h.send(inflated(h.table(0, all)))
		h.samples[len(h.samples)-1].contradicts = true
		h.unsound = true
	case h.happens("a canary is never revealed", 8):
		s := h.sign(inflated(h.table(all/2, all)))
		s.contradicts = true
		h.deliverCanary(s.Capture)
		h.unsound = true
	}
}

// object may add a statement against a sample.
func (h *history) object() {
	from := time.Unix(0, h.samples[h.random.IntN(len(h.samples))].capturedAt())
	until := from.Add(time.Second)
	h.NowUnix += 60
	switch {
	case h.happens("the meter is doubted", 12):
		h.doubt(record.SubjectMeter("home"), from, until)
	case h.happens("the module is doubted", 12):
		h.doubt(record.SubjectAlgorithm(h.Algorithm), from, until)
	case !h.recalibrated && h.happens("the registration is doubted", 8):
		registration := digest.Digest(must(state.GetMeter(h.Store, "home")).GetRegistration())
		h.doubt(record.SubjectStatement(registration), from, until)
	case !h.recalibrated && h.happens("the verification is corrected", 8):
		correction := h.Correction("home", h.registration)
		correction.Verification = &recordv1.Verification{
			Certificate:        "certificate",
			ValidFromUnixNano:  until.UnixNano(),
			ValidUntilUnixNano: until.AddDate(0, 6, 0).UnixNano(),
		}
		h.Accept(h.Sign(correction, statetest.Body()))
	case h.happens("the seal is broken", 10):
		h.Accept(h.Sign(h.BrokenSeal("home", from.UnixNano()-1), statetest.Body()))
	case h.happens("a doubt is lifted", 8):
		h.doubt(record.SubjectMeter("home"), from, until)
		h.Accept(h.Sign(h.Doubt(record.SubjectMeter("home")), statetest.Body()))
		return
	case h.happens("the meter is decommissioned", 4):
		h.decommission()
		return
	default:
		return
	}
	h.log = append(h.log, fmt.Sprint("  at ", from.UTC()))
	h.contested = receipt.Span{From: from.UnixNano(), Until: until.UnixNano()}
	h.unsound = true
}
