package api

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
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/propose"
)

// maxStatementBytes bounds the statements of one request together.
const maxStatementBytes = 4 << 20

// Submit takes one submission, or several statements. A replica that does not lead forwards the request.
func (s *Server) Submit(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	if err := checkLimits(request); err != nil {
		return nil, err
	}
	if err := s.guard.enter(); err != nil {
		return nil, err
	}
	defer s.guard.leave()
	return s.forward(ctx, request)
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

// submissionsOf returns the submissions of a request, as they are ordered and as they are decided: one for each
// statement, or one with all records.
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

// lead checks a request, has it ordered, and answers when it is certified.
func (s *Server) lead(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	submissions, parsed := submissionsOf(request)
	configuration := slices.ContainsFunc(parsed, (*state.Submission).IsNetworkConfig)
	if configuration && len(parsed) > 1 {
		return nil, reason.New(reason.Malformed, "a network configuration is among %d statements: submit it alone",
			len(parsed))
	}
	outcomes, height, hopeless := s.refuses(ctx, parsed...)
	if !hopeless {
		defer s.expect(submissions, parsed)()
		result, err := s.order(ctx, submissions, configuration)
		if err != nil {
			return nil, err
		}
		outcomes, height = result.Outcomes, result.Height
	}
	response, err := s.respond(ctx, request, outcomes, height, !hopeless)
	if err != nil {
		return nil, err
	}
	var equivocal [][]byte
	for i, o := range outcomes {
		if o.Reason == reason.Equivocation && i > 0 && len(request.GetRawVectors()) > 0 {
			equivocal = append(equivocal, request.GetRecords()[i])
		}
	}
	if len(equivocal) > 0 {
		s.reportEquivocations(ctx, equivocal)
	}
	return response, fault.Around(fault.Reply, func() error { return nil })
}

// expect keeps the parsed submissions until forget is called, so that applying them does not parse them again.
func (s *Server) expect(submissions []*replicav1.Submission, parsed []*state.Submission) (forget func()) {
	each := make([]func(), len(submissions))
	for i := range submissions {
		each[i] = s.Machine.Expect(submissions[i], parsed[i])
	}
	return func() {
		for _, f := range each {
			f()
		}
	}
}

// respond waits until a block is certified, and says what became of each record by then; fresh says that the block was
// made for this call.
func (s *Server) respond(ctx context.Context, request *ledgerv1.SubmitRequest, outcomes []state.Outcome, height uint64,
	fresh bool) (_ *ledgerv1.SubmitResponse, err error) {
	certified, err := s.certified(ctx, height, fresh)
	if err != nil {
		return nil, err
	}
	_, span := s.Traces.Below(ctx, "ledger.reply")
	defer func() { span.End(err) }()
	response := &ledgerv1.SubmitResponse{CertifiedHeight: certified.Block.Height,
		Outcomes: make([]*ledgerv1.RecordOutcome, len(outcomes))}
	var measured []*ledgerv1.RecordOutcome // each gets a receipt
	for i, o := range outcomes {
		answer := &ledgerv1.RecordOutcome{Accepted: o.Accepted, Index: o.Index, Reason: string(o.Reason), Detail: o.Detail}
		response.Outcomes[i] = answer
		if i > 0 && len(request.GetRawVectors()) > 0 && (o.Accepted || o.Reason == reason.Duplicate) {
			measured = append(measured, answer)
		}
	}
	if err := s.giveReceipts(measured); err != nil {
		return nil, err
	}
	s.misinform(measured)
	return response, nil
}

// order has submissions ordered into one block and applied here.
func (s *Server) order(ctx context.Context, submissions []*replicav1.Submission,
	separate bool) (propose.Result, error) {
	begun := time.Now()
	result, err := s.Cutter.SubmitAll(ctx, submissions, separate)
	if err == nil {
		block := attribute.Int64("lacre.block", int64(result.Height))
		s.Traces.Past(ctx, "ledger.order", begun, result.Began, block)
		s.Traces.Past(ctx, "ledger.apply", result.Began, result.Ended, block)
	}
	if err == nil && s.Ordered != nil {
		s.Ordered(time.Since(begun))
	}
	return result, err
}

// certified waits for a block's certificate; fresh says that the block was made for this call.
func (s *Server) certified(ctx context.Context, height uint64, fresh bool) (certify.Certified, error) {
	begun := time.Now()
	_, span := s.Traces.Below(ctx, "ledger.certify")
	certified, err := s.Collector.Wait(ctx, height)
	span.End(err)
	if err == nil && fresh && s.Certified != nil {
		s.Certified(time.Since(begun))
	}
	return certified, err
}

// receiptsEach is how many receipts are worth a goroutine; one takes some 5 us.
const receiptsEach = 64

// giveReceipts makes the receipts of an answer, on every core: a thousand meters
// wait for it.
func (s *Server) giveReceipts(measured []*ledgerv1.RecordOutcome) error {
	workers := max(1, min(runtime.GOMAXPROCS(0), len(measured)/receiptsEach))
	errs := make([]error, workers)
	var made sync.WaitGroup
	for i, part := range slices.Collect(slices.Chunk(measured, max(1, (len(measured)+workers-1)/workers))) {
		made.Go(func() {
			receipts := receiptMaker{server: s}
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

// receiptMaker makes receipts one after the other, most of them of one block.
type receiptMaker struct {
	server *Server
	height uint64
	prover *tlog.Prover // under the first certificate at or above height; nil at the beginning
}

func (m *receiptMaker) of(index uint64) ([]byte, error) {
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

// refuses is rehearse on a state that is the network's. A replica that has just begun
// to lead, or leads no more and has not heard of it, may be behind, and would refuse for
// ever what the others accept. So a refusal counts once a majority has confirmed that
// this replica leads, and nothing was left to apply; else the real transition decides.
func (s *Server) refuses(ctx context.Context, submissions ...*state.Submission) (outcomes []state.Outcome,
	height uint64, hopeless bool) {
	outcomes, height, hopeless = s.rehearse(submissions...)
	if !hopeless || s.Order.Barrier(ctx) != nil || s.Machine.Visible() != height {
		return nil, 0, false
	}
	return outcomes, height, true
}

// rehearse asks the transition against the newest block and keeps nothing. A
// submission of which nothing would be accepted is answered without being
// ordered. The height that it saw is returned: rule C3 holds for refusals too. A
// judgement that says nothing leaves it to the real transition.
func (s *Server) rehearse(submissions ...*state.Submission) (outcomes []state.Outcome, height uint64, hopeless bool) {
	outcomes, height, _ = s.judge(submissions)
	return outcomes, height, outcomes != nil
}

// judge gives the outcomes of submissions of which nothing would be accepted on the
// newest block, and none for any other: there it looks no further than the first record
// that would be, so that most signatures are checked on the entry's way into the log
// (fsm.Machine.Ahead). Nothing is known if that fails, or if a block came meanwhile.
func (s *Server) judge(submissions []*state.Submission) (outcomes []state.Outcome, height uint64, known bool) {
	head := s.Machine.Head().Block
	fresh := s.Collector.Fresh()
	if fresh.Block.Height > head.Height || s.Machine.Visible() != head.Height {
		return nil, 0, false
	}
	block, err := state.Begin(s.Store, head, state.Options{Verifier: s.Cache}, fresh.Block.Height, fresh.Text)
	if err != nil {
		if !errors.Is(err, state.ErrTooFarAhead) {
			s.Log.Debug("rehearsal failed", "error", err)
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
