package timeline

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// A doubt names one statement, but every version of the parameters is a full copy. This file states the rule by which
// a doubt follows the values from one version to the next.

// A Doubt is a statement of doubt with its position. The zero value has no periods.
type Doubt struct {
	receipt.Stated
	*recordv1.Doubt
}

func (t *Timeline) addDoubt(st receipt.Stated) error {
	m := new(recordv1.Doubt)
	if err := record.Decode(st.Envelope.Payload, record.MaxBytes, m); err != nil {
		return err
	}
	t.doubts[m.GetAbout()] = append(t.doubts[m.GetAbout()], Doubt{st, m})
	return nil
}

// Subject returns the subject by which a doubt refers to v.
func (v *Version) Subject() string { return record.SubjectStatement(v.Statement) }

// DoubtAbout returns the newest doubt about a version's statement, or the zero Doubt.
func (t *Timeline) DoubtAbout(v *Version) Doubt { return t.doubtBack(v, 1) }

// AddedBy returns the periods that the newest doubt about a version adds to the doubt before it.
func (t *Timeline) AddedBy(v *Version) Spans {
	return Spans(t.doubtBack(v, 1).GetSpans()).Without(t.doubtBack(v, 2).GetSpans())
}

// UnseenBy returns the periods that the newest doubt about source may be about, if that doubt and v were drafted at
// the same time.
func (t *Timeline) UnseenBy(v, source *Version) Spans {
	if newest := t.DoubtAbout(source); newest.Envelope == nil || !Concurrent(newest.Stated, t.Chain[v.Number-1]) {
		return nil
	}
	return t.raisedBy(source, 1)
}

// raisedBy returns the periods that the nth doubt about a version, counted from the newest, may be about. A doubt also
// repeats the earlier periods, so a new period that overlaps one of them may include all of it.
func (t *Timeline) raisedBy(v *Version, n int) Spans {
	doubt := t.doubtBack(v, n)
	earlier := t.doubtBack(v, n+1)
	spans := Spans(doubt.GetSpans())
	extended := slices.DeleteFunc(slices.Clone(spans), func(s *recordv1.CaptureSpan) bool {
		return len(Spans{s}.Without(earlier.GetSpans())) == 0
	})
	samePeriods := len(extended) == 0 && len(Spans(earlier.GetSpans()).Without(spans)) == 0
	if samePeriods && len(spans) > 0 && !doubt.restates(earlier) {
		return spans
	}
	return extended
}

// restates reports whether d has the reason and the signers of an earlier doubt.
func (d Doubt) restates(earlier Doubt) bool {
	sameKey := func(a, b envelope.Signature) bool { return a.KeyID == b.KeyID }
	return d.GetReason() == earlier.GetReason() &&
		slices.EqualFunc(d.Envelope.Signatures, earlier.Envelope.Signatures, sameKey)
}

// doubtBack returns the nth doubt about a version, counted from the newest, or the zero Doubt.
func (t *Timeline) doubtBack(v *Version, n int) Doubt {
	chain := t.doubts[v.Subject()]
	if len(chain) < n {
		return Doubt{}
	}
	return chain[len(chain)-n]
}

// OnlyCarried reports whether a version is in doubt, but only because it took doubts over from an earlier version. A
// doubt that was raised about a cancelled version counts as a separate doubt of the versions that took it over.
func (t *Timeline) OnlyCarried(v *Version) bool {
	takenAt := map[uint64]uint64{v.Number: math.MaxUint64} // by statement, the record that took its doubts over
	for number := v.Number; number > 0; number-- {
		if takenAt[number] == 0 {
			continue
		}
		st := t.Chain[number-1]
		for _, d := range slices.Backward(t.doubts[record.SubjectStatement(st.Envelope.Digest())]) {
			if d.Index >= takenAt[number] {
				continue
			}
			if len(d.GetSpans()) == 0 {
				break
			}
			role, source := RoleOf(d.GetReason())
			if role != ContinuationRole && d.Index > st.Index {
				return false
			}
			if t.Numbered(source) == nil {
				takenAt[source] = max(takenAt[source], d.Index)
			}
		}
	}
	return len(t.DoubtAbout(v).GetSpans()) > 0
}

// Copies reports whether v has the values of the version before it: a correction recorded v only to continue that
// version, or the two agree in every field on which a value depends.
func (t *Timeline) Copies(v *Version) bool {
	previous := t.Previous(v)
	return previous != nil && v.copies(previous)
}

func (v *Version) copies(previous *Version) bool {
	return v.Setting == previous.Setting || v.Values.GivesSameValues(previous.Values)
}

// A Handover describes what becomes of the doubts about a version when the next version begins.
type Handover struct {
	From, To *Version
	// Doubts are those in force about From whose periods reach To.
	Doubts []Doubt
	// Spans are those periods, from the beginning of To on.
	Spans Spans
	// Required are the Spans that To must carry: all of them if it copies From, or else those that its drafter cannot
	// have seen.
	Required Spans
	// Ended are the Spans that are not in doubt about To, and Lost are the Required ones among them.
	Ended, Lost Spans
	// Copy reports that To has the doubted values of From, or only holds the past values of a correction.
	Copy bool
}

// HandoverTo returns the handover from the version before v. It is empty for the registration.
func (t *Timeline) HandoverTo(v *Version) Handover {
	h := Handover{From: t.Previous(v), To: v}
	if h.From == nil {
		return h
	}
	h.Copy = t.keepsDoubted(h.From, v)
	for _, source := range t.sourcesOf(h.From) {
		doubt := t.DoubtAbout(source)
		spans := Spans(doubt.GetSpans()).Since(v.From)
		if len(spans) == 0 {
			continue
		}
		required := spans
		if !h.Copy {
			required = spans.Without(t.seenBy(v, source))
		}
		covered := t.doubtedSince(v, doubt.Index)

		h.Doubts = append(h.Doubts, doubt)
		h.Spans = h.Spans.Join(spans)
		h.Required = h.Required.Join(required)
		h.Ended = h.Ended.Join(spans.Without(covered))
		h.Lost = h.Lost.Join(required.Without(covered))
	}
	return h
}

