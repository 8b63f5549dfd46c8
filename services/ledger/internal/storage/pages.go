package storage

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/bbolt"
)

// This file parses bbolt's file format as follows (bbolt v1.5.0, internal/common; numbers are in the machine's byte
// order):
//
//	page   = id[8] flags[2] count[2] overflow[4] body; overflow more pages follow
//	meta   = magic[4] version[4] pageSize[4] flags[4] root[8] sequence[8] freelist[8] highWater[8] txid[8] fnv1a[8]
//	branch = count x (pos[4] keySize[4] child[8]); pos counts from the element
//	leaf   = count x (flags[4] pos[4] keySize[4] valueSize[4])
//	bucket = root[8] sequence[8] inlinePage; the value of a leaf element with flag 1; inline if root is 0
//	free   = count x id[8]; if count is 0xFFFF the true count comes first
//
// Elements are contiguous and follow their headers, and bbolt fills the rest of each page that it writes with
// zeros. So every bit of a page in use is structure, part of a sealed value (table.go), or zero, and the walk in
// this file checks them all. It cannot check free pages or pages after the last, but those are never read.
//
// bbolt itself has checksums only on its meta pages. On a damaged page, its own Check can loop or read outside its
// map, either of which ends the process. This walk does neither, and it reads the file rather than the map.
const (
	boltMagic       = 0xED0CDAED
	boltPageHeader  = 16
	boltMetaBytes   = 64
	boltBranchPage  = 0x01
	boltLeafPage    = 0x02
	boltMetaPage    = 0x04
	boltFreePage    = 0x10
	boltBucketEntry = 0x01
	boltElement     = 16
	boltBucketHead  = 16
	boltMaxDepth    = 64
)

// boltMeta is one state of the file.
type boltMeta struct {
	pageSize  uint64
	root      uint64
	freelist  uint64
	highWater uint64 // number of pages in use, free ones included
	txid      uint64
}

func pageDamage(offset int64, format string, args ...any) *DataLossError {
	return &DataLossError{Height: None, Index: None, File: dbName, Offset: offset, What: fmt.Sprintf(format, args...)}
}

// checkPages checks the whole file while it is not in use. Each page must be either used once or free, be inside
// the file, and have its keys in order. Every value must match its seal, and each table must have the committed
// number of values. checkPages returns the first problem.
func checkPages(path string) error { return checkSomePages(path, false, nil) }

// checkSomePages is like checkPages, but skips the leaf pages of history unless quick is nil. With structureOnly, it
// reports only problems with pages.
func checkSomePages(path string, structureOnly bool, quick *quickWalk) error {
	f, err := os.Open(path)
	if isResourceError(err) {
		return fmt.Errorf("%s: %w: %w", dbName, ErrScarce, err)
	}
	if err != nil {
		return &DataLossError{Height: None, Index: None, File: dbName, Offset: None, What: "the database cannot be opened",
			Cause: err}
	}
	defer f.Close() //nolint:errcheck // only read from.
	defer readAhead(f)()
	return checkPagesFrom(f, structureOnly, quick)
}

// readAheadBytes is the size of one read of readAhead.
const readAheadBytes = 256 << 10

// readAhead reads a file sequentially in the background, until stop is called, to bring it into the page cache. A walk
// visits the pages in the order of their keys, so without the cache it waits for the disk once for each page. If the
// file does not fit into the cache, at most one pass is wasted.
func readAhead(f io.ReaderAt) (stop func()) {
	var stopped atomic.Bool
	var reading sync.WaitGroup
	reading.Go(func() {
		b := make([]byte, readAheadBytes)
		for at := int64(0); !stopped.Load(); at += readAheadBytes {
			if _, err := f.ReadAt(b, at); err != nil {
				return // the walk reports an error in a page that is in use
			}
		}
	})
	return func() {
		stopped.Store(true)
		reading.Wait()
	}
}

func checkPagesFrom(f io.ReaderAt, structureOnly bool, quick *quickWalk) error {
	meta, err := readMetaFrom(f)
	if err != nil {
		return err
	}
	w, err := walkPages(f, meta, quick)
	if w.later != nil {
		return w.later
	}
	if err == nil && len(w.problems) > 0 && !structureOnly {
		err = w.problems[0]
	}
	return err
}

