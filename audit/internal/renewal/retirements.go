package renewal

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
)

// RetirementsHeader is the first line of a retirements file.
const RetirementsHeader = "lacre/retirements/v1\n"

// Retirements is a retirements file. It proves when a network's epochs ended. An epoch is a part of the ledger
// that one set of keys certified, and it ended at the time in its last block header.
type Retirements struct {
	Certificate *tlog.Certificate // of the tree in which the headers are proven
	Headers     map[uint64]Leaf   // the last block header of each epoch, by its index in the ledger
}

// Leaf is a record with its inclusion proof.
type Leaf struct {
	Record []byte
	Path   []digest.Digest
}

// Bytes returns the file's text.
func (r *Retirements) Bytes() []byte {
	text := encodePreamble(RetirementsHeader, r.Certificate)
	for _, index := range slices.Sorted(maps.Keys(r.Headers)) {
		leaf := r.Headers[index]
		text = appendLine(text, fmt.Sprint("header ", index), [][]byte{leaf.Record}, leaf.Path)
	}
	return text
}

// VerifyRetirements verifies a retirements file, and returns the times of its blocks. Each key is the size of the tree
// after the block, which is how [trust.Bundle.RetiredAt] names the end of an epoch.
func VerifyRetirements(content []byte, trusted *trust.Bundle) (map[uint64]time.Time, error) {
	text, err := normalise(content)
	if err != nil {
		return nil, err
	}
	s, err := newScanner(text, RetirementsHeader)
	if err != nil {
		return nil, err
	}
	certificate, err := s.readCertificateLine()
	if err != nil {
		return nil, s.locate(err)
	}
	// Only current keys count, or a thief of replaced keys could postpone their retirement.
	if err := trusted.CheckCurrent(signature.Direct{}, certificate); err != nil {
		return nil, s.locate(err)
	}

	file := Retirements{Certificate: certificate, Headers: make(map[uint64]Leaf)}
	timeBySize := make(map[uint64]time.Time)
	for count := 1; s.acceptLine("header"); count++ {
		if count > trust.MaxEpochs {
			return nil, s.locate(fmt.Errorf("the file has more than %d block headers", trust.MaxEpochs))
		}
		index, leaf, err := readLeaf(s)
		if err != nil {
			return nil, s.locate(err)
		}
		blockTime, err := verifyBlockHeader(leaf, index, certificate.Checkpoint)
		if err != nil {
			return nil, s.locate(err)
		}
		file.Headers[index] = leaf
		timeBySize[index+1] = blockTime // a header is the last record of its block
	}
	if err := checkCanonical(text, file.Bytes()); err != nil {
		return nil, err
	}
	return timeBySize, nil
}

// readLeaf reads the words of a "header" line: the index, the record and its inclusion proof.
func readLeaf(s *scanner) (uint64, Leaf, error) {
	index, err := s.readNumber()
	if err != nil {
		return 0, Leaf{}, err
	}
	encoded, err := s.readBase64()
	if err != nil {
		return 0, Leaf{}, err
	}
	path, err := s.readPath()
	if err != nil {
		return 0, Leaf{}, err
	}
	return index, Leaf{Record: encoded, Path: path}, nil
}

// verifyBlockHeader verifies that leaf is a block header at index in tree, and returns the block's time.
func verifyBlockHeader(leaf Leaf, index uint64, tree tlog.Checkpoint) (time.Time, error) {
	if err := tlog.VerifyInclusion(tlog.LeafHash(leaf.Record), index, tree.Size, leaf.Path, tree.Root); err != nil {
		return time.Time{}, err
	}
	parsed, err := record.Parse(leaf.Record)
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot parse record %d: %w", index, err)
	}
	header := parsed.GetBlockHeader()
	if header == nil {
		return time.Time{}, fmt.Errorf("record %d is not a block header", index)
	}
	return time.Unix(0, header.GetBlockTimeUnixNano()).UTC(), nil
}
