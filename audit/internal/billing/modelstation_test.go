package billing

import (
	"crypto/ecdsa"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/ocmf"
	"github.com/lacre-metrology/lacre/algorithms/ocmf/ocmf2"
	ocmfsim "github.com/lacre-metrology/lacre/algorithms/ocmf/sim"
	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/receipt"
	header "github.com/lacre-metrology/lacre/core/sample"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

var stationKey = ocmfsim.Key(ocmfsim.Station)

// Where a station signs its energy.
const (
	lifeOnly = iota
	sessionOnly
	sessionAndLife
	sessionAndXV
	sessionAndU
)

// charger is a charging station.
type charger struct {
	*history

	registers       int
	orderly         bool // its records arrive in order, and none is lost
	reckless        bool // any quirks may coincide
	stalled         bool // its meter did not count the latest session
	entangled       bool // see entangle
	exports         bool
	exportFirst     bool          // it lists the export register first, and exports nothing
	version1        bool          // it is registered with version 1.0.0 of the module
	state           string        // of its clock, normally
	offset          time.Duration // of its clock, normally
	page, fiscal    int64
	now             time.Time
	total, exported int64       // Wh
	totalAtRestart  int64       // the value of total at the latest restart of the page counter
	begins          []time.Time // of the sessions, as they happened and as wrong clocks showed them
	signedBegins    []string    // the times that the sessions' first readings show
	records         []*charging.Record
	restarts        []int         // indices of the records that follow a restart of the page counter
	resetBefore     []int         // indices of the sessions that follow a reset of the registers
	resets          []int         // indices of the records that follow a reset of the registers
	strays          []int         // indices of the records that follow energy between sessions
	totals          []signedTotal // of all readings
	firstWithNewKey int           // index of the first record that is signed with replacementKey, or 0
	undated         []int         // indices of the sessions with a wrong clock
	claimedEnds     map[int]int64 // by session, the end that a jumping clock shows
	broken          []int         // indices of the sessions that have a fault or lack a record
	pauses          []int         // indices of the sessions that are followed by a disputed pause
	sessionOf       []int         // for each record, the index of the latest session that had begun
}

// fault is like quirk, for something that damages the latest session.
func (c *charger) fault(name string, n int) bool {
	happens := c.quirk(name, n)
	if happens {
		c.breakSession()
	}
	return happens
}

func (c *charger) breakSession() { c.broken = append(c.broken, len(c.truth)-1) }

// disputePause records that energy may have flowed at any time since the last reading, which is at most an hour
// after the latest session. No bill for a part of that time may be complete.
func (c *charger) disputePause() {
	latest := len(c.truth) - 1
	c.pauses = append(c.pauses, latest)
	pause := period{c.truth[latest].at + int64(time.Hour+c.offset), c.now.Add(c.offset).UnixNano()}
	for _, at := range append([]int64{pause.from}, c.cuts...) {
		if pause.has(at) {
			c.disputed = append(c.disputed, at)
		}
	}
	c.disputed = append(c.disputed, pause.until)
}

// instant is what the station reads at one time.
type instant struct {
	clock, reason, status    string
	session, total, exported int64
}

func (c *charger) read(clock func(time.Time) string, reason string, session int64) instant {
	c.recordTotal()
	return instant{clock(c.now), reason, "G", session, c.total, c.exported}
}

func stamp(at time.Time, state string) string {
	return at.UTC().Format("2006-01-02T15:04:05") + ",000+0000 " + state
}

func (c *charger) sign(instants ...instant) {
	pagination := fmt.Sprint("T", c.page)
	if instants[0].reason == "F" {
		c.fiscal++
		pagination, instants[0].reason = fmt.Sprint("F", c.fiscal), ""
	} else {
		c.page++
	}
	var readings, extra []string
	for _, i := range instants {
		reading := func(code string, wh int64, more string) string {
			return fmt.Sprintf(`{"TM":%q,"TX":%q,"RV":%d,"RI":%q,"RU":"Wh","ST":%q%s}`,
				i.clock, i.reason, wh, code, i.status, more)
		}
		if c.exportFirst {
			readings = append(readings, reading("1-0:2.8.0", 1000, ""))
		}
		vendor := ""
		switch c.registers {
		case lifeOnly, sessionAndLife:
			readings = append(readings, reading("1-0:1.8.0", i.total, ""))
		case sessionAndXV:
			vendor = fmt.Sprintf(`,"XV":%d,"XI":"1-0:1.8.0*255","XU":"Wh"`, i.total)
		case sessionAndU:
			extra = append(extra, reading("01-00:9C.08.00.FF", i.total, ""))
		}
		if c.registers != lifeOnly {
			readings = append(readings, reading("01-00:B3.08.00*FF", i.session, vendor))
		}
		if c.exports {
			readings = append(readings, reading("1-0:2.8.0", i.exported, ""))
		}
	}
	payload := fmt.Sprintf(`{"PG":%q,"MS":"M-1","RD":[%s]}`, pagination, strings.Join(readings, ","))
	if extra != nil {
		payload = fmt.Sprintf(`%s,"U":[%s]}`, payload[:len(payload)-1], strings.Join(extra, ","))
	}
	signature := ocmfsim.Sign(c.keyOf(len(c.records)), payload)
	records, err := charging.Read(fmt.Appendf(nil, `OCMF|%s|{"SD":"%X"}`, payload, signature))
	if err != nil {
		c.Fatal(err)
	}
	records[0].Place = fmt.Sprint("#", len(c.records))
	c.records = append(c.records, records[0])
	c.sessionOf = append(c.sessionOf, len(c.truth)-1)
	c.logf("  #%d %s %v", len(c.records)-1, pagination, instants)
}

// generateStation simulates up to 14 sessions. The first is before the periods and the last is after them.
func generateStation(h *history, first time.Time) { simulateStation(h, first, false) }

func simulateStation(h *history, first time.Time, resets bool) *charger {
	const day = 24 * time.Hour
	h.unit, h.every = 1000, []Every{0, Day}[h.intN(2)]
	for i := range 4 {
		h.cuts = append(h.cuts, first.In(h.zone).AddDate(0, 0, 6*i).UnixNano())
	}
	c := &charger{history: h, registers: h.intN(5), exports: h.oneIn(3), state: "S", page: 1 + int64(h.intN(9)),
		now: first.Add(-2 * day), total: 1 + int64(h.intN(100_000)), claimedEnds: map[int]int64{}}
	if resets && c.registers == sessionOnly { // it would have nothing to reset
		c.registers = lifeOnly
	}
	h.logf("registers %d", c.registers)
	running, shape := c.registers != sessionOnly, h.intN(4)
	if h.quirk("the clock is never checked", 4) {
		c.state = "I"
		if h.quirk("the clock is always wrong", 3) {
			c.offset = time.Duration(h.intN(80)-40) * time.Hour
			h.breaks(UncheckedClockRight, 0, endOfTime)
		}
		c.chooseModule()
	}
	c.orderly = h.oneIn(3)
	faulty := h.oneIn(2)
	// Version 1.0.0 reports too little to resolve faults, restarts, readings between sessions, or disorder. Package
	// charging bills stored stations that have those.
	plain := c.version1
	c.reckless = faulty && h.oneIn(3) && !plain
	c.orderly = c.orderly || plain
	faulty = faulty && !plain
	shared := (running && !plain || c.reckless) && h.quirk("another meter shares the page counter", 6)
	restarts := c.reckless || c.orderly && !shared && !plain && (running || h.oneIn(2))
	usual := c.usualClock
	n, wrongBefore := 2+h.intN(13), false
	if resets {
		c.resetBefore = []int{1 + h.intN(n-1), h.intN(4 * n)}
	}
	for i := range n {
		inner, clock := i > 0 && i < n-1, usual
		switch {
		case i == n-1:
			c.now = time.Unix(0, max(c.now.UnixNano(), h.cuts[3])).Add(time.Hour + c.offset.Abs())
		case inner && h.quirk("a session ends at the end of a period", 12):
			soonest := c.now.Add(2 * time.Hour).UnixNano()
			if at := slices.IndexFunc(h.cuts, func(cut int64) bool { return cut > soonest }); at >= 0 {
				c.now = utc(h.cuts[at]).Add(-time.Hour - time.Duration(h.intN(2))*time.Second)
			}
		}
		if i > 0 && shared {
			c.page += int64(h.intN(4))
		}
		if i > 0 && restarts && h.quirk(quirkRestart, 8) {
			c.restartCounter()
		}
		if i > 0 && slices.Contains(c.resetBefore, i) {
			c.resetRegisters()
		}
		if i > 0 && c.looksNew() {
			c.breaks(NoHiddenRestart, 0, c.now.UnixNano())
		}
		if i > 0 && running && faulty && (!c.reckless || c.exports) && h.quirk("energy flows between sessions", 16) {
			if c.reckless { // a false session may include it, and such an import would look like energy counted twice
				c.exported += 1 + int64(h.intN(500))
			} else {
				c.total += 1 + int64(h.intN(500))
			}
			c.strays = append(c.strays, len(c.records))
			c.disputePause()
		}
		resolvable := inner && !wrongBefore && (!restarts || running && (c.state == "S" || c.page > 1))
		wrong := (resolvable || c.reckless) && h.oneIn(7)
		if wrongBefore = wrong; wrong {
			clock = c.wrongClock()
		}
		if wrong && c.reckless {
			c.entangle()
		}
		c.session(clock, shape, faulty && (inner && !wrong || c.reckless))
		switch c.now = c.now.Add(time.Hour); {
		case h.quirk("a fiscal reading", 8):
			reading := c.read(usual, "F", 0)
			if c.stalled { // a reading that reports no error is trusted
				reading.status = "M"
			}
			c.sign(reading)
		case i < n-1 && !plain && h.quirk("a reading between sessions", 8):
			c.sign(c.read(usual, "", 0))
		}
		c.now = c.now.Add(time.Hour + time.Duration(h.intN(40*24/n))*time.Hour)
	}
	if shared && (!running || len(c.restarts) > 0 || h.quirks[quirkStall]) {
		c.entangle()
	}
	c.importAll(faulty)
	c.recordDamage()
	return c
}

func (c *charger) usualClock(at time.Time) string { return stamp(at.Add(c.offset), c.state) }

// wrongClock returns the clock of one session. Such a session can be billed in the right period only if the sessions
// before and after it are in that period too.
func (c *charger) wrongClock() func(time.Time) string {
	c.undated = append(c.undated, len(c.truth))
	jump := func(by time.Duration) func(time.Time) string {
		by += c.offset
		coincides := func(begin time.Time) bool { return c.now.Add(by).Sub(begin).Abs() < 2*time.Hour }
		if (c.registers == sessionOnly || c.version1) && slices.ContainsFunc(c.begins, coincides) {
			c.entangle()
		}
		c.begins = append(c.begins, c.now.Add(by))
		c.claimedEnds[len(c.truth)] = c.now.Add(by + time.Hour).UnixNano()
		return c.shiftedClock(by)
	}
	switch shift := time.Duration(1+c.intN(200)) * time.Hour; {
	case c.reckless && c.quirk("an unchecked clock is off by hours", 2):
		return jump(time.Duration(c.intN(200)-100) * time.Hour)
	case c.state == "S" && c.quirk("an unchecked clock jumps ahead", 4):
		return jump(24*shift + 60*24*time.Hour)
	case c.state == "S" && len(c.begins) > 0 && c.quirk("an unchecked clock jumps back", 2):
		return jump(c.begins[len(c.begins)-1].Sub(c.now) - shift - 2*time.Hour)
	case c.state != "S" && c.orderly && len(c.truth) > 2 && c.quirk("an unchecked clock jumps back", 2):
		// Before all sessions, so that at least two times refute it. Both c.begins and jump include the offset.
		return jump(c.begins[0].Sub(c.now) - c.offset - shift - 2*time.Hour)
	}
	c.quirk("the clock is unset", 1)
	return func(at time.Time) string { return stamp(time.Unix(at.Unix()%(365*86_399), 0), "U") }
}

// session simulates a session of one hour.
func (c *charger) session(clock func(time.Time) string, shape int, faulty bool) {
	var export int64
	if c.exports {
		export = int64(c.intN(3000))
	}
	amounts := c.deliver(c.now.Add(time.Hour).UnixNano(), export)
	begin := c.read(clock, "B", 0)
	c.begins = append(c.begins, c.now.Add(c.offset))
	c.recordBegin(begin)
	maySignAgain := shape == 0 && !c.copyCouldHideStall()
	mayBeHidden := c.couldHideNextPage()
	c.stalled = shape == 0 && faulty && !mayBeHidden && c.fault(quirkStall, 16)
	if shape > 0 {
		c.sign(begin)
	} else if c.stalled {
		c.signError(begin)
		amounts[0] = 0
	}
	half := amounts[0] / 2
	if c.now, c.total = c.now.Add(time.Hour/2), c.total+half; shape > 1 && c.quirk("a periodic reading", 3) {
		c.sign(c.read(clock, "C", half))
	}
	c.now, c.total, c.exported = c.now.Add(time.Hour/2), c.total+amounts[0]-half, c.exported+export
	end := c.read(clock, "E", amounts[0])
	switch {
	case shape > 0 && faulty && c.fault("the end of a session is never signed", 16):
		return
	case shape == 0 || shape == 3:
		c.sign(begin, end)
	default:
		c.sign(end)
	}
	if maySignAgain && !c.stalled && end.clock == c.usualClock(c.now) && c.quirk("a session is signed again", 8) {
		switch {
		case mayBeHidden: // the copy is exact
		case faulty && (c.orderly || c.exports) && c.fault("the copy of a session differs", 2):
			if c.orderly {
				end.session, end.total = end.session+1, end.total+1
			} else { // the copy may be billed, and a wrong import would look like energy that is counted twice
				end.exported++
				c.breaks(NoErrorInMissingPages, c.now.UnixNano(), c.now.UnixNano())
			}
			c.disputed = append(c.disputed, c.now.Add(c.offset).UnixNano())
		case c.quirk("the copy of a session ends later", 2):
			end.clock = clock(c.now.Add(time.Minute))
			if !c.orderly {
				c.breaks(NoErrorInMissingPages, c.now.UnixNano(), c.now.Add(time.Minute).UnixNano())
			}
			if c.state != "S" && (c.registers == sessionOnly || c.version1) {
				c.breakSession()
			}
		}
		c.sign(begin, end)
	}
}

// importAll delivers the records in batches to the importer's planner, and measures what it plans.
func (c *charger) importAll(faulty bool) {
	var queue []*charging.Record
	lossy := faulty && !c.orderly
	firstHeld, endHeld := c.hideRestart()
	for i, r := range c.records {
		if firstHeld <= i && i < endHeld {
			continue
		}
		if lossy && c.quirk("a record is lost", 16) {
			if isTransaction := ocmf.Page(ocmf.Member(r.Payload, "PG")) >= 0; isTransaction {
				c.broken = append(c.broken, c.sessionOf[i])
				c.disputed = nil
			}
			continue
		}
		queue = append(queue, r)
	}
	if !c.orderly && c.quirk("records are reordered", 2) {
		shuffle(c.history, queue)
	} else if at := c.intN(len(queue) + 1); !c.orderly && c.quirk("the first records arrive last", 1) {
		queue = slices.Concat(queue[at:], queue[:at])
	}
	if firstHeld < endHeld && c.oneIn(2) {
		queue = append(queue, c.records[firstHeld:endHeld]...)
	}
	queue = c.loseAroundResets(queue)

	// The importer accepts only the registered key, so the records of the old key are imported first.
	var ledger charging.Ledger
	c.importQueue(&ledger, stationKey, queue)
	if c.firstWithNewKey == 0 {
		return
	}
	if c.version1 && !c.exportFirst && c.quirk("the module changes with a reset", 2) {
		c.version1 = false
	}
	c.importQueue(&ledger, replacementKey, queue)
}

// importQueue imports the records in queue that signer signed, while the station is registered with that key.
func (c *charger) importQueue(ledger *charging.Ledger, signer *ecdsa.PrivateKey, queue []*charging.Record) {
	hasOtherKey := func(r *charging.Record) bool { return c.keyOf(slices.Index(c.records, r)) != signer }
	queue = slices.DeleteFunc(slices.Clone(queue), hasOtherKey)
	public, _ := ocmfsim.PublicKey(signer)
	key, err := charging.ParseKey([]byte(hex.EncodeToString(public)))
	if err != nil {
		c.Fatal(err)
	}
	var batch []*charging.Record
	for done := 0; done < len(queue); {
		n := min(len(queue)-done, 1+c.intN(6))
		if batch, done = append(batch, queue[done:done+n]...), done+n; c.quirk("a record arrives again", 4) {
			batch = append(batch, queue[c.intN(done)])
		}
		plan, err := ledger.Plan(key.Point().Parameters(), batch)
		if err != nil {
			c.Fatal(err)
		}
		if len(plan.Left) > 0 {
			c.Fatalf("the importer leaves out %v\n%s", plan.Left, strings.Join(c.log, "\n"))
		}
		for _, m := range plan.Import {
			spansReset := c.joinsAcross(c.resets, m)
			if spansReset && c.quirk("records from both sides of a reset are joined, and left out", 1) {
				continue
			}
			if c.joinsAcross(c.strays, m) && c.joinsAcross(c.restarts, m) {
				c.logf("records from both sides of energy between sessions are joined, and left out")
				continue
			}
			result := m.Result
			if m.Sealed != "" { // other tests compare the other planned results with the module's
				result = c.measure(key, m.Text)
			}
			ledger.Add(result)
			c.logf("measured %s to %s: code %d", m.Records[0].Place, m.Records[len(m.Records)-1].Place, result.Code)
			if c.version1 {
				c.submitAsVersion1(key, &m)
			} else {
				c.submit(result)
			}
		}
		batch = plan.Waiting
	}
}

// submit puts a result on the ledger, perhaps after a measurement that must not be billed.
func (c *charger) submit(result abi.Output) {
	switch {
	case result.Code != ocmf2.Valid:
	case c.quirk("a session is late, and sent again in time", 30):
		c.record(result).Message.Disposition = recordv1.Disposition_DISPOSITION_LATE
	case c.quirk("a canary is sent", 20):
		signal := abi.Output{Values: slices.Clone(result.Values)}
		signal.Values[ocmf2.ValueEnergy] = canaryImport * c.unit
		c.reveal(c.record(signal))
	}
	c.record(result)
}

func (c *charger) record(result abi.Output) *receipt.Measurement {
	module := "ocmf"
	if c.version1 {
		module = "ocmf 1.0.0"
	}
	m := &receipt.Measurement{Result: result, Message: new(recordv1.Measurement),
		Claim: &claim.Claim{Algorithm: instrument.ModuleNamed(module).Digest},
		Sample: &header.Sample{Header: header.Header{MeterID: "a", Counter: uint64(len(c.ledger)) + 1,
			CapturedAtUnixNano: c.now.UnixNano()}}}
	c.ledger = append(c.ledger, m)
	return m
}

// recordDamage allows incomplete bills around each broken session or pause, and around each session with a wrong
// clock if a period ends there.
func (c *charger) recordDamage() {
	c.recordResets()
	if c.entangled {
		c.recordEntanglement()
	}
	if c.quirks["the copy of a session differs"] && c.quirks[quirkRestart] {
		c.damage(0, endOfTime) // the wrong total can join pages from both sides of a restart
	}
	for _, i := range slices.Concat(c.broken, c.pauses) {
		c.damage(c.soundAround(i))
	}
	for _, i := range c.undated {
		before, after := c.soundAround(i)
		if slices.ContainsFunc(c.cuts, func(cut int64) bool { return before < cut && cut <= after }) {
			c.damage(before, after)
		}
	}
	for i, claimed := range c.claimedEnds {
		if c.state != "S" || c.isUnplaced(i) { // exceptions in the docs: no better clock refutes that time
			c.damage(claimed, claimed)
		}
	}
}

// isUnplaced reports whether only its own clock may place session i, because the station has no running total and
// pages may be missing on both sides of the session. A wrong time then looks like a restart of the page counter.
func (c *charger) isUnplaced(i int) bool {
	isBroken := func(session int) bool { return slices.Contains(c.broken, session) }
	return c.registers == sessionOnly && isBroken(i-1) && (isBroken(i) || isBroken(i+1))
}

// soundAround returns the ends of the last sound session up to session i, and of the first after it. A sound session
// has no fault and a right clock.
func (c *charger) soundAround(i int) (before, after int64) {
	for other, d := range c.truth {
		if slices.Contains(c.broken, other) || slices.Contains(c.undated, other) {
			continue
		}
		if other > i {
			return before, d.at + int64(c.offset)
		}
		before = d.at + int64(c.offset)
	}
	return before, endOfTime
}

func (c *charger) measure(key *charging.Key, text string) abi.Output {
	samples, err := ocmf.Samples(text)
	if err != nil {
		c.Fatal(err)
	}
	return run(ocmf2.Measure, abi.Input{SampleRateMillihertz: ocmf.SampleRateMillihertz, Samples: samples,
		Parameters: key.Point().Parameters()})
}
