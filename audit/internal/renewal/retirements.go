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

// Retirements is a retirements file. It proves when a network's epochs ended.
type Retirements struct {
	Certificate *tlog.Certificate
	Headers     map[uint64]Leaf // the last block header of each epoch, by index
}

// Leaf is a record with its inclusion proof.
type Leaf struct {
	Record []byte
	Path   []digest.Digest
}

// Bytes returns the file's text.
func (r *Retirements) Bytes() []byte {
	b := begin(RetirementsHeader, r.Certificate)
	for _, index := range slices.Sorted(maps.Keys(r.Headers)) {
		b = appendLine(b, fmt.Sprint("header ", index), [][]byte{r.Headers[index].Record}, r.Headers[index].Path)
	}
	return b
}

// VerifyRetirements verifies a retirements file. It returns the times of its blocks, by the tree size after each.
func VerifyRetirements(content []byte, trusted *trust.Bundle) (map[uint64]time.Time, error) {
	times := make(map[uint64]time.Time)
	err := parse(content, RetirementsHeader, func(s *scanner, c *tlog.Certificate) []byte {
		r := Retirements{Certificate: c, Headers: make(map[uint64]Leaf)}
		s.check(trusted.CheckCurrent(signature.Direct{}, c))
		for n := 0; n < trust.MaxEpochs && s.next("header"); n++ {
			index, leaf := s.number(), Leaf{s.bytes(), s.path()}
			s.check(tlog.VerifyInclusion(tlog.LeafHash(leaf.Record), index, c.Checkpoint.Size, leaf.Path, c.Checkpoint.Root))
			parsed, err := record.Parse(leaf.Record)
			if err != nil || parsed.GetBlockHeader() == nil {
				s.check(fmt.Errorf("record %d is not a block header", index))
			}
			r.Headers[index], times[index+1] = leaf, time.Unix(0, parsed.GetBlockHeader().GetBlockTimeUnixNano()).UTC()
		}
		return r.Bytes()
	})
	if err != nil {
		return nil, err
	}
	return times, nil
}
