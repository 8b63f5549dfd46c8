package operator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/audit/feeder"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/platform/rpcclient"
)

const (
	// rereadReplicasEvery is the interval at which the feeder reads the addresses of the replicas.
	rereadReplicasEvery = 2 * time.Second
	// firstRoundDelay limits how long the first round waits for the follower, which knows the replicas' current keys.
	firstRoundDelay = 10 * time.Second
)

// connect connects an open feeder to the replicas. Call disconnect before closing the feeder, whose lock also protects
// the follower's saved state. If a recovery has dropped blocks that the follower knew, connect calls restart.
func (r *witnessFeed) connect(ctx context.Context, f *feeder.Feeder,
	restart context.CancelCauseFunc) (disconnect func() error, err error) {
	ledger, err := r.ledger(f.Trust)
	if err != nil {
		return nil, err
	}
	if ledger == nil {
		return func() error { return nil }, r.dialReplicas(ctx, f)
	}
	f.Follower, err = follower.New(*ledger, nil, f.Log)
	if err != nil {
		return nil, err
	}
	f.Follower.FetchOnDemand()
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		err := f.Follower.Run(ctx)
		if errors.Is(err, lifecycle.ErrRestart) {
			restart(err)
		} else if ctx.Err() == nil { // the rounds continue, because a missed time stamp cannot be obtained later
			f.Log.ErrorContext(ctx, "the feeder no longer learns of new keys; install a newer build", "error", err)
		}
	})
	running.Go(func() { r.watchReplicas(ctx, f, ledger.Replicas) })
	return func() error {
		cancel()
		running.Wait()
		return f.Follower.Close()
	}, nil
}

// dialReplicas opens one connection to each replica, because the feeder compares their checkpoints.
func (r *witnessFeed) dialReplicas(ctx context.Context, f *feeder.Feeder) error {
	endpoints, err := r.Endpoints(recordv1.Role_ROLE_REPLICA)
	if err != nil {
		return err
	}
	for _, endpoint := range endpoints {
		conn, err := r.Dial(ctx, endpoint, rpcclient.Options{})
		if err != nil {
			return err
		}
		replica := view.NewReplica(endpoint.Address, conn)
		f.Replicas = append(f.Replicas, feeder.Replica{Name: replica.Name, Client: replica.Client})
	}
	return nil
}

// watchReplicas passes every change of the replicas' addresses to the follower, until ctx ends.
func (r *witnessFeed) watchReplicas(ctx context.Context, f *feeder.Feeder, current []follower.Endpoint) {
	logged := ""
	for sleep.For(ctx, rereadReplicasEvery) == nil {
		replicas, err := r.readReplicas()
		if err == nil && !slices.Equal(replicas, current) {
			err = f.Follower.SetReplicas(replicas)
		}
		if err == nil {
			current = replicas
			logged = ""
		} else if err.Error() != logged {
			f.Log.ErrorContext(ctx, "the replicas cannot be reloaded; the old ones stay in force", "error", err)
			logged = err.Error()
		}
	}
}

// awaitFollower waits for a limited time until the feeder's follower, if any, has caught up.
func awaitFollower(ctx context.Context, f *feeder.Feeder) {
	if f.Follower == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstRoundDelay)
	defer cancel()
	_ = f.Follower.CatchUp(ctx) // the round reports why each replica failed
}

// serve opens the feeder's ports, and runs rounds until ctx ends.
func (r *witnessFeed) serve(ctx context.Context, a *base.App, f *feeder.Feeder) error {
	if r.listen != "" {
		stop, err := serveWitnessed(ctx, a, r.listen, f)
		if err != nil {
			return err
		}
		defer stop()
	}
	run := lifecycle.Runner{Logger: f.Log}
	if r.file != nil {
		metrics := admin.NewRegistry()
		metrics.MustRegister(f.Follower.Gauges())
		ready := func() map[string]bool { return map[string]bool{"feeder": len(f.Problems()) == 0} }
		port, err := admin.New(r.file.Admin,
			admin.Options{Service: "feeder", Registry: metrics, Logger: f.Log, Ready: ready, Why: f.Problems,
				Probes: map[string]func(){"register": f.Follower.Probe}})
		if err != nil {
			return err
		}
		run.Add("admin", port)
	}
	run.AddFunc("rounds", func(ctx context.Context) error {
		awaitFollower(ctx, f)
		f.Run(ctx, r.every)
		return nil
	})
	if err := run.Run(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}
