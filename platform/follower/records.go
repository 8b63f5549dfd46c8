package follower

import (
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/internal/reading/blocks"
)

// Records visits every leaf of the ledger up to a snapshot's head, in order. Each leaf is proven before it is visited,
// and a nil error means that no leaf was left out. When a replica fails or serves another ledger, the next one
// continues at the same block. The visitor must not retain the bytes. Records reads the whole ledger except the raw
// vectors.
func (f *Follower) Records(ctx context.Context, s *Snapshot, visit func(leaf []byte) error) error {
	var stopped error // by the visitor
	replicas, next := f.replicas.Load(), uint64(0)
	err := replicas.preferred.Try(ctx, len(replicas.list), func(at int) (string, error) {
		c := replicas.list[at]
		for b, err := range blocks.At(c.client, s.Head()).Read(ctx, next, s.Head().Height+1, blocks.Records) {
			if err != nil {
				return c.endpoint.Address, err
			}
			for i, leaf := range b.Leaves {
				if err := visit(leaf.Record); err != nil {
					stopped = fmt.Errorf("block %d: leaf %d: %w", b.Height, i, err)
					return "", nil
				}
			}
			next++
		}
		if next <= s.Head().Height {
			return c.endpoint.Address, fmt.Errorf("the stream ended before block %d", next)
		}
		return "", nil
	})
	return errors.Join(stopped, err)
}
