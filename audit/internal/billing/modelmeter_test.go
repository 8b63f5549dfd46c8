package billing

import (
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// cut chooses the periods among n slots of the given length. Each period contains the start of a slot.
func (h *history) cut(start time.Time, n int, length time.Duration) {
	for slot := h.intN(2); slot <= n; slot += 2 + h.intN(n/2) {
		at := start.Add(time.Duration(slot) * length)
		if slot < n && h.quirk("a period begins within an interval", 6) {
			at = at.Add(length / 3)
		}
		h.cuts = append(h.cuts, at.UnixNano())
	}
}

// transmit puts a meter's signed samples on the ledger.
func (h *history) transmit(signed []*receipt.Measurement, faulty bool) {
	for i, m := range signed {
		if m.Sample.Counter = uint64(i) + 1; i > 0 {
			m.Sample.Previous[0] = 1
		}
	}
	signed = slices.DeleteFunc(signed, func(m *receipt.Measurement) bool {
		if faulty && h.fault("a sample is late", 30) {
			m.Message.Disposition, h.spoilt = recordv1.Disposition_DISPOSITION_LATE, true
		}
		lost := faulty && h.fault("a sample is lost", 20)
		h.spoilt = h.spoilt || lost
		return lost
	})
	if h.quirk("samples are reordered", 3) {
		shuffle(h, signed)
	}
	for _, m := range signed {
		h.logf("arrived: %s/%d", m.Sample.MeterID, m.Sample.Counter)
	}
	h.ledger = append(h.ledger, signed...)
}

// dispute signs a copy that differs from the truth. It arrives after all other samples: a bill cannot know that a copy
// is wrong unless it has the right one too.
func (h *history) dispute(m *receipt.Measurement, counter int, at int64) {
	m.Sample.Counter, m.Sample.Previous[0] = uint64(counter), 1
	if !h.spoilt {
		h.ledger, h.disputed = append(h.ledger, m), append(h.disputed, at)
	}
}

// chip is an interval meter, or the table that a program signs for one.
type chip struct {
	*history

	id         string
	start, now time.Time
	intervals  []interval.Counts
	opening    [2]uint64
	invents    bool              // it has no register readings, and carries them over as "lacre meter send" does
	valid      []interval.Sample // what it has signed
	signed     []*receipt.Measurement
}

// sample returns a range of the intervals.
func (c *chip) sample(from, until int) interval.Sample {
	s := interval.Sample{StartMinute: uint32(c.start.Unix() / 60), Registers: c.opening, Intervals: c.intervals[:from]}
	if s = s.Next(15); c.invents {
		s.Registers = [2]uint64{}
		for _, earlier := range c.valid {
			s.Registers = earlier.Next(15).Registers
			if earlier.Next(15).StartMinute == s.StartMinute {
				break
			}
		}
	}
	s.Intervals = slices.Clone(c.intervals[from:until])
	return s
}

func (c *chip) measure(s interval.Sample, at time.Time) *receipt.Measurement {
	m := measured(c.id, 0, s)
	m.Result = run(interval.Measure, abi.Input{SampleRateMillihertz: interval.RateMillihertz,
		Parameters: []int64{1_000_000, 0, 5000, 15, 1_000_000_000}, Samples: s.Channels()})
	m.Sample.CapturedAtUnixNano = at.UnixNano()
	c.logf("  %s/%d at %v: %v %v", c.id, len(c.signed)+1, at, s.Start(), s)
	return m
}

// sign signs a sample at the given time, or at once if that time has passed.
func (c *chip) sign(s interval.Sample, at time.Time) {
	if at.After(c.now) {
		c.now = at
	}
	m := c.measure(s, c.now)
	if c.signed = append(c.signed, m); m.Result.Code == interval.Valid {
		c.valid = append(c.valid, s)
	}
}

// generateIntervals simulates up to 20 quarter hours around a midnight, of one meter or of two in succession.
func generateIntervals(h *history, midnight time.Time) {
	n, faulty := 6+h.intN(14), h.oneIn(2)
	start := midnight.Add(time.Duration(h.intN(16)-12) * quarter)
	h.unit, h.every = 1, []Every{0, Every(quarter), Every(time.Hour), Day}[h.intN(4)]
	h.cut(start, n, quarter)
	a := &chip{history: h, id: "a", start: start}
	meters, removed := []*chip{a}, start.Add(24*time.Hour)
	for i, c := 0, a; i < n; i++ {
		at := start.Add(time.Duration(i) * quarter)
		counts := func(status interval.Status) interval.Counts {
			amounts := h.deliver(at.UnixNano(), int64(h.intN(1000)))
			return interval.Counts{Energy: [2]uint32{uint32(amounts[0]), uint32(amounts[1])}, Status: status}
		}
		var status interval.Status
		if i > 0 && c == a && h.quirk("the meter is replaced", 40) {
			if c = (&chip{history: h, id: "b", start: at}); h.quirk("the meter is replaced within an interval", 2) {
				a.intervals, removed, status = append(a.intervals, counts(0)), at.Add(quarter/2), interval.PowerWasCut
			}
			meters, h.meters = append(meters, c), []string{"a", "b"}
		}
		c.intervals = append(c.intervals, counts(status))
	}
	for _, c := range meters {
		if c.invents = h.quirk("the table has no registers", 3); !c.invents {
			c.opening = [2]uint64{1 + uint64(h.intN(1_000_000)), uint64(h.intN(1_000_000))}
		}
		c.live(removed, faulty)
		// An exception in the docs: nothing shows that the last, unfinished interval of a replaced meter is lost.
		h.transmit(c.signed, faulty && removed.Sub(start)%quarter == 0)
		removed = start.Add(24 * time.Hour)
	}
	if c := meters[len(meters)-1]; faulty && h.fault("a copy differs", 3) {
		i := h.intN(len(c.intervals))
		s := c.sample(i, min(len(c.intervals), i+1+h.intN(3)))
		s.Intervals[0].Energy[h.intN(2)] += 7
		h.dispute(c.measure(s, removed), len(c.signed)+1, s.Start().UnixNano())
	}
}

// live signs all intervals by the given time.
func (c *chip) live(end time.Time, faulty bool) {
	var parts [][2]int
	for from := 0; from < len(c.intervals); from = parts[len(parts)-1][1] {
		parts = append(parts, [2]int{from, min(len(c.intervals), from+1+c.intN(6))})
	}
	// Only a meter's first sample can show that it was installed within an interval.
	if fixed := int(c.intervals[0].Status); c.quirk("files are sent in any order", 3) {
		shuffle(c.history, parts[fixed:])
	}
	for i := 0; i < len(parts); i++ {
		from, until := parts[i][0], parts[i][1]
		s := c.sample(from, until)
		last := s.Start().Add(time.Duration(until-from-1) * quarter)
		switch plain := s.Intervals[0].Status == 0; {
		case plain && c.quirk("a sample is refused, and sent again", 10):
			s.Intervals[0].Status = []interval.Status{interval.ChipHadFault, interval.ClockWasInvalid}[c.intN(2)]
			parts = append(parts, parts[i])
		case plain && !c.invents && end.Sub(last) > quarter && !c.now.After(last) &&
			c.quirk("an unfinished interval is sent again in full", 8):
			partial := c.sample(from, until)
			partial.Intervals[until-from-1].Energy = [2]uint32{}
			c.sign(partial, last.Add(quarter*2/3))
		}
		at := last.Add(quarter)
		if at.After(end) {
			at = end
		}
		if c.sign(s, at); !c.invents && c.quirk("an overlapping sample is sent", 6) {
			from := c.intN(len(c.intervals))
			c.sign(c.sample(from, min(len(c.intervals), from+1+c.intN(8))), end)
		} else if s.Intervals[0].Status == 0 && c.quirk("a sample is sent twice", 8) {
			c.sign(s, at)
		}
	}
	if faulty && !c.invents && len(c.valid) > 1 && c.fault("the registers jump", 12) {
		c.signed[len(c.signed)-1].Result.Values[interval.ValueImportRegister]++
	}
}

// generateWaveform simulates up to 24 windows around a midnight, of one meter or of two in succession.
func generateWaveform(h *history, midnight time.Time) {
	const length = 25 * time.Second
	n, faulty := 6+h.intN(19), h.oneIn(2)
	start := midnight.Add(-time.Duration(h.intN(n*25)) * time.Second)
	h.unit, h.every = 1, []Every{0, Every(time.Minute), Day}[h.intN(3)]
	h.cut(start, n, length)
	id := "a"
	var signed []*receipt.Measurement
	measure := func(at time.Time, amounts pair) *receipt.Measurement {
		m := window(id, 0, at.UnixNano(), length)
		m.Result.Values[0], m.Result.Values[2] = amounts[0], amounts[1]
		h.logf("  %s/%d: %v %v", id, len(signed)+1, at, amounts)
		return m
	}
	var at time.Time
	var amounts pair
	for i := range n {
		if i > 0 && id == "a" && h.quirk("the meter is replaced", 40) {
			h.transmit(signed, faulty)
			id, signed, h.meters = "b", nil, []string{"a", "b"}
		}
		at = start.Add(time.Duration(i) * length)
		amounts = h.deliver(at.UnixNano(), int64(h.intN(1000)))
		if signed = append(signed, measure(at, amounts)); faulty && h.fault("a window is refused", 30) {
			signed[len(signed)-1].Result.Code, h.spoilt = 2, true
		} else if h.quirk("a window is signed twice", 20) {
			signed = append(signed, measure(at, amounts))
		}
	}
	if h.transmit(signed, faulty); faulty && h.fault("a copy differs", 4) {
		h.dispute(measure(at, pair{amounts[0] + 7, amounts[1]}), len(signed)+1, at.UnixNano())
	} else if later := at.Add(length / 4); faulty && h.fault("part of a window is signed again", 4) {
		h.dispute(measure(later, amounts), len(signed)+1, later.UnixNano())
	}
}
