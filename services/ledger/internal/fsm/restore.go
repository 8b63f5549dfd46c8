package fsm

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// Fetch streams blocks from the other replicas, trying one after another, and passes each block to the second
// callback. Before it tries a replica, it calls the first callback to get the first height to stream. The given height
// is the last one. An error from the second callback means that the block is bad, and Fetch tries the next replica.
type Fetch func(ctx context.Context, from func() uint64, to uint64,
	take func(*replicav1.FetchBlocksResponse) error) error

// Fetched blocks are committed once their number or their size reaches these limits and a certificate covers them.
const (
	fetchBatch      = 64
	fetchBatchBytes = 16 << 20
)

// pointer is the content of a snapshot. It identifies a state but does not contain it.
type pointer struct {
	height  uint64
	header  digest.Digest
	applied uint64 // ordering index
}

const pointerBytes = 8 + digest.Size + 8

// Pointer returns a pointer to the current state. It fails while the state holds blocks whose entries do not count
// as applied yet.
func (m *Machine) Pointer() ([]byte, error) {
	if m.Restoring() {
		return nil, fmt.Errorf("entries up to %d are being replayed, %d are applied: no snapshot yet", m.restored.applied,
			m.AppliedIndex())
	}
	head := m.Head().Block
	return pointer{height: head.Height, header: head.Header, applied: m.AppliedIndex()}.encode(), nil
}

// Pointer returns a pointer to the state after a block that includes the effects of all entries up to an ordering
// index. A recovery needs this function, because a recovery's block is made without an entry.
func Pointer(block state.BlockRef, applied uint64) []byte {
	return pointer{height: block.Height, header: block.Header, applied: applied}.encode()
}

func parsePointer(b []byte) (p pointer, err error) {
	if len(b) != pointerBytes {
		return p, fmt.Errorf("snapshot pointer has %d bytes, want %d", len(b), pointerBytes)
	}
	p.height = binary.BigEndian.Uint64(b)
	copy(p.header[:], b[8:])
	p.applied = binary.BigEndian.Uint64(b[8+digest.Size:])
	return p, nil
}

// Restore fetches the blocks up to the one that a pointer names, and applies each through the usual transition. Blocks
// that are already stored are kept (rule R0). If the pointer contradicts them, the node stops with DATA_LOSS.
//
// A fetched block is kept only if it is covered by a certificate that came with it or is in a later header, or if it
// leads to the header that the pointer names. Blocks that a peer fabricates are dropped, and the next peer is asked.
func (m *Machine) Restore(ctx context.Context, encoded []byte) error {
	p, err := parsePointer(encoded)
	if err != nil {
		return err
	}
	if p.applied <= m.AppliedIndex() {
		return m.contradicts(p)
	}
	if head := m.Head().Block; p.height < head.Height && p.applied > m.restored.applied {
		return reason.New(reason.DataLoss, "pointer of entry %d names block %d, this replica has %d blocks at entry %d",
			p.applied, p.height, head.Height, m.AppliedIndex())
	} else if p.height > head.Height {
		if err := m.restored.begin(p); err != nil {
			return err
		}
		if err := m.fetchUpTo(ctx, m.fetch, p); err != nil {
			return err
		}
	}
	if err := m.contradicts(p); err != nil {
		return err
	}
	if err := m.store.Commit(storage.Batch{AppliedIndex: p.applied}); err != nil {
		return err
	}
	return m.restored.end(p.applied)
}

// Restoring reports whether the store holds blocks whose entries do not count as applied yet. Call it only from the
// goroutine of ApplyBatch, or before that goroutine starts.
func (m *Machine) Restoring() bool { return m.restored.applied > m.AppliedIndex() }

// Goal returns the height up to which blocks are being fetched, or 0 if no fetch is running.
func (m *Machine) Goal() uint64 { return m.goal.Load() }

// CatchUp fetches the blocks up to a certified one, whose entry has the given ordering index. It is for a replica
// that is too far behind to wait for the ordering engine, and must be called before the engine starts. The entries
// up to that index then make no blocks here (rule R4). A block is kept only if a certificate covers it. A wrong
// index makes this replica unusable, as a wrong pointer from a leader does, but harms no other replica.
func (m *Machine) CatchUp(ctx context.Context, height, index uint64) error {
	p := pointer{height: height, applied: index}
	switch {
	case height <= m.Head().Block.Height:
		return nil
	case index <= m.AppliedIndex() || index < m.restored.applied || index == m.restored.applied &&
		height != m.restored.height:
		return fmt.Errorf("the other replicas report that block %d comes from entry %d, but this replica has %d blocks "+
			"from %d entries", height, index,
			m.Head().Block.Height, max(m.AppliedIndex(), m.restored.applied))
	}
	if err := m.restored.begin(p); err != nil {
		return err
	}
	return m.fetchUpTo(ctx, m.fetch, p)
}

