package billing

import (
	"cmp"
	"fmt"
	"slices"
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
	w.checkEnd(furthest)
	w.checkPredecessor(first)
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
	original := m.lastBilledFrom(s.from)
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
		s.markBilled()
	case !s.measuresSameAs(earlier.span):
		w.reportOverlap(earlier, s)
	case m != earlier.meter:
		// Two meters agree. The interval is billed for the one whose id sorts first.
		m.sharedIntervals += int(s.count)
	default:
		// s is a copy of earlier, which is not billed and has already been reported.
	}
}

// lastBilledFrom returns the meter's last billed span if that span begins at from, and nil otherwise.
func (m *billedMeter) lastBilledFrom(from int64) *meterSpan {
	last := len(m.billed) - 1
	if last < 0 || m.billed[last].from != from {
		return nil
	}
	return &m.billed[last]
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
//
// Known holes: an unfinished interval that was signed exactly at the end of the period is no fault, so the amount of a
// complete bill grows when the whole interval arrives. A lead-in that ends after the period gets the note "billed in
// full", although it is billed in the previous period.
func (w *sweep) checkEnd(last meterSpan) {
	endsLater := last.until > w.until
	switch {
	case w.until-last.until > last.slack():
		w.addGap(last.until, w.until, NoMeasurement)
	case endsLater && last.unfinished && !last.isLeadIn():
		// The whole interval belongs to this period, and it may yet get more energy.
		w.addMissing(w.until, w.until, last.samples(), "the last interval was signed before it ended")
	case endsLater:
		w.addNote("the last interval ends at %s, after this period; it is billed in full", w.localTime(last.until))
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
	if until-reportedUntil > previousSlack {
		w.addMissing(reportedUntil, until, noSamples, defaultWhy)
	}
}

// reportRemainingUnbillable reports the unbillable spans that left no gap. An invalid sample then needs only a note.
// A lost sample within the period is still a fault, because its content is unknown.
//
// Known hole: a lost sample whose bounds reach an end of the period is not reported. Two adjacent bills can therefore
// be complete although the bill of their union is not.
func (w *sweep) reportRemainingUnbillable() {
	for i, s := range w.unbillable {
		if w.explainsGap[i] {
			continue
		}
		switch {
		case s.whyUnbillable != notOnLedger:
			w.addNote("meter %s, %s: not billed (%s), but that leaves no gap in this period",
				s.meter.id, s.counters, s.whyUnbillable)
		case s.from > w.options.FromUnixNano && s.until < w.options.end():
			w.addMissing(s.from, s.until, s.samples(), notOnLedger)
		}
	}
}
