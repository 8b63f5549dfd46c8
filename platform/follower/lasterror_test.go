package follower

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/core/reason"
)

// lastErrorHandler is a log handler that keeps the most recently logged error.
type lastErrorHandler struct{ last atomic.Pointer[error] }

func (t *lastErrorHandler) Enabled(context.Context, slog.Level) bool { return true }
func (t *lastErrorHandler) WithAttrs([]slog.Attr) slog.Handler       { return t }
func (t *lastErrorHandler) WithGroup(string) slog.Handler            { return t }

// Handle implements slog.Handler.
func (t *lastErrorHandler) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if err, ok := a.Value.Any().(error); ok && reason.Of(err) != reason.NotReady { // waiting is normal
			t.last.Store(&err)
		}
		return true
	})
	return nil
}

func (t *lastErrorHandler) text() string {
	if err := t.last.Load(); err != nil {
		return "; last: " + (*err).Error()
	}
	return ""
}
