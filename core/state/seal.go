package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// HeaderVersion is the version of block headers.
const HeaderVersion = 1

// Sealed is a finished block. Its slices must not be modified.
type Sealed struct {
	// the leaves, ending with the header; an entry is nil if ReplayAdministrative had only its hash
	Records [][]byte
	// RFC 6962 hashes of Records; an entry is a subtree's root if ReplayAdministrative had only that
	LeafHashes []digest.Digest
	Header     *recordv1.BlockHeader
	Writes     []Write      // sorted by key, each key once
	Ref        BlockRef     // Ref.Root is unset because it comes from the tree; see Complete
	levels     []uint       // LeafHashes[i] is the root of 2^levels[i] leaves; nil if all are single leaves
	deferred   []*revealing // see CheckDeferred
}

// Complete returns the block's reference, given the tree's root after the block's leaves were appended.
func (s *Sealed) Complete(root digest.Digest) BlockRef {
	ref := s.Ref
	ref.Root = root
	return ref
}

// Extend appends the block's leaves to the tree of the earlier blocks. It returns the block's reference and the
// inclusion proof of its header, the last leaf. An error means that a subtree given to ReplayAdministrative cannot
// start at its position in the tree. The tree is then unusable.
func (s *Sealed) Extend(tree *tlog.Range) (ref BlockRef, path []digest.Digest, err error) {
	last := len(s.LeafHashes) - 1
	if s.levels == nil {
		tree.Append(s.LeafHashes[:last]...)
	}
	for i, level := range s.levels[:min(last, len(s.levels))] {
		if err := tree.AppendSubtree(level, s.LeafHashes[i]); err != nil {
			return ref, nil, fmt.Errorf("leaf %d of block %d: %w", i, s.Ref.Height, err)
		}
	}
	path = tree.NextPath()
	tree.Append(s.LeafHashes[last])
	return s.Complete(tree.Root()), path, nil
}

// Seal finishes the block: it encodes the state writes and appends the header.
func (b *Block) Seal() (*Sealed, error) {
	if b.config == nil {
		return nil, corrupt("a block without a configuration")
	}
	writes, written, err := b.sealWrites()
	if err != nil {
		return nil, err
	}
	header := b.makeHeader(written[:])
	leaf, err := encodeHeader(header)
	if err != nil {
		return nil, err
	}
	return b.sealWith(header, leaf, writes), nil
}

// sealWrites returns the block's writes and the value of its header's Writes field.
func (b *Block) sealWrites() ([]Write, digest.Digest, error) {
	if b.config.CommitsToRegister(b.height) {
		return b.sealRegister()
	}
	writes, err := b.writes()
	return writes, DigestWrites(writes), err
}

func (b *Block) makeHeader(writes []byte) *recordv1.BlockHeader {
	header := &recordv1.BlockHeader{
		Version:           HeaderVersion,
		Height:            b.height,
		FirstIndex:        b.head.Size,
		RecordCount:       uint32(b.count),
		BlockTimeUnixNano: b.blockTimeUnixNano,
		Config:            b.config.Digest.Bytes(),
		Writes:            writes,
		Admin:             b.admin.Bytes(),
		CertifiedHeight:   b.certifiedHeight,
		Certificate:       b.certificate,
	}
	if b.height > 0 {
		header.Previous = b.head.Header.Bytes()
	}
	return header
}

func encodeHeader(header *recordv1.BlockHeader) ([]byte, error) {
	return record.Encode(&recordv1.Record{Body: &recordv1.Record_BlockHeader{BlockHeader: header}})
}

func (b *Block) sealWith(header *recordv1.BlockHeader, leaf []byte, writes []Write) *Sealed {
	b.append(leaf, tlog.LeafHash(leaf))
	return &Sealed{
		Records:    b.leaves,
		LeafHashes: b.hashes,
		Header:     header,
		Writes:     writes,
		deferred:   b.deferred,
		Ref: BlockRef{
			Height:            b.height,
			Header:            record.HeaderDigest(leaf),
			BlockTimeUnixNano: b.blockTimeUnixNano,
			FirstIndex:        b.head.Size,
			Size:              b.nextIndex(),
			Config:            b.config.Digest,
			Admin:             b.admin,
			CertifiedHeight:   b.certifiedHeight,
		},
	}
}

// DigestWrites returns the digest of key, value, key, value, ..., in key order. Up to record version 4, a header
// contains this digest of its block's writes. From version 5, the header contains a digest that combines this digest
// with the root of the register.
func DigestWrites(writes []Write) digest.Digest {
	fields := make([][]byte, 0, 2*len(writes))
	for _, w := range writes {
		fields = append(fields, w.Key, w.Value)
	}
	return digest.OfFields(digest.StateWrites, fields...)
}

// writes encodes what the block changed.
func (b *Block) writes() ([]Write, error) {
	slices.SortFunc(b.dirty, func(x, y *cell) int { return strings.Compare(x.key, y.key) })
	writes := make([]Write, len(b.dirty))
	for i, c := range b.dirty {
		value, err := c.encode()
		if err != nil {
			return nil, err
		}
		if c.message != nil {
			b.memory.keep(c.key, value, c.message)
		}
		writes[i] = Write{Key: []byte(c.key), Value: value}
	}
	return writes, nil
}
