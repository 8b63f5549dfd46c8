package base

import (
	"io"
	"log/slog"

	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/system/logqueue"
)

// QueueErr keeps an unread or closed stderr from stopping a long-running command. Call it before the command connects
// to a node. At a terminal, only the lines of loggers are queued, because prompts and progress bars need the terminal.
func (a *App) QueueErr() {
	if a.log != nil {
		return
	}
	a.log = logqueue.To(a.Err)
	if !screen.Of(a.Err).Terminal {
		a.Err = a.log
	}
}

// QueueOut is like QueueErr for stdout. Lines may then be dropped, so use it only if they are not the result.
func (a *App) QueueOut() {
	if !screen.Of(a.Out).Terminal {
		a.Out = logqueue.To(a.Out)
	}
}

// Logger calls QueueErr, and returns a logger that writes text to the queue.
func (a *App) Logger() *slog.Logger {
	a.QueueErr()
	return a.log.Text()
}

// Finish is like the function Finish, but also flushes the command's queues.
func (a *App) Finish(stderr io.Writer, err error) int {
	if out, queued := a.Out.(*logqueue.Log); queued {
		out.Flush()
	}
	if a.log == nil {
		return Finish(stderr, err)
	}
	defer a.log.Flush()
	return Finish(a.log.Last(), err)
}
