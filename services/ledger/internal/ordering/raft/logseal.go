package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"strings"

	hraft "github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/lacre-metrology/lacre/core/reason"
)

// sealedLog adds a checksum per entry to raft-wal. raft-wal has one per batch, but checks it only during crash
// recovery and never on reads.
//
// Invariants:
//   - Every entry is stored with a CRC-32C over index, term, type, data, extensions and time. The checksum is kept
//     in the entry's extensions and hidden from callers. Every read checks it, and checks that the entry is the one
//     requested. So an entry is returned as it was stored or not at all (reason.DataLoss, naming the file).
//   - Everything on disk was checked before the log was opened (checkLog).
type sealedLog struct {
	*wal.WAL
	dir   string // directory of the segments
	files *watchedFiles
}

const entrySealBytes = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// entrySeal returns a checksum over all fields of an entry. It includes lengths to delimit the fields.
func entrySeal(l *hraft.Log, extensions []byte) (uint32, error) {
	at, err := l.AppendedAt.MarshalBinary()
	if err != nil {
		return 0, err
	}
	head := binary.BigEndian.AppendUint64(nil, l.Index)
	head = binary.BigEndian.AppendUint64(head, l.Term)
	head = append(head, byte(l.Type))
	head = binary.BigEndian.AppendUint64(head, uint64(len(l.Data)))
	head = binary.BigEndian.AppendUint64(head, uint64(len(extensions)))
	head = append(head, at...)
	sum := crc32.Checksum(head, castagnoli)
	sum = crc32.Update(sum, castagnoli, l.Data)
	return crc32.Update(sum, castagnoli, extensions), nil
}

func (s sealedLog) StoreLog(log *hraft.Log) error { return s.StoreLogs([]*hraft.Log{log}) }

// StoreLogs stores entries with their checksums. It does not modify the caller's entries.
func (s sealedLog) StoreLogs(logs []*hraft.Log) error {
	stored := make([]*hraft.Log, len(logs))
	for i, l := range logs {
		sum, err := entrySeal(l, l.Extensions)
		if err != nil {
			return fmt.Errorf("seal entry %d: %w", l.Index, err)
		}
		sealed := *l
		sealed.Extensions = append(binary.BigEndian.AppendUint32(nil, sum), l.Extensions...)
		stored[i] = &sealed
	}
	return s.WAL.StoreLogs(stored)
}

// GetLog reads the entry as it was stored, or fails with reason.DataLoss.
func (s sealedLog) GetLog(index uint64, log *hraft.Log) (err error) {
	defer func() {
		if r := recover(); r != nil { // raft-wal's decoder panics on malformed bytes
			err = s.damage(index, "cannot be decoded: %v", r)
		}
	}()
	var stored hraft.Log
	if err := s.WAL.GetLog(index, &stored); err != nil {
		if errors.Is(err, hraft.ErrLogNotFound) || errors.Is(err, wal.ErrClosed) {
			return err
		}
		return s.damage(index, "cannot be read: %v", err)
	}
	if len(stored.Extensions) < entrySealBytes {
		return s.damage(index, "has no checksum")
	}
	want, extensions := binary.BigEndian.Uint32(stored.Extensions), stored.Extensions[entrySealBytes:]
	got, err := entrySeal(&stored, extensions)
	if err != nil || got != want || stored.Index != index {
		return s.damage(index, "is labelled as entry %d with checksum %08x; computed %08x", stored.Index, want, got)
	}
	stored.Extensions = extensions
	if len(extensions) == 0 {
		stored.Extensions = nil
	}
	*log = stored
	return nil
}

// damage returns an error that describes a damaged entry and names its file.
func (s sealedLog) damage(index uint64, format string, args ...any) error {
	return reason.New(reason.DataLoss, "%s: entry %d of the log %s", s.fileOf(index), index, fmt.Sprintf(format, args...))
}

// fileOf returns the segment file that should contain an entry: the last one that begins at or before it. File
// names begin with the index of the first entry, in 20 digits.
func (s sealedLog) fileOf(index uint64) string {
	files, _ := filepath.Glob(filepath.Join(s.dir, segmentPattern)) // sorted; the pattern is a constant
	for _, f := range slices.Backward(files) {
		if first, _, ok := strings.Cut(filepath.Base(f), "-"); ok && first <= fmt.Sprintf("%020d", index) {
			return f
		}
	}
	return s.dir
}