// checkLivePages is like checkPages but runs concurrently with commits. A read transaction keeps the pages of one
// state from being reused. Problems with values are in the returned walk; a problem with the pages is returned as
// the error.
func (s *writer) checkLivePages(ctx context.Context) (*pageWalk, error) {
	f, err := os.Open(s.db.Path())
	if err != nil {
		return nil, fmt.Errorf("check pages: %w", err)
	}
	defer f.Close() //nolint:errcheck // only read from.
	meta, tx, err := s.pin(f)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback() //nolint:errcheck // a read transaction has nothing to lose.
	defer readAhead(f)()
	return walkPages(untilDone{f, ctx.Err}, meta, nil)
}

// pin begins a read transaction and reads the corresponding meta page.
func (s *writer) pin(f io.ReaderAt) (boltMeta, *bbolt.Tx, error) {
	s.writing.Lock() // prevents a commit between the two steps
	defer s.writing.Unlock()
	if s.closed {
		return boltMeta{}, nil, ErrClosed
	}
	meta, err := readMetaFrom(f)
	if err != nil {
		return meta, nil, err
	}
	tx, err := s.db.Begin(false)
	if err != nil {
		return meta, nil, fmt.Errorf("check pages: %w", err)
	}
	if got := uint64(tx.ID()); got != meta.txid {
		return meta, nil, errJoinRollback(tx, pageDamage(0, "the newest transaction on disk is %d, in memory %d", meta.txid,
			got))
	}
	return meta, tx, nil
}

func errJoinRollback(tx *bbolt.Tx, err error) error {
	_ = tx.Rollback() // rolling back a read transaction loses nothing
	return err
}

// pageWalk visits each page of one state of the file, and each value.
type pageWalk struct {
	file io.ReaderAt
	meta boltMeta
	used []uint64 // bit set of page ids
	// unexpected reports an unknown table, which is damage unless a newer program wrote the store.
	unexpected error
	quick      *quickWalk // nil if every page is read
	freePages  uint64
	buffers    []*pageBuffer // by depth
	tally
}

// pageBuffer is the memory for one page and its keys. The next page at the same depth reuses it.
type pageBuffer struct {
	bytes []byte
	keys  [][]byte
}

func (w *pageWalk) buffer(depth int) *pageBuffer {
	for len(w.buffers) <= depth {
		w.buffers = append(w.buffers, &pageBuffer{bytes: make([]byte, w.meta.pageSize)})
	}
	return w.buffers[depth]
}

func walkPages(f io.ReaderAt, meta boltMeta, quick *quickWalk) (*pageWalk, error) {
	w := &pageWalk{file: f, meta: meta, quick: quick, tally: tally{counts: make(map[table]uint64)}}
	if end, err := f.ReadAt(make([]byte, 1), int64(meta.highWater*meta.pageSize)-1); meta.highWater > 1<<40 || end != 1 {
		lost := pageDamage(0, "the file ends before page %d", meta.highWater)
		lost.Cause = err
		return w, lost
	}
	w.used = make([]uint64, meta.highWater/64+1)
	w.used[0] = 0b11 // the meta pages
	if quick != nil {
		*quick = quickWalk{leafDepth: map[table]int{}, skipped: make([]uint64, len(w.used)), partial: map[table]bool{}}
		w.partial = quick.partial
	}
	if err := w.tree(meta.root, nil, nil, "", 0); err != nil {
		return w, err
	}
	if w.later == nil && w.unexpected != nil {
		return w, w.unexpected
	}
	if err := w.free(); err != nil {
		return w, err
	}
	for id := range meta.highWater {
		if w.used[id/64]>>(id%64)&1 == 1 {
			continue
		}
		if err := w.claimOverflow(id); err != nil {
			return w, err
		}
		if w.used[id/64]>>(id%64)&1 == 0 {
			return w, pageDamage(w.offset(id), "page %d is neither used nor free", id)
		}
	}
	w.check()
	return w, nil
}

func (w *pageWalk) offset(id uint64) int64 { return int64(id * w.meta.pageSize) }

