package billing

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
)

// ErrNeedsFullRead indicates that a meter's spans overlap, that its readings do not continue or that its last interval
// is unfinished, and that the explanation may be in an interval that was merged or not read, or in a statement. Read
// handles this case by reading everything again.
var ErrNeedsFullRead = errors.New("the bill needs each of the meter's measurements")

// closeBill returns the bill of meters whose measurements have been read. fields describes the billed values. With
// ErrNothing, only the bill's Station is valid.
//
// The numbers are those of the stages in docs/reference/measurements.md, "How a bill is closed".
func closeBill(o *Options, fields []approval.Field, meters []*billedMeter) (*Bill, error) {
	b := &billBuilder{bill: newBill(o, meters), options: o, fields: fields, meters: meters}

	// 1. Find the sessions of charging stations.
	if billsStations {
		b.findSessions()
	}

	// 2. Set aside what cannot be billed.
	for _, m := range meters {
		b.classifySpans(m)
		b.addLostSamples(m)
	}

	// 3. Fix the ends of the period.
	if err := b.fixPeriod(); err != nil {
		return nil, err
	}
	if b.from >= b.until {
		return b.bill, ErrNothing
	}

	// 4. Account for the whole period. For charging stations, stage 1 has done so.
	switch {
	case b.isContinuous():
		if err := b.sweepPeriod(); err != nil {
			return nil, err
		}
	case o.Deliveries:
		for _, m := range meters {
			b.checkDeliveries(m)
		}
	}

	for _, m := range meters {
		// 5. Check that the readings continue.
		if err := b.checkReadings(m); err != nil {
			return nil, err
		}

		// 6. Add up.
		if err := b.addMeterShare(m); err != nil {
			return nil, err
		}
		b.assumeNoHiddenTest(m)
		b.assumeNoHiddenSample(m)
	}
	b.setTotal()
	if err := b.divideIntoTariffs(); err != nil {
		return nil, err
	}

	// 7. Apply the objections.
	if err := b.applyAssessments(); err != nil {
		return nil, err
	}

	// 8. Decide whether the bill is complete.
	b.decideCompleteness()

	// 9. Divide the bill into steps.
	if o.Every == 0 {
		return b.bill, nil
	}
	return b.bill, b.divideIntoSteps()
}

// A billBuilder holds a bill under construction, and what one stage passes to the next.
type billBuilder struct {
	bill    *Bill
	options *Options
	fields  []approval.Field // the billed values
	meters  []*billedMeter

	candidates  []meterSpan // from stage 2: the valid intervals of all meters, including copies
	unbillable  []meterSpan // from stage 2: the samples that are invalid or lost, which may explain a gap
	from, until int64       // from stage 3: the period, with both ends
	total       tally       // from stage 6: the sum of all meters
}

// A billedMeter is one of the meters of a bill.
type billedMeter struct {
	*Meter
	id string

	// These fields are set while the measurements are read.
	fullyRead   bool            // this is Read's second pass: it starts at the first sample, and merges no valid spans
	earlierSum  *pair           // the sum before the period, or nil; the opening reading if there is no running total
	station     *stationLog     // nil unless the meter is a charging station
	deliveries  *deliveryLog    // nil without Options.Deliveries
	statements  meterStatements // empty unless Read has read an interval meter
	ownReadings bool            // a table starts with readings that cannot have been carried over from an earlier one
	mayLackRows bool            // see Source.MayLackRows

	possibleSignals possibleSignals // the samples that a reveal may still show to be test signals

	// These fields are set while the bill is closed.
	billed          []meterSpan // the spans that count, in order; a lead-in among them adds nothing
	shared          []meterSpan // the intervals that are billed for another meter, which agrees; in order
	previousEnds    []*span     // the interval that ends exactly where the period begins, and its copies
	copiedIntervals int         // number of intervals that repeat an interval of this meter
	sharedIntervals int         // number of intervals that repeat an interval of another meter
	mixedSeries     bool        // the first and the last readings count from different origins, so neither is shown
}

