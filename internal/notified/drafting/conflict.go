package drafting

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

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
// doubtconflict.go finds the first two kinds.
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
	if !timeline.CorrectsParameters(c) {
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
