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
	s, err := takeSurvey(files, nil)
	if err != nil {
		return Peeked{}, err
	}
	p := Peeked{NewestCounter: s.newestCounter()}
	for _, item := range s.queued {
		p.Pending++
		p.PendingBytes += item.Size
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
	p.Receipts, p.Refused = len(s.receipts), len(p.Refusals)
	return p, nil
}

// Unlocked returns a directory for reading only. It must not be closed.
func Unlocked(path string) *Dir { return &Dir{path: path} }
