package api

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/node/election"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/outcome"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/platform/rpcserver"
)

const (
	// maxSubmitting and maxBatches limit concurrent calls of SubmitStatement and SubmitStatements, which are open
	// to any caller.
	maxSubmitting = 64
	maxBatches    = 4
	retryDelay    = 500 * time.Millisecond
)

// SubmitStatement checks a signed statement and submits it to the ledger. For a statement that is already recorded,
// it returns the existing index. The index is as reported by replicas, and can be proven from the log.
func (s *Server) SubmitStatement(ctx context.Context,
	request *approvalv1.SubmitStatementRequest) (*approvalv1.SubmitStatementResponse, error) {
	st, err := parse(request.GetEnvelope())
	if err != nil {
		return nil, err
	}
	if !s.submitting.TryAcquire(1) {
		return nil, rpcserver.Overloaded("statements in progress", retryDelay)
	}
	defer s.submitting.Release(1)

	response, err := s.decide(ctx, []*statement{st}, request.GetDryRun(), s.submitOne)
	if err != nil {
		return nil, err
	}
	if refused := st.refusal(response.GetOutcomes()[0]); refused != nil {
		return nil, refused
	}
	return &approvalv1.SubmitStatementResponse{Statement: st.Digest().Bytes(),
		Index: response.GetOutcomes()[0].GetIndex(), CertifiedHeight: response.GetCertifiedHeight()}, nil
}

// SubmitStatements is like SubmitStatement for statements that share a block. A refused statement does not keep the
// others off the ledger.
func (s *Server) SubmitStatements(ctx context.Context,
	request *approvalv1.SubmitStatementsRequest) (*approvalv1.SubmitStatementsResponse, error) {
	if n := len(request.GetEnvelopes()); n == 0 || n > outcome.MaxStatements {
		return nil, reason.New(reason.Malformed, "%d statements, want 1 to %d", n, outcome.MaxStatements)
	}
	if !s.batches.TryAcquire(1) {
		return nil, rpcserver.Overloaded("batches of statements in progress", retryDelay)
	}
	defer s.batches.Release(1)
	outcomes, statements, err := parseAll(request.GetEnvelopes())
	if err != nil {
		return nil, err
	}
	response, err := s.decide(ctx, statements, request.GetDryRun(), s.submitAll)
	if err != nil {
		return nil, err
	}

	next := 0 // index of the next statement that was decided
	for _, o := range outcomes {
		if o.GetReason() != "" {
			continue
		}
		decided := response.GetOutcomes()[next]
		if refused := statements[next].refusal(decided); refused != nil {
			o.Reason, o.Detail = string(refused.Reason), refused.Detail
		} else {
			o.Index = decided.GetIndex()
		}
		next++
	}
	return &approvalv1.SubmitStatementsResponse{Outcomes: outcomes, CertifiedHeight: response.GetCertifiedHeight()}, nil
}

// A sender submits the leaves of statements, and returns an outcome for each.
type sender func(ctx context.Context, leaves [][]byte) (*ledgerv1.SubmitResponse, error)

// decide returns an outcome for each statement: that of the guard, or else that of the ledger or of a dry run.
func (s *Server) decide(ctx context.Context, statements []*statement, dryRun bool,
	send sender) (*ledgerv1.SubmitResponse, error) {
	s.convert(ctx, statements)
	refused := s.guard(ctx, statements)
	passed := slices.DeleteFunc(slices.Clone(statements), func(st *statement) bool { return refused[st] != nil })
	if dryRun || len(passed) == 0 {
		send = s.dryRun
	}
	response, err := send(ctx, leavesOf(passed))
	if err != nil {
		return nil, err
	}

	decided := &ledgerv1.SubmitResponse{CertifiedHeight: response.GetCertifiedHeight()}
	rest := response.GetOutcomes()
	for _, st := range statements {
		o := refused[st]
		if o == nil {
			o = rest[0]
			rest = rest[1:]
		}
		decided.Outcomes = append(decided.Outcomes, o)
	}
	return decided, nil
}

// submitOne is the sender of a single statement.
func (s *Server) submitOne(ctx context.Context, leaves [][]byte) (*ledgerv1.SubmitResponse, error) {
	return s.submit(ctx, &ledgerv1.SubmitRequest{Records: leaves})
}

// submitAll is the sender of statements that share a block.
func (s *Server) submitAll(ctx context.Context, leaves [][]byte) (*ledgerv1.SubmitResponse, error) {
	return s.submit(ctx, &ledgerv1.SubmitRequest{Statements: leaves})
}

// dryRun is the sender that submits nothing.
func (s *Server) dryRun(ctx context.Context, leaves [][]byte) (*ledgerv1.SubmitResponse, error) {
	snapshot, err := s.ledger.Snapshot()
	if err != nil {
		return nil, err
	}
	return rehearse(ctx, snapshot, leaves)
}