// Resume finishes a restoration that an earlier process left incomplete. Call it before the ordering engine starts.
func (m *Machine) Resume(ctx context.Context) error {
	if err := m.restored.end(m.AppliedIndex()); err != nil {
		return err
	}
	if p := m.restored.pointer; p.height > m.Head().Block.Height {
		return m.fetchUpTo(ctx, m.fetch, p)
	}
	return nil
}

// finishedRestoring returns an error if blocks must still be fetched before entries may be applied.
func (m *Machine) finishedRestoring() error {
	if p := m.restored.pointer; p.height > m.Head().Block.Height {
		return fmt.Errorf("fetched blocks up to %d of %d for entry %d; the rest will be fetched after a "+
			"restart", m.Head().Block.Height, p.height, p.applied)
	}
	return nil
}

// contradicts returns DATA_LOSS if a pointer does not match the local block at its height.
func (m *Machine) contradicts(p pointer) error {
	block, ok, err := m.store.Block(p.height)
	if err != nil {
		return err
	}
	if !ok || block.Header != p.header {
		return reason.New(reason.DataLoss, "pointer names header %s at block %d, this replica holds %s there",
			p.header.Short(), p.height, block.Header.Short())
	}
	return nil
}

// fetchUpTo fetches the blocks up to the one that a pointer names.
func (m *Machine) fetchUpTo(ctx context.Context, fetch Fetch, p pointer) error {
	m.goal.Store(p.height)
	defer m.goal.Store(0)
	progress := newProgress(m, p.height)
	var blocks []*replicav1.FetchBlocksResponse
	bytes := 0
	var failed error // a local failure, as opposed to a bad block from a peer
	from := func() uint64 {
		blocks, bytes = nil, 0
		return m.Head().Block.Height + 1
	}
	take := func(b *replicav1.FetchBlocksResponse) error {
		if failed != nil {
			return failed
		}
		blocks, bytes = append(blocks, b), bytes+proto.Size(b)
		if b.GetHeight() < p.height && len(blocks) < fetchBatch && bytes < fetchBatchBytes {
			return nil
		}
		kept, err := m.take(blocks, p)
		if own, ok := errors.AsType[*localError](err); ok {
			failed = own
		}
		if err == nil {
			blocks, bytes = blocks[kept:], 0
			progress.logProgress(ctx)
		}
		return err
	}
	// Raw vectors that one replica dropped may survive on another, so first ask each replica for complete blocks.
	m.wantWhole = true
	err := fetch(ctx, from, p.height, take)
	m.wantWhole = false
	if errors.Is(err, errExpired) && failed == nil && ctx.Err() == nil {
		err = fetch(ctx, from, p.height, take)
	}
	return errors.Join(failed, err)
}

// localError marks a local failure, as opposed to bad data from a peer.
type localError struct{ cause error }

func (e *localError) Error() string { return e.cause.Error() }
func (e *localError) Unwrap() error { return e.cause }

// OwnCosignature returns this replica's newest cosignature, byte for byte, or nil if it has made none.
func (m *Machine) OwnCosignature() (*certify.Signed, error) { return CosignatureOf(m.store) }

// CosignatureOf returns the newest cosignature in a store, whichever replica made it.
func CosignatureOf(store *storage.Store) (*certify.Signed, error) {
	lock := store.Lock()
	if lock.IsZero() {
		return nil, nil
	}
	config, err := state.GetConfig(store)
	if err != nil {
		return nil, err
	}
	logLine, rest, _ := strings.Cut(string(bytes.TrimSuffix(store.Cosignature(), []byte("\n"))), "\n")
	s := &certify.Signed{Height: lock.Height, Checkpoint: tlog.Checkpoint{Origin: config.Origin(), Size: lock.Size,
		Root: lock.Root}}
	if s.Log, err = tlog.ParseLogSignature(logLine); err != nil {
		return nil, reason.New(reason.DataLoss, "stored log signature: %v", err)
	}
	if s.Cosignature, err = tlog.ParseCosignature(rest); err != nil {
		return nil, reason.New(reason.DataLoss, "stored cosignature: %v", err)
	}
	quorum, err := state.QuorumAt(store, lock.Height)
	if err != nil {
		return nil, err
	}
	key, ok := quorum.Cosigner(s.Cosignature.Name)
	if !ok {
		return nil, nil // not a member of the quorum any more
	}
	if err := s.Cosignature.Verify(signature.Direct{}, key, s.Checkpoint); err != nil {
		return nil, reason.New(reason.DataLoss, "stored cosignature: %v", err)
	}
	return s, nil
}
