package gateway

import (
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
)

// With flushes of 2 s, a block takes about 14 s, and a round waits for several blocks.
const (
	slowBlock      = 14 * time.Second
	roundOfSlowest = 70 * time.Second
)

func TestSlowDisksCauseNoRefusals(t *testing.T) {
	for _, interval := range []time.Duration{0, 200 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			g := New(digest.Zero, "gateway", nil, nil, nil, slog.New(slog.DiscardHandler))
			g.SetDiskTime(slowBlock)
			var pending sync.WaitGroup
			b := newBatcher(digest.Zero, interval, func(f *flight) {
				batch := f.cut(maxBatch)
				if waited := time.Since(batch[0].queued); waited > maxWait {
					t.Errorf("with the interval %s, a sample waited %s for its batch", interval, waited)
				}
				f.endorsed()
				<-time.After(roundOfSlowest)
				f.diskAllowance = g.diskAllowance()
				pending.Add(-len(batch))
			})
			for range 50 * 300 { // five minutes
				pending.Add(1)
				b.add(samples(1, 3<<10)...)
				<-time.After(time.Second / 50)
			}
			pending.Wait()
		})
	}
}

func TestARoundWaitsForSlowDisks(t *testing.T) {
	for name, test := range map[string]struct{ perBlock, ends time.Duration }{
		"quick disks":   {0, roundTimeout},
		"slow disks":    {slowBlock, roundTimeout + blocksPerRound*slowBlock},
		"a false claim": {time.Hour, roundTimeout + maxDiskAllowance},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := New(digest.Zero, "gateway", nil, nil, nil, slog.New(slog.DiscardHandler))
			began := time.Now()
			ctx, cancel := g.withDiskTimeout(t.Context(), roundTimeout)
			defer cancel()
			g.SetDiskTime(test.perBlock) // they become slow during the round
			<-ctx.Done()
			if took := time.Since(began); took != test.ends {
				t.Errorf("%s: the round ends after %s on the simulated clock, want %s", name, took, test.ends)
			}
		})
	}
}
