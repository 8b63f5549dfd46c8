package feeder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/internal/view"
)

// ForkError indicates that the network certified two different trees of the same size, so more replicas are
// dishonest than it tolerates. The feeder signs nothing. The two certificates are the evidence.
type ForkError struct{ A, B *tlog.Certificate }

func (e *ForkError) Error() string {
	a, b := e.A.Checkpoint, e.B.Checkpoint
	return fmt.Sprintf("the network certified two different ledgers of %d records, with roots %s and %s; "+
		"nothing was signed. Keep both certificates:\n%s\n%s", a.Size, a.Root, b.Root, e.A.Text(), e.B.Text())
}

// newest returns the largest checkpoint that a replica serves and the keys in force certify. If there is none, the
// error gives the reason for each replica.
func (f *Feeder) newest(ctx context.Context) (view.Checkpoint, error) {
	if f.stamps != nil {
		f.history(ctx) // a new configuration makes a stamp due, even if it keeps the keys of the certificates
	}
	answers := f.network.Checkpoints(ctx, answerTimeout, f.sources()...)
	f.Trust = f.network.Trust()

	var certified []view.Checkpoint
	var failures []error
	for i, a := range answers {
		if a.Err != nil {
			f.Log.WarnContext(ctx, "a replica's checkpoint was not used", "replica", f.Replicas[i].Name, "error", a.Err)
			failures = append(failures, fmt.Errorf("%s: %w", f.Replicas[i].Name, a.Err))
			continue
		}
		tree := a.Certificate.Checkpoint
		for _, b := range certified {
			if other := b.Certificate.Checkpoint; other.Size == tree.Size && other.Root != tree.Root {
				return view.Checkpoint{}, &ForkError{b.Certificate, a.Certificate}
			}
		}
		certified = append(certified, a)
	}
	if len(certified) == 0 {
		return view.Checkpoint{}, fmt.Errorf("no replica shows a certified checkpoint: %w", errors.Join(failures...))
	}
	return slices.MaxFunc(certified, func(a, b view.Checkpoint) int {
		return cmp.Or(cmp.Compare(a.Certificate.Checkpoint.Size, b.Certificate.Checkpoint.Size), a.AsOf.Compare(b.AsOf))
	}), nil
}

func (f *Feeder) sources() []view.Replica {
	sources := make([]view.Replica, len(f.Replicas))
	for i, r := range f.Replicas {
		sources[i] = view.Replica{Name: r.Name, Client: r.Client}
	}
	return sources
}
