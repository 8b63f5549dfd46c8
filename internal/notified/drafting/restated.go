package drafting

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/correct"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file prepares the redraft of doubts and corrections. Each replaces an earlier statement, so its own change shows
// only in the history of its subject. It also reads the history that batch.Again asks for.

// A past is the certified ledger with the statements that a file's doubts and corrections depend on.
type past struct {
	ledger    *follower.Snapshot
	chronicle *history.Chronicle
}

func (d *Desk) pastOf(ctx context.Context, network digest.Digest, b batch.Batch) (past, error) {
	var subjects []string
	for _, m := range b.Messages() {
		// Ignores governance, modules, meters, canaries, retention, oversight, NationalTable: batch.Again merges or
		// refuses them.
		switch m := m.(type) {
		case *recordv1.Doubt:
			subjects = append(subjects, m.GetHeader().GetSubject())
		case *recordv1.Correction:
			subjects = append(subjects, m.GetHeader().GetSubject(), record.SubjectMeter(m.GetMeterId()))
		}
	}
	var p past
	var seen []*history.Chronicle
	if len(subjects) > 0 {
		p.chronicle = history.NewChronicle(history.NoRecord, subjects...)
		seen = append(seen, p.chronicle)
	}
	var err error
	p.ledger, err = d.Network.Certified(ctx, network.String(), seen...)
	return p, err
}

func (p past) on(subject string) []receipt.Stated {
	return p.chronicle.On(subject, p.ledger.Head().Height)
}

// historyOf returns the History of a batch.Again that redrafts b on a ledger. The first call reads the statements on
// all subjects of b.
func (d *Desk) historyOf(ctx context.Context, ledger *follower.Snapshot,
	b batch.Batch) func(...string) ([]receipt.Stated, error) {
	height := ledger.Head().Height
	read := sync.OnceValues(func() (*history.Chronicle, error) {
		var subjects []string
		for _, m := range b.Messages() {
			subjects = append(subjects, headerOf(m).GetSubject())
			if about, ok := m.(interface{ GetMeterId() string }); ok {
				subjects = append(subjects, record.SubjectCorrection(about.GetMeterId()))
			}
		}
		chronicle := history.NewChronicle(history.NoRecord, subjects...)
		_, err := d.certifiedSince(ctx, ledger.Config().NetworkID, height, chronicle)
		return chronicle, err
	})
	return func(subjects ...string) (stated []receipt.Stated, _ error) {
		chronicle, err := read()
		if err != nil {
			return nil, err
		}
		for _, subject := range subjects {
			stated = append(stated, chronicle.On(subject, height)...)
		}
		slices.SortFunc(stated, func(a, b receipt.Stated) int { return cmp.Compare(a.Index, b.Index) })
		return stated, nil
	}
}

// rebase returns b with its doubts applied to today's. It refuses a doubt or a correction that would undo a statement
// that was recorded meanwhile.
func (p past) rebase(b batch.Batch) (batch.Batch, error) {
	if b.IsSequence() {
		return b, nil // batch.Again refuses it
	}
	rebased := slices.Clone(b)
	for i, e := range b {
		m, _ := statement.Decode(e) // batch.Again reports the error.
		var err error
		// Ignores governance, modules, meters, canaries, retention, oversight, NationalTable: see pastOf.
		switch m := m.(type) {
		case *recordv1.Doubt:
			rebased[i], err = p.rebaseDoubt(e, m)
		case *recordv1.Correction:
			err = p.checkCorrection(b, e, m)
		}
		if err != nil {
			return nil, err
		}
	}
	return rebased, nil
}

// rebaseDoubt returns a doubt that adds the periods of m to today's. If m is recorded, it returns the newest doubt on
// its subject, which batch.Again leaves out.
func (p past) rebaseDoubt(e *envelope.Envelope, m *recordv1.Doubt) (*envelope.Envelope, error) {
	subject := m.GetHeader().GetSubject()
	recorded := p.on(subject)
	seen := m.GetHeader().GetSequence() - 1 // the number of doubts that the drafter knew
	if seen >= uint64(len(recorded)) {
		return e, nil
	}
	newest := recorded[len(recorded)-1].Envelope
	if recorded[seen].Envelope.Digest() == e.Digest() {
		return newest, nil
	}

	then, today := new(recordv1.Doubt), new(recordv1.Doubt)
	if seen > 0 {
		if err := record.Decode(recorded[seen-1].Envelope.Payload, record.MaxBytes, then); err != nil {
			return nil, err
		}
	}
	if err := record.Decode(newest.Payload, record.MaxBytes, today); err != nil {
		return nil, err
	}
	// Periods merge, so it is unknown which part of a lifted period the other doubt is about too.
	lifts := func(d *recordv1.Doubt) bool { return len(timeline.Spans(then.GetSpans()).Without(d.GetSpans())) > 0 }
	if len(m.GetSpans()) == 0 || lifts(m) || lifts(today) {
		return nil, fmt.Errorf("the doubts about %s have changed since this draft, and only added periods can be merged: "+
			"look at today's doubts, and draft it again with the command or the form that made it", m.GetAbout())
	}

	place, err := placeOn(p.ledger, subject)
	if err != nil {
		return nil, err
	}
	reason := strings.TrimPrefix(m.GetReason(), then.GetReason()+"; ")
	for _, span := range m.GetSpans() {
		merged, err := correct.Doubt(m.GetAbout(), []receipt.Stated{{Envelope: newest}}, span, reason, place, time.Now())
		if err != nil {
			return nil, err
		}
		newest = envelopeOf(merged)
	}
	return newest, nil
}

// checkCorrection refuses a correction in b if parameters that were recorded meanwhile may have copied those that it
// corrects.
func (p past) checkCorrection(b batch.Batch, e *envelope.Envelope, m *recordv1.Correction) error {
	isOwn := func(st receipt.Stated) bool { return st.Envelope.Digest() == e.Digest() }
	if !timeline.CorrectsParameters(m) || slices.ContainsFunc(p.on(m.GetHeader().GetSubject()), isOwn) {
		return nil // batch.Again leaves out a recorded one
	}
	for _, st := range p.on(record.SubjectMeter(m.GetMeterId())) {
		right := bytes.Equal(st.Envelope.Digest().Bytes(), m.GetParameters())
		if st.Envelope.PayloadType == record.TypeMeterParameters && !right && timeline.DraftedBefore(m.GetHeader(), st) {
			return fmt.Errorf("meter %s has newer parameters, which this correction does not take into account: draft it "+
				"again with %s", m.GetMeterId(), timeline.CorrectCommand(b))
		}
	}
	return nil
}
