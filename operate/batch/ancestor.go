package batch

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
)

// This file finds what the author of a draft saw on the ledger.

// maxReaderLag is how long after its block's time a reader may still miss a statement. A reader accepts a certificate
// from the last minute.
const maxReaderLag = int64(time.Minute)

var (
	errNoHistory = errors.New("the ledger's state does not show what has changed since this draft: redraft it with " +
		"the history of its subject, as \"lacre statement redraft\" does")
	errNoAncestor = errors.New("it is based on a statement that the ledger does not have: draft the change again with " +
		"the command or the form that made it")
)

// A lineage is the history of a draft's subject, with the corrections if that is a meter.
type lineage struct {
	stated []receipt.Stated
	// The drafter saw stated[:n] for one n from least to most. They differ only for a meter, whose corrections are on a
	// separate chain.
	least, most int
}

// lineageOf reads the history of the subject of a draft with the header h. It returns errRecorded if the draft is in
// that history.
func (a *Again) lineageOf(h *recordv1.StatementHeader, others ...string) (l lineage, err error) {
	if a.History == nil {
		return l, errNoHistory
	}
	if l.stated, err = a.History(append(others, h.GetSubject())...); err != nil {
		return l, fmt.Errorf("read its history: %w", err)
	}
	for i, st := range l.stated {
		if st.Envelope.Digest() == a.current {
			return l, errRecorded
		}
		if bytes.Equal(st.Envelope.Digest().Bytes(), h.GetPredecessor()) {
			l.least = i + 1
		}
	}
	if l.least == 0 && h.GetSequence() > 1 {
		return l, errNoAncestor
	}

	l.most = l.least
	for _, st := range l.stated[l.least:] {
		if st.Envelope.PayloadType != record.TypeCorrection || timeline.DraftedBefore(h, st) {
			break
		}
		l.most++
		if visibleAt(st, h.GetIssuedAtUnixNano()) {
			l.least = l.most
		}
	}
	return l, nil
}

// visibleAt reports whether every reader saw a statement at a time.
func visibleAt(st receipt.Stated, unixNano int64) bool {
	return st.BlockTimeUnixNano != 0 && st.BlockTimeUnixNano+maxReaderLag < unixNano
}

// versionsFor returns the true values that the author of a draft may have started from, the newest first, and
// today's.
func (a *Again) versionsFor(m *recordv1.MeterParameters, h *recordv1.StatementHeader,
	meter *statev1.Meter) (ancestors []*claim.Parameters, recorded *claim.Parameters, _ error) {
	if slices.ContainsFunc(meter.GetParameters(), func(v *statev1.Version) bool {
		return bytes.Equal(v.GetStatement(), a.current.Bytes())
	}) {
		return nil, nil, errRecorded
	}
	then := asDrafted(meter, h.GetSequence())
	var l lineage
	var err error
	if mayBeCorrected(then, meter) {
		if l, err = a.lineageOf(h, record.SubjectCorrection(m.GetMeterId())); err != nil {
			return nil, nil, err
		}
	} else if m.GetVersion() != state.NextVersion(then) {
		return nil, nil, errNoAncestor
	}

	for n := l.most; n >= l.least; n-- {
		ancestor, err := finalValues(then, l.stated[:n])
		if err != nil {
			return nil, nil, err
		}
		ancestors = append(ancestors, ancestor)
	}
	recorded, err = finalValues(meter, l.stated)
	return ancestors, recorded, err
}

// mayBeCorrected reports whether a correction may have replaced or cancelled the newest version of then, or a later
// one. A correction can only name another version after the registration as the right one.
func mayBeCorrected(then, today *statev1.Meter) bool {
	newest := state.VersionAt(withoutCarriers(then).GetParameters(), math.MaxInt64)
	possible := len(today.GetParameters()) > 1 || today.GetDroppedParameters() > 0
	return possible && today.GetLastCorrection().GetIndex() > newest.GetIndex()
}

// finalValues returns the true values that a meter has once everything scheduled has begun. They come from its history,
// which may be empty if no correction concerns its newest version.
func finalValues(meter *statev1.Meter, stated []receipt.Stated) (*claim.Parameters, error) {
	if len(stated) == 0 {
		return state.ParametersAt(withoutCarriers(meter), math.MaxInt64)
	}
	t, err := timeline.New(stated)
	if err != nil {
		return nil, err
	}
	return t.Final(), nil
}

// withoutCarriers returns a meter without the versions that exist only so that a correction can name them.
func withoutCarriers(meter *statev1.Meter) *statev1.Meter {
	rest := proto.CloneOf(meter)
	rest.Parameters = slices.DeleteFunc(rest.Parameters, func(v *statev1.Version) bool {
		role, _ := timeline.RoleOf(timeline.StatementOf(v).GetReason())
		return role == timeline.CarrierRole
	})
	return rest
}

// asDrafted returns a meter without the parameters and seals from the statement with a sequence number on.
func asDrafted(meter *statev1.Meter, sequence uint64) *statev1.Meter {
	if sequence == 0 || sequence > uint64(len(meter.GetStatements())) {
		return meter
	}
	first := meter.GetStatements()[sequence-1]
	then := proto.CloneOf(meter)
	then.Parameters = slices.DeleteFunc(then.Parameters, func(v *statev1.Version) bool { return v.GetIndex() >= first })
	then.Reverifications = slices.DeleteFunc(then.Reverifications, func(r *statev1.Reverification) bool {
		return r.GetStatement().GetIndex() >= first
	})
	return then
}