func (w *pageWalk) claim(id uint64) error {
	if id < 2 || id >= w.meta.highWater {
		return pageDamage(None, "page %d is referred to, there are %d", id, w.meta.highWater)
	}
	if w.used[id/64]>>(id%64)&1 == 1 {
		return pageDamage(w.offset(id), "page %d is used twice, or used and free", id)
	}
	w.used[id/64] |= 1 << (id % 64)
	return nil
}

// page claims and reads a page with its overflow. The result is valid until the next page at that depth is read.
func (w *pageWalk) page(id uint64, depth int) ([]byte, error) {
	if err := w.claim(id); err != nil {
		return nil, err
	}
	buffer := w.buffer(depth)
	b := buffer.bytes[:w.meta.pageSize]
	if _, err := w.file.ReadAt(b, w.offset(id)); err != nil {
		lost := pageDamage(w.offset(id), "page %d cannot be read", id)
		lost.Cause = err
		return nil, lost
	}
	overflow := uint64(binary.NativeEndian.Uint32(b[12:]))
	if got := binary.NativeEndian.Uint64(b); got != id || overflow >= w.meta.highWater-id {
		return nil, pageDamage(w.offset(id), "page %d is labelled as page %d with %d overflow pages", id, got, overflow)
	}
	for i := range overflow {
		if err := w.claim(id + 1 + i); err != nil {
			return nil, err
		}
	}
	if overflow > 0 {
		more := int(overflow * w.meta.pageSize)
		b = slices.Grow(b, more)[:len(b)+more]
		buffer.bytes = b
		if _, err := w.file.ReadAt(b[w.meta.pageSize:], w.offset(id+1)); err != nil {
			lost := pageDamage(w.offset(id), "page %d cannot be read", id)
			lost.Cause = err
			return nil, lost
		}
	}
	return slices.Clip(b), nil
}

// tree walks the tree under a page. The tree is that of table t or, if t is empty, the list of tables. All its keys
// must be in [low, high), where nil means unbounded, and the first key must equal the lower bound.
func (w *pageWalk) tree(id uint64, low, high []byte, t table, depth int) error {
	if w.quick.skips(t, low, high, depth) {
		return w.skip(id, t)
	}
	b, err := w.page(id, depth)
	if err != nil {
		return err
	}
	end, err := w.elements(id, b, low, high, t, depth)
	if err == nil && !zeros(b[end:]) {
		err = pageDamage(w.offset(id), "page %d: there are bytes after its last element", id)
	}
	return err
}

// elements walks a page's elements and returns where they end.
func (w *pageWalk) elements(id uint64, b, low, high []byte, t table, depth int) (end int, err error) {
	fail := func(format string, args ...any) (int, error) {
		return 0, pageDamage(w.offset(id), "page %d: %s", id, fmt.Sprintf(format, args...))
	}
	flags, count := binary.NativeEndian.Uint16(b[8:]), int(binary.NativeEndian.Uint16(b[10:]))
	if flags != boltBranchPage && flags != boltLeafPage {
		return fail("its type is %#x, want a branch or a leaf", flags)
	}
	if depth > boltMaxDepth || boltPageHeader+count*boltElement > len(b) || (flags == boltBranchPage && count == 0) {
		return fail("it has %d elements at depth %d", count, depth)
	}
	if w.quick != nil && flags == boltLeafPage {
		w.quick.leafDepth[t] = depth
	}
	keys, end, err := w.buffer(depth).elementKeys(b, flags, count)
	if err != nil {
		return fail("%v", err)
	}
	for i, key := range keys {
		if (i > 0 && bytes.Compare(keys[i-1], key) >= 0) || (high != nil && bytes.Compare(key, high) >= 0) {
			return fail("key %q is out of order", key)
		}
		if i == 0 && low != nil && !bytes.Equal(key, low) {
			return fail("its first key is %q, but the parent page has %q", key, low)
		}
	}
	for i, key := range keys {
		at := boltPageHeader + i*boltElement
		if flags == boltBranchPage {
			next := high
			if i+1 < count {
				next = keys[i+1]
			}
			if err := w.tree(binary.NativeEndian.Uint64(b[at+8:]), key, next, t, depth+1); err != nil {
				return 0, err
			}
			continue
		}
		begin := at + int(binary.NativeEndian.Uint32(b[at+4:])) + len(key)
		value := b[begin:][:binary.NativeEndian.Uint32(b[at+12:])]
		switch entry := binary.NativeEndian.Uint32(b[at:]); {
		case t == "" && entry == boltBucketEntry:
			if err := w.bucket(id, table(key), value, depth); err != nil {
				return 0, err
			}
		case t == "" || entry != 0:
			return fail("key %q has flags %#x", key, entry)
		default:
			w.value(t, key, value, w.offset(id))
		}
	}
	return end, nil
}

