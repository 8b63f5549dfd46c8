package batch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/platform/outcome"
)

const (
	// maxCallBytes bounds the envelopes of one call. An approval service accepts messages of 4 MiB by default.
	maxCallBytes = 2 << 20
	// maxTries and retryDelay control retries while the service is temporarily unavailable.
	maxTries   = 4
	retryDelay = 500 * time.Millisecond
)

// Placed is the position of a statement on the ledger.
type Placed struct {
	Number          int    `json:"number"` // position in the batch, starting at 1
	Subject         string `json:"subject"`
	Statement       string `json:"statement"`
	Index           uint64 `json:"index"`
	CertifiedHeight uint64 `json:"certified_height"`
}

// Fault is a statement that the ledger refuses.
type Fault struct {
	Number  int
	Subject string
	Err     error
}

// RefusedError lists the statements of a batch that the ledger refuses.
type RefusedError struct {
	Of        int // number of statements in the batch
	Submitted int // number of statements known to be on the ledger
	Faults    []Fault
	begun     bool // the check passed, but the ledger changed before submission
}

func (e *RefusedError) Error() string { return strings.Join(e.Lines(), "\n") }

// Lines returns a heading, a line for each refused statement, and any advice.
func (e *RefusedError) Lines() []string {
	heading := fmt.Sprintf("the ledger would refuse %d of %d statements, and nothing was submitted:", len(e.Faults), e.Of)
	if e.begun {
		heading = fmt.Sprintf("%d of %d statements are on the ledger, %d refused and %d not submitted:",
			e.Submitted, e.Of, len(e.Faults), e.Of-e.Submitted-len(e.Faults))
	}
	lines := []string{heading}
	for _, f := range e.Faults[:min(len(e.Faults), maxFaults)] {
		lines = append(lines, fmt.Sprintf("  statement %d, %s: %v", f.Number, f.Subject, f.Err))
	}
	if more := len(e.Faults) - maxFaults; more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	why := reason.Of(e)
	if permanent := why == reason.Overlapping || why == reason.OutOfSequence; !e.begun || permanent {
		return lines
	}
	return append(lines, "Submit the same file again after you have fixed the cause; no statement is recorded twice")
}

// Unwrap returns the error of each refused statement.
func (e *RefusedError) Unwrap() []error {
	all := make([]error, len(e.Faults))
	for i, f := range e.Faults {
		all[i] = f.Err
	}
	return all
}

// Check asks whether the ledger would accept each statement. A *RefusedError lists all that it would
// refuse.
func (b Batch) Check(ctx context.Context, client approvalv1.ApprovalServiceClient) ([]Placed, error) {
	return b.each(ctx, client, nil, true)
}

// Submit checks all statements, and then submits them in order, up to 1,000 in a block. It stops after a block in
// which one is refused. A statement that is already on the ledger is reported with its place, so calling Submit again
// resumes an interrupted batch.
func (b Batch) Submit(ctx context.Context, client approvalv1.ApprovalServiceClient) ([]Placed, error) {
	return b.Resume(ctx, client, nil, false)
}

// Resume is like Submit or, for a dry run, Check. recorded has the places, by [Placed.Number], of statements that the
// caller has found on the ledger. The ledger itself recognises only the newest statement of each subject.
func (b Batch) Resume(ctx context.Context, client approvalv1.ApprovalServiceClient, recorded map[int]Placed,
	dryRun bool) ([]Placed, error) {
	placed, err := b.each(ctx, client, recorded, true)
	if err != nil || dryRun {
		return placed, err
	}
	return b.each(ctx, client, recorded, false)
}

