package evidence

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/mounted"
)

// OpenMounted is like OpenStore, but refuses a directory whose disk is not mounted, both now and at each later use.
func OpenMounted(ctx context.Context, location string, note mounted.Note, network digest.Digest,
	log *slog.Logger) (*Store, error) {
	if err := note.Check(location); err != nil {
		return nil, unusable(location, err)
	}
	s, err := OpenStore(ctx, location, network, log)
	if err != nil {
		return nil, err
	}
	claim := s.in.Where(durable.ClaimName)
	if !filepath.IsAbs(claim) || note.Present(claim) != nil {
		return s, nil //nolint:nilerr // a bucket, or a directory that was too full to claim.
	}
	if err := note.Write(location, claim); err != nil {
		log.WarnContext(ctx, "cannot record the evidence store; the next start will not notice if its disk is not mounted",
			"error", err)
	}
	s.in = guarded{Store: s.in, present: func() error {
		err := note.Present(claim)
		if errors.Is(err, mounted.ErrAbsent) {
			return errors.Join(reason.New(reason.NotReady, "the gateway's evidence disk is not mounted"), err)
		}
		return err
	}}
	return s, nil
}

// guarded wraps a directory so that every operation fails while its disk is not mounted. The empty mount point would
// accept writes, and would report every piece as absent or erased.
type guarded struct {
	bucket.Store
	present func() error
}

func (g guarded) Put(ctx context.Context, name string, from io.Reader, size int64) error {
	if err := g.present(); err != nil {
		return err
	}
	return g.Store.Put(ctx, name, from, size)
}

func (g guarded) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	r, err := g.Store.Open(ctx, name, offset, length)
	if errors.Is(err, bucket.ErrAbsent) {
		if err := g.present(); err != nil {
			return nil, err
		}
	}
	return r, err
}

func (g guarded) Has(ctx context.Context, name string) (bool, error) {
	has, err := g.Store.Has(ctx, name)
	if err == nil && !has {
		err = g.present()
	}
	return has, err
}

func (g guarded) List(ctx context.Context, visit func(name string, size int64, at time.Time)) error {
	if err := g.present(); err != nil {
		return err
	}
	return g.Store.List(ctx, visit)
}

func (g guarded) Erase(ctx context.Context, name string) error {
	if err := g.present(); err != nil {
		return err
	}
	return g.Store.Erase(ctx, name)
}
