package datadir

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/wire"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/engine"
	"github.com/lacre-metrology/lacre/services/ledger/internal/owner"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
	"github.com/lacre-metrology/lacre/services/ledger/replica"
)

// NextKeyFile returns the path of the key that replaces the one at path in a recovery.
func NextKeyFile(path string) string { return strings.TrimSuffix(path, ".pem") + ".next.pem" }

// ReplacedKeyFile returns the path at which the last recovery has kept the key that it replaced at path.
func ReplacedKeyFile(path string) string { return path + asideSuffix }

// asideSuffix marks the files that a recovery replaced. They are evidence and are never removed.
const asideSuffix = ".before-recovery"

// numberEarlierFiles renames the files that an earlier recovery replaced, by appending a number. A file with the plain
// suffix then always shows a completed step of the present recovery.
func numberEarlierFiles(c *replica.Config) error {
	for _, path := range append(replacedData(c), c.CosignerKey, c.LogKey) {
		for n := 1; exists(path + asideSuffix); n++ {
			if numbered := fmt.Sprintf("%s%s.%d", path, asideSuffix, n); !exists(numbered) {
				if err := errors.Join(os.Rename(path+asideSuffix, numbered), durable.SyncDir(filepath.Dir(path))); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// LockOf returns a stopped replica's lock statement for a recovery (rule C8). The statement describes the replica's
// state and its new keys, and is signed with its cosigner key. LockOf creates the new keys beside the current ones,
// in files ending in .next.pem, and reuses them on later calls. It does not change the data directory.
func LockOf(c replica.Config) (*envelope.Envelope, error) {
	store, err := storage.OpenReadOnly(c.StoreDir(), storage.Options{Holder: c.NodeID})
	err = storage.AsReason(err)
	if reason.Of(err) == reason.DataLoss {
		return nil, fmt.Errorf("%s is damaged: %w", c.StoreDir(), err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s (is the replica stopped?): %w", c.StoreDir(), err)
	}
	defer store.Close() //nolint:errcheck // only read from.
	config, err := state.GetConfig(store)
	if err != nil {
		return nil, err
	}
	head, ok := store.Head()
	if config == nil || !ok {
		return nil, fmt.Errorf("%s holds no ledger", c.StoreDir())
	}
	own, err := identity.ReadKey(c.CosignerKey)
	if err != nil {
		return nil, err
	}
	member := config.Replica(c.NodeID)
	if member == nil || !bytes.Equal(member.GetCosignerKey(), tagged(own)) {
		cause := fmt.Errorf("cosigner_key %s is not that of replica %s in configuration %s, with which its ledger "+
			"ends at block %d", c.CosignerKey, c.NodeID, config.Digest.Short(), head.Height)
		return nil, remedy.With(cause, "if the replica has not fetched the ledger since it joined or rejoined, run "+
			"it until it has. If it cannot, or if its disk is from before the last recovery, it counts as lost")
	}
	applied, err := fsm.HeldIndex(c.DataDir, store)
	if err != nil {
		return nil, err
	}
	lock := &recordv1.RecoveryLock{
		NetworkId: config.NetworkID.Bytes(), Config: config.Digest.Bytes(), NodeId: c.NodeID,
		Head: recoveryPoint(head), AppliedIndex: applied,
	}
	if l := store.Lock(); !l.IsZero() {
		block, _, err := store.Block(l.Height)
		if err != nil {
			return nil, storage.AsReason(err)
		}
		lock.Locked = recoveryPoint(block)
	}
	if newest, ok, err := store.NewestCertificate(); err != nil {
		return nil, storage.AsReason(err)
	} else if ok {
		block, _, err := store.Block(newest.Height)
		if err != nil {
			return nil, storage.AsReason(err)
		}
		lock.Certified = recoveryPoint(block)
	}
	next := map[string]*[]byte{NextKeyFile(c.CosignerKey): &lock.CosignerKey, NextKeyFile(c.LogKey): &lock.LogKey}
	for path, into := range next {
		key, err := identity.ReadKey(path)
		if errors.Is(err, fs.ErrNotExist) {
			if _, key, err = ed25519.GenerateKey(nil); err == nil {
				err = identity.WriteKey(path, key)
			}
		}
		if err != nil {
			return nil, err
		}
		*into = tagged(key)
	}
	payload, err := wire.Encode(lock)
	if err != nil {
		return nil, err
	}
	return record.SignStatement(record.TypeRecoveryLock, payload, own)
}

// KeepsQuiet reports whether a stopped replica knows that its lock may omit some of its cosignatures (rule C7).
func KeepsQuiet(c replica.Config) (bool, error) {
	store, err := storage.OpenReadOnly(c.StoreDir(), storage.Options{Holder: c.NodeID})
	if err != nil {
		return false, storage.AsReason(err)
	}
	return store.Quiet() > store.Lock().Height, store.Close()
}

func tagged(key ed25519.PrivateKey) []byte {
	k, err := signature.KeyOf(signature.Ed25519, key.Public())
	if err != nil {
		return nil // matches no key in a configuration
	}
	return k.Bytes()
}

func recoveryPoint(b state.BlockRef) *recordv1.RecoveryPoint {
	return &recordv1.RecoveryPoint{Height: b.Height, Header: b.Header.Bytes(), Size: b.Size, Root: b.Root.Bytes()}
}

// Recovered is the result of Recover.
type Recovered struct {
	Height uint64 // height of the recovery's block
	Done   bool   // whether the recovery had already been applied
}

// Recover applies a recovery to a stopped replica (rule C8). A majority of the root keys must have signed the
// recovery. It builds the recovery's block on top of the block that the recovery continues from, and cosigns it with
// the replica's new key. It then starts a new ordering log with the new members, and replaces the old keys with the
// new ones. Replaced files are kept beside their replacements. If it is rerun after a crash, Recover resumes. If the
// replica's newest block is not exactly the one that the recovery continues from, Recover fails and changes nothing.
// It does the same if verifiers would reject the result, because the recovery directly follows an uncertified one.
func Recover(c replica.Config, signed *envelope.Envelope, log *slog.Logger) (Recovered, error) {
	return RecoverAt(c, signed, time.Now, log)
}

// recoveryOf decodes the configuration in a signed recovery.
func recoveryOf(signed *envelope.Envelope) (*recordv1.NetworkConfig, error) {
	if signed.PayloadType != record.TypeNetworkConfig {
		return nil, fmt.Errorf("the statement has type %q, and a recovery has type %q",
			signed.PayloadType, record.TypeNetworkConfig)
	}
	message := new(recordv1.NetworkConfig)
	if err := record.Decode(signed.Payload, record.MaxBytes, message); err != nil {
		return nil, err
	}
	if message.GetRecovery() == nil {
		return nil, errors.New("it is an ordinary configuration, because its field recovery is empty: submit it with " +
			"\"lacre statement submit\"")
	}
	return message, nil
}

// RecoverAt is like Recover but uses the given clock instead of the machine's.
func RecoverAt(
	c replica.Config, signed *envelope.Envelope, clock func() time.Time, log *slog.Logger,
) (r Recovered, err error) {
	message, err := recoveryOf(signed)
	if err != nil {
		return r, err
	}
	leaf, err := record.FromEnvelope(signed)
	if err != nil {
		return r, err
	}
	if err := owner.Check(&c); err != nil {
		return r, err
	}
	store, err := storage.Open(c.StoreDir(), storage.Options{Holder: c.NodeID})
	if err != nil {
		return r, storage.AsReason(err)
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	head, _ := store.Head()
	config, err := state.GetConfig(store)
	if err != nil {
		return r, err
	}
	r.Height = message.GetRecovery().GetHeight() + 1
	index := message.GetRecovery().GetOrderingIndex()
	if config.Digest != signed.Digest() {
		block, err := recoveryBlock(&c, store, head, leaf, message, clock)
		if err != nil {
			return r, err
		}
		if err := numberEarlierFiles(&c); err != nil {
			return r, err
		}
		if err := store.Commit(storage.Batch{Blocks: []storage.Block{*block}, AppliedIndex: index}); err != nil {
			return r, err
		}
		head = block.Ref
	} else if head.Height != r.Height {
		r.Done = true
		return r, nil // the replica has advanced since
	}
	if err := resetSigningState(&c, store); err != nil {
		return r, err
	}
	continued := &state.Config{Message: message}
	if err := beginOrdering(&c, index, continued, fsm.Pointer(head, index), log); err != nil {
		return r, err
	}
	return r, errors.Join(replaceKey(c.CosignerKey), replaceKey(c.LogKey))
}

// resetSigningState discards the state of rule C7 in a recovery (rule C8). Every replica gets a new cosigner key, so
// what the old keys signed is no longer binding, and a remaining ban on signing would stall the network.
func resetSigningState(c *replica.Config, store *storage.Store) error {
	if err := certify.ForgetSeen(c.DataDir); err != nil || store.Quiet() == 0 {
		return err
	}
	return store.KeepQuiet(0)
}

// recoveryBlock builds the recovery's block on this replica's head.
func recoveryBlock(
	c *replica.Config, store *storage.Store, head state.BlockRef, leaf []byte, message *recordv1.NetworkConfig,
	clock func() time.Time,
) (*storage.Block, error) {
	recovery := message.GetRecovery()
	if held, ok, err := store.Block(recovery.GetHeight()); err != nil {
		return nil, storage.AsReason(err)
	} else if !ok || !bytes.Equal(held.Header[:], recovery.GetHeader()) || head.Height != recovery.GetHeight() {
		return nil, fmt.Errorf("the recovery continues from block %d, header %x, but the newest block of this replica is "+
			"%d, header %s. Run \"lacre recovery apply --rejoin\": it renames the contents of %s to preserve them as "+
			"evidence, and lets the replica rejoin with its new keys",
			recovery.GetHeight(), recovery.GetHeader(), head.Height, head.Header, c.DataDir)
	}
	sealed, err := fsm.SealRecovery(store, head, leaf)
	if err != nil {
		return nil, err
	}
	config, err := state.GetConfig(store)
	if err != nil {
		return nil, err
	}
	if err := recoveries.CheckProvable(config, message); err != nil {
		return nil, err
	}
	tree, err := store.Range()
	if err != nil {
		return nil, err
	}
	nodes := storage.Extend(tree, sealed.LeafHashes)
	made := &storage.Block{
		Ref: sealed.Complete(tree.Root()), Leaves: sealed.Records, LeafHashes: sealed.LeafHashes, Nodes: nodes,
		Writes: sealed.Writes,
	}
	after := state.Config{Message: message}
	if err := checkNextKeys(c, &after); err != nil {
		return nil, err
	}
	next := *c
	next.CosignerKey, next.LogKey = NextKeyFile(c.CosignerKey), NextKeyFile(c.LogKey)
	signer, err := certify.OpenSigner(&next, config.Origin(), clock, storage.Lock{})
	if err != nil {
		return nil, err
	}
	signer.SignFrom(0) // the new key has signed nothing (rule C7)
	cosigned, err := signer.Sign(made.Ref, nil)
	if err != nil {
		return nil, err
	}
	made.Lock, made.Cosignature = signer.Lock(), fsm.Lines(cosigned)
	return made, nil
}

// checkNextKeys checks that the new keys on disk are those that the recovery names for this replica.
func checkNextKeys(c *replica.Config, after *state.Config) error {
	own := after.Replica(c.NodeID)
	if own == nil {
		return fmt.Errorf("the recovery does not name replica %s, which cannot continue", c.NodeID)
	}
	next := map[string][]byte{NextKeyFile(c.CosignerKey): own.GetCosignerKey(), NextKeyFile(c.LogKey): own.GetLogKey()}
	for path, want := range next {
		key, err := identity.ReadKey(path)
		if err != nil {
			return err
		}
		if got := tagged(key); !bytes.Equal(got, want) {
			return fmt.Errorf("%s holds the key %x, the recovery names %x for %s", path, got, want, c.NodeID)
		}
	}
	return nil
}

// beginOrdering replaces the ordering engine's directory with one that starts at an index. The old directory is kept
// beside it.
func beginOrdering(
	c *replica.Config, index uint64, config *state.Config, pointer []byte, log *slog.Logger,
) error {
	aside := c.RaftDir() + asideSuffix
	if _, err := os.Stat(aside); errors.Is(err, fs.ErrNotExist) {
		if err := os.Rename(c.RaftDir(), aside); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := durable.SyncDir(c.DataDir); err != nil {
			return err
		}
	}
	if exists(c.RaftDir()) {
		return nil // an earlier attempt completed this step
	}
	making := c.RaftDir() + ".new"
	if err := os.RemoveAll(making); err != nil { // left by an interrupted attempt
		return err
	}
	if err := engine.Continue(making, index, config, pointer, log); err != nil {
		return err
	}
	if err := os.Rename(making, c.RaftDir()); err != nil {
		return err
	}
	return durable.SyncDir(c.DataDir)
}

// replaceKey replaces the key at path with the new key.
func replaceKey(path string) error {
	if _, err := os.Stat(NextKeyFile(path)); errors.Is(err, fs.ErrNotExist) {
		return nil // already done
	}
	if _, err := os.Stat(path + asideSuffix); errors.Is(err, fs.ErrNotExist) {
		if err := os.Link(path, path+asideSuffix); err != nil {
			return err
		}
	}
	return os.Rename(NextKeyFile(path), path)
}

// Config returns the configuration in force after the directory's newest block, which may not be certified.
func (a *Archive) Config() (*state.Config, error) {
	config, err := state.GetConfig(a.store)
	if err != nil {
		return nil, storage.AsReason(err)
	}
	if config == nil || a.Blocks() == 0 {
		return nil, errors.New("the directory holds no ledger")
	}
	return config, nil
}

// PlanRecovery returns the directory's configuration and the plan for a recovery that continues from its newest
// block, given the locks of the surviving replicas. The plan includes that block.
func (a *Archive) PlanRecovery(locks []*envelope.Envelope) (*state.Config, *state.RecoveryPlan, error) {
	config, err := a.Config()
	if err != nil {
		return nil, nil, err
	}
	head, _ := a.store.Head()
	plan, err := state.PlanRecovery(a.store, head, locks, state.Options{})
	return config, plan, storage.AsReason(err)
}
