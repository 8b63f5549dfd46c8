package drafting

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// This file finds statements that the ledger accepts, but that undo the work of another examiner:
//
//   - A version loses a doubt about the version before it, or carries one that was lifted.
//   - A correction leaves a version with the doubted values of the version before it.
//   - New parameters copy a version that was cancelled, or corrected to an earlier one, while they were a draft.
//
// Source: docs/adr/0057-how-old-parameters-are-corrected.md, docs/adr/0073-a-copied-field-keeps-its-doubts.md.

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
	file     []*envelope.Envelope
	own      map[digest.Digest]bool   // the file's statements
	pending  map[digest.Digest]bool   // those that are not recorded yet
	indexes  map[digest.Digest]uint64 // of the recorded statements
	subjects map[string]bool          // of the file's statements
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
	if err != nil {
		return nil, err
	}
	restorations, err := o.restorations()
	return slices.Concat(o.escapes(), o.incompleteDoubts(), copies, restorations), err
}

var errNotNext = errors.New("another statement was recorded first")

func newOverlay(id string, recorded []receipt.Stated, own []proto.Message, pending bool) (*overlay, error) {
	o := &overlay{id: id, own: map[digest.Digest]bool{}, pending: map[digest.Digest]bool{},
		indexes: map[digest.Digest]uint64{}, subjects: map[string]bool{}}
	sequences := make(map[string]uint64) // of the newest statement on each subject
	add := func(m proto.Message) { sequences[headerOf(m).GetSubject()] = headerOf(m).GetSequence() }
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
		o.file = append(o.file, e)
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

// correctAgain returns the remedy for a correction in the file that was overtaken.
func (o *overlay) correctAgain() string {
	return "draft the correction again with " + timeline.CorrectCommand(o.file)
}

// ownDoubtAbout reports whether the newest doubt about a version is in the file.
func (o *overlay) ownDoubtAbout(v *timeline.Version) bool {
	doubt := o.DoubtAbout(v)
	return doubt.Envelope != nil && o.own[doubt.Envelope.Digest()]
}

// handoverTo is like HandoverTo, but also counts the periods of a doubt as lost if v only carries an earlier doubt
// about them. That one has another reason, and perhaps another body can lift it.
func (o *overlay) handoverTo(v *timeline.Version) timeline.Handover {
	h := o.HandoverTo(v)
	if len(h.Spans) > 0 && o.DoubtAbout(v).Index < o.Chain[v.Number-1].Index {
		h.Lost = h.Lost.Join(o.UnseenBy(v, h.From).Since(v.From))
	}
	return h
}

// escapes finds the versions in the file that lose a doubt, or that carry one which has been lifted.
func (o *overlay) escapes() (found []conflict) {
	for _, v := range o.Versions {
		if !o.own[v.Statement] || v.Carrier {
			continue
		}
		h := o.handoverTo(v)
		carried := timeline.Spans(o.DoubtAbout(v).GetSpans()).Since(v.From)
		_, source := timeline.RoleOf(o.DoubtAbout(v).GetReason())
		cancelled := source > h.From.Number // its doubt was never lifted, and v still has its values
		lifted := o.ownDoubtAbout(v) && !cancelled && len(carried.Without(h.Spans)) > 0
		switch {
		case len(h.Lost) == 0 && !lifted:
		case o.pending[v.Statement]:
			found = append(found, o.outdated(h))
		case len(h.Lost) > 0:
			found = append(found, o.notDoubted(h).recorded())
		default:
			found = append(found, o.stillDoubted(h.From, v).recorded())
		}
	}
	return found
}

// outdated returns the conflict of a pending version whose doubts are not those of the version before it.
func (o *overlay) outdated(h timeline.Handover) conflict {
	changed := fmt.Errorf("the doubts about statement %d of meter %s have changed since this file was drafted",
		h.From.Number, o.id)
	switch {
	case h.To.Setting != h.To.Number:
		return refused(changed, o.correctAgain())
	case len(h.Lost) > 0:
		return conflict{fmt.Errorf("not submitted: %w", h.Refusal(o.id)), true}
	}
	return refused(changed, "draft the change again with the command or the form that made it")
}

// incompleteDoubts finds the doubts in the file, and their ends, that miss a later version.
func (o *overlay) incompleteDoubts() (found []conflict) {
	for _, v := range o.Versions {
		if !o.ownDoubtAbout(v) || o.own[v.Statement] || v.Carrier {
			continue
		}
		doubt := o.DoubtAbout(v)
		find := o.missedByDoubt
		if len(doubt.GetSpans()) == 0 {
			find = o.missedByEnd
		}
		switch missed := find(v); {
		case missed == nil:
		case o.pending[doubt.Envelope.Digest()]:
			return []conflict{refused(missed.cause, `draft the doubt again with "lacre meter doubt"`)}
		default:
			found = append(found, missed.recorded())
		}
	}
	return found
}

// hasDoubtAbout reports whether the file has a doubt about a version. The ledger orders that doubt, and it is compared
// with the later versions separately.
func (o *overlay) hasDoubtAbout(v *timeline.Version) bool {
	return o.subjects[record.SubjectDoubt(v.Subject())]
}

// missedByDoubt returns the first version that loses a period which the newest doubt about v adds, or nil.
func (o *overlay) missedByDoubt(v *timeline.Version) *omission {
	for next := o.Next(v); next != nil && !o.hasDoubtAbout(next); next = o.Next(next) {
		h := o.handoverTo(next)
		older := h.Lost.Without(o.AddedBy(v)).Without(o.UnseenBy(next, v))
		if h.Lost = h.Lost.Without(older); len(h.Lost) > 0 {
			return o.notDoubted(h)
		}
		if !h.Copy {
			break
		}
	}
	return nil
}

// missedByEnd returns the first version that still carries the lifted doubt about v, or nil.
func (o *overlay) missedByEnd(v *timeline.Version) *omission {
	later, _ := liftedWith(o.Timeline, v)
	for _, next := range later {
		if o.hasDoubtAbout(next) {
			break
		}
		if o.OnlyCarried(next) {
			return o.stillDoubted(v, next)
		}
	}
	return nil
}

// restorations finds a version that had changed doubted values, but has them after the file's corrections.
func (o *overlay) restorations() ([]conflict, error) {
	first := slices.IndexFunc(o.Corrections, func(st receipt.Stated) bool { return o.own[st.Envelope.Digest()] })
	if first < 0 {
		return nil, nil
	}
	correction := o.Corrections[first]
	pending := o.pending[correction.Envelope.Digest()]
	losses := o.undoubtedCopies(pending)
	if len(losses) == 0 {
		return nil, nil
	}
	earlier := slices.DeleteFunc(slices.Concat(o.Chain, o.Corrections), func(st receipt.Stated) bool {
		return st.Index >= correction.Index
	})
	slices.SortFunc(earlier, func(a, b receipt.Stated) int { return cmp.Compare(a.Index, b.Index) })
	before, err := timeline.New(earlier)
	if err != nil {
		return nil, err
	}
	wasChange := func(v *timeline.Version) bool {
		old := before.Numbered(v.Number)
		return old != nil && !before.Copies(old)
	}

	for _, h := range losses {
		if !wasChange(h.To) || !o.Copies(h.To) {
			continue
		}
		missed := &omission{cause: fmt.Errorf("this correction leaves statement %d of meter %s with the values of "+
			"statement %d, which are in doubt (%q)", h.To.Number, o.id, h.From.Number, h.Reason())}
		for v := h.To; v != nil && o.Copies(v); v = o.Next(v) {
			if wasChange(v) {
				missed.commands = append(missed.commands, timeline.DoubtCommands(o.id, v, h.Lost.Since(v.From))...)
			}
		}
		if !pending {
			return []conflict{missed.recorded()}, nil
		}
		advice := `first record "` + strings.Join(missed.commands, `", then "`) + `", and draft the correction again`
		return []conflict{refused(missed.cause, advice)}, nil
	}
	return nil, nil
}

// undoubtedCopies returns the handovers to the copies that have lost a doubt. With lifted, it includes the periods that
// were lifted from a copy, which may have had other values then.
func (o *overlay) undoubtedCopies(lifted bool) (losses []timeline.Handover) {
	for _, v := range o.Versions {
		h := o.HandoverTo(v)
		if !h.Copy || v.Carrier {
			continue
		}
		if lifted {
			h.Lost = h.Spans.Without(o.DoubtAbout(v).GetSpans())
		}
		if len(h.Lost) > 0 {
			losses = append(losses, h)
		}
	}
	return losses
}

// An omission is a version whose doubts are wrong, with the command lines that repair them.
type omission struct {
	cause    error
	commands []string
}

// recorded returns the conflict of a file that is recorded.
func (m *omission) recorded() conflict {
	advice := `the file is recorded; now also record "` + strings.Join(m.commands, `", then "`) + `"`
	return conflict{err: remedy.With(m.cause, advice)}
}

func (o *overlay) notDoubted(h timeline.Handover) *omission {
	return &omission{fmt.Errorf("the doubt about statement %d of meter %s does not cover statement %d, which %s",
		h.From.Number, o.id, h.To.Number, h.Cause()), h.Commands(o.id)}
}

func (o *overlay) stillDoubted(v, next *timeline.Version) *omission {
	command := fmt.Sprintf("lacre meter doubt %s --statement %d --none --reason TEXT", o.id, next.Number)
	return &omission{fmt.Errorf("the end of the doubt about statement %d of meter %s does not cover statement %d, which "+
		"carries it", v.Number, o.id, next.Number), []string{command}}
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
			found = append(found, refused(cause, o.correctAgain()))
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
