package storage

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/platform/durable"
	"go.etcd.io/bbolt"
)

// Pack packs the oldest full segment that is not packed yet, if there is one. It runs concurrently with commits and
// reads. The given Rest paces the work and may be nil. Pack does nothing during a backup, or if the disk has no space
// for both forms of the segment.
//
// Pack makes the packed files durable and reads them back, then commits the transaction that records them, and only
// then removes the plain segment. After a crash the segment is therefore complete in one form, and Open removes the
// other. A failure before that transaction leaves the store unchanged. The error is a *PoisonedError if the
// transaction fails, and a *DataLossError if the segment is damaged.
func (s *maintenance) Pack(ctx context.Context, rest Rest) (done bool, err error) {
	if !s.packing.TryLock() {
		return false, nil
	}
	defer s.packing.Unlock()
	t := s.recent.Load().tip
	number := t.packed + 1
	if s.tail == nil || number >= t.end.segment {
		return false, nil
	}
	if free, _, err := durable.Space(s.dir); err != nil || free < 2*uint64(s.options.SegmentBytes) {
		return false, err
	}
	p, err := s.packFiles(ctx, number, newPacer(rest))
	if err != nil {
		return false, err
	}
	if err := s.commitPacked(number, &p); errors.Is(err, ErrClosed) {
		return false, err
	} else if err != nil {
		return false, &PoisonedError{Cause: err}
	}
	s.packed.count.Store(number)
	// A reader that has the plain file open can keep using it. Later readers open the packed files.
	return true, s.options.disk.Remove(segmentPath(s.dir, number))
}

// Full returns a channel that is signalled when a segment fills up or a decision expires raw vectors. The goroutine
// that packs and drops segments receives from it.
func (s *writer) Full() <-chan struct{} { return s.full }

// packFiles writes both files of a segment and reads them back.
func (s *maintenance) packFiles(ctx context.Context, number uint32, pace *pacer) (p packedSegment, err error) {
	var files [len(packedKinds)]segmentFile
	defer func() {
		for _, f := range files {
			if f != nil {
				err = errors.Join(err, f.Close())
			}
		}
	}()
	packers := make(map[kind]*packer, len(packedKinds))
	for i, k := range packedKinds {
		path := packedPath(s.dir, number, k)
		// Remove any file left by an interrupted attempt. Nothing refers to it.
		if err := s.options.disk.Remove(path); err != nil && !missing(err) {
			return p, err
		}
		if files[i], err = s.options.disk.Create(path); err != nil {
			return p, err
		}
		if packers[k], err = newPacker(files[i], number, k, pace); err != nil {
			return p, err
		}
	}
	p.plain, err = walkSegment(s.dir, number, func(k kind, leaf uint64, b []byte) error {
		return packers[k].add(ctx, leaf,
			b)
	})
	if err != nil {
		return p, err
	}
	for _, k := range packedKinds {
		sum, err := packers[k].finish(ctx)
		if err != nil {
			return p, err
		}
		if err := packers[k].readAgain(ctx, packedPath(s.dir, number, k)); err != nil {
			return p, err
		}
		if k == kindRawVector {
			p.raws = sum
			p.rawItems = packers[k].items
			p.rawBytes = packers[k].bytes
		} else {
			p.records = sum
		}
	}
	return p, s.options.disk.SyncDir(filepath.Join(s.dir, segmentsDir))
}

// commitPacked records a segment as packed, for readers and for the next Open.
func (s *maintenance) commitPacked(number uint32, p *packedSegment) error {
	return s.write(func() error {
		next := s.tip
		next.packed = number
		err := s.update(func(tx *bbolt.Tx) error {
			b, err := tableSegments.in(tx)
			if err != nil {
				return err
			}
			return errors.Join(tableSegments.put(b, segmentKey(number), p.encode()), next.write(tx))
		})
		if err == nil {
			s.publish(next, nil)
		}
		return err
	})
}

// walkSegment reads all frames of a plain segment in order. The bytes are valid only during the visit. The error is a
// *DataLossError unless it came from the callback.
func walkSegment(dir string, number uint32, visit func(k kind, leaf uint64, b []byte) error) (end int64, err error) {
	r := frames{dir: dir}
	defer r.close()
	if err := r.open(number); err != nil {
		return 0, err
	}
	in := bufio.NewReaderSize(&readOnce{r.file, segmentHeaderBytes}, flushBytes)
	var header [frameHeaderBytes]byte
	var content []byte
	for end = segmentHeaderBytes; ; {
		lost := func(what string, cause error) error {
			return &DataLossError{Height: None, Index: None, File: segmentName(number), Offset: end, What: what, Cause: cause}
		}
		if _, err := io.ReadFull(in, header[:]); err == io.EOF { // the reader is at the start of a frame
			return end, nil
		} else if err != nil {
			return end, lost("cannot read a frame header", err)
		}
		length := binary.BigEndian.Uint32(header[:])
		k, leaf := kind(header[8]), binary.BigEndian.Uint64(header[9:])
		if length == 0 || length > maxFrameBytes || (k != kindRecord && k != kindRawVector) {
			return end, lost(fmt.Sprintf("the frame declares %s with %d bytes", k, length), nil)
		}
		if cap(content) < int(length) {
			content = make([]byte, length)
		}
		content = content[:length]
		if _, err := io.ReadFull(in, content); err != nil {
			return end, lost(fmt.Sprintf("the %s's frame of leaf %d cannot be read", k, leaf), err)
		}
		if want, got := binary.BigEndian.Uint32(header[4:]), frameCRC(header[:], content); want != got {
			return end, lost(fmt.Sprintf("the %s's frame of leaf %d has checksum %08x, computed %08x", k, leaf, want,
				got), nil)
		}
		if err := visit(k, leaf, content); err != nil {
			return end, err
		}
		end += frameHeaderBytes + int64(length)
	}
}

// tidyPacked removes what an interrupted Pack, MoveCold, MoveRecords or DropExpired left: plain files of segments that
// are already packed, packed files that were not committed, and files that are in cold storage or expired.
func (s *maintenance) tidyPacked() error {
	entries, err := os.ReadDir(filepath.Join(s.dir, segmentsDir))
	if err != nil {
		return fmt.Errorf("list segments: %w", err)
	}
	for _, e := range entries {
		n, suffix, ok := segmentFileName(e.Name())
		plain := suffix == segmentSuffix
		moved := n <= max(s.tip.cold, s.tip.dropped) && suffix == packedSuffix(kindRawVector) ||
			n <= s.tip.moved.segments && suffix == packedSuffix(kindRecord)
		if !ok || (plain == (n > s.tip.packed) && !moved) {
			continue
		}
		if err := s.options.disk.Remove(filepath.Join(s.dir, segmentsDir, e.Name())); err != nil {
			return fmt.Errorf("remove the remains of an interrupted packing: %w", err)
		}
	}
	return nil
}

// segmentFileName parses the name of a segment's file.
func segmentFileName(name string) (number uint32, suffix string, ok bool) {
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 {
		return 0, "", false
	}
	suffix = name[dot:]
	if _, err := fmt.Sscanf(name[:dot], "%d", &number); err != nil || number == 0 {
		return 0, "", false
	}
	for _, want := range []string{segmentName(number), packedName(number, kindRecord), packedName(number,
		kindRawVector)} {
		if segmentsDir+"/"+name == want {
			return number, suffix, true
		}
	}
	return 0, "", false
}
