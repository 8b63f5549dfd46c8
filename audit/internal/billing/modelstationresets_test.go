package billing

// This file resets the registers of a charging station. No such history is sound.

import (
	"crypto/ecdsa"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	ocmfsim "github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
)

const quirkReset = "the register is reset"

var replacementKey = ocmfsim.Key("replacement")

// generateResets is like generateStation, for a station whose registers are reset at least once.
func generateResets(h *history, first time.Time) { simulateStation(h, first, true) }

// resetRegisters resets the running totals before the next session. The page counter may restart with them.
func (c *charger) resetRegisters() {
	c.quirk(quirkReset, 1)
	c.resets = append(c.resets, len(c.records))
	if c.quirk("the register is reset to a value above zero", 3) {
		c.total = 1 + int64(c.intN(100_000))
	} else {
		c.total = 0
	}
	if !c.quirk("the export register survives a reset", 4) {
		c.exported = 0
	}
	if c.quirk("the page counter restarts with a reset", 2) {
		c.restartCounter()
	}
	if c.firstWithNewKey == 0 && c.quirk("the parameters change with a reset", 3) {
		c.firstWithNewKey = len(c.records)
	}
}

// A signedTotal is the running total of a reading.
type signedTotal struct {
	wh, at int64 // at is in Unix nanoseconds
	resets int   // the number of earlier resets
}

// recordTotal records whether the running total is back at a value from before a reset. If the pages in between are
// missing, the total seems not to have moved.
func (c *charger) recordTotal() {
	now := signedTotal{wh: c.total, at: c.now.UnixNano(), resets: len(c.resets)}
	for _, earlier := range c.totals {
		if now.wh > 0 && earlier.wh == now.wh && earlier.resets < now.resets {
			c.breaks(NoErrorInMissingPages, earlier.at, now.at)
		}
	}
	c.totals = append(c.totals, now)
}

// keyOf returns the key that signs record i.
func (c *charger) keyOf(i int) *ecdsa.PrivateKey {
	if c.firstWithNewKey > 0 && i >= c.firstWithNewKey {
		return replacementKey
	}
	return stationKey
}

// loseAroundResets removes from queue some consecutive records next to each reset, or delays them.
func (c *charger) loseAroundResets(queue []*charging.Record) []*charging.Record {
	for _, reset := range c.resets {
		if c.orderly || !c.quirk("the records around a reset are held back", 2) {
			continue
		}
		held := c.records[max(0, reset-c.intN(5)):min(len(c.records), reset+c.intN(5))]
		queue = slices.DeleteFunc(queue, func(r *charging.Record) bool { return slices.Contains(held, r) })
		if c.oneIn(2) {
			queue = append(queue, held...)
		}
	}
	return queue
}

// recordResets allows any bill to be incomplete, because the totals no longer give the order of the pages.
func (c *charger) recordResets() {
	if len(c.resets) == 0 {
		return
	}
	c.damage(0, endOfTime)
	c.disputed = nil
	c.mayHideReset = c.state != "S" || len(c.undated) > 0
	c.mayCountTwice = c.entangled && len(c.restarts) > 0
}

// joinsAcross reports whether m is a valid session with records from both sides of one of the jumps of a register,
// which are indices of the records that follow them. Its amount is false, but nothing tells it from a sound session in
// several records. The model leaves it out, as an exception in the docs.
func (c *charger) joinsAcross(jumps []int, m charging.Measurement) bool {
	first := slices.Index(c.records, m.Records[0])
	last := slices.Index(c.records, m.Records[len(m.Records)-1])
	isBetween := func(jump int) bool { return min(first, last) < jump && jump <= max(first, last) }
	return m.Result.Code == ocmf2.Valid && slices.ContainsFunc(jumps, isBetween)
}
