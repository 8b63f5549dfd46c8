package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/meter/conformance"
)

const (
	maxLine   = 2 << 20 // the largest raw vector in hexadecimal, and its header
	maxQueued = 16

	askPosition = "position"
	askHead     = "head"
)

// request is a line from the meter: a question, a heartbeat or a sample.
type request struct {
	conformance.Sample
	Heartbeat conformance.Hex `json:"heartbeat"`
	Ask       string          `json:"ask"`

	line    string
	checked bool           // the line had a checksum, so its answer gets one
	sample  *sample.Sample // nil for a question or a heartbeat
}

func withChecksum(text string) string {
	return fmt.Sprintf("%s %08x", text, crc32.ChecksumIEEE([]byte(text)))
}

// newScanner returns a scanner that splits an overlong line instead of failing.
func newScanner(in io.Reader) *bufio.Scanner {
	scanner := bufio.NewScanner(in)
	scanner.Buffer(nil, maxLine)
	scanner.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		if len(data) == maxLine && bytes.IndexByte(data, '\n') < 0 {
			return len(data), data, nil
		}
		return bufio.ScanLines(data, atEOF)
	})
	return scanner
}

func parseRequest(line string) (*request, error) {
	q := &request{line: line}
	text := line[:strings.LastIndexByte(line, '}')+1]
	q.checked = text != line
	if q.checked && line != withChecksum(text) {
		return nil, errors.New("the line is incomplete or has a wrong checksum")
	}
	err := json.Unmarshal([]byte(text), q)
	switch {
	case err != nil:
		return nil, err
	case q.Ask != "" && !q.checked:
		return nil, errors.New("a question needs a checksum")
	case q.Ask != "" && q.Ask != askPosition && q.Ask != askHead:
		return nil, fmt.Errorf("unknown question, want %q or %q", askPosition, askHead)
	case q.Ask != "" || len(q.Heartbeat) > 0:
		return q, nil
	}
	if q.sample, err = sample.Parse(q.Header); err != nil {
		return nil, fmt.Errorf("the sample's header: %w", err)
	}
	return q, nil
}

// damage returns an error if q is a sample without a checksum that looks damaged.
func (q *request) damage() error {
	if q.checked || q.sample == nil {
		return nil
	}
	wrongDigest := len(q.Digest) > 0 && !bytes.Equal(q.Digest, q.sample.Digest[:])
	if wrongDigest || sample.DigestRaw(q.RawVector) != q.sample.RawDigest {
		return errors.New("the sample's parts do not match each other")
	}
	return sample.CheckSignatureForm(q.Signature)
}

// queue holds the requests that await an answer.
type queue struct {
	requests chan *request
	pending  sync.Map // the checked lines that are queued or in progress
}

func newQueue() *queue { return &queue{requests: make(chan *request, maxQueued)} }

// add queues a request. A meter repeats a checked line until it is answered, so add drops such a line if it is
// already pending or the queue is full. For a plain line, it waits for space.
func (w *queue) add(q *request) {
	if !q.checked {
		w.requests <- q
		return
	}
	if _, duplicate := w.pending.LoadOrStore(q.line, true); duplicate {
		return
	}
	select {
	case w.requests <- q:
	default:
		w.done(q)
	}
}

// done lets the same line be queued again.
func (w *queue) done(q *request) { w.pending.Delete(q.line) }
