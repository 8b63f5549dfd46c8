package drafting

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// This file carries the doubts about a meter's parameters over to a new version.
//
// Source: docs/adr/0073-a-copied-field-keeps-its-doubts.md.

// EndsDoubt confirms that new parameters remove the cause of a doubt. [Desk.CarryDoubts] keeps the doubt instead.
const EndsDoubt statement.Answer = "ends-doubt"

// certificateLag bounds how far the time of a later block can be behind a certificate. Both have whole seconds, and the
// leader may not have the newest cosignatures yet.
const certificateLag = 2 * time.Second

// carryDoubts dates the new parameters among messages, and puts a doubt before each that takes one over. It asks about
// each doubt that ends instead. chosen names the meters for which an earlier draft carried the doubts.
func (d *Desk) carryDoubts(ctx context.Context, ledger *follower.Snapshot, messages []proto.Message,
	chosen map[string]bool) ([]proto.Message, error) {
	atRisk, err := dateParameters(ctx, ledger, messages)
	if err != nil {
		return nil, err
	}
	candidates, err := d.candidates(ctx, ledger, atRisk)
	if err != nil {
		return nil, fmt.Errorf("nothing was drafted, because the doubts about the old parameters are unknown: %w", err)
	}

	carried := make(map[string]*recordv1.Doubt) // by meter
	var questions []statement.Question
	for _, c := range candidates {
		id, h := c.Message.GetMeterId(), c.Handover
		if h.Copy || d.CarryDoubts || chosen[id] {
			carried[id] = carriedDoubt(ledger, h)
			d.note("meter %s: the draft carries the doubt about statement %d (%q) over to the new parameters", id,
				h.From.Number, h.Reason())
			continue
		}
		text := fmt.Sprintf("this change ends the doubt about the parameters of statement %d (%q), for measurements %s. "+
			"If it does not remove the cause, choose to carry doubts (--carry-doubts)", h.From.Number, h.Reason(), h.Spans)
		questions = append(questions, statement.Question{Answer: EndsDoubt, About: record.SubjectMeter(id), Text: text})
	}
	if err := d.User.Ask(questions); err != nil {
		return nil, err
	}

	var all []proto.Message
	for _, m := range messages {
		if p, ok := m.(*recordv1.MeterParameters); ok && carried[p.GetMeterId()] != nil {
			all = append(all, carried[p.GetMeterId()])
		}
		all = append(all, m)
	}
	return all, nil
}

// carriedDoubt returns the first doubt about the new version of a handover.
func carriedDoubt(ledger *follower.Snapshot, h timeline.Handover) *recordv1.Doubt {
	about := h.To.Subject()
	return &recordv1.Doubt{Header: firstHeader(ledger, record.SubjectDoubt(about)), About: about, Spans: h.Spans,
		Reason: timeline.WithRole(h.Reason(), timeline.ContinuationRole, h.From.Setting)}
}

// dateParameters sets the time of issue of the parameters among messages. It returns those that may end a doubt.
func dateParameters(ctx context.Context, ledger *follower.Snapshot, messages []proto.Message) (batch.Batch, error) {
	all := parametersAmong(messages)
	if len(all) == 0 {
		return nil, nil
	}
	meters, err := timeline.AtRisk(ctx, ledger, all)
	if err != nil {
		return nil, err
	}
	complete, newest, err := readUntil(ledger)
	if err != nil {
		return nil, err
	}
	var atRisk batch.Batch
	for _, p := range all {
		if meters[p.GetMeterId()] == nil {
			p.Header.IssuedAtUnixNano = complete.UnixNano()
			continue
		}
		p.Header.IssuedAtUnixNano = newest.UnixNano()
		atRisk = append(atRisk, envelopeOf(p))
	}
	return atRisk, nil
}

// readUntil returns the times by which a draft is dated, so that neither a wrong clock nor a slow replica makes it seem
// that the drafter saw a statement. complete precedes the time of every block that is still to come. newest also
// reaches the newest block, for a draft that must not seem older than a doubt or a correction that it follows.
func readUntil(ledger *follower.Snapshot) (complete, newest time.Time, _ error) {
	certificate, err := tlog.ParseCertificate(ledger.Certificate())
	if err != nil {
		return complete, newest, fmt.Errorf("the certificate of block %d: %w", ledger.Head().Height, err)
	}
	complete = time.Unix(0, certificate.MedianTimeUnixNano()).Add(-certificateLag)
	newest = time.Unix(0, max(complete.UnixNano(), ledger.Head().BlockTimeUnixNano))
	return complete, newest, nil
}

