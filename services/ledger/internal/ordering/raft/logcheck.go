package raft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"math/bits"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/lacre-metrology/lacre/core/reason"
)

// This file parses raft-wal's segment format as follows (raft-wal v0.4.2, segment; numbers are little-endian, and
// every frame is padded with zeros to 8 bytes):
//
//	file   = magic[4] 0[3] version[1] baseIndex[8] id[8] codec[8] frame* zeros
//	frame  = type[1] 0[3] length[4] bytes[length]   entry 1, index 2 (the offsets of all entries, 4 bytes each)
//	       | 3 0[3] crc[4]                           commit: CRC-32C of all since the previous commit, or the start
//
// A batch is the frames up to a commit. An append writes one batch and acknowledges it after fsync. raft-wal treats
// the first malformed frame, or a last batch with a wrong checksum, as an append that a crash interrupted: it
// continues after the last good batch and overwrites the rest. A flipped bit in an early entry would thus destroy
// all later entries, even acknowledged ones.
const (
	segmentHeaderBytes = 32
	frameHeaderBytes   = 8
	frameEntry         = 1
	frameIndex         = 2
	frameCommit        = 3
	segmentMagic       = 0x58eb6b0d
	sectorBytes        = 512 // a disk writes a sector atomically; a write may end anywhere
)

// checkLog reads every byte of the log's segments before raft-wal does, and distinguishes the remains of a crash
// from damage. It wipes an interrupted append, so that only zeros follow the last batch. Any other inconsistency is
// reason.DataLoss.
//
// Known hole: damage in the last batch looks like an interrupted append if a whole sector of that batch happens to
// be zeros, or if its commit now looks like an entry header (tornHead). The batch is then dropped, as raft-wal
// would drop it. Rule R2 detects this if any of the batch was applied; otherwise the leader sends it again.
func checkLog(dir string, state types.PersistentState, log *slog.Logger) error {
	var zeros []byte // the memory of the previous segment
	for i, info := range state.Segments {
		path := filepath.Join(dir, segment.FileName(info))
		b, last, err := readUsed(path, zeros)
		if errors.Is(err, fs.ErrNotExist) && info.SealTime.IsZero() && i == len(state.Segments)-1 {
			continue // a crash came before the file was created; none of its entries was acknowledged
		}
		if err != nil {
			return reason.New(reason.DataLoss, "log segment %s cannot be read: %v", filepath.Base(path), err)
		}
		s := readUpTo(b, last, info)
		if !info.SealTime.IsZero() {
			if err := s.sealed(); err != nil {
				return err
			}
			clear(b[:last+1])
			zeros = b
			continue
		}
		if i != len(state.Segments)-1 {
			return s.damage(0, "it is not sealed, but later segments exist")
		}
		from, err := s.tail()
		if err != nil || from < 0 {
			return err
		}
		log.Warn("raft: erasing the remains of an interrupted append", "segment", filepath.Base(path), "byte", from)
		if err := wipe(path, int64(from), len(b)-from); err != nil {
			return err
		}
	}
	return nil
}

// readUsed reads a segment file, which raft-wal preallocates at its full size. The second result is the offset of the
// last non-zero byte, or -1. The memory for the trailing zeros is never touched, because the first touch costs more
// than reading the file. For the same reason, readUsed reuses the memory of zeros if its capacity is enough.
func readUsed(path string, zeros []byte) (b []byte, last int, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, -1, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	info, err := f.Stat()
	if err != nil {
		return nil, -1, err
	}
	if size := info.Size(); int64(cap(zeros)) < size {
		zeros = make([]byte, size+size/8) // a full segment exceeds the preallocated size by part of a batch
	}
	b, last = zeros[:info.Size()], -1
	piece := make([]byte, 256<<10)
	for at := 0; at < len(b); at += len(piece) {
		piece = piece[:min(len(piece), len(b)-at)]
		if _, err := io.ReadFull(f, piece); err != nil {
			return nil, -1, err
		}
		if n := lastNonZero(piece); n >= 0 {
			copy(b[at:], piece)
			last = at + n
		}
	}
	return b, last, nil
}

