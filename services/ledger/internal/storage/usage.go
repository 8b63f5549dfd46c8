package storage

import (
	"context"
	"fmt"
	"os"
	"slices"

	"go.etcd.io/bbolt"
)

// Usage is a breakdown of a store's disk usage. Frame sizes include their headers.
type Usage struct {
	Blocks, Records, RawVectors uint64
	RecordBytes, RawBytes       int64       // size of the records and raw vectors in segments
	SegmentBytes                int64       // size of all segments, up to the committed tail
	Packed                      PackedUsage // the packed part of the totals above
	Cold                        ColdUsage
	Expired                     ExpiredUsage
	Tables                      []TableUsage // the tables of store.db
	DBBytes                     int64        // size of store.db
	FreeBytes                   int64        // size of the free pages in store.db
}

// PackedUsage describes the contents of packed segments and their size on disk, including headers and indexes.
type PackedUsage struct {
	Segments              uint32
	RawVectors            uint64
	RecordBytes, RawBytes int64
}

// ColdUsage is what is in cold storage.
type ColdUsage struct {
	Segments   uint32
	RawVectors uint64 // included in Usage.RawVectors
	Bytes      int64  // not included in RawBytes or SegmentBytes

	Records     uint64 // included in Usage.Records
	RecordBytes int64  // not included in Usage.RecordBytes or SegmentBytes
}

// ExpiredUsage describes the raw vectors that are no longer stored, locally or in cold storage.
type ExpiredUsage struct {
	Segments   uint32 // segments whose raw vectors were dropped
	RawVectors uint64 // dropped here, or expired before their blocks were fetched; not in Usage.RawVectors
	Dropped    uint64 // how many of RawVectors belong to dropped segments
	Below      uint64 // no block at or above this height lacks a raw vector
}

// TableUsage is one table's share of store.db.
type TableUsage struct {
	Name   string
	Keys   int
	Used   int64 // bytes of keys and values, with their headers
	Allots int64 // total size of the table's pages
}

// Usage computes the store's disk usage. It reads the index, not the segments.
func (s *reader) Usage(ctx context.Context) (*Usage, error) {
	t := s.recent.Load().tip
	u := &Usage{Blocks: t.blocks, Records: t.size, Packed: PackedUsage{Segments: t.packed},
		Cold: ColdUsage{Segments: max(t.cold, t.dropped) - t.dropped, Records: t.moved.size(),
			RecordBytes: t.moved.bytes},
		Expired: ExpiredUsage{Segments: t.dropped, RawVectors: t.lacking, Below: t.prunedBelow}}
	for n := uint32(1); n <= t.packed; n++ {
		p, err := s.packedSegment(n)
		if err != nil {
			return nil, err
		}
		if n > t.moved.segments {
			u.Packed.RecordBytes += p.records.bytes
		}
		switch {
		case n <= t.dropped:
			u.Expired.RawVectors += p.rawItems
			u.Expired.Dropped += p.rawItems
			continue
		case n <= t.cold:
			u.Cold.RawVectors += p.rawItems
			u.Cold.Bytes += p.raws.bytes
		default:
			u.Packed.RawBytes += p.raws.bytes
		}
		u.Packed.RawVectors += p.rawItems
	}
	u.RecordBytes = u.Packed.RecordBytes
	u.RawBytes = u.Packed.RawBytes
	u.RawVectors = u.Packed.RawVectors
	for height := t.moved.blocks; height < t.blocks; height++ {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		value, _, err := s.copyBlock(height)
		if err != nil {
			return nil, err
		}
		err = value.place(func(_ int, p placed) bool {
			if p.leaf.at.segment > t.packed {
				u.RecordBytes += frameHeaderBytes + int64(p.leaf.length)
			}
			if p.raw.length > 0 && p.raw.at.segment > t.packed {
				u.RawVectors++
				u.RawBytes += frameHeaderBytes + int64(p.raw.length)
			}
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	u.SegmentBytes = u.RecordBytes + u.RawBytes + int64(t.end.segment-t.packed)*segmentHeaderBytes
	info, err := os.Stat(s.db.Path())
	if err != nil {
		return nil, fmt.Errorf("usage: %w", err)
	}
	u.DBBytes = info.Size()
	return u, view(s.db, func(tx *bbolt.Tx) error {
		held := int64(0)
		for _, t := range slices.Concat(tables, optionalTables) {
			optional := t == tableSegments || t == tablePages || t == tableChanges || slices.Contains(optionalTables, t)
			if optional && tx.Bucket([]byte(t)) == nil {
				continue // a store of an earlier version, or one that has not needed the table
			}
			b, err := t.in(tx)
			if err != nil {
				return err
			}
			stats := b.Stats()
			allocated := int64(stats.BranchAlloc + stats.LeafAlloc)
			u.Tables = append(u.Tables, TableUsage{Name: string(t), Keys: stats.KeyN, Used: int64(stats.BranchInuse +
				stats.LeafInuse), Allots: allocated})
			held += allocated
		}
		u.FreeBytes = max(0, u.DBBytes-held)
		return nil
	})
}