func (b Batch) each(ctx context.Context, client approvalv1.ApprovalServiceClient, recorded map[int]Placed,
	dryRun bool) ([]Placed, error) {
	subjects, err := b.subjects()
	if err != nil {
		return nil, err
	}
	if repeats(subjects) {
		return nil, errors.New("several statements have the same subject: submit all statements one at a time, in order")
	}
	s := sender{client: client, dryRun: dryRun}
	refused := &RefusedError{Of: len(b)}
	placed := make([]Placed, 0, len(b))
	for next := 0; next < len(b); {
		response, err := s.send(ctx, b[next:])
		switch {
		case err != nil && dryRun:
			return nil, fmt.Errorf("nothing was submitted: statement %d, %s: %w", next+1, subjects[next], err)
		case err != nil:
			return placed, fmt.Errorf("the first %d of %d statements are on the ledger; the outcome is unknown from %s on. "+
				"Submit the same file again; each statement is recorded only once: %w", next, len(b), subjects[next], err)
		}
		for _, o := range response.GetOutcomes() {
			if place, found := recorded[next+1]; found {
				placed = append(placed, place)
			} else if why := reason.Reason(o.GetReason()); why != "" {
				refused.Faults = append(refused.Faults,
					Fault{next + 1, subjects[next], &reason.Error{Reason: why, Detail: o.GetDetail()}})
			} else {
				placed = append(placed,
					Placed{next + 1, subjects[next], b[next].Digest().String(), o.GetIndex(), response.GetCertifiedHeight()})
			}
			next++
		}
		if !dryRun && len(refused.Faults) > 0 {
			refused.Submitted, refused.begun = len(placed), true
			return placed, refused
		}
	}
	if len(refused.Faults) > 0 {
		return nil, refused
	}
	return placed, nil
}

// sender makes the calls to an approval service.
type sender struct {
	client approvalv1.ApprovalServiceClient
	dryRun bool
}

// send submits as many statements from the start of b as fit into one call, and returns an outcome for each of them.
// It always returns at least one outcome. It repeats a call that the service cannot answer at the moment.
func (s *sender) send(ctx context.Context, b Batch) (*approvalv1.SubmitStatementsResponse, error) {
	for tries := 1; ; tries++ {
		response, err := s.call(ctx, b)
		again := temporary(err) || slices.ContainsFunc(response.GetOutcomes(), postponed)
		if !again || tries == maxTries {
			return response, err
		}
		if sleep.For(ctx, retryDelay) != nil {
			return nil, ctx.Err()
		}
	}
}

// postponed reports whether the service could not check a statement at the moment.
func postponed(o *approvalv1.StatementOutcome) bool {
	return reason.Reason(o.GetReason()) == reason.NotReady
}

// temporary reports whether an error is caused by the state of the service or the ledger and not by a
// statement.
func temporary(err error) bool {
	return slices.Contains([]reason.Reason{reason.Overloaded, reason.NotReady, reason.NotLeader, reason.NotCertified},
		reason.Of(err))
}

func (s *sender) call(ctx context.Context, b Batch) (*approvalv1.SubmitStatementsResponse, error) {
	envelopes, err := b.firstCall()
	if err != nil {
		return nil, err
	}
	response, err := s.client.SubmitStatements(ctx,
		&approvalv1.SubmitStatementsRequest{Envelopes: envelopes, DryRun: s.dryRun})
	if have := len(response.GetOutcomes()); err == nil && have != len(envelopes) {
		return nil, fmt.Errorf("the approval service returned %d outcomes for %d statements", have, len(envelopes))
	}
	return response, err
}

// firstCall encodes the statements that fit into the first call. A configuration is always sent by itself
// (rule C6). A doubt stays with the parameters that it is about, which a dry run would refuse without it.
func (b Batch) firstCall() (envelopes [][]byte, err error) {
	size := 0
	for i, e := range b[:min(len(b), outcome.MaxStatements)] {
		file, err := e.Encode()
		if err != nil {
			return nil, err
		}
		size += len(file)
		alone := e.PayloadType == record.TypeNetworkConfig || b[0].PayloadType == record.TypeNetworkConfig
		if i > 0 && (alone || size > maxCallBytes) {
			break
		}
		envelopes = append(envelopes, file)
	}
	if n := len(envelopes); n > 1 && n < len(b) && isDoubtAbout(b[n-1], b[n]) {
		return envelopes[:n-1], nil
	}
	return envelopes, nil
}

// isDoubtAbout reports whether e is a doubt about the given parameters.
func isDoubtAbout(e, parameters *envelope.Envelope) bool {
	// Ignores governance, modules, canaries, retention, oversight, MeterRegistration, MeterStatus, MeterKeyRollover,
	// MeterReverification, NationalTable, Correction: no doubt must be in the same call as they are.
	if e.PayloadType != record.TypeDoubt || parameters.PayloadType != record.TypeMeterParameters {
		return false
	}
	doubt := new(recordv1.Doubt)
	err := record.Decode(e.Payload, record.MaxBytes, doubt)
	return err == nil && doubt.GetAbout() == record.SubjectStatement(parameters.Digest())
}
