package canaries

import (
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Equivocations returns the equivocations up to a block that current keys have certified.
func (s *Source) Equivocations(ctx context.Context, head state.BlockRef) (*objections.Equivocations, error) {
	found, err := s.shared.tracker.At(ctx, s.LedgerServiceClient, head)
	return found, judged(err)
}

// EquivocationsFor is like [objections.Tracker.ForBundle].
func (s *Source) EquivocationsFor(ctx context.Context, trusted *trust.Bundle,
	encodedBundle []byte) (*objections.Equivocations, error) {
	found, err := s.shared.tracker.ForBundle(ctx, s.LedgerServiceClient, trusted, encodedBundle)
	return found, judged(err)
}

// judged adds history.ErrRefuted to the error for an answer that does not verify.
func judged(err error) error {
	if errors.Is(err, blocks.ErrRefuted) {
		return fmt.Errorf("%w: %w", history.ErrRefuted, err)
	}
	return err
}
