package ledger

import (
	"context"
	"errors"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

const (
	// openFilesInterval is how often the files that are being written are checked.
	openFilesInterval = time.Second
	// fullSegmentsInterval is how often the files of full segments are checked. There may be tens of thousands.
	fullSegmentsInterval = 15 * time.Second
)

// watchOpenFiles returns DATA_LOSS once a file that the store or the ordering engine writes was deleted or replaced.
// An idle replica would otherwise keep renewing its cosignature for a ledger that it no longer has.
func (s *Service) watchOpenFiles(ctx context.Context) error {
	return s.watchFiles(ctx, openFilesInterval, func() error {
		return errors.Join(s.joiner.checkStores((*storage.Store).CheckOpenFiles), s.orderer.engine.get().CheckFiles())
	})
}

// watchFullSegments returns DATA_LOSS once a file of a full segment was deleted.
func (s *Service) watchFullSegments(ctx context.Context) error {
	return s.watchFiles(ctx, fullSegmentsInterval, func() error {
		return s.joiner.checkStores((*storage.Store).CheckFullSegments)
	})
}

// watchFiles repeats a check until it finds a loss or a store that accepts no more writes, or until ctx ends.
func (s *Service) watchFiles(ctx context.Context, interval time.Duration, check func() error) error {
	for failing := false; ; {
		if err := sleep(ctx, interval); err != nil {
			return err
		}
		err := check()
		if reason.Of(err) == reason.DataLoss || isFatal(err) {
			return err
		}
		if err != nil && !failing {
			s.log.WarnContext(ctx, "the data files cannot be checked", "error", err)
		}
		failing = err != nil
	}
}

// checkStores checks the replica's store, and the one that replays the history if there is one.
func (j *joiner) checkStores(check func(*storage.Store) error) error {
	if err := check(j.ledger.store); err != nil || j.history == nil {
		return err
	}
	return check(j.history.store)
}
