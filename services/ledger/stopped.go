package ledger

// This file keeps a replica stopped after DATA_LOSS, because a restart does not find every cause again.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/platform/durable"
)

var errStopped = errors.New("this replica stays stopped until an operator has acted")

// stopFile returns the file that records the stop. It is in the store's directory, so every procedure that replaces
// the store also clears the stop.
func stopFile(c *Config) string { return filepath.Join(c.StoreDir(), "STOPPED") }

// checkStop returns DATA_LOSS if a stop is recorded. It changes nothing.
func checkStop(c *Config) error {
	text, err := os.ReadFile(stopFile(c))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return fmt.Errorf("%w: %w. Replace the data directory or, if its data has proved intact, move %s out of it",
		reason.New(reason.DataLoss, "%s", cmp.Or(strings.TrimSpace(string(text)), "time and cause unknown")),
		errStopped, stopFile(c))
}

// recordStop durably records a failure if it is DATA_LOSS. It keeps an earlier record. The file is written in place
// and its text is optional, because a full disk usually still accepts an empty file.
func recordStop(c *Config, now time.Time, failure error) error {
	if reason.Of(dataLoss(failure)) != reason.DataLoss {
		return nil
	}
	f, err := os.OpenFile(stopFile(c), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		_, err = fmt.Fprintf(f, "stopped at %s: %v\n", now.UTC().Format(time.RFC3339), failure)
		_ = errors.Join(err, f.Sync(), f.Close())
	} else if !errors.Is(err, fs.ErrExist) {
		return err
	}
	return durable.SyncDir(c.StoreDir())
}

// awaitRecordedStop keeps the process alive until recordStop succeeds or ctx ends, because a supervisor would restart
// a process that exited. Known hole: if the process ends first, the next start stops only if it finds the cause again.
func awaitRecordedStop(ctx context.Context, c Config, log *slog.Logger, failure error) {
	now := time.Now()
	err := recordStop(&c, now, failure)
	if err == nil || errors.Is(failure, errStopped) {
		return
	}
	if closePort, err := reportDisk(ctx, c, log); err == nil { // for a supervisor's liveness check; wait in any case
		defer closePort()
	}
	for ; err != nil; err = recordStop(&c, now, failure) {
		log.Error("stored data is damaged, and the stop cannot be recorded: this replica serves nothing and waits",
			"node", c.NodeID, "error", failure, "write_error", err,
			"remedy", "stop the service and disable its restarts: docs/operate/incidents.md#data-loss")
		if sleep(ctx, probeInterval) != nil {
			return
		}
	}
}

// recheckSnapshot checks the snapshot before the replica can sign, if the history has reached the snapshot's block.
// The previous process may have refuted the snapshot, and crashed before it recorded the stop. Nothing is fetched.
func (j *joiner) recheckSnapshot() error {
	if base := j.ledger.store.Base(); j.history != nil && j.fetched() == base.Height {
		return j.checkSnapshot(context.Background(), base)
	}
	return nil
}

// fetch is the replica's fsm.Fetch. It hides a peer's DATA_LOSS, which would otherwise stop this replica.
func (s *Service) fetch(ctx context.Context, from func() uint64, to uint64,
	take func(*replicav1.FetchBlocksResponse) error) error {
	err := s.addresses.peers.Fetch(ctx, from, to, take)
	if errors.Is(err, reason.New(reason.DataLoss, "")) {
		return peerError{err}
	}
	return err
}
