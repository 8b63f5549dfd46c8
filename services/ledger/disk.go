package ledger

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fault"
)

const (
	// probeInterval is how often a disk that rejects writes is retried.
	probeInterval = 5 * time.Second
	// spaceNeeded is the free space that a replica needs to continue: 64 MiB for the ordering log's next segment,
	// and the same again for blocks.
	spaceNeeded = 128 << 20
)

// isUnwritable reports whether a write failed for a temporary reason that leaves stored data intact: no space, no
// quota, or a read-only file system. Device errors do not count.
func isUnwritable(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EROFS)
}

// reportDisk serves an admin port that reports an unwritable disk, until closePort is called.
func reportDisk(ctx context.Context, c Config, log *slog.Logger) (closePort func(), err error) {
	metrics := admin.NewRegistry()
	g := new(admin.Gauges)
	g.Gauge("lacre_ledger_disk_refuses_writes", refusesWritesHelp, nil, func(emit func(float64, ...string)) { emit(1) })
	metrics.MustRegister(g)
	port, err := admin.New(c.Admin, admin.Options{
		Service: "ledger", NodeID: c.NodeID, Registry: metrics, Logger: log,
		Ready: func() map[string]bool { return map[string]bool{"disk": false} },
	})
	if err != nil {
		return nil, err
	}
	waiting, cancel := context.WithCancel(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := port.Run(waiting); err != nil && waiting.Err() == nil {
			log.Error("the admin server stopped", "error", err)
		}
	}()
	return func() { cancel(); <-stopped }, nil
}

// awaitDisk returns nil once the data directory accepts writes.
func awaitDisk(ctx context.Context, c Config, log *slog.Logger, cause error) error {
	closePort, err := reportDisk(ctx, c, log)
	if err != nil {
		return errors.Join(cause, err)
	}
	defer closePort()
	log.Error("the disk is not writable: this replica has stopped serving until it is",
		"node", c.NodeID, "dir", c.DataDir, "error", cause,
		"remedy", fmt.Sprintf("free at least %d MiB, or mount the file system read-write; the replica then resumes "+
			"automatically", spaceNeeded>>20))
	_, none := os.Stat(c.StoreDir())
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return errors.Join(cause, ctx.Err())
		}
		var err error
		if none == nil {
			_, err = os.Stat(c.StoreDir()) // missing while unmounted; the bare mount point is on another disk
		}
		if err == nil {
			err = probe(c.DataDir)
		}
		if err != nil {
			log.Warn("the disk is still unwritable", "node", c.NodeID, "error", err)
			continue
		}
		log.Info("the disk is writable again", "node", c.NodeID)
		return nil
	}
}

// probe returns the reason why dir rejects writes, or nil if it accepts them.
func probe(dir string) error {
	free, _, err := durable.Space(dir)
	if err != nil {
		return err
	}
	if free < spaceNeeded {
		return fmt.Errorf("%d MiB are free in %s, %d are needed: %w", free>>20, dir, spaceNeeded>>20, syscall.ENOSPC)
	}
	path := filepath.Join(dir, "probe")
	for _, step := range []fault.Step{
		fault.Write, fault.LogWrite, fault.Sync, fault.LogSync, fault.Commit, fault.Certify, fault.Append, fault.Term,
	} {
		if err := fault.Around(step, func() error { return nil }); err != nil { // the suite injects faults per step
			return err
		}
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 4096))
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), os.Remove(path))
}