// A meterSpan is a span with its meter.
type meterSpan struct {
	*span
	meter  *billedMeter
	copies []*span // the meter's other spans that agree with this one; their readings may differ
}

// newBill returns an empty bill for meters.
func newBill(o *Options, meters []*billedMeter) *Bill {
	var ids []string
	for _, m := range meters {
		ids = append(ids, m.id)
	}
	return &Bill{Meter: strings.Join(ids, " "), Deliveries: o.Deliveries, zone: o.zone()}
}

// isContinuous reports whether intervals must cover the whole period. It is valid after stage 1.
func (b *billBuilder) isContinuous() bool {
	return b.bill.Station == nil && !b.options.Deliveries
}

// classifySpans sorts the spans of m by their use (stage 2). Sessions and deliveries are billed at once. Intervals are
// only candidates, because they may repeat each other.
func (b *billBuilder) classifySpans(m *billedMeter) {
	for i := range m.spans {
		s := meterSpan{span: &m.spans[i], meter: m}
		switch {
		case !s.isBillable():
			b.unbillable = append(b.unbillable, s)
		case s.discrete:
			m.billed = append(m.billed, s)
		case s.isLeadIn() && s.from == s.until:
			// Meter.addIntervals shrank this lead-in, because it ends exactly where the period begins.
			m.previousEnds = append(m.previousEnds, s.span)
		default:
			b.candidates = append(b.candidates, s)
		}
	}
}

// addLostSamples adds an unbillable span for each range of counters that m signed and the ledger lacks (stage 2). The
// span covers the time between the neighbouring samples.
func (b *billBuilder) addLostSamples(m *billedMeter) {
	for i := 1; i < len(m.recorded); i++ {
		before := &m.recorded[i-1]
		after := &m.recorded[i]
		from := before.until
		until := max(before.until, after.from)
		reachesIntoPeriod := from < b.options.end() && until > b.options.FromUnixNano
		if !reachesIntoPeriod && !b.options.contains(from) {
			continue
		}
		lost := &span{
			counters: counters{first: before.last + 1, last: after.first - 1},
			from:     from,
			until:    until,
			status:   &status{whyUnbillable: notOnLedger},
		}
		b.unbillable = append(b.unbillable, meterSpan{span: lost, meter: m})
	}
}

// fixPeriod sets the ends of the period (stage 3). An end that the options leave open is that of the data.
func (b *billBuilder) fixPeriod() error {
	b.from, b.until = b.extentOfData()
	if b.options.FromUnixNano != 0 {
		b.from = b.options.FromUnixNano
	}
	if b.options.UntilUnixNano != 0 {
		b.until = b.options.UntilUnixNano
	} else if err := b.endBeforeUnfinishedInterval(); err != nil {
		return err
	}
	b.bill.From = utc(b.from)
	b.bill.Until = utc(b.until)
	return nil
}

// endBeforeUnfinishedInterval shortens a period without a given end if its last interval may get more energy, so that
// the bill can be complete. It keeps that interval if the period has no other. It can return ErrNeedsFullRead.
func (b *billBuilder) endBeforeUnfinishedInterval() error {
	i := slices.IndexFunc(b.candidates, func(s meterSpan) bool { return s.until == b.until && b.mayGrow(s) })
	if i < 0 {
		return nil
	}
	last := b.candidates[i]
	if !last.meter.noMerge {
		return ErrNeedsFullRead // the span may include finished intervals
	}
	if last.from <= b.from {
		return nil
	}
	b.addNote("meter %s signed the interval from %s before it ended, so the period ends there; if the meter was "+
		"removed, bill it with its successor or decommission it", last.meter.id, b.localTime(last.from))
	b.until = last.from
	b.candidates = slices.DeleteFunc(b.candidates, func(s meterSpan) bool { return s.from >= b.until })
	return nil
}

