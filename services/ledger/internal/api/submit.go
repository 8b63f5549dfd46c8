package api

// This file is the path of a submission through a replica, in the order in which it runs:
//
//	Submit, Forward  check the limits and find the replica that accepts submissions
//	orderAndRespond  gets the records ordered and applied, unless a dry run refuses all of them
//	confirm          runs instead if the submission was forwarded, and rechecks a refusal by the leader
//	recall           reads the history for the outcomes that depend on it (history.go)
//	respond          waits for the certificate and builds the receipts
//
// Nothing here writes to disk, and records are idempotent. After a crash at any point, the client submits again.

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/platform/outcome"
	"github.com/lacre-metrology/lacre/platform/refusal"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
)

const (
	// maxStatementBytes limits the total size of the statements in one request.
	maxStatementBytes = 4 << 20
	// confirmTimeout bounds the wait for the block on which the leader bases its refusal, and for a gap between
	// blocks. The time of two commits is added, because this replica may be that far behind the leader.
	confirmTimeout = 2 * time.Second
	// slowCommit is the duration of a commit from which gaps between blocks are too rare to find by retrying.
	slowCommit = confirmTimeout / 4
	// dryRunRetry is the pause before a refusal is rechecked because a block arrived meanwhile. A busy replica
	// spends most of its time writing a block to disk.
	dryRunRetry = 5 * time.Millisecond
)

// errDeposed cancels a call to a replica that is no longer the leader.
var errDeposed = errors.New("this replica is no longer the leader")

