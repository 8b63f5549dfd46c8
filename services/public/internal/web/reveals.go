package web

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	statev1 "github.com/lacre-metrology/lacre/gen/lacre/state/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// reveals holds the reveals of canary tests on the followed ledger. No proof in a bundle shows that a reveal is
// missing, so the server checks that for the browser. It reads each reveal once.
type reveals struct {
	sem   chan struct{} // a semaphore with one slot, which guards the rest
	index objections.Index
	size  uint64        // the index has the reveals among this many records
	admin digest.Digest // the running digest of the statements at the last complete update
}

// revealsOf returns the reveals that name a meter, at least up to a snapshot.
func (s *Server) revealsOf(ctx context.Context, snapshot *follower.Snapshot, meter string) ([]receipt.Stated, error) {
	select {
	case s.reveals.sem <- struct{}{}:
		defer func() { <-s.reveals.sem }()
	case <-ctx.Done():
		return nil, reason.New(reason.NotReady, "the reveals of canary tests are still being read")
	}
	if head := snapshot.Head(); head.Size > s.reveals.size && head.Admin != s.reveals.admin {
		if err := s.readReveals(ctx, snapshot); err != nil {
			return nil, err
		}
	}
	return slices.Clone(s.reveals.index.Reveals(meter)), nil
}

// readReveals adds a snapshot's new reveals to the index. If it fails, the next call continues where it stopped.
func (s *Server) readReveals(ctx context.Context, snapshot *follower.Snapshot) error {
	added := map[uint64]*statev1.StatementRef{}
	err := snapshot.Scan(ctx, state.WithPrefix(state.PrefixCanary), func(_ string, value []byte) error {
		test := new(statev1.Canary)
		if err := proto.Unmarshal(value, test); err != nil {
			return err
		}
		if index := test.GetLast().GetIndex(); index != test.GetCommitmentIndex() && index >= s.reveals.size {
			added[index] = test.GetLast()
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, index := range slices.Sorted(maps.Keys(added)) {
		statement, err := s.statement(ctx, added[index])
		if err != nil {
			return err
		}
		if err := s.reveals.index.Add(receipt.Stated{Index: index, Envelope: record.ToEnvelope(statement)}); err != nil {
			return err
		}
		s.reveals.size = index + 1
	}
	s.reveals.size = snapshot.Head().Size
	s.reveals.admin = snapshot.Head().Admin
	return nil
}

// checkRevealed returns an error if the given reveals show a bundle's measurement to be a canary, and the bundle lists
// none of those that do. The browser verifies what the bundle lists.
func checkRevealed(b *recordv1.Bundle, m *receipt.Measurement, known []receipt.Stated) error {
	set, err := receipt.NewObjectionSet(m.Sample.MeterID, m.Claim.Algorithm, &receipt.Lives{Reveals: known})
	if err != nil {
		return err
	}
	revealing := set.To(receipt.CaseOf(m, 0, nil))
	if len(revealing) == 0 {
		return nil
	}
	for _, listed := range b.GetStanding().GetOthers() {
		if slices.ContainsFunc(revealing, func(o receipt.Objection) bool { return o.Record == listed.GetIndex() }) {
			return nil
		}
	}
	return reason.New(reason.DataLoss, "the bundle omits the reveal of a canary test in record %d", revealing[0].Record)
}
