package storage

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
)

// Cold is external storage for files of raw vectors and of records. Each file is stored whole, under a permanent name.
// Implementations are safe for concurrent use.
type Cold interface {
	// Put atomically stores size bytes under a name. The object is durable on return. The same name may be put
	// again, with the same bytes.
	Put(ctx context.Context, name string, from io.Reader, size int64) error
	// Range returns a range of an object's bytes, or fewer bytes if the object ends first. It returns ErrAbsent if
	// there is no such object.
	Range(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// Delete permanently removes an object. It does nothing if there is no such object.
	Delete(ctx context.Context, name string) error
	// Where returns the location of an object, for an operator who needs to find it.
	Where(name string) string
}

// ErrAbsent means that cold storage has no object with the given name.
var ErrAbsent = errors.New("there is no such object")

const (
	// defaultColdTimeout bounds one request to cold storage.
	defaultColdTimeout = 30 * time.Second
	// coldPutTimeouts is the time limit of one upload, as a multiple of the request timeout.
	coldPutTimeouts = 20
	// coldAhead is the read-ahead size for sequential reads.
	coldAhead = 1 << 20
)

// coldName returns the object name for a packed segment's raw vectors. Two segments with the same bytes map to the
// same object.
func coldName(number uint32, s packedSum) string {
	return fmt.Sprintf("%010d-%x%s", number, s.digest, packedSuffix(kindRawVector))
}

// RawObjectSegment returns the segment whose raw vectors are in the object with the given name; ok is false for other
// objects.
func RawObjectSegment(name string) (segment uint32, ok bool) {
	number, _, _ := strings.Cut(name, "-")
	n, err := strconv.ParseUint(number, 10, 32)
	return uint32(n), err == nil && strings.HasSuffix(name, packedSuffix(kindRawVector))
}

// coldObject reads one object. It is not safe for concurrent use.
type coldObject struct {
	cold    Cold
	timeout time.Duration
	name    string
	size    int64
	ahead   int64  // minimum size of a request, in bytes
	at      int64  // offset of buffer in the object
	buffer  []byte // result of the last request
}

// unreachableError means that cold storage did not respond. It does not indicate data loss.
type unreachableError struct{ error }

// ReadAt implements io.ReaderAt. It returns ErrAbsent if there is no such object, and a *reason.Error with
// NOT_READY if cold storage does not respond.
func (o *coldObject) ReadAt(b []byte, offset int64) (int, error) {
	if inside := offset - o.at; inside < 0 || inside+int64(len(b)) > int64(len(o.buffer)) {
		if o.cold == nil {
			return 0, unreachableError{reason.New(reason.NotReady, "%s is in cold storage, which is not configured here",
				o.name)}
		}
		ctx, cancel := context.WithTimeout(context.Background(), o.timeout)
		defer cancel()
		want := min(max(int64(len(b)), o.ahead), o.size-offset)
		got, err := o.cold.Range(ctx, o.name, offset, want)
		if errors.Is(err, ErrAbsent) {
			return 0, err
		}
		if err != nil {
			return 0, unreachableError{reason.New(reason.NotReady, "%s cannot be read at byte %d: %v", o.cold.Where(o.name),
				offset, err)}
		}
		o.at, o.buffer = offset, got
	}
	n := copy(b, o.buffer[offset-o.at:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// MoveCold moves the raw vectors of one packed segment to cold storage. It takes the oldest segment whose raw vectors
// are still local, provided that all its blocks are older than the given age, in ledger time. rest paces the work. The
// blocks that Open re-hashes are never moved.
//
// MoveCold reads the object back and compares it, then commits the transaction that records the move, and only then
// removes the file. A failure before that transaction leaves the store unchanged. Errors are as in Pack.
func (s *maintenance) MoveCold(ctx context.Context, after time.Duration, rest Rest) (done bool, err error) {
	if s.options.Cold == nil || !s.packing.TryLock() {
		return false, nil
	}
	defer s.packing.Unlock()
	t := s.recent.Load().tip
	number := max(t.cold, t.dropped) + 1
	if s.tail == nil || number >= t.packed {
		return false, nil
	}
	height, ok, err := s.endsIn(&t, number)
	if err != nil || !ok {
		return false, err
	}
	if old, err := s.olderThan(&t, height, after); err != nil || !old {
		return false, err
	}
	if err := s.upload(ctx, number, newPacer(rest)); err != nil {
		return false, err
	}
	if err := s.count(func(next *tip) { next.cold = number }); err != nil {
		return false, err
	}
	moved, err := s.packedSegment(number)
	if err != nil {
		return false, err
	}
	s.packed.coldBytes.Add(moved.raws.bytes)
	s.packed.cold.Store(number)
	return true, s.options.disk.Remove(packedPath(s.dir, number, kindRawVector))
}

// endsIn returns the height of the block that extends past the end of a segment, or begins right after it. No later
// block has data in the segment. ok is false if the packed segments do not determine the height.
func (s *maintenance) endsIn(t *tip, number uint32) (height uint64, ok bool, err error) {
	if number < t.moved.segments { // the next segment has no local file of records
		height, err := s.firstBlockBeyond(t, number)
		return height, err == nil, err
	}
	for next := number + 1; next <= t.packed; next++ {
		f, err := s.packed.open(next, kindRecord, true)
		if err != nil {
			return 0, false, err
		}
		groups := f.index.groups
		f.close()
		if len(groups) == 0 {
			continue // the segment holds a single raw vector that needed a whole segment
		}
		height, err := s.HeightOf(groups[0].first)
		return height, err == nil, err
	}
	return 0, false, nil
}

// olderThan reports whether a block is older than the newest block by at least the given duration, and is not among
// the blocks that Open re-hashes.
func (s *maintenance) olderThan(t *tip, height uint64, after time.Duration) (bool, error) {
	block, _, err := s.Block(height)
	if err != nil {
		return false, err
	}
	head, _ := s.Head()
	return height+recoverBlocks < t.blocks && head.BlockTimeUnixNano-block.BlockTimeUnixNano >= int64(after), nil
}

// upload stores a segment's raw vectors in cold storage and reads them back.
func (s *maintenance) upload(ctx context.Context, number uint32, pace *pacer) error {
	committed, err := s.packedSegment(number)
	if err != nil {
		return err
	}
	want := committed.raws
	path := packedPath(s.dir, number, kindRawVector)
	name := coldName(number, committed.raws)
	here, err := sumFile(ctx, path, pace)
	if err != nil {
		return err
	}
	if here != want {
		return packedDamage(packedName(number, kindRawVector), None,
			fmt.Sprintf("%d bytes with SHA-256 %x were committed, found %d with %x", want.bytes, want.digest, here.bytes,
				here.digest), nil)
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // only read from.
	putting, cancel := context.WithTimeout(ctx, coldPutTimeouts*s.options.ColdTimeout)
	defer cancel()
	if err := s.options.Cold.Put(putting, name, file, want.bytes); err != nil {
		return fmt.Errorf("move %s: %w", s.options.Cold.Where(name), err)
	}
	back, sum := s.packed.object(name, want.bytes, coldAhead), sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(back, 0, want.bytes)); err != nil {
		return fmt.Errorf("read %s back: %w", s.options.Cold.Where(name), err)
	}
	if got := [sha256.Size]byte(sum.Sum(nil)); got != want.digest {
		return fmt.Errorf("%s was stored with SHA-256 %x, and is read back with %x", s.options.Cold.Where(name), want.digest,
			got)
	}
	return ctx.Err()
}

// object returns a reader for an object in cold storage.
func (p *packed) object(name string, size, ahead int64) *coldObject {
	return &coldObject{cold: p.coldStore, timeout: p.timeout, name: name, size: size, ahead: ahead}
}