// mayGrow reports whether s ends with an unfinished interval of the period that may get more energy. That energy can
// come from its meter, unless that was the meter's last interval before it was decommissioned, or from a successor
// whose samples have not arrived.
func (b *billBuilder) mayGrow(s meterSpan) bool {
	if !s.unfinished || s.isLeadIn() {
		return false
	}
	beginsEarlier := func(other span) bool { return other.isBillable() && other.from < s.from }
	mayBeSuccessor := func(m *billedMeter) bool { return m != s.meter && !slices.ContainsFunc(m.spans, beginsEarlier) }
	if slices.ContainsFunc(b.meters, mayBeSuccessor) {
		return true
	}
	measuredLater := s.meter.following != sampleStart{}
	return measuredLater || !s.meter.statements.isDecommissioned(s.meter.id)
}

// extentOfData returns the times at which the meters' data begins and ends. Without data, from is after until.
func (b *billBuilder) extentOfData() (from, until int64) {
	from = math.MaxInt64
	lastValidCounter := map[*billedMeter]uint64{}
	for _, s := range b.candidates {
		from = min(from, s.from)
		until = max(until, s.until)
		lastValidCounter[s.meter] = max(lastValidCounter[s.meter], s.last)
	}
	for _, s := range b.unbillable {
		// A sample of unknown time has wide bounds, which could create a false gap. Its start counts only if there is
		// no valid interval, and its end only if the meter signed no valid interval after it.
		if !s.timeUnknown || len(b.candidates) == 0 {
			from = min(from, s.from)
		}
		if !s.timeUnknown || s.last > lastValidCounter[s.meter] {
			until = max(until, s.until)
		}
	}
	for _, m := range b.meters {
		if m.station != nil {
			from = min(from, m.station.from)
			until = max(until, m.station.until)
		}
		if m.deliveries != nil {
			from = min(from, m.deliveries.firstAt)
			until = max(until, m.deliveries.end())
		}
	}
	return from, until
}

// checkReadings checks that each billed or shared interval of m starts with the readings at which the previous one
// ended (stage 5). The first must continue from the previous period, because no other bill would see a jump there.
func (b *billBuilder) checkReadings(m *billedMeter) error {
	if !m.hasRegisters {
		return nil
	}
	intervals := slices.Concat(m.billed, m.shared)
	slices.SortStableFunc(intervals, compareCandidates)
	previous := m.previousEnds
	for _, s := range intervals {
		current := append([]*span{s.span}, s.copies...)
		// Only adjacent intervals can be compared. Stage 4 has reported the gaps.
		adjacent := len(previous) > 0 && previous[0].until == s.from
		mayFollowReset := !adjacent && s.startsAtZero() && s.first > 1 && b.options.contains(s.from)
		switch {
		case adjacent && previous[0].endReadings() != s.startReadings:
			if err := b.explainJump(m, previous, current); err != nil {
				return err
			}
		case mayFollowReset && !m.noMerge:
			return ErrNeedsFullRead // the span may include the interval before the period
		case mayFollowReset:
			b.assumeHarmlessReset(m, s.span)
		}
		previous = current
	}
	return nil
}

