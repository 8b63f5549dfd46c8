package billing

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"
)

// A sweep is stage 4 for continuous meters. It goes through the intervals of all meters in the order of time, bills
// each time once, and records a fault for every time that the intervals do not cover or on which they disagree.
type sweep struct {
	*billBuilder
	explainsGap    []bool // for each unbillable span, whether it was given as the reason for a gap
	nextUnbillable int    // the unbillable spans below this index end before the current gap
}

// sweepPeriod runs a sweep, which fills each meter's list of billed spans. It can return ErrNeedsFullRead.
func (b *billBuilder) sweepPeriod() error {
	slices.SortFunc(b.candidates, compareCandidates)
	slices.SortStableFunc(b.unbillable, func(x, y meterSpan) int { return cmp.Compare(x.from, y.from) })
	w := sweep{billBuilder: b, explainsGap: make([]bool, len(b.unbillable))}

	if len(b.candidates) == 0 {
		w.addGap(b.from, b.until, NoMeasurement)
		w.reportRemainingUnbillable()
		return nil
	}

	first := b.candidates[0]
	w.checkStart(first)
	first.markBilled()
	furthest := first // of the spans so far, billed or not, the one that ends last
	for _, s := range b.candidates[1:] {
		if err := w.visit(furthest, s); err != nil {
			return err
		}
		if s.until > furthest.until {
			furthest = s
		}
	}
	if furthest.unfinished && !furthest.meter.noMerge {
		return ErrNeedsFullRead // the meter may be decommissioned
	}
	w.checkEnd(furthest)
	w.checkPredecessor(first)
	w.checkReplacements()
	w.reportRemainingUnbillable()
	return nil
}

// compareCandidates orders spans by their start. Of spans that start together, the one to bill comes first: the
// longest, then that of the meter with the lowest id, and then the first signed.
func compareCandidates(x, y meterSpan) int {
	return cmp.Or(
		cmp.Compare(x.from, y.from),
		cmp.Compare(y.until, x.until),
		strings.Compare(x.meter.id, y.meter.id),
		cmp.Compare(x.first, y.first),
	)
}

func (s meterSpan) markBilled() { s.meter.billed = append(s.meter.billed, s) }

// checkStart compares the first span with the start of the period.
func (w *sweep) checkStart(first meterSpan) {
	switch {
	case first.from < w.from:
		w.addNote("an interval that began at %s extends into this period; it belongs to the previous one",
			w.localTime(first.from))
	case first.from-w.from > first.slack():
		w.addGap(w.from, first.from, NoMeasurement)
	}
}

// visit handles s, which either joins the span earlier, leaves a gap after it, or overlaps it.
func (w *sweep) visit(earlier, s meterSpan) error {
	switch {
	case earlier.endsAt(s.from):
		s.markBilled()
	case s.from > earlier.until:
		why := notMeasured
		if s.meter != earlier.meter {
			why = fmt.Sprintf("not measured, between meters %s and %s", earlier.meter.id, s.meter.id)
		}
		w.checkStepBeforeGap(earlier)
		w.addGap(earlier.until, s.from, why)
		s.markBilled()
	case s.meter.noMerge && earlier.meter.noMerge:
		w.resolveOverlap(earlier, s)
	default:
		return ErrNeedsFullRead // merged spans cannot be compared interval by interval
	}
	return nil
}