func parametersAmong(messages []proto.Message) (all []*recordv1.MeterParameters) {
	for _, m := range messages {
		if p, ok := m.(*recordv1.MeterParameters); ok {
			all = append(all, p)
		}
	}
	return all
}

// candidates returns the parameters in a file that replace a version in doubt.
func (d *Desk) candidates(ctx context.Context, ledger *follower.Snapshot, b batch.Batch) ([]timeline.Candidate, error) {
	read := func(ctx context.Context, subjects []string) ([]receipt.Stated, error) {
		height := ledger.Head().Height
		chronicle := history.NewChronicle(history.NoRecord, subjects...)
		if _, err := d.certifiedSince(ctx, ledger.Config().NetworkID, height, chronicle); err != nil {
			return nil, err
		}
		return chronicle.OnAny(height, subjects...), nil
	}
	return timeline.Candidates(ctx, ledger, read, b)
}

// carriedIn returns the positions of the doubts that a file carries over to its own parameters, each with the meter.
func carriedIn(b batch.Batch) map[int]string {
	if !slices.ContainsFunc(b, func(e *envelope.Envelope) bool { return e.PayloadType == record.TypeDoubt }) {
		return nil
	}
	meters := make(map[string]string) // by the subject that a doubt about their parameters names
	for _, p := range parametersAmong(b.Messages()) {
		if role, _ := timeline.RoleOf(p.GetReason()); role != timeline.CarrierRole {
			meters[record.SubjectStatement(envelopeOf(p).Digest())] = p.GetMeterId()
		}
	}
	carried := make(map[int]string)
	for i, e := range b {
		m, _ := statement.Decode(e) // an approval is no doubt.
		if doubt, ok := m.(*recordv1.Doubt); ok && meters[doubt.GetAbout()] != "" {
			carried[i] = meters[doubt.GetAbout()]
		}
	}
	return carried
}

// withoutCarried returns a file without the doubts that it carries, and the meters of those doubts. A correction stays
// whole, because it cannot be redrafted with a doubt.
func withoutCarried(b batch.Batch) (rest batch.Batch, meters map[string]bool) {
	if b.Corrects() {
		return b, nil
	}
	carried := carriedIn(b)
	meters = make(map[string]bool)
	for i, e := range b {
		if id, ok := carried[i]; ok {
			meters[id] = true
		} else {
			rest = append(rest, e)
		}
	}
	return rest, meters
}

// carryAgain is carryDoubts for the redraft of the file old. A doubt keeps its time of issue, because a redraft does
// not show the versions that were recorded meanwhile.
func (d *Desk) carryAgain(ctx context.Context, ledger *follower.Snapshot, old, drafted batch.Batch,
	chosen map[string]bool) (batch.Batch, error) {
	if drafted.Corrects() {
		return drafted, nil
	}
	issued := make(map[string]int64) // by subject
	for _, m := range old.Messages() {
		issued[headerOf(m).GetSubject()] = headerOf(m).GetIssuedAtUnixNano()
	}
	messages := drafted.Messages()
	// Default for governance, meters, canaries, retention, oversight, AlgorithmStatus, NationalTable, Correction:
	// carryDoubts changes only parameters, and passes the other statements on.
	for _, m := range messages {
		if doubt, ok := m.(*recordv1.Doubt); ok {
			doubt.Header.IssuedAtUnixNano = issued[doubt.GetHeader().GetSubject()]
		}
	}
	messages, err := d.carryDoubts(ctx, ledger, messages, chosen)
	if err != nil {
		return nil, err
	}

	isMessage := func(e *envelope.Envelope) bool { return e.PayloadType != record.TypeApproval }
	all := slices.DeleteFunc(slices.Clone(drafted), isMessage)
	for _, m := range messages {
		all = append(all, envelopeOf(m))
	}
	return all, nil
}
