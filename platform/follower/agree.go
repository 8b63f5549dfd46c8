package follower

import (
	"context"
	"errors"

	"github.com/lacre-metrology/lacre/core/reason"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/refusal"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

// Submit sends a submission to the ledger. The response has an outcome for each record. Over BFT, Submit returns a
// response only if the number of replicas that agree on it exceeds the number that might be faulty. The first of these
// replicas accepts a record, and the others report that it is already on the ledger. Over Raft, only a response that
// refuses a record needs such agreement. If no replica answers in time, the error is NOT_CERTIFIED: a replica that is
// overloaded may still record the submission.
func (f *Follower) Submit(ctx context.Context, request *ledgerv1.SubmitRequest) (*ledgerv1.SubmitResponse, error) {
	var heard refusal.Agreement
	response, err := f.SubmitChecked(ctx, request, heard.Check)
	silent := errors.Is(err, errGone) || errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
	switch {
	case len(heard) == 0 && silent && reason.Of(err) == "":
		return nil, rpcerror.With(reason.New(reason.NotCertified,
			"the outcome is unknown, because no replica answered in time: %v", err), rpcerror.RetryAfter(retryAfter))
	case len(heard) == 0:
		return response, err
	case err != nil && reason.Of(err) == "":
		return nil, reason.New(reason.NotCertified, "too few replicas agree: %v", err)
	case err != nil:
		return nil, err
	}
	return heard.First(response), nil
}
