package api

import (
	"context"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections/timeline"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/outcome"
)

// This file withholds the parameters and corrections that would lose a doubt, which the ledger itself accepts
// (docs/adr/0073-a-copied-field-keeps-its-doubts.md).

// guardWait limits how long a call waits for the state and the history of its meters, because its other statements
// wait too.
const guardWait = 15 * time.Second

// withheld has the outcomes of the statements that must not reach the ledger.
type withheld map[*statement]*ledgerv1.RecordOutcome

func (w withheld) refuse(st *statement, why *reason.Error) {
	w[st] = &ledgerv1.RecordOutcome{Reason: string(why.Reason), Detail: why.Detail}
}

// postpone withholds a statement that cannot be checked now.
func (w withheld) postpone(st *statement, err error) {
	w.refuse(st, reason.New(reason.NotReady, "cannot check now whether the statement would end a doubt: %v", err))
}

// unchecked postpones all the given statements.
func unchecked(statements []*statement, err error) withheld {
	w := make(withheld)
	for _, st := range statements {
		w.postpone(st, err)
	}
	return w
}

// guard returns the parameters of a call, and its corrections of parameters, that would lose a doubt or cannot be
// checked. It never withholds another kind of statement, so a suspension is recorded even if no history can be read.
func (s *Server) guard(ctx context.Context, statements []*statement) withheld {
	guarded := slices.DeleteFunc(slices.Clone(statements), func(st *statement) bool {
		return !timeline.MayLoseDoubt(st.Envelope)
	})
	if len(guarded) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, guardWait)
	defer cancel()
	snapshot, err := s.ledger.Snapshot()
	if err != nil {
		return unchecked(guarded, err)
	}

	var pending []*envelope.Envelope
	for _, st := range statements {
		pending = append(pending, st.Envelope)
	}
	atRisk, err := timeline.PendingAtRisk(ctx, snapshot, pending)
	if err != nil {
		return unchecked(guarded, err)
	}
	guarded = slices.DeleteFunc(guarded, func(st *statement) bool { return !atRisk[st.Envelope] })
	if len(guarded) == 0 {
		return nil
	}

	w, err := s.judge(ctx, snapshot, statements, atRisk)
	if err != nil {
		return unchecked(guarded, err)
	}
	return w
}

// judge rehearses a whole call, and then reads the history of the meters whose statements are at risk and would be
// accepted. Only a statement with valid signatures can therefore cause such a read.
func (s *Server) judge(ctx context.Context, snapshot *follower.Snapshot, statements []*statement,
	atRisk map[*envelope.Envelope]bool) (withheld, error) {
	rehearsed, err := rehearse(ctx, snapshot, leavesOf(statements))
	if err != nil {
		return nil, err
	}
	w := make(withheld)
	var accepted []*envelope.Envelope
	var candidates []*statement
	for i, st := range statements {
		o := rehearsed.GetOutcomes()[i]
		if o.GetAccepted() {
			accepted = append(accepted, st.Envelope)
		}
		switch {
		case !atRisk[st.Envelope]:
		case o.GetAccepted():
			candidates = append(candidates, st)
		case !outcome.Stands(o):
			w[st] = o // the ledger may be ahead of the snapshot, and would then accept them unchecked
		}
	}

	history := func(ctx context.Context, subjects []string) ([]receipt.Stated, error) {
		return s.ledger.Statements(ctx, snapshot, subjects)
	}
	refusals, err := timeline.Guard(ctx, snapshot, history, accepted)
	for _, st := range candidates {
		if err != nil {
			w.postpone(st, err)
		} else if why := refusals[st.Digest()]; why != nil {
			w.refuse(st, why)
		}
	}
	return w, nil
}
