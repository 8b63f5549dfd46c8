package meter

import (
	"fmt"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/meter/internal/outbox"
)

// Backlog summarises the contents of a meter's outbox.
type Backlog struct {
	NextCounter   uint64
	Pending       int   // samples without an answer
	PendingBytes  int64 // total size of the pending samples' files
	Evidence      int   // pieces of evidence that no gateway has stored yet
	EvidenceBytes int64
	Receipts      int
	Refused       []Refused
}

// ReadBacklog reads the outbox in dir (Config.Dir). It takes no lock and writes nothing, so it is safe to call while
// a meter is using the directory. In that case the figures may come from slightly different moments.
func ReadBacklog(dir string) (Backlog, error) {
	files := outbox.Unlocked(dir)
	p, err := outbox.Peek(files)
	if err != nil {
		return Backlog{}, fmt.Errorf("read outbox: %w", err)
	}
	b := Backlog{NextCounter: p.NewestCounter + 1, Pending: p.Pending, PendingBytes: p.PendingBytes,
		Receipts: p.Receipts}
	for _, r := range p.Refusals {
		b.Refused = append(b.Refused, refusedIn(files, r))
	}
	pieces, err := files.List(evidenceDir)
	if err != nil {
		return Backlog{}, fmt.Errorf("read outbox: %w", err)
	}
	for _, f := range pieces {
		if _, err := digest.Parse(f.Name); err == nil {
			b.Evidence, b.EvidenceBytes = b.Evidence+1, b.EvidenceBytes+f.Size
		}
	}
	return b, nil
}

// ReadUnrecorded returns the samples in the outbox dir that are pending, and those that a gateway refused. Like
// ReadBacklog, it takes no lock and writes nothing.
func ReadUnrecorded(dir string) (pending, refused []*sample.Sample, err error) {
	if pending, refused, err = outbox.PeekUnrecorded(outbox.Unlocked(dir)); err != nil {
		return nil, nil, fmt.Errorf("read outbox: %w", err)
	}
	return pending, refused, nil
}
