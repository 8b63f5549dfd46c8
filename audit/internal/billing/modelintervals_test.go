package billing

import (
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/core/receipt"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// chip is an interval meter, or the table that a program signs for one.
type chip struct {
	*history

	id         string
	start, now time.Time
	end        time.Time // by which it has signed everything
	intervals  []interval.Counts
	opening    [2]uint64
	invents    bool              // it has no register readings, and carries them over as "lacre meter send" does
	valid      []interval.Sample // what it has signed
	signed     []*receipt.Measurement

	// A technician may visit the meter between two intervals. No sample spans that time.
	visit        int       // the index of the next interval; 0 without a visit
	laterVersion int       // of the parameters after the visit
	jump         [2]uint64 // what the registers count during the visit, outside any interval
	resets       bool      // the jump takes the registers to zero
}

// generateIntervals simulates up to 20 quarter hours around a midnight, of one meter or of two in succession.
func generateIntervals(h *history, midnight time.Time) {
	n := 6 + h.intN(14)
	faulty := h.oneIn(2)
	start := midnight.Add(time.Duration(h.intN(16)-12) * quarter)
	h.unit = 1
	h.length = quarter
	h.every = []Every{0, Every(quarter), Every(20 * time.Minute), Every(time.Hour), Day}[h.intN(5)]
	h.cut(start, n)
	meters := h.countIntervals(start, n)
	if len(meters) == 1 && h.quirk("the meter is decommissioned within an interval", 8) {
		meters[0].decommission()
	}
	for _, c := range meters {
		c.invents = h.quirk("the table has no registers", 3)
		if !c.invents {
			c.opening = [2]uint64{1 + uint64(h.intN(1_000_000)), uint64(h.intN(1_000_000))}
			c.planVisit(faulty)
		}
		c.live(faulty)
		h.transmit(c.signed, faulty)
		c.findBreaches()
		if c.invents && h.spoilt {
			h.damage(c.start.UnixNano(), endOfTime) // any sample may have carried its readings over from a spoilt one
		}
	}
	if h.spoilt {
		h.disputed = nil // a jump shows only if the samples on both sides are billable
	}
	if c := meters[len(meters)-1]; faulty && h.quirk("a copy differs", 3) {
		s := c.anySample(3)
		s.Intervals[0].Energy[h.intN(2)] += 7
		h.dispute(c.measure(s, c.end), len(c.signed)+1, s.Start().UnixNano())
	}
}

// countIntervals delivers the energy of n intervals, and returns the meters that counted it.
func (h *history) countIntervals(start time.Time, n int) []*chip {
	old := &chip{history: h, id: "a", start: start, end: start.Add(24 * time.Hour)}
	meters := []*chip{old}
	c := old
	for i := range n {
		at := old.startOf(i)
		var status interval.Status
		if i > 0 && c == old && h.quirk("the meter is replaced", 25) {
			c = &chip{history: h, id: "b", start: at, end: old.end}
			meters = append(meters, c)
			h.meters = []string{"a", "b"}
			switch {
			case h.quirk("both meters measure some intervals", 3):
				first := h.intN(i)
				c.start = old.startOf(first)
				c.intervals = slices.Clone(old.intervals[first:])
			case h.quirk("the meter is replaced within an interval", 2):
				old.countInterval(at, 0)
				old.end = at.Add(quarter / 2)
				status = interval.PowerWasCut
			}
		}
		c.countInterval(at, status)
	}
	return meters
}

// decommission ends the meter's service within its last interval, so that only a period which ends by then is sound.
func (c *chip) decommission() {
	lastStart := c.startOf(len(c.intervals) - 1)
	c.id = decommissionedMeter
	c.end = lastStart.Add(quarter / 2)
	c.damage(lastStart.UnixNano(), endOfTime)
}

// findBreaches records the assumptions that the meter's samples break. They must have been transmitted.
func (c *chip) findBreaches() {
	lastStart := c.startOf(len(c.intervals) - 1).UnixNano()
	visit := c.startOf(c.visit).UnixNano()
	hasSignedLaterTime := false // of a time after the visit
	for _, m := range c.signed {
		covered := c.extent(m)
		isLastPart := covered.until == c.end.UnixNano() && c.end.Sub(c.start)%quarter != 0
		if isLastPart && !slices.Contains(c.ledger, m) {
			c.breaks(NothingAfterLastSample, lastStart, lastStart)
		}
		// A reset is in doubt if the calibration changes with it, or if it looks like a table without registers.
		signedBackwards := hasSignedLaterTime && covered.until == visit
		if c.resets && (c.laterVersion == doubleConstant || signedBackwards) {
			c.breaks(NothingBeforeReset, visit, visit)
		}
		hasSignedLaterTime = hasSignedLaterTime || covered.from >= visit
	}
}

func (c *chip) countInterval(at time.Time, status interval.Status) {
	amounts := c.deliver(at.UnixNano(), int64(c.intN(1000)))
	energy := [2]uint32{uint32(amounts[0]), uint32(amounts[1])}
	c.intervals = append(c.intervals, interval.Counts{Energy: energy, Status: status})
}

func (c *chip) startOf(i int) time.Time { return c.start.Add(time.Duration(i) * quarter) }

// planVisit may change the parameters between two intervals, let the registers jump there, or both.
func (c *chip) planVisit(faulty bool) {
	if len(c.intervals) < 2 {
		return
	}
	c.visit = 1 + c.intN(len(c.intervals)-1)
	switch {
	case c.quirk("the meter constant changes", 8):
		c.laterVersion = doubleConstant
		for i := c.visit; i < len(c.intervals); i++ {
			c.intervals[i].Energy[0] *= 2
			c.intervals[i].Energy[1] *= 2
		}
	case c.quirk("another parameter changes", 6):
		c.laterVersion = otherUncertainty
	}
	switch {
	case faulty && c.quirk("the registers restart at zero", 3):
		registers := c.sample(c.visit, c.visit).Registers
		c.jump = [2]uint64{-registers[0], -registers[1]}
		c.resets = true
	case faulty && c.quirk("the registers jump", 2):
		c.jump[c.intN(2)] = 10 + uint64(c.intN(1000))
	case c.laterVersion == firstVersion:
		c.visit = 0
	}
	if c.jump != [2]uint64{} {
		at := c.startOf(c.visit).UnixNano()
		c.damage(at, at)
		c.disputed = append(c.disputed, at)
	}
}

// drawEnd returns the end of a sample that begins with the interval from, and has up to most intervals.
func (c *chip) drawEnd(from, most int) int {
	until := min(len(c.intervals), from+1+c.intN(most))
	if from < c.visit {
		return min(until, c.visit)
	}
	return until
}

func (c *chip) anySample(most int) interval.Sample {
	from := c.intN(len(c.intervals))
	return c.sample(from, c.drawEnd(from, most))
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
	if from >= c.visit {
		s.Registers[0] += c.jump[0]
		s.Registers[1] += c.jump[1]
	}
	s.Intervals = slices.Clone(c.intervals[from:until])
	return s
}

func (c *chip) measure(s interval.Sample, at time.Time) *receipt.Measurement {
	version := firstVersion
	if !s.Start().Before(c.startOf(c.visit)) {
		version = c.laterVersion
	}
	m := measuredWith(version, c.id, 0, s)
	m.Sample.CapturedAtUnixNano = at.UnixNano()
	c.logf("  %s/%d at %v: %v %v", c.id, len(c.signed)+1, at, s.Start(), s)
	return m
}

// sign signs a sample at the given time, or at once if that time has passed.
func (c *chip) sign(s interval.Sample, at time.Time) {
	if c.signUnbillable(s, at).Result.Code == interval.Valid {
		c.valid = append(c.valid, s)
	}
}

// signUnbillable is like sign, but no later sample carries its readings over from s.
func (c *chip) signUnbillable(s interval.Sample, at time.Time) *receipt.Measurement {
	if at.After(c.now) {
		c.now = at
	}
	m := c.measure(s, c.now)
	c.signed = append(c.signed, m)
	return m
}

// live signs all intervals.
func (c *chip) live(faulty bool) {
	var parts [][2]int
	for from := 0; from < len(c.intervals); from = parts[len(parts)-1][1] {
		parts = append(parts, [2]int{from, c.drawEnd(from, 6)})
	}
	// Only a meter's first sample can show that it was installed within an interval.
	if fixed := int(c.intervals[0].Status); c.quirk("files are sent in any order", 3) {
		shuffle(c.history, parts[fixed:])
	}
	for i := 0; i < len(parts); i++ {
		if refused := c.signPart(parts[i][0], parts[i][1]); refused {
			parts = append(parts, parts[i])
		}
	}
	if faulty && !c.invents && len(c.valid) > 1 && c.quirk("a sample has a wrong reading", 12) {
		last := c.signed[len(c.signed)-1]
		last.Result.Values[interval.ValueImportRegister]++
		c.damage(c.extent(last).from, c.extent(last).until)
	}
}

// signPart signs a range of the intervals, and perhaps other samples before and after it.
func (c *chip) signPart(from, until int) (refused bool) {
	s := c.sample(from, until)
	lastStart := c.startOf(until - 1)
	at := c.startOf(until)
	if at.After(c.end) {
		at = c.end
	}
	switch {
	case s.Intervals[0].Status != 0: // it must be the meter's first sample
	case c.quirk("a sample is refused, and sent again", 10):
		s.Intervals[0].Status = []interval.Status{interval.ChipHadFault, interval.ClockWasInvalid}[c.intN(2)]
		refused = true
	case !c.invents && at.Before(c.end) && !c.now.After(lastStart) &&
		c.quirk("an unfinished interval is sent again in full", 6):
		c.signUnfinished(from, until, quarter*2/3)
	case !c.invents && c.end.Before(c.startOf(until)) && !c.now.After(lastStart) &&
		c.quirk("a removed meter signs its last interval twice", 2):
		c.signUnfinished(from, until, quarter/4)
	case c.quirk("a sample is late, and sent again in time", 20):
		c.signUnbillable(s, at).Message.Disposition = recordv1.Disposition_DISPOSITION_LATE
	case c.quirk("a canary is sent", 12):
		signal := c.sample(from, until)
		signal.Intervals[0].Energy[0] = canaryImport
		c.reveal(c.signUnbillable(signal, at))
	}
	c.sign(s, at)
	switch {
	case !c.invents && c.quirk("an overlapping sample is sent", 6):
		c.sign(c.anySample(8), c.end)
	case s.Intervals[0].Status == 0 && c.quirk("a sample is sent twice", 8):
		c.sign(s, at)
	}
	return refused
}

// signUnfinished signs a range of the intervals when the last has lasted only a while, and has no energy yet.
func (c *chip) signUnfinished(from, until int, elapsed time.Duration) {
	lastStart := c.startOf(until - 1)
	partial := c.sample(from, until)
	partial.Intervals[until-from-1].Energy = [2]uint32{}
	c.sign(partial, lastStart.Add(elapsed))
	c.unfinished[c.signed[len(c.signed)-1]] = lastStart.UnixNano()
	if c.id == decommissionedMeter || c.end.Before(c.startOf(until)) {
		c.breaks(NothingAfterLastSample, lastStart.UnixNano(), lastStart.UnixNano()) // until the next copy arrives
	}
}
