package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/genesis"
	"github.com/lacre-metrology/lacre/services/ledger/internal/joining"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// Rejoin is like Recover, for a surviving replica whose newest block is not the one that the recovery continues from,
// because it cosigned another history or lacks blocks (rule C8). Rejoin renames the replica's data to names that end
// in .before-recovery, replaces the old keys with the new ones, and initialises it as a joining replica, which fetches
// the ledger from the others when it starts. Nothing is removed. If it is rerun after a crash, Rejoin resumes. It
// fails if the recovery lacks a signature that this replica's known configuration requires. It also fails if the
// replica should use Recover instead, or if the recovery directly follows an uncertified one.
func Rejoin(c replica.Config, signed *envelope.Envelope, log *slog.Logger) error {
	message, err := recoveryOf(signed)
	if err != nil {
		return err
	}
	leaf, err := record.FromEnvelope(signed)
	if err != nil {
		return err
	}
	if resumesRejoin(&c) {
		if kept, err := os.ReadFile(joining.RecoveryFile(c.DataDir)); err == nil && !bytes.Equal(kept, signed.Payload) {
			return errors.New("this replica is rejoining by another recovery: give that file, or start the replica")
		}
	} else {
		if err := checkRejoin(&c, signed, message); err != nil {
			return err
		}
		if err := numberEarlierFiles(&c); err != nil {
			return err
		}
		if err := durable.WriteFile(joining.RecoveryFile(c.DataDir), signed.Payload, 0o600); err != nil {
			return err
		}
		for _, path := range replacedData(&c) {
			if err := os.Rename(path, path+asideSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		if err := durable.SyncDir(filepath.Clean(c.DataDir)); err != nil {
			return err
		}
	}
	if err := durable.WriteFile(joining.RecoveryRecordFile(c.DataDir), leaf, 0o600); err != nil {
		return err
	}
	if err := certify.ForgetSeen(c.DataDir); err != nil {
		return err
	}
	if err := reinitialise(&c, log); err != nil {
		return err
	}
	return errors.Join(replaceKey(c.CosignerKey), replaceKey(c.LogKey))
}

// replacedData returns the paths that Rejoin renames. The store is last: while it is in place, a rerun starts over.
func replacedData(c *replica.Config) []string {
	return append(joining.Dir{Config: c}.Paths(), c.RaftDir(), fsm.RestoringFile(c.DataDir), c.StoreDir())
}

// resumesRejoin reports whether Rejoin has renamed the store, and the replica has fetched no block since.
func resumesRejoin(c *replica.Config) bool {
	if renamed := exists(c.StoreDir() + asideSuffix); !renamed || !exists(c.StoreDir()) {
		return renamed
	}
	store, err := storage.Open(c.StoreDir(), storage.Options{Holder: c.NodeID})
	if err != nil {
		return false // checkRejoin reports it
	}
	defer store.Close() //nolint:errcheck // nothing is written.
	head, _ := store.Head()
	return head.Height == 0
}

// reinitialise initialises the directory of a joining replica. It also handles an earlier attempt that was interrupted
// before it stored a block.
func reinitialise(c *replica.Config, log *slog.Logger) error {
	err := begin(*c, nil, time.Now, log)
	if !errors.Is(err, ErrInitialised) {
		return err
	}
	store, err := storage.Open(c.StoreDir(), storage.Options{Holder: c.NodeID})
	if err != nil {
		return storage.AsReason(err)
	}
	_, begun := store.Head()
	if err := store.Close(); err != nil || begun {
		return err
	}
	if err := os.RemoveAll(c.StoreDir()); err != nil {
		return err
	}
	return begin(*c, nil, time.Now, log)
}

// checkRejoin checks the preconditions of Rejoin.
func checkRejoin(c *replica.Config, signed *envelope.Envelope, message *recordv1.NetworkConfig) error {
	// Open for writing, to make sure that no replica is running on the store.
	store, err := storage.Open(c.StoreDir(), storage.Options{Holder: c.NodeID})
	if err != nil {
		return storage.AsReason(err)
	}
	defer store.Close() //nolint:errcheck // nothing is written.
	config, err := state.GetConfig(store)
	if err != nil {
		return err
	}
	head, ok := store.Head()
	if config == nil || !ok {
		return fmt.Errorf("%s holds no ledger", c.StoreDir())
	}
	recovery := message.GetRecovery()
	switch {
	case config.Digest == signed.Digest():
		return fmt.Errorf("this replica has applied the recovery already: it is in block %d", config.Height)
	case head.Height == recovery.GetHeight() && bytes.Equal(head.Header[:], recovery.GetHeader()):
		return fmt.Errorf("the recovery continues from the newest block of this replica, %d: "+
			"run \"lacre recovery apply\" without --rejoin", head.Height)
	case !bytes.Equal(message.GetHeader().GetPredecessor(), config.Digest[:]):
		return fmt.Errorf("the recovery follows configuration %x, this replica knows %s",
			message.GetHeader().GetPredecessor(), config.Digest)
	}
	network, err := genesis.NetworkOf(c.Genesis)
	if err != nil {
		return err
	}
	if got, err := digest.FromBytes(message.GetHeader().GetNetworkId()); err != nil || got != network {
		return fmt.Errorf("the recovery belongs to network %x, and genesis file %s to network %s",
			message.GetHeader().GetNetworkId(), c.Genesis, network)
	}
	parties, err := state.Parties(config, signed)
	if err != nil {
		return err
	}
	for _, p := range parties {
		if p.Missing > 0 {
			return fmt.Errorf("%s: %d signed, %d missing", p.Who, p.Signed, p.Missing)
		}
	}
	if err := recoveries.CheckProvable(config, message); err != nil {
		return err
	}
	return checkNextKeys(c, &state.Config{Message: message})
}