// explainJump records a fault for two adjacent intervals of m whose readings differ, unless the cause is harmless.
// previous and current each hold one of the intervals, followed by its copies.
func (b *billBuilder) explainJump(m *billedMeter, previous, current []*span) error {
	before := previous[0]
	after := current[0]
	signedOutOfOrder := before.last > after.first // the earlier interval has the higher counter

	switch {
	case anyPair(previous, current, readingsContinue):
		// A copy bridges the jump, so no energy is missing.
		b.beginSeries(m, after)
	case anyPair(previous, current, m.statements.explainReadings):
		b.addNote("meter %s has another calibration in the interval from %s, so its readings before and after "+
			"cannot be compared", m.id, b.localTime(after.from))
	case anyPair(previous, current, m.statements.explainReset):
		b.assumeHarmlessReset(m, after)
	case signedOutOfOrder && after.readingsAssumed && after.startsAtZero() && m.ownReadings:
		// Either the registers were reset, or the later interval came from a table without registers.
		b.assumeHarmlessReset(m, after)
	case signedOutOfOrder && after.readingsAssumed:
		// The later interval was signed first, with made-up readings, and the gap before it was filled afterwards.
		b.beginSeries(m, after)
		b.addNote("meter %s filled a gap that ends at %s, so its readings before and after cannot be compared",
			m.id, b.localTime(after.from))
	case !m.noMerge:
		return ErrNeedsFullRead // spans may have been merged, which can hide a copy, and the parameters are unknown
	case signedOutOfOrder && !m.fullyRead:
		return ErrNeedsFullRead // an earlier sample may show that the readings were assumed
	default:
		b.addMissing(after.from, after.from, m.samples(oneCounter(after.first)),
			"the registers do not continue from the previous interval")
	}
	return nil
}

// beginSeries records that the readings of m count from another origin, starting with the interval s. At the very
// start of the period, that precedes the opening readings, so the readings can still be shown.
func (b *billBuilder) beginSeries(m *billedMeter, s *span) {
	if s.from > b.from {
		m.mixedSeries = true
	}
}

// assumeHarmlessReset records that the readings of m restart at zero with the interval s.
func (b *billBuilder) assumeHarmlessReset(m *billedMeter, s *span) {
	b.beginSeries(m, s)
	b.assume(NothingBeforeReset, m, s.from, s.from, "no energy was lost when the readings of meter %s restarted at "+
		"zero, before the interval from %s", m.id, b.localTime(s.from))
}

func readingsContinue(before, after *span) bool { return before.endReadings() == after.startReadings }

// anyPair reports whether match is true of any span in previous and any span in current.
func anyPair(previous, current []*span, match func(before, after *span) bool) bool {
	for _, before := range previous {
		for _, after := range current {
			if match(before, after) {
				return true
			}
		}
	}
	return false
}

// addMeterShare adds the billed spans of m to the total, and lists them as the meter's share (stage 6).
func (b *billBuilder) addMeterShare(m *billedMeter) error {
	sum, err := m.addUp()
	if err != nil {
		return err
	}
	if sum.powerCuts > 0 {
		b.addNote("meter %s reports a power cut in %d of its intervals", m.id, sum.powerCuts)
	}
	if m.copiedIntervals > 0 {
		b.addNote("meter %s delivered %d intervals again; the copies agree, and are billed once",
			m.id, m.copiedIntervals)
	}
	if m.sharedIntervals > 0 {
		b.addNote("meter %s has %d intervals that another meter measured with the same results; "+
			"they are billed for that meter", m.id, m.sharedIntervals)
	}

	share := Part{Meter: m.id, Sum: sum.toSum(b.fields)}
	if len(m.billed) > 0 {
		share.From = utc(m.billed[0].from)
		share.Until = utc(m.billed[len(m.billed)-1].until)
	}
	opening, closing, known := m.periodReadings(sum.amounts)
	for i := range share.Registers {
		r := &share.Registers[i]
		if m.station != nil {
			opening[i], closing[i] = b.closeStationRegister(m.station, i, r, opening[i])
		}
		if known && !r.Absent {
			r.Opening = approval.Decimal(opening[i], r.Scale)
			r.Closing = approval.Decimal(closing[i], r.Scale)
		}
	}
	b.bill.Meters = append(b.bill.Meters, share)
	return b.total.add(sum)
}

// addUp returns the sum of the meter's billed spans.
func (m *billedMeter) addUp() (tally, error) {
	var sum tally
	uncertaintyAdded := map[uint64]bool{} // by counter
	for _, s := range m.billed {
		if s.isLeadIn() {
			continue
		}
		part := tally{count: uint64(s.count), powerCuts: uint64(s.powerCuts), amounts: s.amounts}
		// A sample states one uncertainty for all of its intervals.
		if !uncertaintyAdded[s.first] {
			uncertaintyAdded[s.first] = true
			part.uncertainty = s.uncertainty
		}
		if err := sum.add(part); err != nil {
			return tally{}, err
		}
	}
	return sum, nil
}

