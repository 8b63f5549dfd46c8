package raft

import (
	"sync"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// lightFiler wraps raft-wal's filer so that a segment's writer is released when the segment is full. raft-wal reads
// a segment that it wrote through the writer until the process ends, which retains the buffer of the largest batch
// (v0.4.2, segment.Writer). Here that is one megabyte per 64 MB segment, so a log of 6,000 entries would retain 50
// MB.
type lightFiler struct{ *segment.Filer }

func (f lightFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	return f.light(info)(f.Filer.Create(info))
}

func (f lightFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	return f.light(info)(f.Filer.RecoverTail(info))
}

func (f lightFiler) light(info types.SegmentInfo) func(types.SegmentWriter, error) (types.SegmentWriter, error) {
	return func(w types.SegmentWriter, err error) (types.SegmentWriter, error) {
		if err != nil {
			return nil, err
		}
		return &lightSegment{SegmentWriter: w, info: info, open: f.Open}, nil
	}
}

// lightSegment is a segment being written. Once full, it is reopened for reading, as all full segments are after a
// restart.
type lightSegment struct {
	types.SegmentWriter // used for Append and ForceSeal; unused once reader is set
	info                types.SegmentInfo
	open                func(types.SegmentInfo) (types.SegmentReader, error)

	mu     sync.RWMutex        // guards the rest; held during a read
	reader types.SegmentReader // nil until the segment is full
	last   uint64              // index of its last entry
}

// Sealed is called after each append. Nothing is appended once it has returned true.
func (s *lightSegment) Sealed() (bool, uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reader != nil {
		return true, s.info.IndexStart, nil
	}
	sealed, indexStart, err := s.SegmentWriter.Sealed()
	if err != nil || !sealed {
		return sealed, indexStart, err
	}
	full := s.info
	full.IndexStart, full.MaxIndex = indexStart, s.SegmentWriter.LastIndex()
	reader, err := s.open(full)
	if err != nil {
		return true, indexStart, nil // keep reading through the writer
	}
	s.info = full
	s.reader = reader
	s.last = full.MaxIndex
	// Everything is synced, so an error from Close does not matter.
	_ = s.SegmentWriter.Close()
	s.SegmentWriter = fullSegment{}
	return true, indexStart, nil
}

func (s *lightSegment) ForceSeal() (uint64, error) {
	if sealed, indexStart, err := s.Sealed(); sealed || err != nil {
		return indexStart, err
	}
	return s.SegmentWriter.ForceSeal()
}

func (s *lightSegment) LastIndex() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.reader != nil {
		return s.last
	}
	return s.SegmentWriter.LastIndex()
}

func (s *lightSegment) GetLog(index uint64) (*types.PooledBuffer, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.reader != nil {
		return s.reader.GetLog(index)
	}
	return s.SegmentWriter.GetLog(index)
}

func (s *lightSegment) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reader != nil {
		return s.reader.Close()
	}
	return s.SegmentWriter.Close()
}

// fullSegment refuses further entries.
type fullSegment struct{ types.SegmentWriter }

func (fullSegment) Append([]types.LogEntry) error { return types.ErrSealed }
