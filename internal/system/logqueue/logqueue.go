// Package logqueue keeps a log from stopping the program that writes it. Every long-running program logs through it.
//
// Invariants:
//   - Write never waits for the destination, and never fails.
//   - Lines are written in order. A failed write is retried, so a full disk or a closed pipe acts like a slow reader.
//   - The queue is bounded. A line that does not fit is dropped, and counted in Dropped and in the next written line.
//   - Each kind of evidence (evidence.go) has reserved room, which other lines cannot take.
//   - Flush waits for at most 2 s.
package logqueue

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/internal/text/escape"
)

const (
	// sharedBytes is the room that all lines share. One line may exceed a room, so that no line is too long.
	sharedBytes = 1 << 20
	// reservedBytes is the room that is reserved for each kind of evidence.
	reservedBytes = 16 << 10
	// retryInterval is the pause after a failed write.
	retryInterval = 200 * time.Millisecond
	// flushStep bounds each of the two waits of Flush.
	flushStep = time.Second
)

// A room is a part of the queue's capacity: one of these constants, or an entry of evidence.
type room string

const (
	shared    room = "shared"
	lastLines room = "last lines" // not bounded, because the program is about to exit
)

// dropped counts the lines that all queues have dropped.
var dropped atomic.Uint64

// Dropped returns the number of lines that this process has dropped.
func Dropped() uint64 { return dropped.Load() }

// Log is a writer that queues lines for a destination. It is safe for concurrent use.
type Log struct {
	queue *queue
	last  bool
}

// To returns a Log that writes to out. All Logs to os.Stderr share one queue, which then also carries the lines of
// libraries (process.go). If out is a Log, To returns it. Call Flush before the program exits.
func To(out io.Writer) *Log {
	if log, ok := out.(*Log); ok {
		return log
	}
	if isStderr(out) {
		return stderr()
	}
	return newLog(out)
}

func newLog(out io.Writer) *Log {
	return &Log{queue: &queue{out: out, used: make(map[room]int)}}
}

// JSON returns a logger that writes a JSON object for each line.
func (l *Log) JSON() *slog.Logger {
	return slog.New(slog.NewJSONHandler(escape.JSONWriter{Out: l}, nil))
}

// Text returns a logger that writes key=value pairs.
func (l *Log) Text() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

// Last returns a Log for the line that explains why the program exits. It uses the same queue, but drops nothing,
// and each write calls Flush.
func (l *Log) Last() *Log { return &Log{queue: l.queue, last: true} }

// Write queues or drops text, which counts as one line.
func (l *Log) Write(text []byte) (int, error) {
	if l.last {
		l.queue.add(text, lastLines)
		l.Flush()
	} else {
		l.queue.add(text, roomOf(text))
	}
	return len(text), nil
}

// Flush waits until the queue is empty. After a second, it drops the lines in the shared room, so that a slow reader
// still gets the evidence and the last line. After another second it gives up. Further calls then return at once,
// until the destination accepts a line again.
func (l *Log) Flush() {
	if l.queue.awaitEmpty() {
		return
	}
	l.queue.dropShared()
	if !l.queue.awaitEmpty() {
		l.queue.abandoned.Store(true)
	}
}

type line struct {
	text []byte
	room room
}

type queue struct {
	out        io.Writer
	unreported atomic.Uint64 // dropped lines that no written line has counted yet
	abandoned  atomic.Bool   // whether a Flush has given up since the last line was written

	mu    sync.Mutex
	lines []line
	used  map[room]int  // bytes of the lines in each room
	empty chan struct{} // closed when drain ends; nil while drain is not running
}

// add queues a copy of text in the wanted room or, if that is full, in the shared one.
func (q *queue) add(text []byte, wanted room) {
	if len(text) == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if wanted != lastLines && q.used[wanted] >= reservedBytes {
		wanted = shared
	}
	if wanted == shared && q.used[shared] >= sharedBytes {
		q.countDropped(1)
		return
	}
	q.used[wanted] += len(text)
	q.lines = append(q.lines, line{text: bytes.Clone(text), room: wanted})
	if q.empty == nil {
		q.empty = make(chan struct{})
		go q.drain()
	}
}

func (q *queue) countDropped(lines int) {
	q.unreported.Add(uint64(lines))
	dropped.Add(uint64(lines))
}

// drain writes lines until the queue is empty.
func (q *queue) drain() {
	for {
		text, ok := q.next()
		if !ok {
			return
		}
		if count := q.unreported.Swap(0); count > 0 {
			text = withDropped(text, count)
		}
		q.write(text)
		q.abandoned.Store(false)
	}
}

// next removes the oldest line. If there is none, it records that drain has ended.
func (q *queue) next() (text []byte, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) == 0 {
		close(q.empty)
		q.empty = nil
		return nil, false
	}
	oldest := q.lines[0]
	q.lines[0] = line{} // releases the text
	q.lines = q.lines[1:]
	q.used[oldest.room] -= len(oldest.text)
	return oldest.text, true
}

// write returns once the destination has accepted all of text.
func (q *queue) write(text []byte) {
	for {
		n, _ := q.out.Write(text) // an error has nowhere to go
		text = text[n:]
		if len(text) == 0 {
			return
		}
		<-time.After(retryInterval)
	}
}

// awaitEmpty waits for at most flushStep, and reports whether all lines have been written.
func (q *queue) awaitEmpty() bool {
	q.mu.Lock()
	empty := q.empty
	q.mu.Unlock()
	if empty == nil {
		return true
	}
	if q.abandoned.Load() {
		return false
	}
	select {
	case <-empty:
		return true
	case <-time.After(flushStep):
		return false
	}
}

// dropShared drops the lines in the shared room. It keeps the newest line in any case, to carry the count.
func (q *queue) dropShared() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.lines) == 0 {
		return
	}
	older := q.lines[:len(q.lines)-1]
	newest := q.lines[len(q.lines)-1]
	kept := slices.DeleteFunc(older, func(l line) bool { return l.room == shared })
	q.countDropped(len(older) - len(kept))
	q.lines = append(kept, newest) //nolint:gocritic // kept is the start of q.lines.
	q.used[shared] = 0
	if newest.room == shared {
		q.used[shared] = len(newest.text)
	}
}

// withDropped adds the field dropped_lines to a line, in the line's format.
func withDropped(text []byte, count uint64) []byte {
	text = bytes.TrimSuffix(text, []byte("\n"))
	if object, ok := bytes.CutSuffix(text, []byte("}")); ok && text[0] == '{' {
		return fmt.Appendf(object, `,"dropped_lines":%d}`+"\n", count)
	}
	return fmt.Appendf(text, " dropped_lines=%d\n", count)
}
