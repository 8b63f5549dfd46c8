package gateway

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
)

// With flushes of 2 s, a block takes about 14 s.
const slowBlock = 14 * time.Second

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
