package api

import (
	"context"
	"errors"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/outcome"
	"github.com/lacre-metrology/lacre/platform/rpcerror"
)

const (
	// confirmTimeout bounds the wait for the block on which the leader says that it refuses, and for a moment between
	// blocks.
	confirmTimeout = 2 * time.Second
	// rehearseAgain is the pause before a refusal is judged once more, because a block came meanwhile: a busy replica
	// mostly writes one to the disk.
	rehearseAgain = 5 * time.Millisecond
)

// confirm judges by this replica's own ledger what the leader refuses, so that a refusal which two replicas give is
// not the word of one. What the leader refuses and this replica would accept is NOT_READY: one of them lies, or a
// block that came in between has changed the answer.
func (s *Server) confirm(ctx context.Context, leader string, request *ledgerv1.SubmitRequest,
	said *ledgerv1.SubmitResponse) (*ledgerv1.SubmitResponse, error) {
	if !outcome.Refuses(request, said) {
		return said, nil
	}
	waiting, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	unconfirmed := func(why error) error {
		return rpcerror.With(reason.New(reason.NotReady, "what replica %s refuses cannot be confirmed: %v", leader, why),
			rpcerror.RetryAfter(retryDelay))
	}
	if _, err := s.Collector.Wait(waiting, said.GetCertifiedHeight()); err != nil {
		return nil, unconfirmed(err)
	}
	_, submissions := submissionsOf(request)
	outcomes, height, known := s.judge(submissions)
	for ; !known; outcomes, height, known = s.judge(submissions) {
		select {
		case <-time.After(rehearseAgain):
		case <-waiting.Done():
			return nil, unconfirmed(errors.New("no moment between two blocks was long enough"))
		}
	}
	if outcomes == nil {
		return nil, rpcerror.With(reason.New(reason.NotReady, "replica %s, which leads, refuses what replica %s would accept",
			leader, s.NodeID), rpcerror.RetryAfter(retryDelay))
	}
	for i, o := range said.GetOutcomes() { // what was accepted a moment ago is here already
		if o.GetAccepted() && i < len(outcomes) && outcomes[i].Reason == reason.Duplicate &&
			outcomes[i].Index == o.GetIndex() {
			outcomes[i] = state.Outcome{Accepted: true, Index: o.GetIndex()}
		}
	}
	return s.respond(ctx, request, outcomes, height, false)
}