// keepsDoubted is like Copies, but ignores the corrections of the previous version that came after both v and the
// doubts. A repair does not become a copy when the previous version is corrected to its values, and a copy stays one.
func (t *Timeline) keepsDoubted(previous, v *Version) bool {
	if v.Carrier || v.Setting == previous.Setting {
		return true
	}
	if v.Values.Statement == previous.Statement {
		return false // a correction names the doubted statement, so the doubt applies already
	}
	decided := t.Chain[v.Number-1].Index
	for _, source := range t.sourcesOf(previous) {
		decided = max(decided, t.DoubtAbout(source).Index)
	}
	known := slices.DeleteFunc(slices.Clone(t.Corrections), func(st receipt.Stated) bool { return st.Index > decided })
	doubted, err := receipt.RightParameters(previous.Statement, t.Chain, known)
	if err != nil || doubted == nil { // the version that a correction named was cancelled
		return v.copies(previous)
	}
	return v.Values.GivesSameValues(doubted)
}

// sourcesOf returns the versions whose doubts a copy of v takes over: v, and the earlier version whose values a
// correction has given to v.
func (t *Timeline) sourcesOf(v *Version) []*Version {
	sources := []*Version{v}
	for _, earlier := range t.Versions {
		if earlier.Statement == v.Values.Statement && earlier.Number < v.Number && !earlier.Carrier {
			sources = append(sources, earlier)
		}
	}
	return sources
}

// seenBy returns the periods of the newest doubt about source that was not drafted at the same time as v. Either the
// drafter of v could see that doubt, or the body that raised it could see v. It leaves out the periods of the newer
// doubts, which may have another cause.
func (t *Timeline) seenBy(v, source *Version) Spans {
	var unseen Spans
	for n := 1; t.doubtBack(source, n).Envelope != nil; n++ {
		d := t.doubtBack(source, n)
		if !Concurrent(d.Stated, t.Chain[v.Number-1]) {
			return Spans(d.GetSpans()).Without(unseen)
		}
		unseen = unseen.Join(t.raisedBy(source, n))
	}
	return nil
}

// doubtedSince returns the periods that have been in doubt about a version at any time since the record with an index.
// Only the body that signed a period can lift it, so a lifted period was not lost.
func (t *Timeline) doubtedSince(v *Version, index uint64) (spans Spans) {
	for _, d := range slices.Backward(t.doubts[v.Subject()]) {
		spans = spans.Join(d.GetSpans())
		if d.Index < index {
			break
		}
	}
	return spans
}

// Losses returns each handover in which a doubt ended although the next version had to carry it.
func (t *Timeline) Losses() (losses []Handover) {
	for _, v := range t.Versions {
		if h := t.HandoverTo(v); len(h.Lost) > 0 && !v.Carrier {
			losses = append(losses, h)
		}
	}
	return losses
}

// Reason returns the reasons of the doubts, without their roles.
func (h Handover) Reason() string {
	var reasons []string
	for _, d := range h.Doubts {
		reasons = append(reasons, rolePattern.ReplaceAllString(d.GetReason(), ""))
	}
	return strings.Join(reasons, "; ")
}

// Cause describes why the doubts that are lost had to be carried.
func (h Handover) Cause() string {
	if h.Copy {
		return "changes nothing on which a value depends"
	}
	return "was drafted at the same time as that doubt, or before it"
}

// Loss describes the doubt that was lost, in a sentence without a full stop.
func (h Handover) Loss() string {
	return fmt.Sprintf("statement %d ended the doubt about statement %d (%q) for captures %s, although it %s",
		h.To.Number, h.From.Number, h.Reason(), h.Lost, h.Cause())
}

// Commands returns the command lines that put the lost periods in doubt again. A doubt about a version also covers its
// copies, and is lifted together with theirs.
func (h Handover) Commands(meter string) []string {
	doubted := h.To
	if h.To.copies(h.From) {
		doubted = h.From
	}
	return DoubtCommands(meter, doubted, h.Lost)
}

// DoubtCommands returns the command lines that put periods of a meter's version in doubt.
func DoubtCommands(meter string, doubted *Version, spans Spans) (commands []string) {
	for _, s := range spans {
		flags := "--from " + notation.Moment(s.GetFromUnixNano())
		if s.GetUntilUnixNano() != 0 {
			flags += " --until " + notation.Moment(s.GetUntilUnixNano())
		}
		commands = append(commands,
			fmt.Sprintf("lacre meter doubt %s --statement %d %s --reason TEXT", meter, doubted.Number, flags))
	}
	return commands
}

// Concurrent reports whether the later of two statements was drafted before the earlier one was recorded.
func Concurrent(a, b receipt.Stated) bool {
	if a.Index > b.Index {
		a, b = b, a
	}
	later, err := receipt.DecodeOnMeter(b.Envelope)
	return err == nil && DraftedBefore(later.GetHeader(), a)
}

// DraftedBefore reports whether a statement was drafted before another one was recorded. A header has only the second
// in which it was drafted.
func DraftedBefore(h *recordv1.StatementHeader, recorded receipt.Stated) bool {
	return h.GetIssuedAtUnixNano() <= recorded.BlockTimeUnixNano-int64(time.Second)
}
