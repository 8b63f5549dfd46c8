package drafting

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// This file finds statements that the ledger accepts, but that undo the work of another examiner:
//
//   - A continuation and the version that it continues have different doubts.
//   - New parameters copy a version that was cancelled, or corrected to an earlier one, while they were a draft.
//
// Source: docs/adr/0057-how-old-parameters-are-corrected.md.

// A conflict is a statement of a file that undoes the work of another examiner, or is undone by it.
type conflict struct {
	err     error // with a remedy
	pending bool  // the statement is not recorded yet
}

func joinConflicts(conflicts []conflict) error {
	var errs []error
	for _, c := range conflicts {
		errs = append(errs, c.err)
	}
	return errors.Join(errs...)
}

// refused returns the conflict of a statement that is not recorded yet.
func refused(cause error, advice string) conflict {
	return conflict{remedy.With(fmt.Errorf("not submitted: %w", cause), advice), true}
}

// An overlay is a meter's history with the statements of one file.
type overlay struct {
	*timeline.Timeline
	id       string
	own      map[digest.Digest]bool     // the file's statements
	pending  map[digest.Digest]bool     // those that are not recorded yet
	indexes  map[digest.Digest]uint64   // of the recorded statements
	subjects map[string]bool            // of the file's statements
	doubts   map[string]*recordv1.Doubt // the newest, by what they are about
}

// conflictsOn returns the conflicts between a file's statements on a meter and the recorded ones. With pending, it
// assumes that the rest of the file is recorded next, unless the ledger would refuse it anyway.
func conflictsOn(id string, recorded []receipt.Stated, own []proto.Message, pending bool) ([]conflict, error) {
	o, err := newOverlay(id, recorded, own, pending)
	if err != nil && pending {
		o, err = newOverlay(id, recorded, own, false)
	}
	if err != nil {
		return nil, err
	}
	copies, err := o.copies()
	return slices.Concat(o.escapes(), o.incompleteDoubts(), copies), err
}

var errNotNext = errors.New("another statement was recorded first")

func newOverlay(id string, recorded []receipt.Stated, own []proto.Message, pending bool) (*overlay, error) {
	o := &overlay{id: id, own: map[digest.Digest]bool{}, pending: map[digest.Digest]bool{},
		indexes: map[digest.Digest]uint64{}, subjects: map[string]bool{}, doubts: map[string]*recordv1.Doubt{}}
	sequences := make(map[string]uint64) // of the newest statement on each subject
	add := func(m proto.Message) {
		sequences[headerOf(m).GetSubject()] = headerOf(m).GetSequence()
		if doubt, ok := m.(*recordv1.Doubt); ok {
			o.doubts[doubt.GetAbout()] = doubt
		}
	}
	for _, st := range recorded {
		m, err := receipt.DecodeOnMeter(st.Envelope)
		if err != nil {
			return nil, err
		}
		o.indexes[st.Envelope.Digest()] = st.Index
		add(m)
	}

	stated := slices.Clone(recorded)
	for _, m := range own {
		e := envelopeOf(m)
		o.own[e.Digest()] = true
		o.subjects[headerOf(m).GetSubject()] = true
		if _, known := o.indexes[e.Digest()]; known || !pending {
			continue
		}
		if h := headerOf(m); h.GetSequence() != sequences[h.GetSubject()]+1 {
			return nil, errNotNext
		}
		o.pending[e.Digest()] = true
		add(m)
		stated = append(stated, receipt.Stated{Index: stated[len(stated)-1].Index + 1, Envelope: e})
	}

	var err error
	o.Timeline, err = timeline.New(stated)
	return o, err
}

// doubtAbout returns the newest doubt about a version, or nil.
func (o *overlay) doubtAbout(v *timeline.Version) *recordv1.Doubt {
	return o.doubts[record.SubjectStatement(v.Statement)]
}

// ownDoubtAbout reports whether the newest doubt about a version is in the file.
func (o *overlay) ownDoubtAbout(v *timeline.Version) bool {
	doubt := o.doubtAbout(v)
	return doubt != nil && o.own[envelopeOf(doubt).Digest()]
}

