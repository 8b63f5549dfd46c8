// Package joining manages the data directory of a replica that joins from a snapshot.
//
// Source: docs/adr/0045-a-replica-joins-from-a-snapshot.md; rules C1, C7, R2 and R4.
//
//	join-from-snapshot  the operator's request; removed once it is met or given up
//	snapshot.new/       a partial store that is being built
//	snapshot/           a complete partial store that is not in use yet
//	store/              the store in use: first the genesis block, then the partial store, then the full one
//	history/            a data directory whose store replays the ledger while the partial store is in use
//	history/fetched     marks that this store has confirmed the snapshot, and is to replace the partial store
//	history/replaced/   the partial store, after its replacement has begun
//
// Invariants:
//   - A store becomes store/ only after it has adopted the lock, the promise and the applied index of its predecessor,
//     and nothing has run on the predecessor since.
//   - While store/ is missing, no build starts on the directory except by completing the exchange.
package joining

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// Dir is a replica's data directory.
type Dir struct {
	Config *replica.Config
	// Step is called after each durable step. Tests set it to simulate a crash by returning an error.
	Step func() error
}

func (d Dir) path(name string) string { return filepath.Join(d.Config.DataDir, name) }
func (d Dir) request() string         { return d.path("join-from-snapshot") }
func (d Dir) ready() string           { return d.path("snapshot") }
func (d Dir) replaced() string        { return filepath.Join(d.History().DataDir, "replaced") }
func (d Dir) fetched() string         { return filepath.Join(d.History().DataDir, "fetched") }

// RecoveryFile returns the file in which a survivor that rejoins keeps the recovery's configuration (rule C8). The
// replica needs it until it has fetched the recovery's block.
func RecoveryFile(dataDir string) string { return filepath.Join(dataDir, recoveries.AwaitedFile) }

// RecoveryRecordFile returns the file in which that survivor keeps the recovery's record, which includes the
// signatures. Release 0.5.0 does not write this file.
func RecoveryRecordFile(dataDir string) string { return filepath.Join(dataDir, "recovery.record") }

// Building returns the directory in which a partial store is built.
func (d Dir) Building() string { return d.path("snapshot.new") }

// History returns the configuration of the store that replays the history.
func (d Dir) History() *replica.Config {
	c := *d.Config
	c.DataDir = d.path("history")
	return &c
}

// Paths returns everything that a join from a snapshot adds to the directory.
func (d Dir) Paths() []string {
	return []string{d.request(), d.Building(), d.ready(), d.History().DataDir}
}

// Request asks the replica to begin with a snapshot.
func (d Dir) Request() error {
	return durable.WriteFile(d.request(), []byte("This replica will begin with a snapshot.\n"), 0o600)
}

// Requested reports whether the replica should take a snapshot.
func (d Dir) Requested() bool { return exists(d.request()) }

// Discard removes a partial store that was not completed.
func (d Dir) Discard() error { return os.RemoveAll(d.Building()) }

// Withdraw removes the request, and any snapshot that is not in use.
func (d Dir) Withdraw() error {
	// A complete snapshot is renamed first, so that a crash cannot leave half of it under that name.
	if err := d.Discard(); err != nil {
		return err
	}
	if exists(d.ready()) {
		if err := d.rename(d.ready(), d.Building()); err != nil {
			return err
		}
	}
	return errors.Join(d.Discard(), os.RemoveAll(d.request()))
}

// Built checks the store in Building, and marks it as complete. The next Settle puts it into use.
func (d Dir) Built() error {
	store, err := storage.OpenReadOnly(d.Building(), storage.Options{})
	if err != nil {
		return err
	}
	if err := store.Close(); err != nil {
		return err
	}
	return d.rename(d.Building(), d.ready())
}

// Settle puts a complete snapshot into use, and finishes an exchange of stores that a crash interrupted. Call it
// before the store is opened.
func (d Dir) Settle() error {
	store := d.Config.StoreDir()
	switch {
	case exists(d.ready()) && exists(store):
		return d.install()
	case exists(d.ready()) && exists(d.History().StoreDir()):
		return d.finishInstall()
	case exists(d.replaced()):
		return d.finishReplace()
	}
	return nil
}

// install exchanges the store, which holds the genesis block, for the snapshot. The store moves to the history's
// directory, where it replays the ledger.
func (d Dir) install() (err error) {
	options := storage.Options{Holder: d.Config.NodeID}
	old, err := storage.Open(d.Config.StoreDir(), options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	if head, _ := old.Head(); head.Height > 0 { // an older build has replayed blocks since
		return d.Withdraw()
	}
	partial, err := storage.Open(d.ready(), options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, partial.Close()) }()
	if err := d.step(partial.TakeOver(old)); err != nil {
		return err
	}
	// As after any fetch, the entries up to the snapshot's must not make blocks again (rule R4).
	head, _ := partial.Head()
	if err := d.step(fsm.NoteRestored(d.Config.DataDir, head, partial.Base().Index)); err != nil {
		return err
	}
	history := d.History()
	if err := os.RemoveAll(history.DataDir); err != nil {
		return err
	}
	if err := d.step(errors.Join(os.Mkdir(history.DataDir, 0o700), durable.SyncDir(d.Config.DataDir))); err != nil {
		return err
	}
	if err := d.rename(d.Config.StoreDir(), history.StoreDir()); err != nil {
		return err
	}
	return d.finishInstall()
}

func (d Dir) finishInstall() error {
	if err := d.rename(d.ready(), d.Config.StoreDir()); err != nil {
		return err
	}
	return d.Withdraw()
}

// MarkFetched records that the history has confirmed the snapshot and has nearly all blocks of the partial store.
func (d Dir) MarkFetched() error { return durable.WriteFile(d.fetched(), nil, 0o600) }

// Fetched reports whether MarkFetched was called.
func (d Dir) Fetched() bool { return exists(d.fetched()) }

// Replace exchanges the partial store for the full one, which must have all of its blocks. Both stores must be idle,
// and the caller must close them afterwards. A crash before the first rename leaves the partial store in place.
func (d Dir) Replace(partial, full *storage.Store) error {
	if err := d.step(full.TakeOver(partial)); err != nil {
		return err
	}
	if err := d.rename(d.Config.StoreDir(), d.replaced()); err != nil {
		return err
	}
	return d.finishReplace()
}

func (d Dir) finishReplace() error {
	if !exists(d.Config.StoreDir()) {
		if err := d.rename(d.History().StoreDir(), d.Config.StoreDir()); err != nil {
			return err
		}
	}
	return os.RemoveAll(d.History().DataDir)
}

func (d Dir) rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return d.step(errors.Join(durable.SyncDir(filepath.Dir(to)), durable.SyncDir(filepath.Dir(from))))
}

func (d Dir) step(err error) error {
	if err != nil || d.Step == nil {
		return err
	}
	return d.Step()
}

// exists reports whether a file is known to be there. Opening the store reports a directory that cannot be read.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
