// Package service runs a mirror: it reads proven blocks from the replicas and commits them to the database. See
// services/mirror/DESIGN.md.
package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/admin"
	"github.com/lacre-metrology/lacre/platform/config"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/lifecycle"
	"github.com/lacre-metrology/lacre/platform/trustfile"
	"github.com/lacre-metrology/lacre/services/mirror"
	"github.com/lacre-metrology/lacre/services/mirror/internal/store"
)

// heapLimit makes the collector work harder before the process reaches 300 MB. SQLite's cache is outside the heap.
const heapLimit = 128 << 20

// Main runs the program, and returns its exit code.
func Main(args []string) int {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(heapLimit)
	}
	return daemon.MainReloading("mirror", args, os.Stderr,
		func(ctx context.Context, c mirror.Config, reload func(func(mirror.Config) error), log *slog.Logger) error {
			s, err := New(c, log)
			if err != nil {
				return err
			}
			reload(func(c mirror.Config) error { return s.follower.SetReplicas(c.Ledger.Replicas) })
			return s.Run(ctx)
		})
}

// Service is a mirror. Create it with New, then call Run once.
type Service struct {
	log      *slog.Logger
	options  store.Options
	keep     time.Duration
	forged   []string // digests of the recoveries that cause no hold, in hexadecimal
	trust    *trust.Bundle
	follower *follower.Follower
	network  *view.Followed
	admin    *admin.Server
	patience time.Duration // initial time limit for a replica; tests override it

	position         atomic.Pointer[store.Position] // nil until the database was opened
	following        atomic.Bool                    // the follower has caught up once
	polled           atomic.Bool                    // all replicas were asked once, which can reveal replaced keys
	held             atomic.Pointer[error]          // describes the database's hold; nil if it has none
	database, ledger health
	stored, dropped  atomic.Uint64 // measurements
	reviews          atomic.Uint64 // calls of reviewHold; tests wait for the next one
}

// health is the state of something that the mirror depends on.
type health struct {
	problem  atomic.Pointer[error] // nil if the last attempt succeeded
	failures atomic.Uint64
}

// New creates the service and opens its admin port.
func New(c mirror.Config, log *slog.Logger) (_ *Service, err error) {
	if err := config.Validate(&c); err != nil {
		return nil, err
	}
	if warning := c.Database.Warning(); warning != "" {
		log.WarnContext(context.Background(), "the connection to the database may be unprotected", "cause", warning)
	}
	s := &Service{log: log, keep: c.Keep, patience: firstPatience,
		options: store.Options{Database: c.Database, Meters: c.Meters, Codes: c.Codes}}
	s.database.problem.Store(new(errors.New("not opened yet")))
	if c.From != "" {
		if s.options.FromUnixNano, err = notation.ParseMoment(c.From); err != nil {
			return nil, fmt.Errorf("from: %w", err)
		}
	}
	for _, text := range c.ForgedRecoveries {
		recovery, err := digest.ParseTyped(text)
		if err != nil {
			return nil, fmt.Errorf("forged_recoveries: %w", err)
		}
		s.forged = append(s.forged, recovery.String())
	}
	if s.trust, err = trustfile.Read(c.Trust); err != nil {
		return nil, err
	}
	var observer *identity.Node
	if c.TLSKey != "" {
		if observer, err = identity.Load(c.TLSKey); err != nil {
			return nil, fmt.Errorf("tls_key: %w", err)
		}
	}
	if s.follower, err = follower.New(c.Ledger, observer, log); err != nil {
		return nil, err
	}
	s.follower.FetchOnDemand() // only its heads are used
	s.network = view.Follow(s.follower, s.trust)
	s.options.Network, s.options.Origin = s.follower.NetworkID(), s.trust.Origin()
	if err := tlog.CheckOrigin(s.options.Origin, s.options.Network); err != nil {
		return nil, errors.Join(fmt.Errorf("trust and ledger.network_id belong to different networks: %w", err),
			s.follower.Close())
	}
	metrics := admin.NewRegistry()
	metrics.MustRegister(s.follower.Gauges(), s.gauges())
	s.admin, err = admin.New(c.Admin, admin.Options{Service: "mirror", Registry: metrics, Logger: log, Why: s.why,
		Ready: func() map[string]bool { return map[string]bool{"mirror": len(s.why()) == 0} }})
	if err != nil {
		return nil, errors.Join(err, s.follower.Close())
	}
	return s, nil
}

// AdminAddr returns the address of the admin port, or nil if there is none.
func (s *Service) AdminAddr() net.Addr { return s.admin.Addr() }