// inheritsDoubt reports whether a recorded version is in doubt only because a correction passed a doubt on to it. Such
// a doubt is recorded before its version.
func (o *overlay) inheritsDoubt(v *timeline.Version) bool {
	doubt := o.doubtAbout(v)
	return len(doubt.GetSpans()) > 0 && o.indexes[envelopeOf(doubt).Digest()] < o.indexes[v.Statement]
}

// uncovered returns the spans in doubt about v that are not in doubt about other, for captures from a time on.
func (o *overlay) uncovered(v, other *timeline.Version, fromUnixNano int64) []*recordv1.CaptureSpan {
	return spansOutside(o.doubtAbout(v).GetSpans(), o.doubtAbout(other).GetSpans(), fromUnixNano)
}

// spansOutside returns the spans that, from a time on, are not within one of the others.
func spansOutside(spans, others []*recordv1.CaptureSpan, fromUnixNano int64) []*recordv1.CaptureSpan {
	rest := func(s *recordv1.CaptureSpan) receipt.Span {
		until := cmp.Or(s.GetUntilUnixNano(), math.MaxInt64)
		return receipt.Span{From: max(s.GetFromUnixNano(), fromUnixNano), Until: until}
	}
	return slices.DeleteFunc(slices.Clone(spans), func(s *recordv1.CaptureSpan) bool {
		contains := func(other *recordv1.CaptureSpan) bool { return rest(other).And(rest(s)) == rest(s) }
		return rest(s).Empty() || slices.ContainsFunc(others, contains)
	})
}

// escapes finds the continuations in the file whose doubts differ from those of the version that they continue.
func (o *overlay) escapes() (found []conflict) {
	for _, next := range o.Versions {
		v := o.Previous(next)
		if !o.own[next.Statement] || next.Carrier || v == nil || v.Setting != next.Setting {
			continue
		}
		missing := o.uncovered(v, next, next.From)
		lifted := o.ownDoubtAbout(next) && len(o.uncovered(next, v, next.From)) > 0
		switch {
		case len(missing) == 0 && !lifted:
		case o.pending[next.Statement]:
			found = append(found, refused(fmt.Errorf("the doubts about statement %d of meter %s have changed since this "+
				"correction was drafted", v.Number, o.id), `draft the correction again with "lacre meter correct"`))
		case len(missing) > 0:
			found = append(found, conflict{err: remedy.With(o.notDoubted(v, next), o.doubtCommands(v, missing))})
		default:
			found = append(found, conflict{err: remedy.With(o.stillDoubted(v, next), o.doubtCommands(next, nil))})
		}
	}
	return found
}

// incompleteDoubts finds the doubts in the file that miss a continuation of their statement.
func (o *overlay) incompleteDoubts() (found []conflict) {
	for _, v := range o.Versions {
		if !o.ownDoubtAbout(v) || o.own[v.Statement] {
			continue
		}
		doubt := o.doubtAbout(v)
		for _, number := range o.Continuations(v.Number) {
			next := o.Numbered(number)
			if o.subjects[record.SubjectDoubt(record.SubjectStatement(next.Statement))] {
				break // the ledger orders that doubt, and it is compared with the later continuations
			}
			missing := o.uncovered(v, next, next.From)
			var cause error
			switch {
			case len(missing) > 0:
				cause = o.notDoubted(v, next)
			case len(doubt.GetSpans()) == 0 && o.inheritsDoubt(next):
				cause = o.stillDoubted(v, next)
			default:
				continue
			}
			if o.pending[envelopeOf(doubt).Digest()] {
				return []conflict{refused(cause, `draft the doubt again with "lacre meter doubt"`)}
			}
			found = append(found, conflict{err: remedy.With(cause, o.doubtCommands(v, missing))})
			break
		}
	}
	return found
}

func (o *overlay) notDoubted(v, next *timeline.Version) error {
	return fmt.Errorf("the doubt about statement %d of meter %s does not cover statement %d, in which a correction "+
		"continues it", v.Number, o.id, next.Number)
}