// periodReadings returns the meter's readings before and after its billed spans, whose sum is amounts. For a meter
// without registers, a reading is the sum of everything that the meter has measured so far.
func (m *billedMeter) periodReadings(amounts pair) (opening, closing pair, known bool) {
	switch {
	case m.hasRegisters && len(m.billed) > 0:
		opening = m.billed[0].startReadings
		closing = m.billed[len(m.billed)-1].endReadings()
		return opening, closing, !m.mixedSeries
	case !m.hasRegisters && m.earlierSum != nil:
		opening = *m.earlierSum
		closing = opening
		overflowErr := closing.add(amounts)
		return opening, closing, overflowErr == nil
	default:
		return pair{}, pair{}, false
	}
}

// setTotal sets the bill's sum (stage 6). The share of a single meter becomes that sum, and keeps its readings.
func (b *billBuilder) setTotal() {
	if len(b.meters) == 1 {
		b.bill.Sum = b.bill.Meters[0].Sum
		b.bill.Meters = nil
		return
	}
	b.bill.Sum = b.total.toSum(b.fields)
}

// decideCompleteness puts the faults and the assumptions in order, and gives the verdict (stage 8).
func (b *billBuilder) decideCompleteness() {
	bill := b.bill
	// A period that lies within one interval has no gap, but its amount of zero is not what the meter counted.
	if b.isContinuous() && len(bill.Missing) == 0 && bill.Windows == 0 {
		b.addMissing(b.from, b.until, noSamples, "no interval begins in this period")
	}
	slices.SortStableFunc(bill.Missing, func(x, y Missing) int { return x.From.Compare(y.From) })
	b.orderAssumptions()
	bill.Complete = len(bill.Missing) == 0 && len(bill.Open) == 0 && len(bill.Against) == 0
}

// A sampleRef names the samples that a fault concerns.
type sampleRef struct {
	meterID string
	counters
}

// noSamples is for a fault that concerns no particular meter or sample.
var noSamples sampleRef

func (m *billedMeter) samples(c counters) sampleRef { return sampleRef{meterID: m.id, counters: c} }

func (s meterSpan) samples() sampleRef { return s.meter.samples(s.counters) }

// addMissing records a fault, with its times limited to the period. A fault that has a duration and continues the
// previous fault extends it, so that a long outage is listed once.
func (b *billBuilder) addMissing(from, until int64, samples sampleRef, why string) {
	fault := Missing{
		From:         utc(b.clamp(from)),
		Until:        utc(b.clamp(until)),
		Meter:        samples.meterID,
		FirstCounter: samples.first,
		LastCounter:  samples.last,
		Why:          why,
	}
	if len(b.bill.Missing) > 0 && from < until {
		previous := &b.bill.Missing[len(b.bill.Missing)-1]
		if fault.continues(previous) {
			previous.Until = fault.Until
			previous.LastCounter = fault.LastCounter
			return
		}
	}
	b.bill.Missing = append(b.bill.Missing, fault)
}

// continues reports whether m has the same cause as previous, and follows it directly in time and counters.
func (m *Missing) continues(previous *Missing) bool {
	sameCause := m.Why == previous.Why && m.Meter == previous.Meter
	return sameCause && m.From.Equal(previous.Until) && isSameOrNext(previous.LastCounter, m.FirstCounter)
}

// clamp limits a time to the period, including its end.
func (b *billBuilder) clamp(at int64) int64 { return min(max(at, b.from), b.until) }

func (b *billBuilder) addNote(format string, args ...any) {
	b.bill.Notes = append(b.bill.Notes, fmt.Sprintf(format, args...))
}

// localTime formats a time in the bill's zone.
func (b *billBuilder) localTime(unixNano int64) string { return b.bill.local(utc(unixNano)) }
