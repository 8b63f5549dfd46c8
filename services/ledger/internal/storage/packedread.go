package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/cache"
)

const (
	// indexesKept and groupsKeptBytes limit the caches that readers of packed segments share. The index of a file
	// takes about 100 KiB, and a group takes 16 KiB.
	indexesKept     = 64
	groupsKeptBytes = 8 << 20
)

// bound sets the limits of the shared caches.
func (p *packed) bound() {
	p.index.Limit, p.groups.Limit = indexesKept/2, groupsKeptBytes/2
	p.groups.Weigh = func(_ packedGroupKey, u *unpacked) int { return len(u.content) }
}

// packed is the readers' view of a store's packed segments, which are all segments up to some number. It is safe
// for concurrent use.
type packed struct {
	dir       string
	cold      atomic.Uint32                              // raw vectors of segments up to this number are in cold storage
	dropped   atomic.Uint32                              // raw vectors of segments up to this number were dropped
	coldBytes atomic.Int64                               // bytes in cold storage
	coldStore Cold                                       // nil if none is configured
	timeout   time.Duration                              // time limit for one request to coldStore
	count     atomic.Uint32                              // segments up to this number are packed
	of        func(number uint32) (packedSegment, error) // returns a segment's committed metadata
	mu        sync.Mutex                                 // guards what follows
	index     cache.Recent[packedFileKey, *packedIndex]  // indexes of packed files
	groups    cache.Recent[packedGroupKey, *unpacked]    // unpacked groups, limited by their total size
}

type packedFileKey struct {
	number uint32
	kind   kind
}

type packedGroupKey struct {
	packedFileKey
	group int
}

// unpacked is a group's content.
type unpacked struct {
	first   uint64
	content []byte
}

// item returns the bytes of a leaf's item in the group, or nil if there is none.
func (u *unpacked) item(leaf uint64) (found []byte, err error) {
	err = items(u.first, u.content, func(at uint64, b []byte) bool {
		if at == leaf {
			found = b
		}
		return at < leaf
	})
	return found, err
}

// packedFile reads one packed file. It is not safe for concurrent use.
type packedFile struct {
	name  string // file name, or location in cold storage
	file  io.ReaderAt
	index *packedIndex
	at    int       // index of the last group read
	last  *unpacked // last group read; nil before the first read
}

func isEOF(err error) bool { return errors.Is(err, io.EOF) }

// packedDamage returns the error for damage at an offset in a packed file.
func packedDamage(name string, offset int64, what string, cause error) *DataLossError {
	return &DataLossError{Height: None, Index: None, File: name, Offset: offset, What: what, Cause: cause}
}

// open opens a packed file. If shared is true, it uses the shared cache of indexes.
func (p *packed) open(number uint32, k kind, shared bool) (*packedFile, error) {
	f := &packedFile{name: packedName(number, k)}
	if err := f.attach(p, number, k, shared); err != nil {
		return nil, err
	}
	key := packedFileKey{number, k}
	if shared {
		p.mu.Lock()
		f.index, _ = p.index.Get(key)
		p.mu.Unlock()
	}
	if f.index != nil {
		return f, nil
	}
	if err := f.readIndex(p, number, k); err != nil {
		f.close()
		return nil, err
	}
	if shared {
		p.mu.Lock()
		p.index.Put(key, f.index)
		p.mu.Unlock()
	}
	return f, nil
}

// attach opens the file, here or in cold storage.
func (f *packedFile) attach(p *packed, number uint32, k kind, shared bool) error {
	if p.isDropped(number, k) {
		return errDropped
	}
	if p.isCold(number, k) {
		return f.fromCold(p, number, shared)
	}
	file, err := os.Open(packedPath(p.dir, number, k))
	switch {
	case err == nil:
		f.file = file
		return nil
	case isResourceError(err):
		return fmt.Errorf("%s: %w: %w", f.name, ErrScarce, err)
	case missing(err) && p.isDropped(number, k): // it was dropped meanwhile
		return errDropped
	case missing(err) && p.isCold(number, k): // it was moved meanwhile
		return f.fromCold(p, number, shared)
	}
	return packedDamage(f.name, None, "the packed segment cannot be opened", err)
}

func (p *packed) isCold(number uint32, k kind) bool {
	return k == kindRawVector && number <= p.cold.Load() && number > p.dropped.Load()
}

func (p *packed) isDropped(number uint32, k kind) bool {
	return k == kindRawVector && number <= p.dropped.Load()
}

// fromCold makes f read from the object in cold storage. Single reads request only the bytes that they need;
// sequential reads use read-ahead.
func (f *packedFile) fromCold(p *packed, number uint32, shared bool) error {
	committed, err := p.of(number)
	if err != nil {
		return err
	}
	name, ahead := coldName(number, committed.raws), int64(coldAhead)
	if shared {
		ahead = 0
	}
	f.name = name
	if p.coldStore != nil {
		f.name = p.coldStore.Where(name)
	}
	f.file = p.object(name, committed.raws.bytes, ahead)
	return nil
}

