package web

import (
	"context"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// equivocations returns the equivocations of all meters, at least up to a snapshot. It reads each security event once.
func (s *Server) equivocations(ctx context.Context, snapshot *follower.Snapshot) (*objections.Equivocations, error) {
	found := s.tracker.Known(snapshot.Head())
	if found != nil {
		return found, nil // without taking a call slot
	}
	err := s.ask(ctx, func(ctx context.Context, replica ledgerv1.LedgerServiceClient) (err error) {
		found, err = s.tracker.At(ctx, replica, snapshot.Head())
		return err
	})
	return found, err
}
