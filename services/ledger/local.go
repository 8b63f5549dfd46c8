package ledger

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/registry"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/cold"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/owner"
	"github.com/lacre-metrology/lacre/services/ledger/internal/snapshot"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// cacheEntries is enough for the signatures of a few thousand certificates, and for those of submissions.
const cacheEntries = 1 << 16

// errNoLedger lists the remedies in an order that is safe to follow.
var errNoLedger = errors.New("the replica has no ledger in its data_dir. If it had one, check that the disk is " +
	"mounted. If the disk is lost, run \"lacre ledger restore\" with a backup, or \"lacre ledger join\" without one. " +
	"Rerun \"lacre init DIR --network NETDIR\" only if that command was interrupted")

// localLedger is this replica's copy of the ledger: the data on its disk, and the part of it that a quorum has
// certified. Its parts are safe for concurrent use.
type localLedger struct {
	nodeID  string // node ID of this replica
	dataDir string
	log     *slog.Logger
	// stopTimeout bounds the wait for the last certificate. Tests override it.
	stopTimeout time.Duration

	store     *storage.Store
	bucket    *cold.Bucket       // cold storage of old raw vectors and records, read by the store; may be nil
	coldCheck *coldCheck         // nil if bucket is, and for a partial store
	archive   *certify.Archive   // writes certificates to disk in the background
	collector *certify.Collector // combines cosignatures into certificates
	signer    *certify.Signer    // makes this replica's cosignatures, when rule C7 allows
	cache     *signature.Cache   // signatures that were verified
	registry  identity.Registry  // identities and roles, from certified state
	machine   *fsm.Machine       // applies what was ordered; set by startMachine
	snapshots *snapshot.Source   // serves new replicas; set by startMachine

	continued atomic.Pointer[state.BlockRef] // see noteContinued; may be nil
}

// openLedger opens the ledger in the store, which must belong to this replica.
func openLedger(
	c *Config, clock func() time.Time, damaged func(error), log *slog.Logger,
) (_ *localLedger, err error) {
	if _, err := os.Stat(c.StoreDir()); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoLedger, err)
	}
	if err := owner.Check(c); err != nil {
		return nil, err
	}
	l := &localLedger{nodeID: c.NodeID, dataDir: c.DataDir, log: log, stopTimeout: drainTimeout}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.close())
		}
	}()
	options := storage.Options{Holder: c.NodeID, SegmentBytes: c.SegmentBytes, DeferHistoryCheck: true}
	if c.Cold.Store != "" {
		if l.bucket, err = cold.OpenExisting(c.Cold.Store); err != nil {
			return nil, err
		}
		options.Cold, options.ColdTimeout = l.bucket, c.Cold.Timeout
	}
	if l.store, err = storage.Open(c.StoreDir(), options); err != nil {
		return nil, err
	}
	if n := l.store.ColdSegments(); n > 0 && l.bucket == nil {
		err := fmt.Errorf("raw vectors of %d segments are in cold storage, and none is configured", n)
		return nil, remedy.With(err, "set cold.store")
	}
	if n := l.store.ColdRecords(); n > 0 && l.bucket == nil {
		err := fmt.Errorf("%d records are in cold storage, and none is configured", n)
		return nil, remedy.With(err, "set cold.store")
	}
	config, err := state.GetConfig(l.store)
	if err != nil {
		return nil, err
	}
	if config == nil {
		return nil, errors.New("the store has no genesis block: its initialisation was interrupted; remove the data " +
			"directory and rerun the interrupted command: \"lacre init\", \"lacre ledger join\" or \"lacre ledger restore\"")
	}
	if err := state.CheckVersion(l.store); err != nil {
		return nil, err
	}
	if err := owner.Learn(c, l.store, config); err != nil {
		return nil, err
	}
	if err := l.startColdCheck(c, owner.Name(c, config.NetworkID)); err != nil {
		return nil, err
	}
	if err := l.openCertification(c, config.Origin(), clock, damaged); err != nil {
		return nil, err
	}
	return l, nil
}

// openCertification continues from the newest certificate on the disk.
func (l *localLedger) openCertification(
	c *Config, origin string, clock func() time.Time, damaged func(error),
) error {
	certified, err := certify.Newest(l.store)
	if err != nil {
		return err
	}
	if l.signer, err = certify.OpenSigner(c, origin, clock, l.store.Lock()); err != nil {
		return err
	}
	l.archive = certify.NewArchive(l.store)
	l.cache = signature.NewCache(cacheEntries)
	quorums := &quorumReader{store: l.store, nodeID: l.nodeID}
	alarms := certify.Alarms{Diverged: l.diverged, DoubleSigned: l.doubleSigned, Outvoted: damaged}
	l.collector = certify.NewCollector(l.signer.Name(), certified, quorums, l.cache, l.archive.Keep, alarms)
	l.collector.RecallSeen(l.dataDir, l.log)
	l.registry = registry.Of(func() (state.View, uint64, digest.Digest) {
		head, _ := l.store.Head()
		certified, admin := l.collector.Newest().Block, head.Admin
		if continued := l.continued.Load(); continued != nil && continued.Height > certified.Height {
			certified = *continued
		}
		if certified.Config != head.Config {
			admin = certified.Admin // a configuration changes no role until it is certified
		}
		return l.store, certified.Size, admin
	}, l.log)
	return l.noteContinued()
}

