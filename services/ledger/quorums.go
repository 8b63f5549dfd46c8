package ledger

import (
	"fmt"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/epoch"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// quorumReader provides the cosignature collector with the quorum and the local block at each height.
type quorumReader struct {
	store  *storage.Store
	nodeID string
	cached atomic.Pointer[quorums] // quorums of the configuration in force
}

// quorums holds the quorums of the configuration in force. They are built once per configuration.
type quorums struct {
	config            digest.Digest
	height            uint64 // height of the block that contains the configuration
	at, after         *state.Quorum
	wasMember, member bool // whether the previous and the current configuration name this replica
}

// QuorumAt implements certify.Ledger. A replica that is catching up certifies blocks under configurations that may be
// several versions older than the one in force.
func (r *quorumReader) QuorumAt(height uint64) (*state.Quorum, bool, error) {
	q, err := r.quorums()
	switch {
	case err != nil:
		return nil, false, err
	case height > q.height:
		return q.after, q.member, nil
	case height == q.height:
		return q.at, q.wasMember, nil
	default:
		return r.earlier(height)
	}
}

// earlier implements QuorumAt for heights below the block that contains the configuration in force.
func (r *quorumReader) earlier(height uint64) (*state.Quorum, bool, error) {
	config, err := state.GetConfig(r.store)
	if err != nil {
		return nil, false, err
	}
	first, err := epoch.ConfigBlock(r.store, height)
	if err != nil {
		return nil, false, err
	}
	before, after, err := epoch.Change(r.store, first.Height)
	if err != nil {
		return nil, false, err
	}
	if height > first.Height {
		before = nil
	}
	known := after
	if before != nil {
		known = before
	}
	quorum, err := state.ChangeQuorum(config.NetworkID, before, after)
	return quorum, r.isOf(known), err
}

func (r *quorumReader) isOf(config *recordv1.NetworkConfig) bool {
	return (&state.Config{Message: config}).Replica(r.nodeID) != nil
}

func (r *quorumReader) quorums() (*quorums, error) {
	head, _ := r.store.Head()
	if q := r.cached.Load(); q != nil && q.config == head.Config {
		return q, nil
	}
	config, err := state.GetConfig(r.store)
	if err != nil {
		return nil, err
	}
	q := &quorums{config: config.Digest, height: config.Height, member: r.isOf(config.Message)}
	q.wasMember = q.member
	if config.Previous != nil {
		q.wasMember = r.isOf(config.Previous)
	}
	if q.at, err = state.ChangeQuorum(config.NetworkID, config.Previous, config.Message); err != nil {
		return nil, err
	}
	if q.after, err = state.ChangeQuorum(config.NetworkID, nil, config.Message); err != nil {
		return nil, err
	}
	r.cached.Store(q)
	return q, nil
}

// Block implements certify.Ledger.
func (r *quorumReader) Block(height uint64) (state.BlockRef, bool, error) {
	return r.store.Block(height)
}

// RootAt implements certify.Ledger. It never reads cold storage, so among moved records it knows only the roots of
// blocks. An honest replica signs no other root.
func (r *quorumReader) RootAt(size uint64) (digest.Digest, error) {
	if size > 0 && size < r.store.ColdRecords() {
		block, err := epoch.BlockOf(r.store, size-1)
		if err == nil && block.Size != size {
			return digest.Zero, fmt.Errorf("no block ends at size %d: %w", size, errInColdStorage)
		}
		return block.Root, err
	}
	tree, err := tlog.RangeAt(r.store, size)
	if err != nil {
		return digest.Zero, err
	}
	return tree.Root(), nil
}