// resolveOverlap handles an interval s that begins before the interval earlier ends. Copies that agree and the
// replacement of a meter are harmless. Any other overlap is a fault.
func (w *sweep) resolveOverlap(earlier, s meterSpan) {
	m := s.meter
	original := cmp.Or(lastIfFrom(m.billed, s.from), lastIfFrom(m.shared, s.from))
	switch {
	case original != nil && s.isCopyOf(original.span):
		original.copies = append(original.copies, s.span)
		m.copiedIntervals += int(s.count)
	case original != nil:
		w.reportOverlap(earlier, s)
	case s.isReplacedBy(earlier):
		// earlier is the new meter's interval, which sorts first because it is longer. s is the old meter's part.
		earlier.needsPredecessor = false
		w.addNote("meter %s replaced meter %s at %s; that interval is billed for both",
			earlier.meter.id, m.id, w.localTime(s.until))
		w.checkLastSample(m, s.from, s.until)
		s.markBilled()
	case !s.measuresSameAs(earlier.span):
		w.reportOverlap(earlier, s)
	case m != earlier.meter:
		// Two meters agree. The interval is billed for the one whose id sorts first.
		m.shared = append(m.shared, s)
		m.sharedIntervals += int(s.count)
	default:
		// s is a copy of earlier, which is not billed and has already been reported.
	}
}

// lastIfFrom returns the last of spans if that span begins at from, and nil otherwise.
func lastIfFrom(spans []meterSpan, from int64) *meterSpan {
	last := len(spans) - 1
	if last < 0 || spans[last].from != from {
		return nil
	}
	return &spans[last]
}

// measuresSameAs reports whether s and other have the same times and amounts.
func (s *span) measuresSameAs(other *span) bool {
	return s.from == other.from && s.until == other.until && s.amounts == other.amounts
}

// isCopyOf reports whether s agrees with original, which has the same start. A meter may sign an interval once while
// it is unfinished and once in full, so an unfinished copy may have less energy.
func (s *span) isCopyOf(original *span) bool {
	if s.unfinished && s.until < original.until {
		return s.amounts[0] <= original.amounts[0] && s.amounts[1] <= original.amounts[1]
	}
	return s.measuresSameAs(original)
}

// isReplacedBy reports whether s and successor are the two parts of an interval in which a meter was replaced.
func (s meterSpan) isReplacedBy(successor meterSpan) bool {
	sharedInterval := s.from == successor.from && s.meter != successor.meter
	return sharedInterval && s.unfinished && successor.needsPredecessor
}

// reportOverlap records a fault for the time that earlier and s share. It bills s only if both are of one meter and
// the overlap is slight.
func (w *sweep) reportOverlap(earlier, s meterSpan) {
	until := min(s.until, earlier.until)
	switch {
	case s.meter != earlier.meter:
		why := fmt.Sprintf("measured by both %s and %s, with different results; billed for %s",
			earlier.meter.id, s.meter.id, earlier.meter.id)
		w.addMissing(s.from, until, noSamples, why)
	case repeatsTime(earlier.until, s.from, s.until):
		w.addMissing(s.from, until, s.samples(), measuredDifferently)
	default:
		w.addMissing(s.from, until, s.samples(), "measured twice")
		s.markBilled()
	}
}

// clockErrorDivisor gives the largest error of a sample clock that the module for waveforms accepts: one part in 40.
const clockErrorDivisor = 40

// repeatsTime reports whether the interval [from, until) overlaps the time before coveredUntil by more than a fast
// sample clock can explain.
func repeatsTime(coveredUntil, from, until int64) bool {
	return coveredUntil-from > (until-from)/clockErrorDivisor
}

// checkEnd compares the span that ends last with the end of the period.
func (w *sweep) checkEnd(last meterSpan) {
	switch {
	case w.until-last.until > last.slack():
		w.checkStepBeforeGap(last)
		w.addGap(last.until, w.until, NoMeasurement)
	case w.mayGrow(last):
		w.checkStepBeforeGap(last)
		w.addMissing(w.until, w.until, last.samples(), signedUnfinished)
	case last.isWindowEndingAt(w.until) && !w.isFollowedAfterPeriod(last):
		if isFault := w.checkNextWindow(last, w.until, w.until); isFault {
			w.checkStepBeforeGap(last) // a step may end just before the period does
		}
	case last.until > w.until && !last.isLeadIn():
		w.addNote("the last interval ends at %s, after this period; it is billed in full", w.localTime(last.until))
	}
	if last.unfinished && !last.isLeadIn() && !w.mayGrow(last) {
		w.checkLastSample(last.meter, last.from, last.until)
	}
}

