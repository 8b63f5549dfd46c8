package follower

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// subjectTimeout is the time that a replica gets for each subject's statements, in addition to keyTimeout.
const subjectTimeout = 5 * time.Millisecond

// Statements returns the statements on the subjects up to a snapshot's head, in order. Each statement and its block's
// time are proven, and the register shows that none is missing. The error is NOT_READY if no replica provides them.
func (f *Follower) Statements(ctx context.Context, s *Snapshot, subjects []string) ([]receipt.Stated, error) {
	var keys []state.KeyRange
	for _, subject := range subjects {
		if key, ok := blocks.RegisterKey(subject); ok {
			keys = append(keys, state.OneKey(key))
		}
	}
	if err := s.Load(ctx, keys...); err != nil {
		return nil, err
	}

	var stated []receipt.Stated
	err := f.askAny(ctx, func(client ledgerv1.LedgerServiceClient) (err error) {
		ctx, cancel := context.WithTimeout(ctx, keyTimeout+time.Duration(len(subjects))*subjectTimeout)
		defer cancel()
		stated, err = blocks.At(client, s.Head()).History(ctx, s, subjects)
		return err
	})
	return stated, err
}
