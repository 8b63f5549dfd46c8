package drafting

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signedfile"
)

// Submitted is the position of a statement on the ledger.
type Submitted struct {
	Statement       string `json:"statement"`
	Index           uint64 `json:"index"`
	CertifiedHeight uint64 `json:"certified_height"`
}

func submitted(r *approvalv1.SubmitStatementResponse) Submitted {
	return Submitted{hex.EncodeToString(r.GetStatement()), r.GetIndex(), r.GetCertifiedHeight()}
}

// Recognise converts signatures that other projects' tools made to the ledger's form, using the founding
// configuration. Call it before submitting a file that did not come from [Review.Finish].
func (d *Desk) Recognise(b batch.Batch) error {
	basis, _, err := d.Authority.founding()
	for _, e := range b {
		if err == nil && basis != nil {
			basis.Recognise(e)
		}
		if unknown := signedfile.CheckRecognised(e); unknown != nil {
			return errors.Join(remedy.With(unknown, "give --network DIR, whose configuration names the keys; "+
				"\"lacre trust update\" brings it up to date"), err)
		}
	}
	return nil
}

// Submit submits a signed statement and waits until it is certified. Submitting it again is safe. It fails if the
// statement conflicts with the work of another examiner, even if the ledger has recorded it.
func (d *Desk) Submit(ctx context.Context, e *envelope.Envelope) (Submitted, error) {
	return d.submitOne(ctx, e, false)
}

// DryRun checks whether Submit would succeed now, and submits nothing.
func (d *Desk) DryRun(ctx context.Context, e *envelope.Envelope) (Submitted, error) {
	return d.submitOne(ctx, e, true)
}

func (d *Desk) submitOne(ctx context.Context, e *envelope.Envelope, dryRun bool) (s Submitted, err error) {
	err = d.guarded(ctx, batch.Batch{e}, dryRun, func() (uint64, error) {
		s, err = d.send(ctx, e, dryRun)
		_, err = d.recordedEarlier(ctx, batch.Batch{e}, err)
		return s.CertifiedHeight, err
	})
	return s, err
}

// send passes a statement to an approval service, without checking for conflicts.
func (d *Desk) send(ctx context.Context, e *envelope.Envelope, dryRun bool) (s Submitted, err error) {
	file, err := e.Encode()
	if err != nil {
		return s, err
	}
	err = d.Network.Approver(ctx, func(ctx context.Context, client approvalv1.ApprovalServiceClient) error {
		response, err := client.SubmitStatement(ctx, &approvalv1.SubmitStatementRequest{Envelope: file, DryRun: dryRun})
		if !dryRun && d.Network.Unreached(err) {
			err = fmt.Errorf("no answer, so the ledger may or may not have statement %s; it is safe to submit the same file "+
				"again: %w", e.Digest().Short(), err)
		}
		s = submitted(response)
		return err
	})
	return s, err
}

// SubmitAll checks all statements of a batch and then, unless dryRun is set, submits them. It fails like Submit.
func (d *Desk) SubmitAll(ctx context.Context, b batch.Batch, dryRun bool) (placed []batch.Placed, err error) {
	err = d.guarded(ctx, b, dryRun, func() (height uint64, _ error) {
		placed, err = d.sendAll(ctx, b, dryRun)
		for _, p := range placed {
			height = max(height, p.CertifiedHeight)
		}
		return height, err
	})
	return placed, err
}

// sendAll is like send for a batch.
func (d *Desk) sendAll(ctx context.Context, b batch.Batch, dryRun bool) (placed []batch.Placed, err error) {
	if b.IsSequence() {
		return d.submitSequence(ctx, b, dryRun)
	}
	var recorded map[int]batch.Placed
	submit := func(ctx context.Context, client approvalv1.ApprovalServiceClient) (err error) {
		placed, err = b.Resume(ctx, client, recorded, dryRun)
		return err
	}
	err = d.Network.Approver(ctx, submit)
	if recorded, err = d.recordedEarlier(ctx, b, err); len(recorded) > 0 {
		err = d.Network.Approver(ctx, submit)
	}
	return placed, err
}

