package api

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
)

// maxStandingBytes leaves room for the rest of a bundle, whose bound is receipt.MaxBundleBytes.
const maxStandingBytes = receipt.MaxBundleBytes / 2

// registerProof returns the register proof for a bundle whose certificate is of the block at height. It returns nil if
// that block does not commit to the register or the proof would be too large.
func (g *bundleBuilder) registerProof(b *recordv1.Bundle, height uint64) ([]byte, error) {
	ranges, err := receipt.RegisterRanges(g.measurement, b)
	if err != nil {
		return nil, err
	}
	proof, err := state.ProveRegister(g.server.Store, height, ranges, receipt.MaxRegisterProofBytes)
	if reason.Of(err) == reason.UnsupportedVersion || len(proof) >= receipt.MaxRegisterProofBytes {
		return nil, nil
	}
	return proof, err
}

// standing returns the later history of the measurement's module and meter, up to the bundle's certificate. If
// withOthers is set, it adds the later statements on other subjects. A list that would exceed its limit is left out.
func (g *bundleBuilder) standing(ctx context.Context, b *recordv1.Bundle, withOthers bool) (*recordv1.BundleStanding,
	error) {
	store, size := g.server.Store, g.certificate.Checkpoint.Size
	end, err := epoch.BlockOf(store, size-1)
	if err != nil {
		return nil, err
	}
	block, err := epoch.BlockOf(store, g.index)
	if err != nil {
		return nil, err
	}
	own, last := block.Height, end.Height
	on, err := g.server.chainsOf(ctx, end, record.SubjectAlgorithm(g.measurement.Claim.Algorithm))
	if err != nil {
		return nil, err
	}
	here := map[uint64]bool{} // records that are already in the bundle
	var known []uint64        // statements on the module and the meter
	for _, list := range [][]*recordv1.ProvenRecord{{b.GetRegistration(), b.GetApproval(), b.GetParameters()},
		b.GetRollovers(), b.GetHistory()} {
		for _, p := range list {
			if p != nil {
				here[p.GetIndex()], known = true, append(known, p.GetIndex())
			}
		}
	}
	missing := func(indices []uint64) []uint64 {
		return slices.DeleteFunc(indices, func(index uint64) bool { return here[index] })
	}
	s := &recordv1.BundleStanding{}
	if on = missing(on); len(on) <= receipt.MaxAlgorithm {
		if s.Algorithm, err = g.proveAll(on); err != nil {
			return nil, err
		}
		known = append(known, on...)
		for _, index := range on {
			here[index] = true
		}
	}
	marks, err := g.marks(ctx, b, end)
	if err != nil {
		return nil, err
	}
	if g.corrections && len(marks) <= receipt.MaxCorrections {
		if s.Corrections, err = g.proveAll(marks); err != nil {
			return nil, err
		}
		known = append(known, marks...)
		for _, index := range marks {
			here[index] = true
		}
	}
	needed, err := g.revealing(last) // in Others even if that list is not complete
	if err != nil {
		return nil, err
	}
	// without all marks, the list of other statements would falsely look complete
	told := len(marks) == len(s.Corrections)
	if told && withOthers {
		since, err := g.server.statements.since(ctx, store, last, block.FirstIndex, len(here)+receipt.MaxOthers+1)
		if err != nil {
			return nil, err
		}
		since = slices.Compact(slices.Sorted(slices.Values(append(missing(since), needed...))))
		if len(since) <= receipt.MaxOthers {
			if s.Others, err = g.proveAll(since); err != nil {
				return nil, err
			}
		}
		if proto.Size(s) > maxStandingBytes {
			s.Others = nil
		}
	}
	if s.Others == nil {
		if s.Others, err = g.proveAll(needed); err != nil {
			return nil, err
		}
	}
	s.Blocks, err = g.headers([]uint64{g.measurement.Sample.KnownHeight, own - 1, own, last}, append(known, needed...))
	return s, err
}

// marks returns the indices of the corrections and doubts that concern a bundle's measurement, up to a block.
func (g *bundleBuilder) marks(ctx context.Context, b *recordv1.Bundle, end state.BlockRef) ([]uint64, error) {
	meter, module := g.measurement.Sample.MeterID, g.measurement.Claim.Algorithm
	subjects := []string{record.SubjectCorrection(meter), record.SubjectDoubt(record.SubjectMeter(meter)),
		record.SubjectDoubt(record.SubjectAlgorithm(module))}
	for _, p := range slices.Concat([]*recordv1.ProvenRecord{b.GetRegistration(), b.GetParameters()}, b.GetHistory()) {
		if p == nil {
			continue
		}
		r, err := record.Parse(p.GetRecord())
		if err != nil {
			return nil, err
		}
		statement := record.ToEnvelope(r.GetStatement()).Digest()
		subjects = append(subjects, record.SubjectDoubt(record.SubjectStatement(statement)))
	}
	return g.server.chainsOf(ctx, end, subjects...)
}

func (g *bundleBuilder) proveAll(indices []uint64) ([]*recordv1.ProvenRecord, error) {
	var list []*recordv1.ProvenRecord
	for _, index := range indices {
		p, err := g.prove(index)
		if err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, nil
}

// headers returns the proven headers of the blocks at the given heights and of the blocks that hold the given
// records. If there are too many, it keeps those of the newest records.
func (g *bundleBuilder) headers(heights, records []uint64) ([]*recordv1.ProvenRecord, error) {
	ends := map[uint64]bool{} // indices of headers
	add := func(height uint64) error {
		block, err := epoch.BlockAt(g.server.Store, height)
		ends[block.Size-1] = true
		return err
	}
	for _, height := range heights {
		if err := add(height); err != nil {
			return nil, err
		}
	}
	slices.Sort(records)
	for _, index := range slices.Backward(records) {
		if len(ends) == receipt.MaxBlocks {
			break
		}
		height, err := g.server.Store.HeightOf(index)
		if err != nil {
			return nil, err
		}
		if err := add(height); err != nil {
			return nil, err
		}
	}
	return g.proveAll(slices.Sorted(maps.Keys(ends)))
}
