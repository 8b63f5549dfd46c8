package drafting

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// This file finds the conflicts between a file and the doubts about a meter's parameters.
//
// Source: docs/adr/0073-a-copied-field-keeps-its-doubts.md.

const draftDoubtAgain = `draft the doubt again with "lacre meter doubt"`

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
			return []conflict{refused(missed.cause, draftDoubtAgain)}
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

// restorations finds a version that had changed doubted values, but has them after a correction. The file has either
// that correction, or the end of a doubt on which the correction relied.
func (o *overlay) restorations() ([]conflict, error) {
	first := slices.IndexFunc(o.Corrections, func(st receipt.Stated) bool {
		endsUnseen := func(v *timeline.Version) bool { return o.ownDoubtAbout(v) && o.liftedMeanwhile(v, st) }
		return o.own[st.Envelope.Digest()] || slices.ContainsFunc(o.Versions, endsUnseen)
	})
	if first < 0 {
		return nil, nil
	}
	correction := o.Corrections[first]
	pending := o.pending[correction.Envelope.Digest()]
	r, err := o.RestoredBy(o.id, correction, func(v *timeline.Version) bool {
		return pending || o.liftedMeanwhile(v, correction)
	})
	if err != nil || r == nil {
		return nil, err
	}

	missed := &omission{errors.New(r.Problem(o.id)), r.Commands}
	switch {
	case pending:
		return []conflict{refused(missed.cause, r.Remedy())}, nil
	case o.ownDoubtAbout(r.To) && o.pending[o.DoubtAbout(r.To).Envelope.Digest()]:
		return []conflict{refused(missed.cause, draftDoubtAgain)}, nil
	}
	return []conflict{missed.recorded()}, nil
}

// liftedMeanwhile reports whether the doubts about v were lifted by a statement that was drafted at the same time as a
// correction.
func (o *overlay) liftedMeanwhile(v *timeline.Version, correction receipt.Stated) bool {
	doubt := o.DoubtAbout(v)
	lifted := doubt.Envelope != nil && len(doubt.GetSpans()) == 0
	return lifted && !v.Carrier && timeline.Concurrent(doubt.Stated, correction)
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
