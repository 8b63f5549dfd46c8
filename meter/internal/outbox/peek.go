package outbox

import (
	"errors"
	"io/fs"
)

// Peeked summarises an outbox that another process may be changing. Its fields are not read atomically.
type Peeked struct {
	Usage
	NewestCounter uint64
	Refusals      []Refusal
}

// Peek reads the outbox in a directory without taking its lock, and writes nothing.
func Peek(files Files) (Peeked, error) {
	o := &Outbox{files: files}
	// Read the queue first. If a sample leaves the queue in the meantime, it is then found in the head file.
	queued, err := o.list("queue", ".sample")
	if err != nil {
		return Peeked{}, err
	}
	var p Peeked
	for _, item := range queued {
		p.Pending++
		p.PendingBytes += item.Size
		p.NewestCounter = item.Counter
	}
	if err := o.recoverHead(nil); err != nil {
		return Peeked{}, err
	}
	if err := o.recoverStanding(); err != nil {
		return Peeked{}, err
	}
	p.NewestCounter = max(p.NewestCounter, o.head.Counter)
	receipts, err := o.list("receipts", ".receipt")
	if err != nil {
		return Peeked{}, err
	}
	for r, err := range o.Refused() {
		if errors.Is(err, fs.ErrNotExist) { // the sample was put back into the queue in the meantime
			continue
		}
		if err != nil {
			return Peeked{}, err
		}
		p.Refusals = append(p.Refusals, r)
	}
	p.Receipts, p.Refused = len(receipts), len(p.Refusals)
	return p, nil
}

// Unlocked returns a directory for reading only. It must not be closed.
func Unlocked(path string) *Dir { return &Dir{path: path} }