func (f *packedFile) readIndex(p *packed, number uint32, k kind) error {
	committed, err := p.of(number)
	if err != nil {
		return err
	}
	size := committed.file(k).bytes
	if file, ok := f.file.(*os.File); ok {
		info, err := file.Stat()
		if err != nil {
			return packedDamage(f.name, None, "the packed segment cannot be examined", err)
		}
		size = info.Size()
	}
	if want := committed.file(k).bytes; size != want {
		return packedDamage(f.name, min(size, want),
			fmt.Sprintf("the packed segment has %d bytes, %d are committed", size, want),
			nil)
	}
	f.index, err = readPackedIndex(f.file, number, k, size)
	if unreachable := (unreachableError{}); errors.As(err, &unreachable) {
		return unreachable.error
	}
	if errors.Is(err, ErrAbsent) {
		return packedDamage(f.name, None, "the raw vectors of the segment are not in cold storage any more", err)
	}
	if err != nil {
		// Report offset 0, because an error anywhere in the index makes the whole file unusable.
		return packedDamage(f.name, 0, "the packed segment's index: "+err.Error(), nil)
	}
	return nil
}

// readPackedIndex reads header and index of a file of size bytes.
func readPackedIndex(r io.ReaderAt, number uint32, k kind, size int64) (*packedIndex, error) {
	if size < packedHeaderBytes+packedTrailerBytes {
		return nil, fmt.Errorf("too short: %d bytes", size)
	}
	header, trailer := make([]byte, packedHeaderBytes), make([]byte, packedTrailerBytes)
	if _, err := r.ReadAt(header, 0); err != nil {
		return nil, fmt.Errorf("the header cannot be read: %w", err)
	}
	if _, err := r.ReadAt(trailer, size-packedTrailerBytes); err != nil {
		return nil, fmt.Errorf("the trailer cannot be read: %w", err)
	}
	entries, err := packedTrailer(trailer, size)
	if err != nil {
		return nil, err
	}
	tail := make([]byte, entries+packedTrailerBytes)
	if _, err := r.ReadAt(tail, size-int64(len(tail))); err != nil {
		return nil, fmt.Errorf("the index cannot be read: %w", err)
	}
	return decodePackedIndex(number, k, header, tail, size)
}

func (f *packedFile) close() {
	if file, ok := f.file.(*os.File); ok {
		_ = file.Close() // the file was only read
	}
}

// group returns the content of a group. It reuses the last group read if possible, then tries the shared cache if
// shared is true, and otherwise reads the file.
func (f *packedFile) group(p *packed, n int, shared bool) (*unpacked, error) {
	if f.last != nil && f.at == n {
		return f.last, nil
	}
	key := packedGroupKey{packedFileKey{f.index.number, f.index.kind}, n}
	if shared {
		p.mu.Lock()
		u, ok := p.groups.Get(key)
		p.mu.Unlock()
		if ok {
			return u, nil
		}
	}
	g := f.index.groups[n]
	stored := make([]byte, g.stored)
	if read, err := f.file.ReadAt(stored, g.at); err != nil {
		if unreachable := (unreachableError{}); errors.As(err, &unreachable) {
			return nil, unreachable.error
		}
		lost := packedDamage(f.name, g.at, fmt.Sprintf("the group has %d bytes, %d can be read", g.stored, read), nil)
		if !isEOF(err) {
			lost.Cause = err
		}
		return nil, lost
	}
	content, err := f.index.unpackGroup(n, stored)
	if err != nil {
		return nil, packedDamage(f.name, g.at, err.Error(), nil)
	}
	f.at, f.last = n, &unpacked{first: g.first, content: content}
	if shared {
		p.mu.Lock()
		p.groups.Put(key, f.last)
		p.mu.Unlock()
	}
	return f.last, nil
}

// anyLength is the length of an item that may have any length, or be absent.
const anyLength = 0

// read returns the bytes of a leaf's item, which must have the given length. With anyLength, it returns nil if there
// is no such item. The error is a *DataLossError without a height.
func (f *packedFile) read(p *packed, leaf uint64, length uint32, shared bool) ([]byte, error) {
	n, ok := f.index.find(leaf)
	if !ok && length == anyLength {
		return nil, nil
	}
	if !ok {
		return nil, packedDamage(f.name, packedHeaderBytes,
			fmt.Sprintf("the %s of leaf %d is in no group", f.index.kind, leaf),
			nil)
	}
	u, err := f.group(p, n, shared)
	if err != nil {
		return nil, err
	}
	b, err := u.item(leaf)
	if err == nil && length != anyLength && len(b) != int(length) {
		err = fmt.Errorf("want a %s of leaf %d with %d bytes, the group has %d", f.index.kind, leaf, length, len(b))
	}
	if err != nil {
		return nil, packedDamage(f.name, f.index.groups[n].at, err.Error(), nil)
	}
	return clone(b), nil // a copy, so that the item does not keep its group in memory
}

// missing reports whether err means that a file does not exist.
func missing(err error) bool { return errors.Is(err, fs.ErrNotExist) }
