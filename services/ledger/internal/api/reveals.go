package api

import (
	"cmp"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
)

// reveals holds the certified reveals of canary tests. The state lists the tests only by id, so a replica reads each
// reveal once to learn which meters it names.
type reveals struct {
	mu    sync.Mutex
	index objections.Index
	size  uint64        // the index has the reveals among this many records
	admin digest.Digest // the running digest of the statements among them
}

// withReveals calls the callback with an index that has at least the reveals up to a certified block.
func (s *Server) withReveals(height uint64, use func(*objections.Index) error) error {
	end, err := epoch.BlockAt(s.Store, height)
	if err != nil {
		return err
	}
	r := &s.reveals
	r.mu.Lock()
	defer r.mu.Unlock()
	if end.Size <= r.size || end.Admin == r.admin {
		return use(&r.index)
	}
	var added []uint64
	var damaged error
	err = s.Store.Scan([]byte(state.PrefixCanary), nil, func(_, value []byte) bool {
		test := new(statev1.Canary)
		damaged = proto.Unmarshal(value, test)
		if at := test.GetLast().GetIndex(); at != test.GetCommitmentIndex() && at >= r.size && at < end.Size {
			added = append(added, at)
		}
		return damaged == nil
	})
	if err := cmp.Or(err, damaged); err != nil {
		return err
	}
	slices.Sort(added)
	for _, index := range added {
		e, err := s.statement(index)
		if err == nil {
			err = r.index.Add(receipt.Stated{Index: index, Envelope: e})
		}
		if err != nil {
			return err
		}
	}
	r.size, r.admin = end.Size, end.Admin
	return use(&r.index)
}

// testedCounters returns the counters of a meter that certified reveals name, ascending.
func (s *Server) testedCounters(meter string) (counters []uint64, err error) {
	err = s.withReveals(s.Collector.Newest().Block.Height, func(x *objections.Index) error {
		counters = x.TestedCounters(meter)
		return nil
	})
	return counters, err
}

// revealing returns the indices of the reveals that show the bundle's measurement to be a canary, up to a height.
func (g *bundleBuilder) revealing(last uint64) (indices []uint64, err error) {
	err = g.server.withReveals(last, func(x *objections.Index) error {
		list, err := x.Revealing(g.measurement)
		for _, o := range list {
			if o.Record < g.certificate.Checkpoint.Size {
				indices = append(indices, o.Record)
			}
		}
		return err
	})
	return indices[:min(len(indices), maxReveals)], err
}

// maxReveals limits the reveals in a bundle. One is enough, but several tests may name one signal.
const maxReveals = 8
