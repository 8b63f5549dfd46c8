package endorse

import (
	"context"
	"sync/atomic"
	"testing"
)

func TestEachRunsEveryJobOnce(t *testing.T) {
	jobs := make([]job, 1000)
	var runs atomic.Int64
	NewScheduler(4).each(t.Context(), len(jobs), func(_ *worker, i int) {
		runs.Add(1)
		jobs[i].raw = append(jobs[i].raw, 1)
	})
	for i := range jobs {
		if len(jobs[i].raw) != 1 {
			t.Errorf("job %d ran %d times", i, len(jobs[i].raw))
		}
	}
	if runs.Load() != 1000 {
		t.Errorf("%d runs", runs.Load())
	}
}

// Once the caller has gone, no further sample is computed.
func TestEachStopsWithItsCaller(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	jobs := make([]job, 1000)
	var runs atomic.Int64
	NewScheduler(4).each(ctx, len(jobs), func(*worker, int) {
		runs.Add(1)
		cancel()
	})
	if got := runs.Load(); got == 0 || got > 500 {
		t.Errorf("%d of 1000 jobs ran after the caller had gone", got)
	}
}
