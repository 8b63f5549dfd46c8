package ledger

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/lacre-metrology/lacre/core/reason"
)

// Serve opens a replica and runs it until ctx ends. While the disk rejects writes because it is full, over quota or
// read-only, the replica serves nothing and waits, and the admin port reports why it is not ready. The replica
// resumes automatically once the disk accepts writes and has space. After any failed write the replica is reopened,
// because it is unknown how much reached the disk. Peers set by a reload stay in force.
func Serve(ctx context.Context, c Config, reload func(func(Config) error), log *slog.Logger) error {
	return Continue(ctx, nil, c, reload, log)
}

// Continue is like Serve for a replica that New has already opened with the same configuration.
func Continue(ctx context.Context, opened *Service, c Config, reload func(func(Config) error),
	log *slog.Logger) error {
	var newest atomic.Pointer[[]Peer]
	leftBehind := false
	err := serve(ctx, func(ctx context.Context) error {
		c := c
		if list := newest.Load(); list != nil {
			c.Peers = *list
		}
		service := opened
		opened = nil // a Service runs only once
		if service == nil {
			var err error
			if service, err = New(c, log); err != nil {
				return err
			}
		}
		reload(func(c Config) error {
			if err := service.SetPeers(c.Peers); err != nil {
				return err
			}
			newest.Store(&c.Peers)
			return nil
		})
		service.orderer.startup.leftBehind = leftBehind
		err := service.Run(ctx)
		leftBehind = errors.Is(err, errLeftBehind)
		return err
	}, func(ctx context.Context, cause error) error { return awaitDisk(ctx, c, log, cause) })
	awaitRecordedStop(ctx, c, log, err)
	return err
}

// serve alternates between running a replica and waiting for the disk. A replica that was left behind, or that must
// exchange its store, restarts immediately.
func serve(ctx context.Context, run func(context.Context) error, await func(context.Context, error) error) error {
	for {
		err := run(ctx)
		if reason.Of(dataLoss(err)) == reason.DataLoss {
			return err
		}
		if errors.Is(err, errReopen) && ctx.Err() != nil {
			return nil //nolint:nilerr // the next start exchanges the store.
		}
		if (errors.Is(err, errLeftBehind) || errors.Is(err, errReopen)) && ctx.Err() == nil {
			continue
		}
		if ctx.Err() != nil || !isUnwritable(err) {
			return err
		}
		if err := await(ctx, err); err != nil {
			return err
		}
	}
}
