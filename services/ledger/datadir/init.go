// Package datadir works on the data directory of a stopped replica. It initialises or restores the directory,
// recovers or rejoins after a disaster, and reads the directory for an auditor.
//
// Source: docs/architecture.md, rules C5 to C8.
//
// Invariants:
//   - A replica is created only by Init, from a genesis file, or by Restore, from its own backup.
//   - Existing data is never overwritten or removed. A recovery renames what it replaces.
//   - Every interrupted operation can be rerun.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/genesis"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/engine"
	"github.com/lacre-metrology/lacre/services/ledger/internal/owner"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// ErrInitialised is returned by Init if the replica already exists.
var ErrInitialised = errors.New("the replica is already initialised")

// Init initialises a replica of the network that the genesis file defines. It writes block 0, cosigned, and the
// ordering engine's first members. It is the only way to create a new replica, and never changes an existing one.
//
// A replica that is not in the genesis configuration signs nothing and knows no members. It waits until the others
// add it (rule C6).
func Init(c replica.Config, log *slog.Logger) error { return InitAt(c, time.Now, log) }

// InitAt is like Init but uses the given clock instead of the machine's.
func InitAt(c replica.Config, clock func() time.Time, log *slog.Logger) error {
	return begin(c, func(*recordv1.Replica) bool { return true }, clock, log)
}

// begin creates a replica's directory from the genesis file. If the genesis configuration names the replica,
// and founder is not nil and accepts that entry, begin also cosigns the genesis block and records the first members.
func begin(c replica.Config, founder func(*recordv1.Replica) bool, clock func() time.Time, log *slog.Logger) error {
	if err := c.Validate(); err != nil {
		return err
	}
	if err := owner.Check(&c); err != nil {
		return err
	}
	if _, err := os.Stat(c.StoreDir()); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s", ErrInitialised, c.StoreDir())
	}
	founding, err := genesis.Read(c.Genesis)
	if err != nil {
		return fmt.Errorf("genesis: %w", err)
	}
	block, err := fsm.GenesisBlock(founding)
	if err != nil {
		return err
	}
	network, err := genesis.Network(&block)
	if err != nil {
		return err
	}
	if err := owner.Claim(&c, network); err != nil {
		return err
	}
	making := unfinishedStore(&c)
	if _, err := os.Stat(making); err == nil { // an interrupted attempt made the ordering log too, and nothing has run
		if err := os.RemoveAll(c.RaftDir()); err != nil {
			return err
		}
	} else if used, _ := os.ReadDir(c.RaftDir()); len(used) > 0 {
		return fmt.Errorf("%s: %w; move %s elsewhere and keep it", c.RaftDir(), ordering.ErrNotEmpty, c.DataDir)
	}
	if err := os.RemoveAll(making); err != nil {
		return err
	}
	store, err := storage.Open(making, storage.Options{Holder: c.NodeID})
	if err != nil {
		return err
	}
	if err := errors.Join(storeGenesis(&c, store, block, founder, clock, log), store.Close()); err != nil {
		return err
	}
	if err := os.Rename(making, c.StoreDir()); err != nil {
		return err
	}
	return durable.SyncDir(c.DataDir)
}

// unfinishedStore returns the directory in which begin creates the store. While it exists, the replica has never run.
func unfinishedStore(c *replica.Config) string { return filepath.Join(c.DataDir, "store.new") }

func storeGenesis(c *replica.Config, store *storage.Store, block storage.Block, founder func(*recordv1.Replica) bool,
	clock func() time.Time, log *slog.Logger) error {
	pending := store.Pending()
	if err := pending.Add(block); err != nil {
		return err
	}
	config, err := state.GetConfig(pending)
	if err != nil {
		return err
	}
	if entry := config.Replica(c.NodeID); entry != nil && founder != nil && founder(entry) {
		signer, err := certify.OpenSigner(c, config.Origin(), clock, storage.Lock{})
		if err != nil {
			return err
		}
		signer.SignFrom(0) // nothing was signed before (rule C7)
		signed, err := signer.Sign(block.Ref, nil)
		if err != nil {
			return err
		}
		block.Lock, block.Cosignature = signer.Lock(), fsm.Lines(signed)
		if err := engine.Found(c.RaftDir(), config, log); err != nil {
			return err
		}
	}
	return store.Commit(storage.Batch{Blocks: []storage.Block{block}})
}

// NetworkOf checks a genesis file with the ledger's transition, and returns the id of the network that it defines.
func NetworkOf(genesisFile string) (digest.Digest, error) { return genesis.NetworkOf(genesisFile) }

// ReadGenesis reads a genesis file. It checks only the encoding.
func ReadGenesis(path string) (*recordv1.Genesis, error) { return genesis.Read(path) }
