package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/backup"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/owner"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// Restore creates a replica's data directory from its backup. It omits the ordering log, which the other replicas
// supply again. It does not change the backup or overwrite existing data. The restored replica knows that its disk is
// outdated, and signs nothing until it has passed every height that it might have signed before (rule C7). All other
// replicas must be up, because this one has forgotten its votes. If the backup has its own copy of cold storage,
// Restore puts the objects that the replica's cold storage lacks back there.
//
// networkID must match the backup. The backup must come from this same replica. A backup made from a directory names
// no replica, so only its cosignature identifies the owner of its lock.
func Restore(c replica.Config, from string, networkID digest.Digest) (*backup.Manifest, error) {
	held, err := backup.Held(from)
	if err != nil {
		return nil, err
	}
	if held == nil {
		return nil, fmt.Errorf("%s holds no backup: it has no %s", from, backup.ManifestName)
	}
	if held.NetworkID != networkID.String() {
		return nil, fmt.Errorf("the backup belongs to network %s, want %s", held.NetworkID, networkID)
	}
	if held.NodeID != "" && held.NodeID != c.NodeID {
		return nil, fmt.Errorf("the backup belongs to replica %q and the configuration to %q: a replica must not start "+
			"from another replica's lock and cosignatures", held.NodeID, c.NodeID)
	}
	for _, path := range []string{c.StoreDir(), c.RaftDir()} {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%w: %s exists; move it elsewhere and keep it", ErrInitialised, path)
		}
	}
	if err := owner.Claim(&c, networkID); err != nil {
		return nil, err
	}
	if err := backup.RestoreCold(context.Background(), from, c.Cold.Store); err != nil {
		return nil, err
	}
	if err := os.RemoveAll(unfinishedStore(&c)); err != nil { // or a later Join would remove a used ordering log
		return nil, err
	}
	making := filepath.Join(c.DataDir, "store.restoring")
	if err := os.RemoveAll(making); err != nil { // left by an interrupted restoration
		return nil, err
	}
	if err := os.MkdirAll(making, 0o700); err != nil {
		return nil, err
	}
	if err := os.CopyFS(making, os.DirFS(filepath.Join(from, "store"))); err != nil {
		return nil, err
	}
	if err := detach(&c, making); err != nil {
		return nil, storage.AsReason(err)
	}
	if err := os.Rename(making, c.StoreDir()); err != nil {
		return nil, err
	}
	return held, durable.SyncDir(c.DataDir)
}

// detach prepares a copied store to run without its ordering log.
func detach(c *replica.Config, dir string) (err error) {
	store, err := storage.Open(dir, storage.Options{Holder: c.NodeID})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if err := ownsLock(c, store); err != nil {
		return err
	}
	head, ok := store.Head()
	if !ok {
		return errors.New("the backup has no block")
	}
	if applied := store.AppliedIndex(); applied > 0 {
		if err := fsm.NoteRestored(c.DataDir, head, applied); err != nil {
			return err
		}
	}
	if err := store.KeepQuiet(storage.QuietUntilHeard); err != nil { // rule C7
		return err
	}
	return store.ForgetApplied()
}

// ownsLock checks that the lock in a store was signed by this replica.
func ownsLock(c *replica.Config, store *storage.Store) error {
	lock := store.Lock()
	if lock.IsZero() {
		return nil
	}
	config, err := state.GetConfig(store)
	if err != nil {
		return err
	}
	own, err := fsm.CosignatureOf(store)
	if err != nil || own == nil {
		return err
	}
	if want := state.CosignerName(config.Origin(), c.NodeID); own.Cosignature.Name != want {
		return fmt.Errorf("the newest cosignature in the backup was made by %s, and this replica is %s: never start one "+
			"replica on the disk of another", own.Cosignature.Name, want)
	}
	return nil
}
