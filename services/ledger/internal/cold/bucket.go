// Package cold keeps raw vectors and records of old segments in a directory or a bucket.
//
// Source: architecture, "Storage"; docs/adr/0016-raw-vectors-in-cold-storage.md.
// An object is the file of a packed segment's raw vectors (package storage), named 0000000001-HEX.raw: the number of
// the segment, and the SHA-256 of its bytes. Or it holds tiles of records, and is named 0000000000-HEX.records after
// its first tile (docs/adr/0044).
//
// Invariants:
//   - An object is stored completely or not at all.
//   - Only Delete deletes objects, and it removes every version. The store calls it for objects whose raw vectors
//     expired, if the operator has enabled that.
//   - After SetOwner, nothing is written, deleted or reported absent unless the storage has the owner's claim. An
//     empty mount point therefore counts as unreachable.
//
// Known hole: unless the bucket is a local directory, durability depends on the provider. The store reads back what
// it stored before it deletes its own copy.
package cold

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// Bucket is a storage.Cold. It is safe for concurrent use.
type Bucket struct {
	in     bucket.Store
	owner  string   // empty unless a replica uses the storage
	unread sync.Map // by name, a failed request as [2]int64{offset, length}
}

// ErrUnclaimed means that the storage lacks the claim of the replica that uses it.
var ErrUnclaimed = errors.New("it lacks this replica's file \"" + durable.ClaimName + "\", so it is not mounted, " +
	"is another store, or was emptied")

var _ storage.Cold = (*Bucket)(nil)

// Open opens a directory (a path, optionally prefixed with file://), creating it if needed, or the bucket at a URL
// such as s3://bucket?region=eu-central-1&prefix=replica-institute/. It does not contact a remote bucket, so an
// unreachable one does not stop a replica from starting.
func Open(_ context.Context, location string) (*Bucket, error) { return open(location, bucket.Open) }

// OpenExisting is like Open but does not create a directory. A missing one counts as unreachable.
func OpenExisting(location string) (*Bucket, error) { return open(location, bucket.OpenExisting) }

func open(location string, openStore func(string) (bucket.Store, error)) (*Bucket, error) {
	if path, isFile := strings.CutPrefix(location, "file://"); isFile { // a literal path, without parameters
		location, _, _ = strings.Cut(path, "?")
	}
	in, err := openStore(location)
	if errors.As(err, new(*bucket.Unusable)) { // the error includes a remedy
		return nil, fmt.Errorf("cold storage %s: %w", bucket.Shown(location), err)
	}
	if err != nil {
		return nil, remedy.With(fmt.Errorf("cold storage %s: %w", bucket.Shown(location), err),
			"set cold.store to a directory or to a bucket URL such as s3://NAME?region=R")
	}
	return &Bucket{in: in}, nil
}

// isObject matches the names that the replica's store uses, which start with a segment number.
var isObject = regexp.MustCompile(`^[0-9]{10}-`).MatchString

// Check removes the remains of uploads that a crash interrupted, then writes a probe, reads it back and deletes it.
// Only the replica that owns the storage calls it. If deletes is set, the replica needs to delete objects permanently,
// and Check returns bucket.ErrRetained for a bucket that cannot.
func (b *Bucket) Check(ctx context.Context, deletes bool) error {
	if err := errors.Join(b.in.Tidy(isObject), bucket.Probe(ctx, b.in, deletes)); err != nil {
		return fmt.Errorf("cold storage %s: %w", b.in.Where(""), err)
	}
	return nil
}

// SetOwner names the replica that uses the storage. It must be called before Claim and before any concurrent use.
func (b *Bucket) SetOwner(owner string) { b.owner = owner }

