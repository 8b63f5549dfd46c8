package auditor

import (
	"context"
	"io"
	"time"
)

const (
	// outputPatience is how long a poll waits for stdout before it leaves its findings in the backlog.
	outputPatience = 2 * time.Second
	// maxBacklog is the number of unprinted findings at which the monitor stops polling.
	maxBacklog = 100_000
)

// backlog prints findings in the background, so that a monitor's metrics stay current while its stdout is unread,
// closed or full. Findings are results, so unlike the lines of a log they are never dropped.
type backlog struct {
	unprinted []string     // a line for each finding
	pending   chan written // gets the outcome of writing unprinted[0]; nil if that has not begun
}

type written struct {
	bytes int
	err   error
}

// print writes lines after all earlier ones, as far as out accepts them. If the backlog is full, print waits for out
// until ctx ends. The error is that of a failed write, which the next call continues.
func (b *backlog) print(ctx context.Context, out io.Writer, lines []string) error {
	b.unprinted = append(b.unprinted, lines...)
	for len(b.unprinted) > 0 {
		if b.pending == nil {
			b.pending = startWrite(out, b.unprinted[0])
		}
		select {
		case w := <-b.pending:
			b.pending = nil
			if w.err != nil {
				b.unprinted[0] = b.unprinted[0][w.bytes:]
				return w.err
			}
			b.unprinted = b.unprinted[1:]
		case <-time.After(outputPatience):
			if !b.full() || ctx.Err() != nil {
				return nil //nolint:nilerr // the lines stay in the backlog.
			}
		}
	}
	return nil
}

func (b *backlog) full() bool { return len(b.unprinted) >= maxBacklog }

func startWrite(out io.Writer, line string) chan written {
	outcome := make(chan written, 1)
	go func() {
		n, err := io.WriteString(out, line)
		outcome <- written{n, err}
	}()
	return outcome
}
