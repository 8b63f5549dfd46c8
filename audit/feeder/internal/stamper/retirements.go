package stamper

import (
	"context"
	"fmt"

	"github.com/lacre-metrology/lacre/audit/feeder/internal/replica"
	"github.com/lacre-metrology/lacre/audit/internal/renewal"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
)

// publishRetirements rewrites the retirements file if the trust bundle changed. That file shows verifiers when each
// epoch's keys were retired. An epoch's last record is a block header, which has the time; the file proves each of
// these headers against certificate.
func (s *Stamper) publishRetirements(ctx context.Context, certificate *tlog.Certificate) error {
	epochs := s.Trust.Epochs()
	ended := epochs[:len(epochs)-1]
	if len(ended) == 0 || s.Trust.Digest() == s.retirementsTrust {
		return nil
	}
	checkpoint := certificate.Checkpoint
	inCurrentEpoch := checkpoint.Size > ended[len(ended)-1].LastSize
	if !inCurrentEpoch {
		return nil // retired keys cannot vouch for their own retirement, so wait for a later certificate
	}

	retirements := renewal.Retirements{Certificate: certificate, Headers: make(map[uint64]renewal.Leaf)}
	var ring failover.Ring // remembers which replica responded
	for _, epoch := range ended {
		headerIndex := epoch.LastSize - 1
		header, err := s.fetchRecord(ctx, &ring, checkpoint, headerIndex)
		if err != nil {
			return fmt.Errorf("no replica proves when the epoch up to size %d ended: %w", epoch.LastSize, err)
		}
		retirements.Headers[headerIndex] = header
	}
	if err := s.folder.WriteRetirements(retirements.Bytes()); err != nil {
		return err
	}
	s.retirementsTrust = s.Trust.Digest()
	return nil
}

// fetchRecord asks one replica after another for the record at index, until one proves that the record is in tree.
func (s *Stamper) fetchRecord(ctx context.Context, ring *failover.Ring, tree tlog.Checkpoint,
	index uint64) (renewal.Leaf, error) {
	head := state.BlockRef{Size: tree.Size, Root: tree.Root}
	var leaf renewal.Leaf
	err := ring.Try(ctx, len(s.Replicas), func(i int) (name string, err error) {
		ctx, cancel := context.WithTimeout(ctx, replica.Timeout)
		defer cancel()
		ledger := blocks.At(s.Replicas[i].Client, head)
		leaf.Record, leaf.Path, err = ledger.Record(ctx, index)
		return s.Replicas[i].Name, err
	})
	return leaf, err
}