// Claim checks that the storage has the owner's claim. The callback names objects that the owner has moved there, if
// there are any. Claim records a missing claim only if the owner has moved nothing, or if one of those objects is
// present: early releases wrote no claim, and a backup contains none.
//
// If the storage has another owner, Claim returns a *durable.ForeignError. Any other error means that the storage is
// unusable.
func (b *Bucket) Claim(ctx context.Context, moved func() ([]string, error)) error {
	unclaimed := b.checkClaim(ctx)
	if !errors.Is(unclaimed, ErrUnclaimed) {
		return unclaimed
	}
	names, err := moved()
	if err != nil {
		return err
	}
	ours := len(names) == 0
	for i := 0; i < len(names) && !ours; i++ {
		if ours, err = b.in.Has(ctx, names[i]); err != nil {
			return fmt.Errorf("%s: %w", b.in.Where(names[i]), err)
		}
	}
	if !ours {
		return unclaimed
	}
	if err := bucket.Claim(ctx, b.in, b.owner); err != nil {
		return fmt.Errorf("cold storage %s: %w", b.in.Where(""), err)
	}
	return nil
}

// checkClaim returns an error unless the storage has the owner's claim, or no owner is set.
func (b *Bucket) checkClaim(ctx context.Context) error {
	if b.owner == "" {
		return nil
	}
	claimed, err := bucket.CheckClaim(ctx, b.in, b.owner)
	if claimed {
		return err
	}
	if err == nil && errors.Is(b.in.Reachable(ctx), bucket.ErrNoBucket) {
		err = bucket.ErrNoBucket
	}
	return fmt.Errorf("cold storage %s: %w", b.in.Where(""), cmp.Or(err, ErrUnclaimed))
}

// Close releases the bucket.
func (b *Bucket) Close() error { return b.in.Close() }

// Where implements storage.Cold.
func (b *Bucket) Where(name string) string { return b.in.Where(name) }

// Put implements storage.Cold.
func (b *Bucket) Put(ctx context.Context, name string, from io.Reader, size int64) error {
	if err := b.checkClaim(ctx); err != nil {
		return err
	}
	return b.in.Put(ctx, name, from, size)
}

// Delete implements storage.Cold.
func (b *Bucket) Delete(ctx context.Context, name string) error {
	if err := b.checkClaim(ctx); err != nil {
		return err
	}
	return b.in.Erase(ctx, name)
}

// Retry repeats failed requests of Range until one fails again. It returns the number of objects that remain
// unreadable, and the cause for one of them.
func (b *Bucket) Retry(ctx context.Context) (unreadable int64, err error) {
	for key, value := range b.unread.Range {
		name, _ := key.(string)
		if span, _ := value.([2]int64); err == nil {
			if _, err = b.Range(ctx, name, span[0], span[1]); err == nil || errors.Is(err, storage.ErrAbsent) {
				b.unread.Delete(name)
				err = nil
				continue
			}
			err = fmt.Errorf("%s: %w", b.Where(name), err)
		}
		unreadable++
	}
	return unreadable, err
}

// Range implements storage.Cold. It remembers a failure for Retry.
func (b *Bucket) Range(ctx context.Context, name string, offset, length int64) (_ []byte, err error) {
	defer func() {
		if err != nil && !errors.Is(err, storage.ErrAbsent) {
			b.unread.Store(name, [2]int64{offset, length})
		}
	}()
	r, err := b.in.Open(ctx, name, offset, length)
	if errors.Is(err, bucket.ErrAbsent) {
		// If the whole bucket is missing, the cause is a wrong name or a missing mount.
		if err := b.in.Reachable(ctx); err != nil {
			return nil, fmt.Errorf("cold storage %s: %w", b.in.Where(""), err)
		}
		if err := b.checkClaim(ctx); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("%w: %w", storage.ErrAbsent, err)
	}
	if err != nil {
		return nil, err
	}
	got := make([]byte, length)
	n, err := io.ReadFull(r, got)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil // the object ends early; a Store reports a dropped connection with neither error
	}
	return got[:n], errors.Join(err, r.Close())
}

// Has reports whether an object exists.
func (b *Bucket) Has(ctx context.Context, name string) (bool, error) { return b.in.Has(ctx, name) }

// Read reads a whole object. It returns bucket.ErrAbsent if there is none.
func (b *Bucket) Read(ctx context.Context, name string) (io.ReadCloser, error) {
	return b.in.Open(ctx, name, 0, -1)
}