// Submit accepts one submission, or several statements. It gets them ordered here if the engine accepts submissions
// on this replica, and otherwise forwards them to the leader. A leader whose machine is gone never answers, so when
// the leader changes, Submit cancels the call and asks the new one.
func (s *Server) Submit(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	if err := checkLimits(request); err != nil {
		return nil, err
	}
	if err := s.guard.enter(); err != nil {
		return nil, err
	}
	defer s.guard.leave()
	response, err := s.route(ctx, request)
	if err == nil {
		err = undecided(request, response)
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

// route gets a request answered by the replica that accepts submissions.
func (s *Server) route(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	for {
		leader, ok := s.Order.Leader()
		switch {
		case s.Order.Accepts():
			response, err := s.orderAndRespond(ctx, request)
			if err == nil && ok && leader != s.NodeID {
				// Over BFT every replica cuts its own blocks. Gateways share blocks only if they submit to the same
				// replica.
				response.Leader = leader
			}
			return response, err
		case !ok || leader == s.NodeID:
			return nil, rpcerror.With(reason.New(reason.NotLeader, "no leader is known at the moment"),
				rpcerror.RetryAfter(retryDelay))
		}
		response, err := whileLeading(ctx, s.Order, leader, func(ctx context.Context) (*ledgerv1.SubmitResponse, error) {
			return s.Peers.Forward(ctx, leader, request)
		})
		if err == nil {
			response, err = s.confirm(ctx, leader, request, response)
		}
		if err == nil {
			response.Leader = leader
		}
		if !errors.Is(err, errDeposed) {
			return response, err
		}
	}
}

// Forward handles a submission that another replica received. It does not forward the submission again.
func (r *Replica) Forward(ctx context.Context, request *replicav1.ForwardRequest) (*replicav1.ForwardResponse, error) {
	if err := checkLimits(request.GetSubmit()); err != nil {
		return nil, err
	}
	if err := r.server.guard.enter(); err != nil {
		return nil, err
	}
	defer r.server.guard.leave()
	if !r.server.Order.IsLeader() {
		leader, _ := r.server.Order.Leader()
		return nil, rpcerror.With(reason.New(reason.NotLeader, "replica %s is not the leader; the leader is "+
			"%q", r.server.NodeID,
			leader), rpcerror.Leader(leader), rpcerror.RetryAfter(retryDelay))
	}
	response, err := r.server.orderAndRespond(ctx, request.GetSubmit())
	return &replicav1.ForwardResponse{Submit: response}, err
}

// orderAndRespond checks a request, gets it ordered, and answers once it is certified.
func (s *Server) orderAndRespond(ctx context.Context,
	request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	submissions, parsed := submissionsOf(request)
	configuration := slices.ContainsFunc(parsed, (*state.Submission).IsNetworkConfig)
	if configuration && len(parsed) > 1 {
		return nil, reason.New(reason.Malformed, "a network configuration is among %d statements: submit it alone",
			len(parsed))
	}
	outcomes, height, refused := s.refuseEarly(ctx, parsed...)
	if !refused {
		defer s.Machine.Expect(submissions, parsed)()
		// A crash during this call leaves the outcome unknown: the other replicas may still commit the entry. If
		// they do, the client's next submission is answered as a duplicate, with the receipts.
		begun := time.Now()
		result, err := s.Cutter.SubmitAll(ctx, submissions, configuration)
		if err != nil {
			return nil, err
		}
		block := attribute.Int64("lacre.block", int64(result.Height))
		s.Traces.Past(ctx, "ledger.order", begun, result.Began, block)
		s.Traces.Past(ctx, "ledger.apply", result.Began, result.Ended, block)
		if s.Ordered != nil {
			s.Ordered(time.Since(begun))
		}
		outcomes, height = result.Outcomes, result.Height
	}
	// The block is durable here, but may not be certified. A crash now loses no answer, because none has been sent.
	found, err := s.recall(ctx, request, outcomes, height)
	if err != nil {
		return nil, err
	}
	if height, err = s.orderProven(ctx, submissions, outcomes, found, height); err != nil {
		return nil, err
	}
	response, err := s.respond(ctx, request, outcomes, found, height, !refused)
	if err != nil {
		return nil, err
	}
	s.reportEquivocations(ctx, found)
	// A crash now loses only the response. A quorum has the block on disk, and any replica can build the receipts.
	return response, fault.Around(fault.Reply, func() error { return nil })
}

// refuseEarly reports whether the submissions can be refused without being ordered. If so, it returns their outcomes
// and the height of the state that refused them, because rule C3 also applies to refusals.
//
// A replica that has just become the leader, or has been deposed without knowing it, may be behind, and would
// permanently refuse what the others accept. So the dry run counts only once a majority has confirmed that this
// replica is the leader and nothing was left to apply. Otherwise the real transition decides.
//
// Duplicates need no such confirmation, because a later block cannot undo them. On slow disks a round of ordering can
// outlast the caller's timeout, so the caller gets its receipts only if its next attempt is answered without one.
func (s *Server) refuseEarly(ctx context.Context, submissions ...*state.Submission) (outcomes []state.Outcome,
	height uint64, refused bool) {
	outcomes, height, _ = s.dryRun(submissions)
	if outcomes == nil {
		return nil, 0, false
	}
	if allDuplicates(submissions, outcomes) {
		return outcomes, height, true
	}
	if s.Order.Barrier(ctx) != nil || s.Machine.Visible() != height {
		return nil, 0, false
	}
	return outcomes, height, true
}

// allDuplicates reports whether every record is on the ledger already. It ignores the endorsement set that precedes
// measurements: another attempt may have other endorsers, and a set is recorded only with a new measurement.
func allDuplicates(submissions []*state.Submission, outcomes []state.Outcome) bool {
	if len(submissions) == 1 && len(outcomes) > 1 {
		outcomes = outcomes[1:]
	}
	return !slices.ContainsFunc(outcomes, func(o state.Outcome) bool { return o.Reason != reason.Duplicate })
}

// confirm returns the leader's response to a forwarded submission, unless it refuses a record. In that case confirm
// answers from a dry run on this replica's own ledger (refusal.Confirm). It returns NOT_READY if this replica would
// accept a record that the leader refused.
func (s *Server) confirm(ctx context.Context, leader string, request *ledgerv1.SubmitRequest,
	forwarded *ledgerv1.SubmitResponse) (*ledgerv1.SubmitResponse, error) {
	if !outcome.Refuses(request, forwarded) {
		return forwarded, nil
	}
	waiting, cancel := context.WithTimeout(ctx, confirmTimeout+2*s.Machine.CommitTime())
	defer cancel()
	unconfirmed := func(why error) error {
		return rpcerror.With(reason.New(reason.NotReady, "cannot confirm the refusal by replica %s: %v", leader, why),
			rpcerror.RetryAfter(retryDelay))
	}
	if _, err := s.Collector.Wait(waiting, forwarded.GetCertifiedHeight()); err != nil {
		return nil, unconfirmed(err)
	}
	_, submissions := submissionsOf(request)
	outcomes, height, known := s.dryRunInGap(submissions)
	for ; !known; outcomes, height, known = s.dryRunInGap(submissions) {
		select {
		case <-time.After(dryRunRetry):
		case <-waiting.Done():
			return nil, unconfirmed(errors.New("the ledger changed during every validation attempt"))
		}
	}
	found, err := s.recall(ctx, request, outcomes, height)
	if err != nil {
		return nil, err
	}
	outcomes, ok := refusal.Confirm(forwarded, outcomes)
	if !ok {
		return nil, rpcerror.With(reason.New(reason.NotReady, "the leader, replica %s, refuses a submission that replica "+
			"%s would accept",
			leader, s.NodeID), rpcerror.RetryAfter(retryDelay))
	}
	response, err := s.respond(ctx, request, outcomes, found, height, false)
	if err != nil {
		return nil, err
	}
	// The leader has reported the equivocations that it found, but it may lack the history that shows the others.
	told := forwarded.GetOutcomes()
	s.reportEquivocations(ctx, slices.DeleteFunc(found, func(r recalled) bool {
		return r.at < len(told) && reason.Reason(told[r.at].GetReason()) == reason.Equivocation
	}))
	return response, nil
}

// dryRunInGap is like dryRun, but on a slow disk it waits for the commit in progress and delays the next one.
func (s *Server) dryRunInGap(submissions []*state.Submission) (outcomes []state.Outcome, height uint64, known bool) {
	if s.Machine.CommitTime() < slowCommit {
		return s.dryRun(submissions)
	}
	s.Machine.BetweenBatches(func() { outcomes, height, known = s.dryRun(submissions) })
	return outcomes, height, known
}

// dryRun runs the transition on the newest block and discards its effects. It returns the outcomes if no record would
// be accepted, and nil otherwise. It stops at the first acceptable record, so most signatures are checked later, while
// the entry is being ordered (fsm.Machine.Ahead). The last result is false if the run fails or a block arrived
// meanwhile.
func (s *Server) dryRun(submissions []*state.Submission) (outcomes []state.Outcome, height uint64, known bool) {
	head := s.Machine.Head().Block
	fresh := s.Collector.Fresh()
	if fresh.Block.Height > head.Height || s.Machine.Visible() != head.Height {
		return nil, 0, false
	}
	block, err := state.Begin(s.Store, head, state.Options{Verifier: s.Cache}, fresh.Block.Height, fresh.Text)
	if err != nil {
		if !errors.Is(err, state.ErrTooFarAhead) {
			s.Log.Debug("dry run failed", "error", err)
		}
		return nil, 0, false
	}
	for _, submission := range submissions { // a refused submission leaves the block as it was
		refused, err := block.Refused(submission)
		if err != nil || s.Machine.Visible() != head.Height {
			return nil, 0, false
		}
		if refused == nil {
			return nil, head.Height, true
		}
		outcomes = append(outcomes, refused...)
	}
	return outcomes, head.Height, true
}

// respond waits until a block is certified, and returns the outcome of each record as of that block. fresh indicates
// that the block was made for this call.
func (s *Server) respond(ctx context.Context, request *ledgerv1.SubmitRequest, outcomes []state.Outcome,
	found []recalled, height uint64, fresh bool) (_ *ledgerv1.SubmitResponse, err error) {
	begun := time.Now()
	_, span := s.Traces.Below(ctx, "ledger.certify")
	certified, err := s.Collector.Wait(ctx, height) // rule C3
	span.End(err)
	if err != nil {
		return nil, err
	}
	if fresh && s.Certified != nil {
		s.Certified(time.Since(begun))
	}
	_, span = s.Traces.Below(ctx, "ledger.reply")
	defer func() { span.End(err) }()
	response := &ledgerv1.SubmitResponse{CertifiedHeight: certified.Block.Height,
		Outcomes: make([]*ledgerv1.RecordOutcome, len(outcomes))}
	for i, o := range outcomes {
		response.Outcomes[i] = &ledgerv1.RecordOutcome{Accepted: o.Accepted, Index: o.Index, Reason: string(o.Reason),
			Detail: o.Detail}
	}
	for _, r := range found {
		response.Outcomes[r.at].Receipt = r.receipt
	}
	var measured, lacking []*ledgerv1.RecordOutcome // those that get a receipt, and those that have none yet
	for i, o := range outcomes {
		if answer := response.Outcomes[i]; isMeasurement(request, i) && (o.Accepted || o.Reason == reason.Duplicate) {
			measured = append(measured, answer)
			if answer.Receipt == nil {
				lacking = append(lacking, answer)
			}
		}
	}
	if err := s.buildReceipts(lacking); err != nil {
		return nil, err
	}
	s.misinform(measured)
	return response, nil
}

// receiptsPerWorker is the number of receipts that justifies starting a goroutine. One receipt takes about 5 us.
const receiptsPerWorker = 64

// buildReceipts builds the receipts of a response on all cores, because a thousand meters may be waiting for it.
func (s *Server) buildReceipts(measured []*ledgerv1.RecordOutcome) error {
	workers := max(1, min(runtime.GOMAXPROCS(0), len(measured)/receiptsPerWorker))
	errs := make([]error, workers)
	var made sync.WaitGroup
	for i, part := range slices.Collect(slices.Chunk(measured, max(1, (len(measured)+workers-1)/workers))) {
		made.Go(func() {
			receipts := receiptBuilder{server: s}
			for _, answer := range part {
				if answer.Receipt, errs[i] = receipts.of(answer.GetIndex()); errs[i] != nil {
					return
				}
			}
		})
	}
	made.Wait()
	return errors.Join(errs...)
}

// receiptBuilder builds receipts in sequence. Most of them belong to the same block.
type receiptBuilder struct {
	server *Server
	height uint64
	prover *tlog.Prover // proves against the first certificate at or above height; initially nil
}

func (m *receiptBuilder) of(index uint64) ([]byte, error) {
	height, err := m.server.Store.HeightOf(index)
	if err != nil {
		return nil, err
	}
	if m.prover == nil || m.height != height {
		certificate, err := m.server.certificateFrom(height)
		if err != nil {
			return nil, err
		}
		if m.prover, err = tlog.NewProver(m.server.Store, certificate); err != nil {
			return nil, err
		}
		m.height = height
	}
	leaf, err := m.server.Store.Record(index)
	if err != nil {
		return nil, err
	}
	return receipt.BuildBy(m.prover, leaf, index)
}

func checkLimits(request *ledgerv1.SubmitRequest) error {
	if len(request.GetStatements()) > 0 {
		return checkStatementLimits(request)
	}
	if n := len(request.GetRecords()); n == 0 || n > 1+record.MaxClaims {
		return reason.New(reason.Malformed, "%d records, want 1 to %d", n, 1+record.MaxClaims)
	}
	for i, r := range request.GetRecords() {
		if len(r) == 0 || len(r) > record.MaxBytes {
			return reason.New(reason.TooLarge, "record %d has %d bytes, want 1 to %d", i, len(r), record.MaxBytes)
		}
	}
	if n := len(request.GetRawVectors()); n > len(request.GetRecords())-1 {
		return reason.New(reason.Malformed, "%d raw vectors for %d records", n, len(request.GetRecords()))
	}
	for i, v := range request.GetRawVectors() {
		if len(v) == 0 || len(v) > record.MaxRawVectorBytes {
			return reason.New(reason.TooLarge, "raw vector %d has %d bytes, want 1 to %d", i, len(v), record.MaxRawVectorBytes)
		}
	}
	return nil
}

func checkStatementLimits(request *ledgerv1.SubmitRequest) error {
	if len(request.GetRecords()) > 0 || len(request.GetRawVectors()) > 0 {
		return reason.New(reason.Malformed, "a request with statements must have no records and no raw vectors")
	}
	if n := len(request.GetStatements()); n > outcome.MaxStatements {
		return reason.New(reason.TooLarge, "%d statements, want at most %d", n, outcome.MaxStatements)
	}
	total := 0
	for i, s := range request.GetStatements() {
		if len(s) == 0 || len(s) > record.MaxBytes {
			return reason.New(reason.TooLarge, "statement %d has %d bytes, want 1 to %d", i, len(s), record.MaxBytes)
		}
		total += len(s)
	}
	if total > maxStatementBytes {
		return reason.New(reason.TooLarge, "the statements have %d bytes, want at most %d", total, maxStatementBytes)
	}
	return nil
}

// submissionsOf returns the submissions of a request, both in the form that is ordered and parsed for the
// transition. There is one for each statement, or one with all the records.
func submissionsOf(request *ledgerv1.SubmitRequest) (submissions []*replicav1.Submission, parsed []*state.Submission) {
	for _, statement := range request.GetStatements() {
		submissions = append(submissions, &replicav1.Submission{Records: [][]byte{statement}})
	}
	if len(submissions) == 0 {
		submissions = []*replicav1.Submission{{Records: request.GetRecords(), RawVectors: request.GetRawVectors()}}
	}
	for _, submission := range submissions {
		parsed = append(parsed, fsm.Parse(submission))
	}
	return submissions, parsed
}

// whileLeading runs call. If the leader changes first, it cancels the call and returns errDeposed.
func whileLeading[T any](ctx context.Context, order Leadership, leader string,
	call func(context.Context) (T, error)) (T, error) {
	changes, stop := order.LeaderChanges()
	defer stop()
	calling, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() {
		for {
			if now, _ := order.Leader(); now != leader {
				end(errDeposed)
				return
			}
			select {
			case <-changes:
			case <-calling.Done():
				return
			}
		}
	}()
	answer, err := call(calling)
	if err != nil && ctx.Err() == nil && errors.Is(context.Cause(calling), errDeposed) {
		err = errDeposed
	}
	return answer, err
}
