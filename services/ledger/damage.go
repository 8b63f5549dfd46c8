package ledger

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/internal/system/logqueue"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

// damage stops the replica when a read finds corrupt bytes, or when a quorum has certified a history that differs
// from the one on this disk. Only the first report counts.
type damage chan error

func (d damage) report(err error) {
	select {
	case d <- err:
	default: // the replica is already stopping
	}
}

func (d damage) run(ctx context.Context) error {
	select {
	case err := <-d:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// dataLoss adds the reason DATA_LOSS to an error that reports damaged storage.
func dataLoss(err error) error {
	if lost, ok := errors.AsType[*storage.DataLossError](err); ok && !errors.Is(err, reason.New(reason.DataLoss, "")) {
		return errors.Join(reason.New(reason.DataLoss, "%v", lost), err)
	}
	return err
}

// endProcess returns a function that exits the process when a disk write exceeds its time limit.
func endProcess(log *slog.Logger) func(error) {
	return func(err error) {
		stderr := logqueue.To(os.Stderr)
		logHang(log, stderr.Last(), err)
		stderr.Flush()
		os.Exit(daemon.ExitHungDisk) //nolint:forbidigo // rule R3: any cleanup would hang on the same disk.
	}
}

// logHang reports why the process exits: in the log, or on stderr if the log is discarded, as in a development
// network. A process that was suspended for longer than the time limit shows the same symptom.
func logHang(log *slog.Logger, stderr io.Writer, err error) {
	const what = "the disk is unresponsive or the process was suspended; exiting"
	if log.Enabled(context.Background(), slog.LevelError) {
		log.Error(what, "error", err)
		return
	}
	_, _ = fmt.Fprintf(stderr, "%s: %v\n", what, err)
}