// wipe writes zeros and makes them durable.
func wipe(path string, from int64, n int) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(make([]byte, n), from)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// logSegment is a segment, parsed up to the end of its valid batches.
type logSegment struct {
	bytes   []byte
	last    int // offset of the last non-zero byte, or -1
	info    types.SegmentInfo
	offsets []uint32 // offsets of the entries in good batches
	index   int      // where the offsets of a sealed segment begin; 0 if there are none
	end     int      // end of the last good batch
	stop    int      // offset at which parsing failed, beyond the last good batch
	frame   int      // offset of the last frame between end and stop
	problem string   // what is wrong at the offset stop
}

func readSegment(b []byte, info types.SegmentInfo) *logSegment {
	return readUpTo(b, lastNonZero(b), info)
}

func readUpTo(b []byte, last int, info types.SegmentInfo) *logSegment {
	s := &logSegment{bytes: b, last: last, info: info}
	for start := 0; ; start = s.end {
		batch := walkBatch(b, start)
		if batch.problem != "" {
			s.stop = batch.at
			s.frame = batch.frame
			s.problem = batch.problem
			return s
		}
		s.offsets, s.end = append(s.offsets, batch.offsets...), batch.at
		if batch.index > 0 {
			s.index = batch.index
		}
	}
}

// logBatch describes the frames of a segment from some offset to the next commit.
type logBatch struct {
	at      int // end of the commit, or offset of the problem
	frame   int // where the last frame begins
	offsets []uint32
	index   int    // where the offsets in an index frame begin; 0 if there is none
	problem string // empty if the batch is valid
}

// walkBatch follows the frames from start to a commit.
func walkBatch(b []byte, start int) (w logBatch) {
	w.at = start
	if start == 0 {
		w.at = segmentHeaderBytes
	}
	fail := func(format string, args ...any) logBatch {
		w.problem = fmt.Sprintf(format, args...)
		return w
	}
	for {
		if w.at+frameHeaderBytes > len(b) {
			return fail("unexpected end of file")
		}
		head := b[w.at : w.at+frameHeaderBytes]
		n := int(binary.LittleEndian.Uint32(head[4:]))
		if head[0] < frameEntry || head[0] > frameCommit || head[1]|head[2]|head[3] != 0 {
			return fail("a frame begins with %x", head)
		}
		w.frame = w.at
		switch head[0] {
		case frameCommit:
			if got := crc32.Checksum(b[start:w.at], castagnoli); got != uint32(n) {
				return fail("the batch at byte %d has checksum %08x, computed %08x", start, uint32(n), got)
			}
			w.at += frameHeaderBytes
			return w
		case frameEntry:
			w.offsets = append(w.offsets, uint32(w.at))
		case frameIndex:
			w.index = w.at + frameHeaderBytes
		}
		next := w.at + frameHeaderBytes + (n+7)&^7
		if n > segment.MaxEntrySize || next > len(b) {
			return fail("a frame of %d bytes, the file has %d after it", n, len(b)-w.at-frameHeaderBytes)
		}
		w.at = next
	}
}

// header returns the header that the segment must have.
func (s *logSegment) header() []byte {
	b := binary.LittleEndian.AppendUint64(nil, segmentMagic) // version 0
	for _, n := range []uint64{s.info.BaseIndex, s.info.ID, s.info.Codec} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return b
}

// damage returns an error that gives the offset and the first entry not known to be good.
func (s *logSegment) damage(at int, what string) error {
	return reason.New(reason.DataLoss, "log segment %s, byte %d, entries from %d on: %s",
		segment.FileName(s.info), at, s.info.BaseIndex+uint64(len(s.offsets)), what)
}

