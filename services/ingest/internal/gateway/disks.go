package gateway

// This file makes allowance for the replicas' disks (ADR 74). A round that waits for slow disks does not get quicker
// if it is smaller or is repeated, so that wait must neither shrink the window nor end the round.

import (
	"context"
	"time"

	"github.com/lacre-metrology/lacre/internal/system/sleep"
)

const (
	// blocksPerRound is how many blocks a round may wait for: those in a replica's pipeline, its own, and a margin.
	blocksPerRound = 6
	// maxDiskAllowance bounds the effect of replicas that report too long a time.
	maxDiskAllowance = 90 * time.Second
)

// SetDiskTime records how long the disks of a quorum need for one block.
func (g *Gateway) SetDiskTime(perBlock time.Duration) { g.diskTime.Store(int64(perBlock)) }

// diskAllowance returns how long a round may wait for the replicas' disks. It is negligible unless they are slow.
func (g *Gateway) diskAllowance() time.Duration {
	return min(blocksPerRound*time.Duration(g.diskTime.Load()), maxDiskAllowance)
}

// withDiskTimeout is like context.WithTimeout, but adds the allowance for the disks. It reads the allowance when the
// timeout has passed, because the disks may have become slow meanwhile.
func (g *Gateway) withDiskTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() {
		if sleep.For(ctx, g.diskAllowance()) == nil {
			cancel(context.DeadlineExceeded)
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}