// checkLastSample handles the interval that begins at from, in which m may have been removed. The bill has what m
// counted until billedUntil. An unbillable sample that goes further is a fault. Without one, the meter is assumed to
// have counted no more.
func (w *sweep) checkLastSample(m *billedMeter, from, billedUntil int64) {
	for i, s := range w.unbillable {
		if s.meter == m && !s.timeUnknown && s.from <= from && s.until > billedUntil {
			w.addMissing(from, from, s.samples(), s.whyUnbillable)
			w.explainsGap[i] = true
			return
		}
	}
	w.assume(NothingAfterLastSample, m, from, from,
		"the removed meter %s counted no more in the interval from %s than its samples on the ledger show",
		m.id, w.localTime(from))
}

// isWindowEndingAt reports whether s ends so close to a boundary that the next window may begin on either side.
func (s *span) isWindowEndingAt(boundary int64) bool { return s.slack() > 0 && s.endsAt(boundary) }

// checkNextWindow handles a window s that ends at the end of a period or step, and that no valid window follows. The
// next may begin before that boundary, which is a fault at the time faultAt. If s ends exactly at the boundary, the
// next is assumed not to begin early. Otherwise no bill could include a meter's last window.
func (w *sweep) checkNextWindow(s meterSpan, boundary, faultAt int64) (isFault bool) {
	earliest := s.until - s.slack()
	next := sort.Search(len(w.unbillable), func(i int) bool { return w.unbillable[i].from >= earliest })
	beganEarly := next < len(w.unbillable) && w.unbillable[next].from < boundary
	if s.until != boundary || beganEarly {
		w.addMissing(faultAt, faultAt, s.samples(), nextWindowUnknown)
		return true
	}
	w.assume(NextWindowOnTime, s.meter, earliest, boundary,
		"the window after counter %d of meter %s, if there is one, does not begin before %s",
		s.last, s.meter.id, w.localTime(boundary))
	return false
}

// isFollowedAfterPeriod reports whether the window after last is on the ledger, and belongs to a later period.
func (w *sweep) isFollowedAfterPeriod(last meterSpan) bool {
	if last.meter.following.counter == last.last+1 {
		return true
	}
	return slices.ContainsFunc(w.meters, func(m *billedMeter) bool { return last.endsAt(m.following.at) })
}

// checkStepBeforeGap records a fault if the energy that is missing after s may belong to a step that ends before the
// gap begins. It does for a step what checkEnd does for the period.
func (w *sweep) checkStepBeforeGap(s meterSpan) {
	if w.options.Every == 0 {
		return
	}
	earliest := s.until - s.slack() // the earliest time at which the missing energy can be billed
	if s.unfinished {
		earliest = s.from
	}
	_, stepEnd := w.options.Every.around(earliest, w.options.zone())
	switch {
	case stepEnd <= w.from || stepEnd >= w.until || stepEnd > s.until:
		// The step is not in the period, or it has the fault for the gap.
	case s.unfinished && !s.isLeadIn():
		w.addMissing(earliest, earliest, s.samples(), signedUnfinished)
	case s.isWindowEndingAt(stepEnd):
		w.checkNextWindow(s, stepEnd, earliest)
	}
}

// checkPredecessor records a fault if a meter may have replaced another within the period's first interval, and the
// other has signed nothing for that time. Later in the period, the missing data would show as a gap.
func (w *sweep) checkPredecessor(first meterSpan) {
	if len(w.meters) < 2 || !first.needsPredecessor || first.isLeadIn() {
		return
	}
	isSilent := func(m *billedMeter) bool { return len(m.billed) == 0 && len(m.previousEnds) == 0 }
	if slices.ContainsFunc(w.meters, isSilent) {
		w.addMissing(first.from, first.from, first.samples(),
			"this meter had no power for part of its first interval, and no other meter has signed that part")
	}
}

