package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/steps"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// take replays fetched blocks. It commits the blocks that a certificate or the pointer covers, in one batch. The
// caller must pass the rest again with the blocks that follow.
func (m *Machine) take(blocks []*replicav1.FetchBlocksResponse, p pointer) (kept int, err error) {
	m.building.Lock()
	defer m.building.Unlock()
	b := m.begin()
	before := m.tree
	m.tree = before.Clone()
	for _, fetched := range blocks {
		if err := b.replay(fetched); err != nil {
			m.tree = before
			if _, ok := errors.AsType[*storage.DataLossError](err); ok {
				err = &localError{err}
			}
			return 0, err
		}
	}
	reached := b.head.Height == p.height
	named := reached && !p.header.IsZero() // the pointer names the header
	if named && b.head.Header != p.header {
		m.tree = before
		return 0, fmt.Errorf("block %d has header %s, the pointer names %s", p.height, b.head.Header.Short(),
			p.header.Short())
	}
	batch := storage.Batch{AppliedIndex: m.AppliedIndex(), Blocks: b.pending.Blocks()}
	covered := b.head.CertifiedHeight
	if n := len(b.certificates); n > 0 {
		covered = max(covered, b.certificates[n-1].Height)
	}
	for kept = len(batch.Blocks); kept > 0 && !named && batch.Blocks[kept-1].Ref.Height > covered; {
		kept--
	}
	if reached && kept < len(batch.Blocks) {
		m.tree = before
		return 0, fmt.Errorf("no certificate up to block %d covers the blocks above %d", p.height, covered)
	}
	batch.Blocks = batch.Blocks[:kept]
	if kept == 0 {
		m.tree = before
		return 0, nil
	}
	// A quorum has checked the canary reveals in certified blocks. The pointer is only one replica's word, so a reveal
	// that nothing else covers is checked against the history (rule S11).
	for _, sealed := range b.fetched[:kept] {
		if sealed.Ref.Height <= covered {
			continue
		}
		if err := sealed.CheckDeferred(b.pending); err != nil {
			m.tree = before
			if _, ok := errors.AsType[*storage.DataLossError](err); ok {
				err = &localError{err}
			}
			return 0, err
		}
	}
	if err := b.keep(batch, reached); err != nil {
		return 0, &localError{err}
	}
	return kept, nil
}

// keep commits fetched blocks, and then the certificates that came with them. It cosigns only the final block of the
// fetch, because others have certified those before it.
func (b *batchBuilder) keep(batch storage.Batch, reached bool) (err error) {
	last := &batch.Blocks[len(batch.Blocks)-1]
	var signed *certify.Signed
	if reached && last.Lacking == 0 { // rule C2
		if signed, err = b.sign(last.Ref); err != nil {
			return err
		}
		if signed != nil {
			last.Lock, last.Cosignature = b.signer.Lock(), Lines(signed)
		}
	}
	b.visible.Store(last.Ref.Height)
	if err := steps.Commit(b.store, batch); err != nil {
		return err
	}
	if b.tree.Size() != last.Ref.Size {
		if b.tree, err = b.store.Range(); err != nil {
			return err
		}
	}
	if err := b.setHead(last.Ref); err != nil {
		return err
	}
	if err := b.collector.Applied(last.Ref, signed); err != nil {
		return err
	}
	if signed != nil {
		b.publish(*signed)
	}
	return b.adopt(batch.Blocks)
}

// adopt stores the certificates of committed blocks.
func (b *batchBuilder) adopt(blocks []storage.Block) error {
	last := blocks[len(blocks)-1].Ref.Height
	own := slices.DeleteFunc(slices.Clone(b.certificates), func(c storage.Certificate) bool { return c.Height > last })
	if len(own) == 0 {
		return nil
	}
	if err := b.store.PutCertificates(own); err != nil {
		return err
	}
	newest := own[len(own)-1]
	b.collector.Adopt(certify.Certified{Block: blocks[newest.Height-blocks[0].Ref.Height].Ref, Text: newest.Note})
	return nil
}

func (b *batchBuilder) replay(fetched *replicav1.FetchBlocksResponse) error {
	lacking, err := b.allowed(fetched)
	if err != nil {
		return err
	}
	vectors, err := assignVectors(fetched.GetRecords(), fetched.GetRawVectors())
	if err != nil {
		return err
	}
	byLeaf := make(map[int]state.RawVector, len(vectors))
	for _, v := range vectors {
		byLeaf[v.Leaf] = state.DescribeRaw(v.Bytes)
	}
	options := state.Options{Verifier: b.cache, DeferHistory: true, CompactTree: true}
	sealed, err := state.Replay(b.pending, b.head, options, fetched.GetRecords(),
		func(leaf int) (state.RawVector, bool) {
			v, ok := byLeaf[leaf]
			return v, ok
		})
	if err != nil {
		return err
	}
	b.fetched = append(b.fetched, sealed)
	if err := b.add(sealed, vectors, lacking, false); err != nil || len(fetched.GetCertificate()) == 0 {
		return err
	}
	certificate, err := tlog.ParseCertificate(fetched.GetCertificate())
	if err != nil {
		return fmt.Errorf("certificate of block %d: %w", b.head.Height, err)
	}
	if got := certificate.Checkpoint; got.Size != b.head.Size || got.Root != b.head.Root {
		return fmt.Errorf("certificate of block %d is of size %d and root %s, the block has size %d and root %s",
			b.head.Height, got.Size, got.Root.Short(), b.head.Size, b.head.Root.Short())
	}
	quorum, err := state.QuorumAt(b.pending, b.head.Height)
	if err != nil {
		return err
	}
	if err := quorum.Check(b.cache, certificate); err != nil {
		return fmt.Errorf("certificate of block %d: %w", b.head.Height, err)
	}
	b.certificates = append(b.certificates, storage.Certificate{Height: b.head.Height, Note: fetched.GetCertificate()})
	return nil
}

// assignVectors assigns raw vectors, which come in the order of the measurements, to leaves. It skips empty vectors.
func assignVectors(leaves, raw [][]byte) ([]storage.RawVector, error) {
	var vectors []storage.RawVector
	measurements := 0
	for i, leaf := range leaves {
		r, err := record.Parse(leaf)
		if err != nil {
			return nil, err
		}
		if r.GetMeasurement() == nil {
			continue
		}
		if measurements == len(raw) {
			return nil, fmt.Errorf("block has more measurements than its %d raw vectors", len(raw))
		}
		if len(raw[measurements]) > 0 {
			vectors = append(vectors, storage.RawVector{Leaf: i, Bytes: raw[measurements]})
		}
		measurements++
	}
	if measurements != len(raw) {
		return nil, fmt.Errorf("block has %d measurements and %d raw vectors", measurements, len(raw))
	}
	return vectors, nil
}
