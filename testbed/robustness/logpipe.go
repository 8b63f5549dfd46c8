package main

import (
	"bufio"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"
)

// logPipe is a pipe from a node's standard error to its log file, with a reader that can stall or go away. Like the
// pipe to a log collector, it outlives the node's restarts.
type logPipe struct {
	reader, writer *os.File
	reading        sync.Mutex // locked while the reader stalls
}

// pipeFill exceeds the capacity of a pipe on Linux, which is 16 pages of up to 64 KiB, and the reader's buffer.
const pipeFill = 2 << 20

func newLogPipe(path string) (*logPipe, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	l := &logPipe{reader: reader, writer: writer}
	go l.copyTo(path)
	return l, nil
}

// copyTo appends each line to a file, until the pipe is closed. It skips the empty lines with which stall fills it.
func (l *logPipe) copyTo(path string) {
	lines := bufio.NewReader(l.reader)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		l.reading.Lock()
		if len(line) > 1 {
			_ = appendTo(path, line) // the pipe must be drained even while the directory is being replaced
		}
		l.reading.Unlock()
	}
}

// stall stops reading and fills the pipe. The returned function resumes reading.
func (l *logPipe) stall() (resume func() error) {
	l.reading.Lock()
	go l.writer.Write(bytes.Repeat([]byte("\n"), pipeFill)) //nolint:errcheck // it blocks until reading resumes.
	return func() error { l.reading.Unlock(); return nil }
}

// abandon closes the reader's end, so that every write fails with EPIPE.
func (l *logPipe) abandon() error { return l.reader.Close() }

func (l *logPipe) close() error {
	if err := l.abandon(); !errors.Is(err, os.ErrClosed) {
		return errors.Join(err, l.writer.Close())
	}
	return l.writer.Close()
}
