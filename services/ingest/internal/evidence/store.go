// Package evidence stores sealed evidence and serves it to authorities.
//
// Source: docs/reference/threats.md ("a plate image leaks"); architecture, rule N1; docs/formats.md,
// "Sealed evidence".
//
// Invariants:
//
//   - A piece is named by its digest, and is stored completely or not at all. Its size is known before the first
//     byte is accepted, and its digest is checked before the last byte is stored.
//   - A piece counts as stored once it has been read back and matches its digest. The meter then deletes its copy.
//   - A piece is not kept if no authority could open it, or if the ledger orders its erasure. Erasure removes every
//     version of it.
//   - No byte is served before the record of the access is certified.
//
// Known holes: the gateway that stores a piece is trusted to record who reads it, although anything that it could
// leak is sealed. For a bucket that is not a local directory, durability depends on the provider.
package evidence

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/evidence"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/bucket"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// Store is a store of pieces, each under its digest in hexadecimal. It is safe
// for concurrent use.
type Store struct {
	in      bucket.Store
	scratch string // the directory for unfinished uploads; "" is the system's temporary directory
}

// OpenStore opens a directory, creating it if needed, or the store at a URL such as
// s3://bucket?region=eu-central-1. It refuses a store that cannot write, read back and erase a probe object. A
// store that is merely full is accepted: it refuses pieces until there is space, and meters keep their copies.
//
// The store records its network, and a gateway of another network is refused before it writes anything. That
// gateway's collector would treat the existing pieces as abandoned.
func OpenStore(ctx context.Context, location string, network digest.Digest, log *slog.Logger) (*Store, error) {
	in, err := bucket.Open(location)
	if err != nil {
		return nil, unusable(location, err)
	}
	s := &Store{in: in}
	if !strings.Contains(location, "://") {
		s.scratch = location
	}
	owner := "evidence of network " + network.String()
	claimed, err := bucket.CheckClaim(ctx, in, owner) // the probe below checks that the store is readable
	if errors.As(err, new(*durable.ForeignError)) {
		return nil, errors.Join(remedy.With(err, "give each network its own evidence.store"), in.Close())
	}
	if err := in.Tidy(isPiece); err != nil {
		return nil, errors.Join(unusable(location, err), in.Close())
	}
	switch err := bucket.Probe(ctx, in, true); {
	case bucket.Full(err):
		log.ErrorContext(ctx, "the evidence store is full; meters keep their evidence until there is space",
			"store", bucket.Shown(location))
	case err != nil:
		return nil, errors.Join(unusable(location, err), in.Close())
	case !claimed:
		if err := bucket.Claim(ctx, in, owner); err != nil && !bucket.Full(err) {
			return nil, errors.Join(unusable(location, err), in.Close())
		}
	}
	return s, nil
}

func unusable(location string, err error) error {
	return fmt.Errorf("evidence store %s: %w", bucket.Shown(location), err)
}

func isPiece(name string) bool {
	_, err := digest.Parse(name)
	return err == nil
}

// List calls the callback for each stored piece with its size and storage time, in no particular order.
func (s *Store) List(ctx context.Context, visit func(piece digest.Digest, size int64, at time.Time)) error {
	return s.in.List(ctx, func(name string, size int64, at time.Time) {
		if piece, err := digest.Parse(name); err == nil { // skip files that are not pieces
			visit(piece, size, at)
		}
	})
}

// Close closes the store.
func (s *Store) Close() error { return s.in.Close() }

// Has reports whether an object is stored under the piece's digest.
func (s *Store) Has(ctx context.Context, piece digest.Digest) (bool, error) {
	return s.in.Has(ctx, piece.String())
}

// Put stores body if it has the given size and digest, and reads it back. A nil error means that the piece is
// stored. After TooLarge or DigestMismatch, both *reason.Error, nothing is stored. DataLoss means that the store
// altered the piece. After an error from body or the store, the piece may or may not be stored.
func (s *Store) Put(ctx context.Context, piece digest.Digest, size int64, body io.Reader) error {
	from := &announced{from: body, size: size, piece: piece, sum: digest.New(digest.Evidence)}
	if err := s.in.Put(ctx, piece.String(), from, size); err != nil {
		return err
	}
	err := s.Judge(ctx, piece)
	if reason.Of(err) == reason.DataLoss {
		err = errors.Join(err, s.Erase(ctx, piece))
	}
	return err
}

// announced reads the bytes of a piece. It withholds the last bytes unless the digest matches the announced one, so
// that a store never holds a complete object with the wrong content.
type announced struct {
	from  io.Reader
	size  int64
	piece digest.Digest
	sum   *digest.Hasher
	read  int64
}

func (a *announced) Read(p []byte) (int, error) {
	if a.read == a.size {
		return 0, io.EOF
	}
	n, err := a.from.Read(p[:min(int64(len(p)), a.size-a.read)])
	a.read += int64(n)
	if _, e := a.sum.Write(p[:n]); e != nil {
		return 0, e
	}
	if err == nil && a.read == a.size {
		var more [1]byte
		if _, err = io.ReadFull(a.from, more[:]); err == nil {
			return 0, reason.New(reason.TooLarge, "received more than the %d bytes announced", a.size)
		}
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	if ended := err != nil; ended && (a.read < a.size || a.sum.Digest() != a.piece) {
		return 0, reason.New(reason.DigestMismatch, "received %d bytes with digest %s, but %d with %s were announced",
			a.read, a.sum.Digest().Short(), a.size, a.piece.Short())
	}
	return n, nil
}

// Judge reads a piece and checks its digest. The error is a *reason.Error (NotFound or DataLoss), or comes from the
// store.
func (s *Store) Judge(ctx context.Context, piece digest.Digest) error {
	r, err := s.open(ctx, piece, -1)
	if err != nil {
		return err
	}
	got, n, err := evidence.Judge(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return err
	}
	if got != piece {
		return reason.New(reason.DataLoss, "evidence %s is damaged: %d bytes with digest %s are stored", piece.Short(),
			n, got.Short())
	}
	return nil
}

// Read checks a piece's digest and then opens it. Errors are those of Judge.
func (s *Store) Read(ctx context.Context, piece digest.Digest) (io.ReadCloser, error) {
	if err := s.Judge(ctx, piece); err != nil {
		return nil, err
	}
	return s.open(ctx, piece, -1)
}

// Recipient returns the key to which a piece is sealed, according to its header. The error is a *reason.Error
// (NotFound or EvidenceUnreadable), or comes from the store.
func (s *Store) Recipient(ctx context.Context, piece digest.Digest) (_ []byte, err error) {
	r, err := s.open(ctx, piece, int64(evidence.HeaderBytes)+maxFrameHead)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	head, err := io.ReadAll(io.LimitReader(r, int64(evidence.HeaderBytes)))
	if err != nil {
		return nil, err
	}
	return evidence.Recipient(head)
}

// open opens the first length stored bytes of a piece, or all of them if length is negative.
func (s *Store) open(ctx context.Context, piece digest.Digest, length int64) (io.ReadCloser, error) {
	r, err := s.in.Open(ctx, piece.String(), 0, length)
	if errors.Is(err, bucket.ErrAbsent) {
		return nil, reason.New(reason.NotFound, "evidence %s is not stored here", piece.Short())
	}
	if err != nil {
		return nil, err
	}
	return unframe(r), nil
}

// Erase removes every version of a piece. Erasing an absent piece is not an error.
func (s *Store) Erase(ctx context.Context, piece digest.Digest) error {
	return s.in.Erase(ctx, piece.String())
}
