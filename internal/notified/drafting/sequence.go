package drafting

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file links and submits sequences: files in which a statement may be recorded only after all earlier ones.

// envelopeOf returns a statement without signatures.
func envelopeOf(m proto.Message) *envelope.Envelope {
	return &envelope.Envelope{PayloadType: record.TypeOf(m), Payload: wire.MustEncode(m)}
}

// firstHeader returns the header of the first statement on a subject.
func firstHeader(ledger *follower.Snapshot, subject string) *recordv1.StatementHeader {
	return statement.Place{NetworkID: ledger.Config().NetworkID, Sequence: 1}.Header(subject, time.Now())
}

// headerAfter returns the header of the statement that follows m on its subject. m must not change afterwards.
func headerAfter(m proto.Message) *recordv1.StatementHeader {
	h := proto.CloneOf(headerOf(m))
	h.Sequence++
	h.Predecessor = envelopeOf(m).Digest().Bytes()
	return h
}

// submitSequence is sendAll for a sequence. It skips the statements that are recorded, checks all the others, and
// submits each only once the previous one is certified.
func (d *Desk) submitSequence(ctx context.Context, b batch.Batch, dryRun bool) ([]batch.Placed, error) {
	placed, pending, err := d.rehearse(ctx, b)
	if err != nil {
		return nil, err
	}
	if dryRun {
		return placed, nil
	}
	for _, i := range pending {
		s, err := d.send(ctx, b[i], false)
		if err != nil {
			return placed[:i], unfinished(b, i, err)
		}
		placed[i].Index = s.Index
		placed[i].CertifiedHeight = s.CertifiedHeight
	}
	return placed, nil
}

// rehearse applies a sequence to the certified ledger, in a block that it discards. It returns the place that each
// statement has or would have, and the positions in b of those that are not recorded yet.
func (d *Desk) rehearse(ctx context.Context, b batch.Batch) (placed []batch.Placed, pending []int, _ error) {
	ledger, placed, err := d.locate(ctx, b)
	if err != nil {
		return nil, nil, err
	}
	for i, p := range placed {
		if p.Index == 0 { // the genesis has that index
			pending = append(pending, i)
		}
	}
	head := ledger.Head()
	block, err := state.Begin(ledger, head, state.Options{Administrative: true}, head.Height, ledger.Certificate())
	if err != nil {
		return nil, nil, err
	}
	recorded := len(b) - len(pending)
	for _, i := range pending {
		leaf, err := record.FromEnvelope(b[i])
		if err != nil {
			return nil, nil, err
		}
		outcomes, err := block.Submit(state.ParseSubmission([][]byte{leaf}, nil))
		if err != nil {
			return nil, nil, err
		}
		if o := outcomes[0]; !o.Accepted {
			return nil, nil, unfinished(b, recorded, &reason.Error{Reason: o.Reason, Detail: o.Detail})
		}
		placed[i].Index = outcomes[0].Index
	}
	if _, _, err := d.foresee(ctx, b); err != nil { // the block has no measurements
		return nil, nil, unfinished(b, recorded, err)
	}
	return placed, pending, nil
}

// locate returns the certified ledger and the place of each statement on it. The index is 0 if it is not recorded.
func (d *Desk) locate(ctx context.Context, b batch.Batch) (*follower.Snapshot, []batch.Placed, error) {
	network, err := batch.NetworkOf(b[0])
	if err != nil {
		return nil, nil, err
	}
	subjects := make([]string, len(b))
	for i, e := range b {
		if subjects[i], err = state.SubjectOf(e); err != nil {
			return nil, nil, err
		}
	}
	chronicle := history.NewChronicle(history.NoRecord, subjects...)
	ledger, err := d.certifiedSince(ctx, network, 0, chronicle)
	if err != nil {
		return nil, nil, fmt.Errorf("nothing was submitted: these statements depend on each other, so they are first "+
			"checked with a replica (--network DIR): %w", err)
	}
	height := ledger.Head().Height
	indexes := make(map[digest.Digest]uint64)
	for _, st := range chronicle.All(height) {
		indexes[st.Envelope.Digest()] = st.Index
	}
	placed := make([]batch.Placed, len(b))
	for i, e := range b {
		placed[i] = batch.Placed{Number: i + 1, Subject: subjects[i], Statement: e.Digest().String(),
			Index: indexes[e.Digest()], CertifiedHeight: height}
	}
	return ledger, placed, nil
}

// unfinished reports that a sequence stopped after some statements were recorded.
func unfinished(b batch.Batch, recorded int, cause error) error {
	remedy := "Submit the same file again once the cause is fixed"
	if Overtaken(cause) {
		remedy = "Draft the correction again with " + timeline.CorrectCommand(b)
	}
	if recorded > 0 {
		remedy += "; until the correction is finished, the meter's new measurements may be contested"
	}
	return fmt.Errorf("the submission stopped after %d of %d statements (%w). %s", recorded, len(b), cause, remedy)
}
