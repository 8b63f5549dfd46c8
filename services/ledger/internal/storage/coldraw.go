package storage

import (
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/reason"
)

// surviveRaw converts the error of a read of raw vectors. In a store that is open for writing, a damaged object in
// cold storage is noted and the error is NOT_READY, because that damage casts no doubt on the local disk.
func (s *reader) surviveRaw(err error) error {
	lost, ok := errors.AsType[*DataLossError](err)
	if !ok || lost.coldSegment == 0 || !s.options.writable {
		return err
	}
	s.tiles.mu.Lock()
	defer s.tiles.mu.Unlock()
	if s.tiles.raws[lost.coldSegment] == nil {
		s.tiles.raws[lost.coldSegment] = lost
		s.tiles.signal()
	}
	return reason.New(reason.NotReady, "%v; ask another replica until the object has been restored", lost)
}

// DamagedRawVectors returns the first problem found in each damaged object of raw vectors, by segment.
func (s *reader) DamagedRawVectors() map[uint32]*DataLossError {
	s.tiles.mu.Lock()
	defer s.tiles.mu.Unlock()
	return maps.Clone(s.tiles.raws)
}

// ColdDamageFound returns the number of objects that were found missing or altered since the store was opened,
// including those that are intact again.
func (s *reader) ColdDamageFound() uint64 {
	s.tiles.mu.Lock()
	defer s.tiles.mu.Unlock()
	return s.tiles.total
}

// RecheckRawVectors removes the objects that have been restored, or whose raw vectors have expired, from
// DamagedRawVectors.
func (s *reader) RecheckRawVectors(ctx context.Context) error {
	for _, number := range slices.Sorted(maps.Keys(s.DamagedRawVectors())) {
		if s.packed.isCold(number, kindRawVector) {
			_, err := s.CheckCold(ctx, &ColdPlace{Tile: ^uint64(0), Segment: number - 1})
			if reason.Of(err) == reason.NotReady { // still damaged
				continue
			} else if err != nil {
				return err
			}
		}
		s.tiles.mu.Lock()
		delete(s.tiles.raws, number)
		s.tiles.mu.Unlock()
	}
	return nil
}

// rawObject describes a segment's object of raw vectors.
func (s *reader) rawObject(number uint32) (ColdObject, error) {
	p, err := s.packedSegment(number)
	return ColdObject{Name: coldName(number, p.raws), Bytes: p.raws.bytes, Digest: p.raws.digest}, err
}

// objectIntact reports whether an object has the committed digest.
func (s *reader) objectIntact(ctx context.Context, o ColdObject) (bool, error) {
	sum := sha256.New()
	for at := int64(0); at < o.Bytes; at += coldAhead {
		reading, cancel := context.WithTimeout(ctx, s.options.ColdTimeout)
		part, err := s.options.Cold.Range(reading, o.Name, at, min(coldAhead, o.Bytes-at))
		cancel()
		if errors.Is(err, ErrAbsent) || err == nil && len(part) == 0 {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		_, _ = sum.Write(part) // a hash never fails
	}
	return [sha256.Size]byte(sum.Sum(nil)) == o.Digest, nil
}

// OldestColdObjects returns the names of the oldest object of records and of the oldest object of raw vectors that
// the store refers to. It omits a kind of which there is none. If erases is set, an expired object counts until
// EraseCold has deleted it, so that an empty mount point is never taken for the place to delete it from.
func (s *reader) OldestColdObjects(erases bool) (names []string, err error) {
	t := s.recent.Load().tip
	if erases && t.cold <= t.dropped {
		t.dropped = t.erased
	}
	t.moved.tiles, t.cold = min(t.moved.tiles, 1), min(t.cold, t.dropped+1)
	objects, err := s.coldObjects(&t)
	for _, o := range objects {
		names = append(names, o.Name)
	}
	return names, err
}