// bucket walks a table, which may be inline in the page that names it.
func (w *pageWalk) bucket(id uint64, t table, value []byte, depth int) error {
	if slices.Contains(coldTables, t) {
		if w.quick != nil {
			w.quick.active = true // these tables precede the others that hold history
		}
	} else if !slices.Contains(tables, t) && t != tableTemplates && w.unexpected == nil {
		// damage, unless a newer program wrote the store
		w.unexpected = pageDamage(w.offset(id), "page %d: there is a table %q", id, t)
	}
	if len(value) < boltBucketHead || !zeros(value[8:boltBucketHead]) {
		return pageDamage(w.offset(id), "page %d: the root of table %s has %d bytes, or a sequence", id, t, len(value))
	}
	root, inline := binary.NativeEndian.Uint64(value), value[boltBucketHead:]
	if root != 0 {
		if len(inline) > 0 {
			return pageDamage(w.offset(id), "page %d: table %s has a page and is inline", id, t)
		}
		return w.tree(root, nil, nil, t, depth+1)
	}
	if len(inline) < boltPageHeader || binary.NativeEndian.Uint16(inline[8:]) != boltLeafPage || !zeros(inline[:8]) ||
		!zeros(inline[12:boltPageHeader]) {
		return pageDamage(w.offset(id), "page %d: the inline table %s is malformed", id, t)
	}
	end, err := w.elements(id, inline, nil, nil, t, depth+1)
	if err == nil && end != len(inline) {
		err = pageDamage(w.offset(id), "page %d: the inline table %s has %d bytes, its elements end at %d", id, t,
			len(inline), end)
	}
	return err
}

// elementKeys checks that a page's keys and values are contiguous and follow the element headers. It returns the
// keys and the offset at which the elements end.
func (p *pageBuffer) elementKeys(b []byte, flags uint16, count int) (keys [][]byte, end int, err error) {
	p.keys = slices.Grow(p.keys[:0], count)
	keys = p.keys[:count]
	end = boltPageHeader + count*boltElement
	for i := range keys {
		at := boltPageHeader + i*boltElement
		var pos, keySize, valueSize int
		if flags == boltBranchPage {
			pos, keySize = int(binary.NativeEndian.Uint32(b[at:])), int(binary.NativeEndian.Uint32(b[at+4:]))
		} else {
			pos, keySize = int(binary.NativeEndian.Uint32(b[at+4:])), int(binary.NativeEndian.Uint32(b[at+8:]))
			valueSize = int(binary.NativeEndian.Uint32(b[at+12:]))
		}
		if at+pos != end || end+keySize+valueSize > len(b) {
			return nil, 0, fmt.Errorf("element %d spans bytes %d to %d of %d, the one before ends at %d", i, at+pos,
				at+pos+keySize+valueSize, len(b), end)
		}
		keys[i] = b[end:][:keySize]
		end += keySize + valueSize
	}
	return keys, end, nil
}

// free claims the freelist's pages and the pages in it.
func (w *pageWalk) free() error {
	b, err := w.page(w.meta.freelist, 0)
	if err != nil {
		return err
	}
	at, count := boltPageHeader, uint64(binary.NativeEndian.Uint16(b[10:]))
	if count == 0xFFFF {
		count = binary.NativeEndian.Uint64(b[at:])
		at += 8
	}
	if binary.NativeEndian.Uint16(b[8:]) != boltFreePage || count > uint64(len(b)-at)/8 {
		return pageDamage(w.offset(w.meta.freelist), "the list of free pages is malformed")
	}
	w.freePages = count
	for i := range int(count) {
		if err := w.claim(binary.NativeEndian.Uint64(b[at+8*i:])); err != nil {
			return err
		}
	}
	if !zeros(b[at+8*int(count):]) {
		return pageDamage(w.offset(w.meta.freelist), "there are bytes after the list of free pages")
	}
	return nil
}