func (o *overlay) stillDoubted(v, next *timeline.Version) error {
	return fmt.Errorf("the end of the doubt about statement %d of meter %s does not cover statement %d, in which a "+
		"correction continues it", v.Number, o.id, next.Number)
}

// doubtCommands returns the remedy that puts spans of a version and of its continuations in doubt. Without spans, it
// lifts their doubts.
func (o *overlay) doubtCommands(v *timeline.Version, spans []*recordv1.CaptureSpan) string {
	command := func(flags string) string {
		return fmt.Sprintf(`"lacre meter doubt %s --statement %d %s --reason TEXT"`, o.id, v.Number, flags)
	}
	if len(spans) == 0 {
		return "the file is recorded; now also record " + command("--none")
	}
	var commands []string
	for _, s := range spans {
		flags := "--from " + notation.Moment(s.GetFromUnixNano())
		if s.GetUntilUnixNano() != 0 {
			flags += " --until " + notation.Moment(s.GetUntilUnixNano())
		}
		commands = append(commands, command(flags))
	}
	return "the file is recorded; now also record " + strings.Join(commands, ", then ")
}

// copies finds new parameters and a correction of the version before them that were drafted at the same time, if one
// of them is in the file. The new parameters repeat the values that the correction removes.
func (o *overlay) copies() (found []conflict, _ error) {
	for _, st := range o.Corrections {
		c := new(recordv1.Correction)
		if err := record.Decode(st.Envelope.Payload, record.MaxBytes, c); err != nil {
			return nil, err
		}
		wrong, next := successorOf(o.Timeline, c)
		if next == nil || o.own[st.Envelope.Digest()] == o.own[next.Statement] {
			continue
		}
		orphaned := len(c.GetParameters()) == 0 && next.Setting == wrong // it continues a cancelled statement
		if !orphaned && !timeline.Concurrent(st, o.Chain[next.Number-1]) {
			continue
		}
		cause := fmt.Errorf("statement %d of meter %s was cancelled or corrected while statement %d, which copies its "+
			"values, was drafted", wrong, o.id, next.Number)
		switch {
		case o.pending[next.Statement]:
			found = append(found, refused(cause, "draft the change again with the command or the form that made it"))
		case o.pending[st.Envelope.Digest()]:
			found = append(found, refused(cause, `draft the correction again with "lacre meter correct"`))
		case next.Values.Statement == next.Statement: // it has not been corrected since
			found = append(found, conflict{err: remedy.With(cause, fmt.Sprintf(`both are recorded; correct any wrong `+
				`values with "lacre meter correct %s --statement %d"`, o.id, next.Number))})
		}
	}
	return found, nil
}

// successorOf returns the number of the parameters that a correction cancels or replaces by earlier ones, and the next
// version after them. The version is nil if there is none, and for any other correction.
func successorOf(t *timeline.Timeline, c *recordv1.Correction) (wrong uint64, next *timeline.Version) {
	wrong = uint64(slices.Index(t.Meter.GetStatements(), c.GetCorrected().GetIndex()) + 1)
	if !correctsParameters(c) {
		return wrong, nil
	}
	for _, v := range t.Versions {
		if v.Number <= wrong {
			continue
		}
		if bytes.Equal(v.Statement[:], c.GetParameters()) {
			return wrong, nil // later versions copy the right values
		}
		if next == nil && !v.Carrier {
			next = v
		}
	}
	return wrong, next
}

// correctedBy returns the statement that a correction is about.
func correctedBy(c *recordv1.Correction) (*envelope.Envelope, error) {
	r, err := record.Parse(c.GetCorrected().GetRecord())
	if err != nil {
		return nil, fmt.Errorf("the corrected statement: %w", err)
	}
	return record.ToEnvelope(r.GetStatement()), nil
}

// correctsParameters reports whether a correction replaces or cancels parameters.
func correctsParameters(c *recordv1.Correction) bool {
	wrong, err := correctedBy(c)
	return err == nil && (len(c.GetParameters()) > 0 || wrong.PayloadType == record.TypeMeterParameters)
}