// checkReplacements finds the meters that lacked power in their first interval, and follow another meter. The other
// meter may have measured the beginning of that interval, in a sample that has not arrived.
func (w *sweep) checkReplacements() {
	for _, successor := range w.meters {
		if len(successor.billed) == 0 || len(successor.previousEnds) > 0 || successor.billed[0].powerCuts == 0 {
			continue
		}
		from := successor.billed[0].from
		if m := w.predecessorOf(successor, from); m != nil && m.endOfIntervals() <= from {
			w.checkLastSample(m, from, from)
		}
	}
}

// predecessorOf returns the meter that measured last before a successor began at from. It returns nil if all other
// meters measure after that time.
func (w *sweep) predecessorOf(successor *billedMeter, from int64) (found *billedMeter) {
	for _, m := range w.meters {
		beginsLater := len(m.billed) > 0 && m.billed[0].from > from
		measuresOnlyLater := m.endOfIntervals() == 0 && m.following != sampleStart{}
		if m == successor || beginsLater || measuresOnlyLater {
			continue
		}
		if found == nil || m.endOfIntervals() > found.endOfIntervals() {
			found = m
		}
	}
	return found
}

// endOfIntervals returns the end of the meter's last interval that the bill uses, or 0 if there is none.
func (m *billedMeter) endOfIntervals() (end int64) {
	for _, s := range m.previousEnds {
		end = max(end, s.until)
	}
	for _, s := range slices.Concat(m.billed, m.shared) {
		end = max(end, s.until)
	}
	return end
}

// addGap records faults for a time that no valid interval covers. Each unbillable span in the gap gives the reason
// for its part, and the other parts get defaultWhy. Gaps must be added in the order of time.
func (w *sweep) addGap(from, until int64, defaultWhy string) {
	for w.nextUnbillable < len(w.unbillable) && w.unbillable[w.nextUnbillable].until <= from {
		w.nextUnbillable++
	}
	reportedUntil := from
	var previousSlack int64
	for i := w.nextUnbillable; i < len(w.unbillable) && w.unbillable[i].from < until; i++ {
		s := w.unbillable[i]
		reachesIntoGap := s.until-s.slack() > from && s.from+s.slack() < until
		if !reachesIntoGap {
			continue
		}
		if s.from-reportedUntil > max(previousSlack, s.slack()) {
			w.addMissing(reportedUntil, s.from, noSamples, defaultWhy)
		}
		why := s.whyUnbillable
		if s.timeUnknown {
			why += " (its time is unknown)"
		}
		w.addMissing(max(from, s.from), min(until, s.until), s.samples(), why)
		w.explainsGap[i] = true
		reportedUntil = max(reportedUntil, s.until)
		previousSlack = s.slack()
	}
	if until == w.until {
		previousSlack = 0 // a window that begins just before the end belongs to the period
	}
	if until-reportedUntil > previousSlack {
		w.addMissing(reportedUntil, until, noSamples, defaultWhy)
	}
}

// reportRemainingUnbillable reports the unbillable spans that left no gap. An invalid sample then needs only a note.
// A lost sample is still a fault, because its content is unknown. Like an interval, it belongs to the period in which
// it begins, so that adjacent bills are complete only if the bill of their union is.
func (w *sweep) reportRemainingUnbillable() {
	for i, s := range w.unbillable {
		if w.explainsGap[i] {
			continue
		}
		switch {
		case s.whyUnbillable != notOnLedger:
			w.addNote("meter %s, %s: not billed (%s), but that leaves no gap in this period",
				s.meter.id, s.counters, s.whyUnbillable)
		case w.options.contains(s.from):
			w.addMissing(s.from, s.until, s.samples(), notOnLedger)
		}
	}
}