// recordedEarlier returns the places, by number, of the statements that the ledger has just refused as out of
// sequence, although it has them. That happens once another statement follows them. The result is empty if no replica
// answers, or if there is no user to tell about those later statements. It also returns the refusal.
//
// A file that is wholly recorded has nothing to resume, and stays refused: success would suggest that it is in force.
func (d *Desk) recordedEarlier(ctx context.Context, b batch.Batch, refusal error) (map[int]batch.Placed, error) {
	var numbers []int
	begun := false // this attempt passed the check, and may have recorded the rest
	if refused := (*batch.RefusedError)(nil); errors.As(refusal, &refused) {
		begun = refused.Submitted > 0
		for _, f := range refused.Faults {
			if reason.Of(f.Err) == reason.OutOfSequence {
				numbers = append(numbers, f.Number)
			}
		}
	} else if len(b) == 1 && reason.Of(refusal) == reason.OutOfSequence {
		numbers = []int{1}
	}
	if len(numbers) == 0 || d.User == nil || d.NoReplica && d.Replicas == nil {
		return nil, refusal
	}
	_, placed, err := d.locate(ctx, b)
	if err != nil {
		return nil, refusal
	}
	if !begun && !slices.ContainsFunc(placed, func(p batch.Placed) bool { return p.Index == 0 }) {
		return nil, fmt.Errorf("this file is recorded already, and later statements follow it: %w", refusal)
	}

	recorded := make(map[int]batch.Placed)
	for _, number := range numbers {
		if p := placed[number-1]; p.Index != 0 {
			recorded[number] = p
			d.User.Note("the statement on " + p.Subject + " was recorded earlier, and later statements follow it")
		}
	}
	return recorded, refusal
}

// headerOf returns the header of a statement, or nil if it has none.
func headerOf(m proto.Message) *recordv1.StatementHeader {
	type headed interface {
		GetHeader() *recordv1.StatementHeader
	}
	if h, ok := m.(headed); ok {
		return h.GetHeader()
	}
	return nil
}

// Foresee returns the error with which the network would refuse new parameters or a national table from any signers.
// Unlike a dry run, it considers the meters' newest measurements. A nil result is no guarantee.
func (d *Desk) Foresee(ctx context.Context, b batch.Batch) error {
	known, due, err := d.foresee(ctx, b)
	d.noteDeadline(known, due)
	return err
}

// foresee is Foresee without the note. It also returns the statements that it checked.
func (d *Desk) foresee(ctx context.Context, b batch.Batch) (*batch.Known, []proto.Message, error) {
	// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus, MeterKeyRollover,
	// MeterReverification, Correction, Doubt: left to the dry run and the submission.
	messages := slices.DeleteFunc(b.Messages(), func(m proto.Message) bool {
		return record.TypeOf(m) != record.TypeMeterParameters && record.TypeOf(m) != record.TypeNationalTable
	})
	network, err := batch.NetworkOf(b[0])
	if err != nil || len(messages) == 0 {
		return nil, nil, err
	}
	ledger, err := d.Network.Certified(ctx, network.String())
	if err != nil {
		return nil, nil, err
	}
	known, err := d.onLedger(ctx, ledger, messages...)
	if err != nil {
		return nil, nil, err
	}
	messages = slices.DeleteFunc(messages, func(m proto.Message) bool { // recorded, overtaken or not due yet
		h := headerOf(m)
		next, last, err := state.NextStatement(ledger, h.GetSubject())
		followsAnother := next > 1 && !bytes.Equal(last[:], h.GetPredecessor())
		notNext := next != h.GetSequence() || followsAnother
		return err == nil && notNext
	})
	for _, m := range messages {
		p, _ := m.(*recordv1.MeterParameters)
		chain := &statev1.MeterChain{NewestCapturedAtUnixNano: known.Meters[p.GetMeterId()].GetNewestCapturedAtUnixNano()}
		err := state.CheckMeterDraft(ledger, m, chain, time.Now().UnixNano())
		if err != nil && reason.Of(err) != reason.UnknownAlgorithm { // the approval may be signed at the same time
			return nil, nil, err
		}
	}
	candidates, err := d.candidates(ctx, ledger, b)
	if err != nil {
		return nil, nil, err
	}
	for _, c := range candidates {
		if len(c.Handover.Lost) > 0 {
			return nil, nil, c.Handover.Refusal(c.Message.GetMeterId())
		}
	}
	return known, messages, nil
}

// Overtaken reports whether a statement was refused because another statement, a doubt or a measurement came first.
// [Desk.Redraft] drafts it again.
func Overtaken(err error) bool {
	why := reason.Of(err)
	return why == reason.OutOfSequence || why == reason.Overlapping || why == reason.EndsDoubt
}
