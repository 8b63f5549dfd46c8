package follower

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/platform/durable"
)

const (
	// keepEvery is the number of blocks that a follower might have to reread after a crash: about two seconds of
	// replay.
	keepEvery = 4096
	// keepAtMost is the minimum interval between saves while no node changes. It limits disk writes during the first
	// read of a long ledger.
	keepAtMost = 30 * time.Second
	// maxKeptBytes is the size limit for reading the file. The file has a few hundred bytes for each administrative
	// statement, and 1.4 MB of block references.
	maxKeptBytes = 1 << 30
)

// keeper saves the verified state in a file, so that the next start resumes from it. Only the end of Run waits for
// a save, so a disk that fails or hangs slows the next start but does not affect this process.
type keeper struct {
	path      string // "" disables saving
	networkID digest.Digest
	log       *slog.Logger
	every     uint64        // keepEvery; tests override it
	atMost    time.Duration // keepAtMost; tests override it
	write     func(path string, content []byte, mode fs.FileMode) error

	started atomic.Uint64 // 1 + the height that Run resumed from; 0 if it started at the genesis block
	height  atomic.Uint64 // saved height plus 1; 0 if nothing is saved

	saving  sync.WaitGroup
	writing sync.Mutex              // serialises saves
	pending atomic.Pointer[unsaved] // the newest state that waits for its save

	// The following fields are owned by Run's goroutine.
	last         time.Time // when a save was last requested
	nodesChanged uint64    // the chain's nodesChanged at that time
	replaced     bool      // the file has the state of a recovered ledger, which the chain must not overwrite
}

// unsaved is a certified state and its tree.
type unsaved struct {
	snapshot *Snapshot
	tree     *tlog.Range
}

func newKeeper(path string, networkID digest.Digest, log *slog.Logger) *keeper {
	return &keeper{path: path, networkID: networkID, log: log, every: keepEvery, atMost: keepAtMost,
		write: durable.WriteFile}
}

// load positions a chain at the end of the saved state. If the file is unusable, load logs the problem and uses
// none of it, and the chain starts at the genesis block.
func (k *keeper) load(ctx context.Context, c *chain) {
	if k.path == "" {
		return
	}
	if err := durable.Sweep(k.path); err != nil {
		k.log.WarnContext(ctx, "the temporary file of an interrupted write could not be removed", "error", err)
	}
	s, tree, err := k.read(c)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		k.log.InfoContext(ctx, "no saved state of the ledger yet", "file", k.path)
	case err != nil:
		k.log.WarnContext(ctx, "the saved state of the ledger cannot be used: starting without it",
			"file", k.path, "error", err)
	default:
		c.certified, c.tree = s, tree
		if s.remote != nil {
			s.remote.advance(s.head.Admin, nil)
		}
		k.height.Store(s.head.Height + 1)
		k.started.Store(s.head.Height + 1)
		k.log.InfoContext(ctx, "following the ledger from the saved state", "file", k.path, "height", s.head.Height, "root",
			s.head.Root.String())
	}
}

func (k *keeper) read(c *chain) (*Snapshot, *tlog.Range, error) {
	info, err := os.Stat(k.path)
	if err != nil {
		return nil, nil, err
	}
	if info.Size() > maxKeptBytes {
		return nil, nil, fmt.Errorf("it has %d bytes, at most %d are read", info.Size(), maxKeptBytes)
	}
	b, err := os.ReadFile(k.path)
	if err != nil {
		return nil, nil, err
	}
	return decodeFor(c.remote, b, k.networkID, c.verifier)
}

// offer saves a chain's certified state in the background if a save is due. At most one save runs and one waits.
func (k *keeper) offer(ctx context.Context, c *chain) {
	if !k.due(c) {
		return
	}
	k.last = time.Now()
	k.nodesChanged = c.nodesChanged
	if k.pending.Swap(&unsaved{snapshot: c.certified, tree: c.tree.Clone()}) != nil {
		return // the waiting save takes the newer state
	}
	k.saving.Go(func() {
		k.writing.Lock()
		defer k.writing.Unlock()
		next := k.pending.Swap(nil)
		k.save(ctx, next.snapshot, next.tree)
	})
}

// due reports whether to save a chain's certified state now. A change of a node or of the configuration is saved at
// once, so that a crash does not bring retired keys back.
func (k *keeper) due(c *chain) bool {
	if k.path == "" {
		return false
	}
	saved := k.height.Load()
	nodesUnsaved := c.nodesChanged > saved
	if nodesUnsaved && c.nodesChanged != k.nodesChanged {
		return true
	}
	farAhead := c.certified.head.Height+1 >= saved+k.every
	return (nodesUnsaved || farAhead) && time.Since(k.last) >= k.atMost
}

// finish waits for a pending save and then saves the final state.
func (k *keeper) finish(ctx context.Context, c *chain) {
	k.saving.Wait()
	if k.path != "" && !k.replaced && c.certified != nil && c.certified.head.Height+1 > k.height.Load() {
		k.save(context.WithoutCancel(ctx), c.certified, c.tree)
	}
}

func (k *keeper) save(ctx context.Context, s *Snapshot, tree *tlog.Range) {
	if err := k.write(k.path, encode(k.networkID, s, tree), 0o600); err != nil {
		k.log.WarnContext(ctx, "the state of the ledger could not be saved: the next start will read more of the ledger",
			"file", k.path, "height", s.head.Height, "error", err)
		return
	}
	k.height.Store(s.head.Height + 1)
	k.log.DebugContext(ctx, "the state of the ledger is saved", "file", k.path, "height", s.head.Height)
}
