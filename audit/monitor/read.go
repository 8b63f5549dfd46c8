package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
)

// read reads new blocks from the replica with the largest valid ledger, so that a stalled replica cannot hide
// anything. It returns an error if no replica serves a valid ledger.
func (m *Monitor) read(ctx context.Context, all map[string]shown) error {
	certified := m.newestFirst(all)
	denied, err := m.any(ctx, certified, all)
	if err != nil && denied && ctx.Err() == nil { // fall back only if no other replica serves the measurements
		m.memory.Public = true // statements are public; earlier findings are not repeated
		m.ledger = audit.NewState()
		_, err = m.any(ctx, certified, all)
	}
	return err
}

// any reads from the first replica that serves the ledger it signed. It reports whether a replica refused access to
// the measurements.
func (m *Monitor) any(ctx context.Context, replicas []Replica, all map[string]shown) (denied bool, err error) {
	err = new(failover.Ring).Try(ctx, len(replicas), func(i int) (string, error) {
		err := m.from(ctx, replicas[i], all[replicas[i].Name])
		denied = denied || reason.Of(err) == reason.PermissionDenied && !m.memory.Public
		return replicas[i].Name, err
	})
	switch {
	case len(replicas) == 0:
		return false, cmp.Or(m.unreached, errors.New("monitor: no replica shows a certified ledger"))
	case err == nil || ctx.Err() != nil:
		return false, err
	}
	return denied, errors.Join(err, m.unreached)
}

// from reads one replica up to its newest block.
func (m *Monitor) from(ctx context.Context, r Replica, now shown) error {
	if !m.memory.Begun {
		m.memory.Begun, m.memory.Since = true, m.FromUnixNano
		if m.FromUnixNano == 0 {
			m.memory.Told, m.memory.Events = now.Size, now.Size
		}
	}
	request := &ledgerv1.StreamBlocksRequest{FromHeight: m.ledger.Next(), StopAtHead: true,
		View: ledgerv1.StreamView_STREAM_VIEW_RECORDS}
	if m.memory.Public {
		request.View, request.Subtrees = ledgerv1.StreamView_STREAM_VIEW_ADMINISTRATIVE, true
	}
	if now.Height < request.FromHeight {
		return m.events(ctx, r)
	}
	for run, err := range blocks.Runs(blocks.Stream(ctx, r.Client, request)) {
		if err == nil {
			err = m.take(ctx, r, run)
		}
		if err != nil {
			return err
		}
		if m.Progress != nil {
			m.Progress(min(m.ledger.Next(), now.Height+1), now.Height+1)
		}
	}
	if m.ledger.Next() <= now.Height {
		return fmt.Errorf("it signed block %d, but serves no block after %d", now.Height, max(m.ledger.Next(), 1)-1)
	}
	return m.events(ctx, r)
}

// take appends a run of blocks if the last one's certificate covers the resulting tree.
func (m *Monitor) take(ctx context.Context, r Replica, run []*blocks.Served) error {
	last := run[len(run)-1]
	tree := m.ledger.Tree()
	for _, b := range run {
		leaves, err := blocks.Leaves(b)
		if err == nil && !m.memory.Public { // a hash in place of a record would not change the root
			_, _, err = blocks.Contents(b)
		}
		if err == nil {
			err = blocks.Grow(tree, leaves)
		}
		if err != nil {
			return err
		}
	}
	c, err := tlog.ParseCertificate(last.GetCertificate())
	if err != nil {
		return err
	}
	if err := m.network.Check(ctx, r.Client, m.verifier, c); err != nil {
		return fmt.Errorf("block %d: %w", last.GetHeight(), err)
	}
	subject := "replica/" + r.Name
	if c.Checkpoint.Size != tree.Size() || c.Checkpoint.Root != tree.Root() {
		by := shown{Size: c.Checkpoint.Size, Root: c.Checkpoint.Root}
		f := Finding{Kind: NotExtended, Subject: subject, Checkpoints: []string{m.memory.Newest,
			string(last.GetCertificate())},
			What: fmt.Sprintf("its block %d does not extend the %d records that were read before", run[0].GetHeight(),
				m.ledger.Head().Size)}
		if m.ledger.Next() == 0 {
			f.Checkpoints, f.What = f.Checkpoints[1:], "its blocks are not those that a quorum certified"
		}
		m.refute(f, by)
		return errors.New(f.What)
	}
	for _, b := range run {
		if err := m.replay(ctx, r, b); err != nil {
			m.refute(Finding{Kind: InvalidBlock, Subject: fmt.Sprintf("block/%d", b.GetHeight()), See: "lacre audit",
				Checkpoints: []string{string(last.GetCertificate())},
				What: fmt.Sprintf("%v; certified by %s", err,
					signers(string(last.GetCertificate())))}, shown{Size: tree.Size()})
			return err
		}
	}
	m.memory.Newest = string(last.GetCertificate())
	return nil
}

// replay validates one block and reports its contents.
func (m *Monitor) replay(ctx context.Context, r Replica, b *ledgerv1.StreamBlocksResponse) error {
	if m.memory.Public {
		leaves, err := blocks.Leaves(b)
		if err != nil {
			return err
		}
		ref, err := m.ledger.Follow(leaves, m.verifier)
		if err != nil {
			return err
		}
		return m.statements(ref, b.GetLeaves())
	}
	whole := &audit.Block{Height: b.GetHeight()}
	for _, leaf := range b.GetLeaves() {
		whole.Leaves = append(whole.Leaves, leaf.GetRecord())
	}
	ref, err := m.ledger.Extend(ctx, r.Records, whole, m.verifier)
	if err != nil {
		return err
	}
	return m.statements(ref, b.GetLeaves())
}
