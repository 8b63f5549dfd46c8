package outbox

import (
	"errors"
	"io/fs"

	"github.com/lacre-metrology/lacre/core/sample"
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

// PeekUnrecorded returns the pending samples, and the refused ones that were not signed again. Like Peek, it takes no
// lock. It omits a sample that is damaged, or that leaves the queue in the meantime.
func PeekUnrecorded(files Files) (pending, refused []*sample.Sample, err error) {
	o := &Outbox{files: files}
	s, err := takeSurvey(files, nil)
	if err != nil {
		return nil, nil, err
	}
	for _, item := range s.queued {
		content, err := files.Read(queueName(item.Counter))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
		if e, err := parseEntry(content); err == nil && e.Sample.Counter == item.Counter {
			pending = append(pending, e.Sample)
		}
	}
	for r, err := range o.Refused() {
		if err != nil || r.NewCounter != 0 {
			continue
		}
		if e, err := o.RefusedEntry(r.Counter); err == nil {
			refused = append(refused, e.Sample)
		}
	}
	return pending, refused, nil
}

// Unlocked returns a directory for reading only. It must not be closed.
func Unlocked(path string) *Dir { return &Dir{path: path} }
