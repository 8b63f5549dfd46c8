package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	hraft "github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// Bootstrap writes the first configuration into an empty or missing directory: the replicas of the genesis
// configuration, all as voters. Each of those replicas calls it once, with the same ids, before its first Open. A
// replica that joins later does not call it, but opens the empty directory and waits to be added.
//
// A crash during Bootstrap leaves a directory that has no members and for which Bootstrap returns
// ordering.ErrNotEmpty. That directory holds no data yet and may be removed.
func Bootstrap(dir string, replicas []string, logger *slog.Logger) (err error) {
	configuration := hraft.Configuration{Servers: voters(replicas)}
	log, snapshots, err := openStores(dir, logger, 0)
	if err != nil {
		return fmt.Errorf("bootstrap %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	config := hraft.DefaultConfig()
	config.LocalID = "bootstrap" // the library checks only that it is set
	config.Logger = newLogger(logger)
	err = hraft.BootstrapCluster(config, log, log, snapshots, nil, configuration)
	if errors.Is(err, hraft.ErrCantBootstrap) {
		return fmt.Errorf("bootstrap %s: %w", dir, ordering.ErrNotEmpty)
	}
	if err != nil {
		return fmt.Errorf("bootstrap %s: %w", dir, err)
	}
	return nil
}

// voters returns the replicas as voting servers. They are sorted, because every replica must write the same bytes.
func voters(replicas []string) (servers []hraft.Server) {
	for _, id := range slices.Sorted(slices.Values(replicas)) {
		servers = append(servers, hraft.Server{ID: hraft.ServerID(id), Address: hraft.ServerAddress(id)})
	}
	return servers
}

// openStores opens what the engine keeps on disk: the log, with term and vote,
// and the snapshots. segmentBytes is as in openLog.
func openStores(dir string, logger *slog.Logger, segmentBytes int) (sealedLog, *pointerStore, error) {
	logDir := filepath.Join(dir, "log")
	if err := os.MkdirAll(logDir, 0o700); err != nil {
		return sealedLog{}, nil, err
	}
	snapshots, err := openPointerStore(filepath.Join(dir, "snapshots"))
	if err != nil {
		return sealedLog{}, nil, err
	}
	log, err := openLog(logDir, logger, segmentBytes)
	return log, snapshots, err
}

// openLog checks the log in dir and opens it. segmentBytes is the size at which
// a segment is full; 0 means raft-wal's 64 MiB.
func openLog(dir string, logger *slog.Logger, segmentBytes int) (sealedLog, error) {
	if logger == nil {
		logger = slog.Default()
	}
	meta := new(logMeta)
	state, err := meta.Load(dir)
	if err == nil {
		err = checkLog(dir, state, logger)
		runtime.GC() // checkLog's buffers, if counted as live, would let the heap grow to five times their size
	}
	if err != nil {
		return sealedLog{}, fmt.Errorf("open the log: %w", err)
	}
	files := newWatchedFiles(logFiles())
	log, err := wal.Open(dir, wal.WithLogger(newLogger(logger)), wal.WithMetaStore(meta),
		wal.WithSegmentSize(segmentBytes),
		wal.WithSegmentFiler(lightFiler{segment.NewFiler(dir, files)}))
	if err != nil {
		return sealedLog{}, fmt.Errorf("open the log: %w", err)
	}
	return sealedLog{log, dir, files}, nil
}

// recoverState reconciles the log, the snapshots and the Applier before the library sees them. An inconsistency
// that a crash cannot explain is DATA_LOSS. The library itself would assume that the newest snapshot's index is
// applied without asking the Applier (rqlite#2747, #2759). It would also panic on a gap, and keep a log that ends
// below the snapshot, to which raft-wal cannot append.
func recoverState(ctx context.Context, log hraft.LogStore, snapshots *pointerStore, applier ordering.Applier) error {
	first, err := log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	newest, exists, err := snapshots.newest()
	if err != nil {
		return err
	}
	if exists {
		c, err := decodeContent(newest.Content)
		if err != nil {
			return reason.New(reason.DataLoss, "newest snapshot, at entry %d: %v", newest.Index, err)
		}
		if c.applied > newest.Index {
			return reason.New(reason.DataLoss, "newest snapshot, at entry %d, was made at applied index %d", newest.Index,
				c.applied)
		}
		// A crash occurred between receiving the snapshot and restoring it.
		if applier.AppliedIndex() < c.applied {
			if err := restoreContent(ctx, applier, newest.Content); err != nil {
				return err
			}
		}
		// A crash occurred between restoring the snapshot and removing the log before it.
		if last != 0 && last < newest.Index {
			if err := log.DeleteRange(first, last); err != nil {
				return err
			}
			first, last = 0, 0
		}
	}
	if last != 0 && first > newest.Index+1 {
		return reason.New(reason.DataLoss, "the log begins at entry %d, the newest snapshot covers up to %d", first,
			newest.Index)
	}

	applied := applier.AppliedIndex()
	if known := max(last, newest.Index); applied > known {
		return reason.New(reason.DataLoss, "entries up to %d are applied, log and snapshot end at %d (rule R2)", applied,
			known)
	}
	if applied < first || applied > last || last == 0 {
		return nil // the entry is not in the log
	}
	var entry hraft.Log
	if err := log.GetLog(applied, &entry); err != nil {
		return fmt.Errorf("read entry %d: %w", applied, err)
	}
	kept, ok := applier.AppliedDigest(applied)
	if got := digest.Of(digest.Entry, entry.Data); ok && (entry.Type != hraft.LogCommand || got != kept) {
		return reason.New(reason.DataLoss,
			"entry %d in the log is a %v with digest %s, the one applied there had %s (rule R2)",
			applied, entry.Type, got.Short(), kept.Short())
	}
	return nil
}
