package indexer

import (
	"context"
	"errors"

	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/objections"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// begin chooses where the reading starts: shortly before the first wanted day if the register can be proven there,
// and otherwise at the kept state or the genesis block.
func (r *run) begin(ctx context.Context) (err error) {
	today := r.source.today
	var l *period.Ledger
	if r.from > 0 || !r.Until.IsZero() {
		if l, err = period.Open(ctx, today, today.Trust); err != nil && !errors.Is(err, period.ErrReplay) {
			return err
		}
	}
	if l != nil {
		r.network = l.NetworkID
	} else if r.network, err = networkOf(ctx, today, today.Trust); err != nil {
		return err
	}
	if r.chain = r.resume(); r.chain == nil {
		r.chain = follower.NewChain(r.network)
	}
	if l == nil {
		return nil
	}
	if !r.Until.IsZero() {
		lateness := l.Configurations[len(l.Configurations)-1].Message.GetLimits().GetLatenessBoundNano()
		if r.until <= dayOf(l.Head.BlockTimeUnixNano-lateness) { // the last wanted day is closed
			closing, err := l.Search(ctx, r.until*dayNano+lateness)
			if err != nil {
				return err
			}
			r.followEnd = closing + 1
		}
	}
	if r.from == 0 {
		return nil
	}
	if err := r.skip(ctx, l); !errors.Is(err, period.ErrReplay) {
		return err
	}
	return nil
}

// skip moves the reading to a certified block before the first wanted day, unless it is past that block already. The
// run is then in the same state as after reading every block up to there.
func (r *run) skip(ctx context.Context, l *period.Ledger) error {
	wanted, err := l.Captured(r.from*dayNano, 0)
	r.approachEnd = wanted.From + 1
	if err != nil || wanted.From <= r.chain.Next() {
		return err
	}
	before, _, err := l.Block(wanted.From - 1)
	if err != nil || before.CertifiedHeight <= r.chain.Next() {
		return err
	}
	leaf, err := l.Record(before.Size - 1)
	if err != nil {
		return err
	}
	header, err := record.Parse(leaf)
	if err != nil {
		return err
	}
	certificate := header.GetBlockHeader().GetCertificate()
	if len(certificate) == 0 { // not in the header, so read it from the certified block
		for b, err := range l.Read(ctx, before.CertifiedHeight, before.CertifiedHeight+1, blocks.Statements) {
			if err != nil {
				return err
			}
			certificate = b.Served.GetCertificate()
		}
	}
	if len(certificate) == 0 {
		return period.ErrReplay
	}
	start, _, err := l.Block(before.CertifiedHeight)
	if err != nil {
		return err
	}
	register, err := l.RegisterAt(start)
	if err != nil {
		return err
	}
	chain, err := follower.ChainAt(ctx, r.source.today, register, certificate)
	if err != nil {
		return err
	}
	all, err := l.Statements(start.Height, objections.Subjects()...)
	if err != nil {
		return err
	}
	closed, err := closedUpTo(l, start)
	if err != nil {
		return err
	}
	r.chain = chain
	r.known = new(objections.Index)
	r.closed = closed
	configurations := l.Configurations
	for _, st := range all {
		for len(configurations) > 1 && configurations[1].Index < st.Index {
			configurations = configurations[1:]
		}
		if err := r.learn(configurations[0].Message, st); err != nil {
			return err
		}
	}
	return nil
}

// closedUpTo returns the last day that is closed as of the given block. A day stays closed when a later configuration
// raises the lateness bound, so the last block of each configuration is considered.
func closedUpTo(l *period.Ledger, last state.BlockRef) (int64, error) {
	closed, inForce := int64(-1), l.Configurations[0].Message
	for _, next := range l.Configurations[1:] {
		if next.Index >= last.Size {
			break
		}
		leaf, err := l.Record(next.Index - 1) // a header: a configuration is alone in its block (rule C6)
		if err != nil {
			return 0, err
		}
		header, err := record.Parse(leaf)
		if err != nil {
			return 0, err
		}
		closed, inForce = max(closed, closedBy(header.GetBlockHeader().GetBlockTimeUnixNano(), inForce)), next.Message
	}
	return max(closed, closedBy(last.BlockTimeUnixNano, inForce)), nil
}

// closedBy returns the last day that a block closes under a configuration.
func closedBy(blockTime int64, config *recordv1.NetworkConfig) int64 {
	return dayOf(max(0, blockTime-config.GetLimits().GetLatenessBoundNano())) - 1
}