// parseAll returns an outcome for each envelope, and the statements of the valid ones. The outcome of an invalid
// envelope carries a reason.
//
// It rejects two statements on one subject. The ledger recognises only a subject's newest statement as a duplicate,
// so a repeated call, or the second replica that is asked, would report the first of the two as refused.
func parseAll(files [][]byte) (outcomes []*approvalv1.StatementOutcome, statements []*statement, err error) {
	var structure structureCounter
	subjects := make(map[string]int, len(files))
	for i, file := range files {
		if err := structure.add(file); err != nil {
			return nil, nil, err
		}
		st, err := parse(file)
		if err != nil {
			why := asRefusal(err)
			outcomes = append(outcomes, &approvalv1.StatementOutcome{Reason: string(why.Reason), Detail: why.Detail})
			continue
		}
		structure.forgive(st)
		if st.PayloadType == record.TypeNetworkConfig && len(files) > 1 {
			return nil, nil, reason.New(reason.Malformed, "statement %d is a network configuration: submit it alone", i+1)
		}
		if subject, err := state.SubjectOf(st.Envelope); err == nil { // otherwise the ledger gives the reason
			if earlier, ok := subjects[subject]; ok {
				return nil, nil, reason.New(reason.Malformed,
					"statements %d and %d are both about %.80q: submit the second in a later call", earlier+1, i+1, subject)
			}
			subjects[subject] = i
		}
		outcomes = append(outcomes, &approvalv1.StatementOutcome{Statement: st.Digest().Bytes()})
		statements = append(statements, st)
	}
	return outcomes, statements, nil
}

// asRefusal returns the refusal for an error about an envelope's form.
func asRefusal(err error) *reason.Error {
	refused := reason.New(reason.Malformed, "%v", err)
	errors.As(err, &refused) // keeps a more exact reason
	return refused
}

// refusal returns why the statement is not on the ledger, or nil if it is.
func (st *statement) refusal(o *ledgerv1.RecordOutcome) *reason.Error {
	switch why := reason.Reason(o.GetReason()); {
	case o.GetAccepted() || why == reason.Duplicate:
		return nil
	case why == reason.NotAuthorised && st.unconverted != nil && st.Check() != nil:
		return st.unconverted // the ledger did not see the caller's signatures
	case why == reason.NotAuthorised && st.unconverted != nil && st.unconverted.Reason != why:
		return reason.New(why, "%s; if the key IDs are another tool's: %s", o.GetDetail(), st.unconverted.Detail)
	case why == "":
		return &reason.Error{Reason: reason.NotCertified,
			Detail: "the ledger neither accepted the statement nor gave a reason"}
	default:
		return &reason.Error{Reason: why, Detail: o.GetDetail()}
	}
}

// submit sends a request to the ledger. If a statement is recorded, it waits until this service has read the block
// that contains it, so that the caller's next query sees the statement.
func (s *Server) submit(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	// Over BFT an outcome needs a second replica's confirmation. A change of replicas restarts the ordering right after
	// its own block, so the confirmation of that change may find no leader, or a replica that is stopping.
	response, err := election.Retry(ctx, func() (*ledgerv1.SubmitResponse, error) {
		return s.ledger.Submit(ctx, request)
	})
	if err == nil && slices.ContainsFunc(response.GetOutcomes(), outcome.Stands) {
		_, err = s.ledger.Wait(ctx, response.GetCertifiedHeight())
	}
	return response, err
}

// rehearse applies statements to the certified state in a block that it then discards, and answers as the ledger would
// now. The answer is not a guarantee: another statement may be recorded first.
func rehearse(ctx context.Context, snapshot *follower.Snapshot, leaves [][]byte) (*ledgerv1.SubmitResponse, error) {
	submissions := make([]*state.Submission, len(leaves))
	var keys []state.KeyRange
	for i, leaf := range leaves {
		submissions[i] = state.ParseSubmission([][]byte{leaf}, nil)
		if r, err := record.Parse(leaf); err == nil {
			keys = append(keys, meterKeys(r.GetStatement().GetPayloadType(), r.GetStatement().GetPayload())...)
		}
	}
	if err := snapshot.Load(ctx, keys...); err != nil {
		return nil, err
	}
	head, verifier := snapshot.Head(), signature.NewChecked(signature.Direct{})
	block, err := state.Begin(snapshot, head, state.Options{Administrative: true, Verifier: verifier}, head.Height,
		snapshot.Certificate())
	if err != nil {
		return nil, err
	}
	checks, err := block.Checks(submissions...)
	if err != nil {
		return nil, err
	}
	verifier.Add(checks) // uses all cores
	response := &ledgerv1.SubmitResponse{CertifiedHeight: head.Height}
	for _, submission := range submissions {
		outcomes, err := block.Submit(submission)
		if err != nil {
			return nil, err
		}
		o := outcomes[0]
		if o.Reason == reason.NotReady { // no replica proved a key, which says nothing about the statement
			return nil, rpcerror.With(&reason.Error{Reason: o.Reason, Detail: o.Detail}, rpcerror.RetryAfter(retryDelay))
		}
		response.Outcomes = append(response.Outcomes,
			&ledgerv1.RecordOutcome{Accepted: o.Accepted, Index: o.Index, Reason: string(o.Reason), Detail: o.Detail})
	}
	return response, nil
}

// meterKeys returns the keys of the register that the transition reads for a statement on a meter, or for a doubt. It
// returns nil for any other statement.
func meterKeys(payloadType string, payload []byte) []state.KeyRange {
	m := record.NewMessage(payloadType)
	if m == nil || record.Decode(payload, record.MaxBytes, m) != nil {
		return nil
	}
	// Default for governance, modules, meters, canaries, retention, Surveillance, NationalTable, Correction:
	// state.MeterDraftRanges finds their meter, if they have one.
	if d, ok := m.(*recordv1.Doubt); ok {
		return []state.KeyRange{state.OneKey(state.DoubtKey(d.GetAbout()))}
	}
	if t, ok := m.(*recordv1.Responsibility); ok && strings.HasPrefix(t.GetAbout(), record.SubjectMeter("")) {
		m = &recordv1.MeterStatus{MeterId: strings.TrimPrefix(t.GetAbout(), record.SubjectMeter(""))} // reads the same keys
	}
	return state.MeterDraftRanges(m)
}