// sealed checks a full segment: all of it must be valid, and it must end with the index.
func (s *logSegment) sealed() error {
	if len(s.bytes) < segmentHeaderBytes || !bytes.Equal(s.bytes[:segmentHeaderBytes], s.header()) {
		return s.damage(0, fmt.Sprintf("its header is %x, want %x", s.bytes[:min(segmentHeaderBytes, len(s.bytes))],
			s.header()))
	}
	if s.last >= s.end {
		return s.damage(s.stop, s.problem)
	}
	if s.index == 0 || uint64(s.index) != s.info.IndexStart ||
		s.info.MaxIndex-s.info.BaseIndex >= uint64(len(s.offsets)) {
		return s.damage(s.end, fmt.Sprintf("it has %d entries and its index at byte %d, want one up to entry %d, at byte %d",
			len(s.offsets), s.index, s.info.MaxIndex, s.info.IndexStart))
	}
	return nil
}

// tail checks the newest segment. It returns the offset from which an interrupted append must be wiped, or -1.
func (s *logSegment) tail() (from int, err error) {
	if s.end > 0 && !bytes.Equal(s.bytes[:segmentHeaderBytes], s.header()) {
		return -1, s.damage(0, fmt.Sprintf("its header is %x, want %x", s.bytes[:segmentHeaderBytes], s.header()))
	}
	if s.last < s.end {
		return -1, nil
	}
	if s.interrupted(s.last) {
		return s.end, nil
	}
	return -1, s.damage(s.stop, s.problem)
}

// interrupted reports whether the bytes after the last good batch could be the remains of a single append into
// zeroed space that a crash interrupted. Such an append lacks some sectors or the end of the write.
func (s *logSegment) interrupted(last int) bool {
	// If a complete batch follows, the damaged one was acknowledged.
	for at := s.end; at+frameHeaderBytes <= last; at += frameHeaderBytes {
		if !looksLikeCommit(s.bytes[at:]) {
			continue
		}
		if walkBatch(s.bytes, at+frameHeaderBytes).problem == "" {
			return false
		}
	}
	for at := s.end; at <= last; {
		next := (at/sectorBytes + 1) * sectorBytes
		if lastNonZero(s.bytes[at:min(next, len(s.bytes))]) < 0 {
			return true // a sector in the middle is missing
		}
		at = next
	}
	// Otherwise the end may be missing. The batch then has no commit, and its frames extend beyond the data. A
	// frame's bytes never begin with a zero, so the data can end with a frame header only if a sector, or the
	// write, ends there.
	word := last &^ (frameHeaderBytes - 1)
	if looksLikeCommit(s.bytes[word:]) {
		return false
	}
	return s.stop != word && s.frame != word || (word+frameHeaderBytes)%sectorBytes == 0 || s.tornHead(word)
}

// damagedBits is how many bits of a commit's checksum may be damaged, along with its type, before the commit is
// mistaken for a frame header. In one case in 100,000, the length in a real header is this close to the checksum by
// chance, and the header is treated as damage.
const damagedBits = 4

// tornHead reports whether word is the header of an entry or index frame after which a write ended mid-sector,
// because the process rather than the machine died. The alternative is a commit with a damaged type, which is
// recognised by containing the checksum of the preceding frames.
func (s *logSegment) tornHead(word int) bool {
	if s.frame != word {
		return false // no such frame can be there
	}
	if word <= max(s.end, segmentHeaderBytes) {
		return true // every batch has a frame before its commit
	}
	n := binary.LittleEndian.Uint32(s.bytes[word+4:])
	return n <= segment.MaxEntrySize && bits.OnesCount32(n^crc32.Checksum(s.bytes[s.end:word], castagnoli)) > damagedBits
}

func looksLikeCommit(b []byte) bool {
	return len(b) >= frameHeaderBytes && b[0] == frameCommit && b[1]|b[2]|b[3] == 0
}

// lastNonZero returns the offset of the last non-zero byte, or -1.
func lastNonZero(b []byte) int {
	var zeros [4096]byte // most of a new segment is zero, and blocks compare much faster than bytes
	for bytes.HasSuffix(b, zeros[:]) {
		b = b[:len(b)-len(zeros)]
	}
	return len(bytes.TrimRight(b, "\x00")) - 1
}