// Run mirrors the ledger until ctx ends. It retries after failures of the database or of replicas.
func (s *Service) Run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, s.follower.Close()) }()
	run := lifecycle.Runner{Logger: s.log}
	run.Add("admin", s.admin) // the first to start is the last to stop
	run.AddFunc("follower", s.follower.Run)
	run.AddFunc("checkpoints", s.poll)
	run.AddFunc("mirror", s.mirror)
	return run.Run(ctx)
}

const (
	pollEvery   = 2 * time.Second
	pollTimeout = 10 * time.Second
)

// poll fetches the replicas' renewed certificates until ctx ends. They show whether the ledger is idle or out of
// reach.
func (s *Service) poll(ctx context.Context) error {
	if _, err := s.follower.Wait(ctx, 0); err != nil { // its saved state limits the configurations that are adopted
		return ctx.Err()
	}
	for ctx.Err() == nil {
		s.network.Poll(ctx, pollTimeout, s.network.Replicas()...)
		s.polled.Store(true)
		_ = sleep.For(ctx, pollEvery) // the loop ends with ctx
	}
	return ctx.Err()
}

// readyBehind is how far the mirror may be behind the ledger and still be ready.
const readyBehind = time.Minute

// why returns the reasons why the mirror is not ready.
func (s *Service) why() (reasons []string) {
	if p := s.held.Load(); p != nil {
		reasons = append(reasons, (*p).Error())
	}
	reasons = append(reasons, s.follower.Problems()...)
	if p := s.database.problem.Load(); p != nil {
		reasons = append(reasons, "database: "+(*p).Error())
	}
	if p := s.ledger.problem.Load(); p != nil {
		reasons = append(reasons, "ledger: "+(*p).Error())
	}
	behind, known := s.behind()
	if !known || !s.following.Load() || !s.polled.Load() {
		return append(reasons, "the ledger has not been read yet")
	}
	if behind > readyBehind {
		reasons = append(reasons, "catching up: "+behind.Round(time.Second).String()+" behind the ledger")
	}
	if err := s.checkRecent(); err != nil {
		reasons = append(reasons, "ledger: "+err.Error())
	}
	return reasons
}

// checkRecent returns an error unless the keys in force have recently certified the follower's block as the newest.
func (s *Service) checkRecent() error {
	head, err := s.follower.Snapshot()
	if err != nil {
		return err
	}
	asOf, err := s.network.AsOf(head)
	if err != nil {
		return err
	}
	return view.Present(view.DefaultLimit).CheckAge(asOf)
}

// waiting reports whether the mirror works, and is not ready only because it catches up, migrates or is a standby.
func (s *Service) waiting() bool {
	if len(s.follower.Problems()) > 0 || s.ledger.problem.Load() != nil || s.held.Load() != nil {
		return false
	}
	if p := s.database.problem.Load(); p != nil {
		return errors.Is(*p, errReassessing) || errors.Is(*p, store.ErrLocked)
	}
	behind, known := s.behind()
	return known && s.following.Load() && behind > readyBehind
}

// behind returns the time from the last block in the database to the newest certified one.
func (s *Service) behind() (_ time.Duration, known bool) {
	head, err := s.follower.Snapshot()
	at := s.position.Load()
	if err != nil || at == nil || at.Blocks == 0 {
		return 0, false
	}
	return time.Duration(max(0, head.Head().BlockTimeUnixNano-at.AsOfUnixNano)), true
}

func (s *Service) gauges() *admin.Gauges {
	type emitter = func(value float64, labels ...string)
	g := new(admin.Gauges)
	g.Gauge("lacre_mirror_blocks", "Blocks that the database has.", nil, func(emit emitter) {
		if at := s.position.Load(); at != nil {
			emit(float64(at.Blocks))
		}
	})
	g.Gauge("lacre_mirror_behind_seconds", "Time from the last block in the database to the newest certified one.",
		nil,
		func(emit emitter) {
			if behind, known := s.behind(); known {
				emit(behind.Seconds())
			}
		})
	g.Gauge("lacre_mirror_ready", "1 while the database works and has the certified ledger, otherwise 0.", nil,
		func(emit emitter) { emit(1 - float64(min(1, len(s.why())))) })
	g.Gauge("lacre_mirror_waiting", "1 while the mirror is not ready although nothing has failed, otherwise 0.", nil,
		func(emit emitter) {
			if s.waiting() {
				emit(1)
			} else {
				emit(0)
			}
		})
	g.Counter("lacre_mirror_measurements_total", "Measurements that were stored, or dropped because of their age.",
		[]string{"action"}, func(emit emitter) {
			emit(float64(s.stored.Load()), "stored")
			emit(float64(s.dropped.Load()), "dropped")
		})
	g.Counter("lacre_mirror_failures_total", "Attempts that failed and are repeated, by what failed.", []string{"of"},
		func(emit emitter) {
			emit(float64(s.database.failures.Load()), "database")
			emit(float64(s.ledger.failures.Load()), "replica")
		})
	return g
}
