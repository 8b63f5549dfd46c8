package driver

import (
	"context"
	"errors"
	"slices"
	"testing"
)

func TestEveryJobRunsOnceAndProgressAddsUp(t *testing.T) {
	for _, workers := range []int{-1, 0, 1, 7} {
		ran, last := make([]int, 100), 0
		r := &Runner{Workers: workers, Total: 400, Progress: func(done, total int) {
			if done != last+2 || total != 400 {
				t.Errorf("%d workers: progress is %d of %d after %d", workers, done, total, last)
			}
			last = done
		}}
		for range 2 {
			err := r.Run(t.Context(), len(ran), func(_ context.Context, i int) (int, error) {
				ran[i]++
				return 2, nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		if last != 400 || slices.Min(ran) != 2 || slices.Max(ran) != 2 {
			t.Errorf("%d workers finished %d recordings, and ran the jobs %v times", workers, last, ran)
		}
	}
}

func TestTheFirstErrorEndsTheOtherJobs(t *testing.T) {
	failure := errors.New("failure")
	err := (&Runner{Workers: 3}).Run(t.Context(), 100, func(ctx context.Context, i int) (int, error) {
		if i == 2 {
			return 0, failure
		}
		if i > 2 {
			t.Errorf("job %d started after the failure", i)
		}
		<-ctx.Done()
		return 0, ctx.Err()
	})
	if !errors.Is(err, failure) {
		t.Errorf("got %v, want %v", err, failure)
	}
}
