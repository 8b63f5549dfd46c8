package testwait

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// failure records the message of a failed wait.
type failure string

func (f *failure) Fatalf(format string, args ...any) { *f += failure(fmt.Sprintf(format, args...)) }

func TestUntil(t *testing.T) {
	for name, c := range map[string]struct {
		check func(calls int, waited time.Duration) error
		calls int // 0 means any number
		want  failure
	}{
		"true at once": {func(int, time.Duration) error { return Final(nil) }, 1, ""},
		"true later":   {func(calls int, _ time.Duration) error { return Want(calls == 30, "not yet") }, 30, ""},
		"never true": {
			func(_ int, waited time.Duration) error { return Want(false, "minute %d", waited/time.Minute) }, 0,
			"waited 4m0s until it is ready; the last state: minute 4",
		},
		"final": {
			func(calls int, _ time.Duration) error {
				if calls < 3 {
					return io.ErrNoProgress
				}
				return fmt.Errorf("the peer: %w", Final(io.EOF))
			}, 3, "stopped waiting until it is ready; the state is final: the peer: EOF",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got failure
				calls, began := 0, time.Now()
				Until(&got, "it is ready", func() error {
					calls++
					return c.check(calls, time.Since(began))
				})
				if got != c.want || c.calls != 0 && calls != c.calls {
					t.Errorf("%q after %d checks, want %q after %d", got, calls, c.want, c.calls)
				}
			})
		})
	}
}