// startMachine creates the state machine, which applies entries after the newest block. The machine publishes each
// cosignature once it is durable, and calls the last callback for each batch.
func (l *localLedger) startMachine(
	publish func(certify.Signed), fetch fsm.Fetch, committed func([]storage.Block, time.Duration),
) (err error) {
	l.snapshots = &snapshot.Source{Store: l.store, Collector: l.collector, Dir: l.dataDir,
		EntryOf: func(height uint64) (uint64, bool) { return l.machine.EntryOf(height) }}
	observe := func(blocks []storage.Block, took time.Duration) {
		l.snapshots.Committed(blocks)
		if committed != nil {
			committed(blocks, took)
		}
	}
	l.machine, err = fsm.New(fsm.Config{
		Store: l.store, Cache: l.cache, Collector: l.collector, Signer: l.signer,
		Publish: publish, Fetch: fetch, Committed: observe, Hang: endProcess(l.log), Dir: l.dataDir, Log: l.log,
	})
	return err
}

// resume gives the collector the blocks that are applied but not certified, and the exact bytes of this replica's
// newest cosignature.
func (l *localLedger) resume(publish func(certify.Signed)) error {
	own, err := l.machine.OwnCosignature()
	if err != nil {
		return err
	}
	for height := l.collector.Newest().Block.Height; height <= l.machine.Head().Block.Height; height++ {
		block, _, err := l.store.Block(height)
		if err != nil {
			return err
		}
		var mine *certify.Signed
		if own != nil && own.Height == height {
			mine = own
		}
		if err := l.collector.Applied(block, mine); err != nil {
			return err
		}
	}
	if own != nil {
		publish(*own)
	}
	return nil
}

// partial reports whether the ledger began with a snapshot and lacks the earlier blocks.
func (l *localLedger) partial() bool { return l.store.Base().Height > 0 }

func (l *localLedger) keepSeen(ctx context.Context) error {
	return l.collector.KeepSeen(ctx, l.dataDir, l.log)
}

// close closes the store and the bucket. It may be called more than once.
func (l *localLedger) close() error {
	l.coldCheck.stop()
	var failures []error
	if l.store != nil {
		failures = append(failures, l.store.Close())
	}
	if bucket := l.bucket; bucket != nil {
		l.bucket = nil
		failures = append(failures, bucket.Close())
	}
	return errors.Join(failures...)
}

// certifiedConfig returns the configuration in force, or nil while it is not certified.
func (l *localLedger) certifiedConfig() (*state.Config, error) {
	config, err := state.GetConfig(l.store)
	if err != nil || config.Height > l.collector.Newest().Block.Height {
		return nil, err
	}
	return config, nil
}

// registered returns the ids of all nodes that were ever registered.
func (l *localLedger) registered() (ids []string, err error) {
	err = l.store.Scan([]byte(state.PrefixNode), nil, func(key, _ []byte) bool {
		ids = append(ids, strings.TrimPrefix(string(key), state.PrefixNode))
		return true
	})
	return ids, err
}

// diverged logs that two replicas have signed conflicting histories. It includes both signatures as evidence.
func (l *localLedger) diverged(d *certify.DivergenceError) {
	ours, err := []byte(nil), errInColdStorage
	if d.Ours.Size > l.store.ColdRecords() {
		ours, err = l.store.CosignatureAt(d.Ours.Height)
	}
	l.log.Error("another replica cosigned a conflicting history", "error", d,
		"their_checkpoint", string(d.Theirs.Checkpoint.Body()), "their_cosignature", d.Theirs.Cosignature.Line(),
		"our_size", d.Ours.Size, "our_root", d.Ours.Root, "our_signatures", string(ours), "read_error", err)
}

// doubleSigned logs a replica that signed two histories, with both signatures.
func (l *localLedger) doubleSigned(d *certify.DoubleSignError) {
	l.log.Error("a replica signed two histories", "error", d, "cosigner", d.Other.Cosignature.Name,
		"checkpoint", string(d.Agreed.Checkpoint.Body()), "cosignature", d.Agreed.Cosignature.Line(),
		"other_checkpoint", string(d.Other.Checkpoint.Body()), "other_cosignature", d.Other.Cosignature.Line())
}
