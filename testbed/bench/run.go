package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// run is a network under load, with its results.
type run struct {
	Options
	network   *devnet.Network
	networkID digest.Digest
	fleet     *fleet
	verifier  *meter.Verifier
	head      *head
	sets      *sets
	vectors   *pool
	senders   []*sender
	tally     *tally                 // of the current load
	window    atomic.Pointer[window] // of the current load; nil until the end of its warm-up is known
	backlog   backlog
	killed    []string // written only by load.edges

	module     *module // of the clients' meters
	neighbours neighbours

	machine      Machine
	setupSeconds float64
	earlier      earlier
}

// earlier describes what previous loads left on the ledger.
type earlier struct {
	onLedger int64
	sets     int
}

const (
	startTimeout  = time.Minute
	setupTimeout  = 5 * time.Minute
	settleTimeout = 2 * time.Minute
)

// Run founds a network, loads it and returns a report. An error means that there is no report. A failed run is not an
// error; see the report's Failed method.
func Run(ctx context.Context, o Options) (*Report, error) {
	report, err := RunDetailed(ctx, o)
	if report == nil {
		return nil, err
	}
	return &report.Report, err
}

// RunDetailed is like Run, but its report also describes the generated modules and the neighbours. If the run
// was measured but the network did not stop cleanly, it returns both the report and an error.
func RunDetailed(ctx context.Context, o Options) (report *DetailedReport, err error) {
	err = within(ctx, o, func(ctx context.Context, r *run) error {
		if err := r.connect(ctx); err != nil {
			return err
		}
		measured, err := r.measure(ctx)
		if err == nil {
			report = &DetailedReport{Report: *measured, Module: r.module.cost, Neighbours: r.neighbours.report()}
		}
		return err
	})
	return report, err
}

// within starts a dedicated network, waits until every node knows its meters, calls f, and stops the network.
func within(ctx context.Context, o Options, f func(context.Context, *run) error) (err error) {
	if err := o.Check(); err != nil {
		return err
	}
	if err := o.shape(); err != nil {
		return err
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	tuneMemory()
	if err := o.directories(); err != nil {
		return err
	}
	r := &run{Options: o, tally: new(tally)}
	defer func() {
		if o.Keep {
			r.say("kept %s", r.Dir)
			return
		}
		err = errors.Join(err, removeDirectory(r.Dir))
	}()
	started := time.Now()
	if r.machine, err = describeMachine(r.Dir); err != nil {
		return fmt.Errorf("describe this machine: %w", err)
	}
	if err := r.chooseModules(ctx); err != nil { // before the nodes compete for the CPU
		return err
	}
	r.network, err = devnet.CreateScaled(r.Dir, o.Network, o.Gateways, max(o.EndorsersEach, 1), started)
	if err != nil {
		return err
	}
	if err := configure(r.network, o); err != nil {
		return err
	}
	far, err := spread(r.network, o.Delay)
	defer far.close()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	r.fleet, err = startFleet(r.network, o.EndorserCPU, cancel)
	defer func() { err = errors.Join(err, r.fleet.stop()) }()
	defer cancel(nil) // the clients stop before the nodes
	if err != nil {
		return err
	}
	if err := r.prepare(ctx, started); err != nil {
		return because(ctx, err)
	}
	defer func() { err = errors.Join(err, r.close()) }()
	r.setupSeconds = time.Since(started).Seconds()
	if err := f(ctx, r); err != nil {
		return because(ctx, err)
	}
	return nil
}

// gcPercent is lower than the services' setting. Most of this heap is vectors that live for the whole run, and
// growing it fivefold would touch much memory only once.
const gcPercent = 150

// tuneMemory tunes the garbage collector as the services do, because the generator competes with them for CPU.
func tuneMemory() {
	daemon.TuneMemory()
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
}

// directories creates the directories in the options, or a temporary one.
func (o *Options) directories() (err error) {
	if o.Dir == "" {
		if o.Dir, err = os.MkdirTemp("", "lacre-bench-"); err != nil {
			return err
		}
	} else if entries, err := portable.ReadDir(o.Dir); err == nil && len(entries) > 0 {
		return fmt.Errorf("%s is not empty: a run needs an empty directory for its network", o.Dir)
	}
	if o.ProfileDir != "" {
		if err := os.MkdirAll(o.ProfileDir, 0o755); err != nil { //nolint:gosec // profiles are there to be read.
			return err
		}
	}
	return os.MkdirAll(o.Dir, 0o700)
}

// removeDirectory removes a run's directory. If dir is the root of a disk, it removes only what the run created.
func removeDirectory(dir string) error {
	if _, err := os.Lstat(filepath.Join(dir, portable.LostAndFound)); err != nil {
		return os.RemoveAll(dir)
	}
	entries, err := portable.ReadDir(dir)
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, entry.Name())))
	}
	return err
}

// because returns the cause of ctx if there is one, and err otherwise. A node's exit is more informative than a call
// that failed as a result.
func because(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

func (r *run) say(format string, args ...any) {
	fmt.Fprintf(r.Progress, format+"\n", args...) //nolint:errcheck // progress that nobody reads changes nothing.
}

// prepare does the work that is excluded from the measurement.
func (r *run) prepare(ctx context.Context, started time.Time) (err error) {
	ctx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if r.networkID, err = digest.Parse(r.network.NetworkID); err != nil {
		return err
	}
	bundle, err := change.ReadTrust(r.network.TrustPath())
	if err != nil {
		return err
	}
	r.verifier = meter.NewVerifier(bundle)
	r.vectors = new(pool)
	if !r.noClients {
		if r.vectors, err = newPool(ctx, r.Options); err != nil {
			return err
		}
	}
	starting, stop := context.WithTimeout(ctx, startTimeout)
	defer stop()
	if err := r.network.WaitReady(starting); err != nil {
		return err
	}
	r.say("%d processes are ready after %.1f s", len(r.fleet.processes), time.Since(started).Seconds())
	if r.head, err = newHead(r.network, devnet.Gateway, r.verifier); err != nil {
		return err
	}
	connection, err := r.network.Dial(devnet.Approval, nil)
	if err != nil {
		return err
	}
	defer connection.Close() //nolint:errcheck // everything was answered.
	client := approvalv1.NewApprovalServiceClient(connection)
	if err := r.approve(ctx, client, r.module); err != nil {
		return err
	}
	if heavy := r.neighbours.module; heavy != nil {
		if err := r.approve(ctx, client, heavy); err != nil {
			return err
		}
	}
	if !r.noClients {
		if err := r.register(ctx, client); err != nil {
			return err
		}
		r.say("%d meters are registered after %.1f s", len(r.senders), time.Since(started).Seconds())
	}
	r.sets, err = newSets(r)
	return err
}

// close ends the connections of the generator.
func (r *run) close() error {
	failures := []error{r.head.close(), r.sets.close()}
	for _, s := range r.senders {
		if s.connection != nil {
			failures = append(failures, s.connection.Close())
		}
	}
	return errors.Join(failures...)
}

// connecting is the number of concurrent client handshakes.
const connecting = 32

// connect connects every client for the lifetime of ctx, and starts verifying endorsement sets.
func (r *run) connect(ctx context.Context) error {
	gateways := r.network.ByRole(recordv1.Role_ROLE_GATEWAY)
	calling, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	err := parallel(calling, connecting, len(r.senders), func(i int) error {
		s := r.senders[i]
		if err := s.connect(calling, ctx, gateways[i%len(gateways)]); err != nil {
			return fmt.Errorf("meter %s cannot reach the gateway: %w", s.id, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.sets.work(ctx)
	go r.head.follow(ctx, r.say)
	return nil
}

// measure loads the network once and reports.
func (r *run) measure(ctx context.Context) (*Report, error) {
	report := &Report{Configuration: r.Options, Machine: r.machine, SetupSeconds: r.setupSeconds}
	r.tally, r.backlog = new(tally), backlog{latencies: newLatencies()}
	r.sets.begin(r.tally)
	meter := &gauge{run: r}
	l := &load{run: r, latencies: newLatencies(), recent: newLatencies(),
		measuring: func(ctx context.Context, client int) measuring {
			return r.senders[client].newOutbox(ctx, 0).measure
		}}
	var err error
	if meter.spaceBefore, err = measureReplicas(r.network); err != nil {
		return nil, err
	}
	if err := l.drive(ctx, r.Options, func() error { return meter.begin(ctx) },
		func() error { return meter.end(ctx) }); err != nil {
		return nil, err
	}
	report.RatePerSecond, report.Latency, report.LatencyCorrected = l.results(r.Options)
	report.Measurements = l.counted.Load()
	report.Configuration.Warmup = l.warmup
	if l.warning != "" {
		report.Warnings = append(report.Warnings, l.warning)
	}
	return report, r.conclude(ctx, report, meter)
}

// conclude waits for the verdicts, compares with the ledger and adds everything up.
func (r *run) conclude(ctx context.Context, report *Report, g *gauge) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	sets, err := r.sets.await(ctx)
	if err != nil {
		return err
	}
	replica, height, err := r.caughtUp(ctx)
	if err != nil {
		return err
	}
	report.Blocks = height
	losses, leaves, err := compare(ctx, replica, r.senders[:r.Clients], r.tally)
	if err != nil {
		return err
	}
	neighbourLosses, neighbourLeaves, err := compare(ctx, replica, r.senders[r.Clients:], r.tally)
	if err != nil {
		return err
	}
	r.neighbours.losses = neighbourLosses
	losses.add(neighbourLosses)
	leaves += neighbourLeaves
	report.Losses = losses
	report.OnLedger = leaves - r.earlier.onLedger
	report.EndorsementSets = sets - r.earlier.sets
	r.earlier = earlier{onLedger: leaves, sets: sets}
	if err := g.fill(report); err != nil {
		return err
	}
	t := r.tally
	t.mu.Lock()
	defer t.mu.Unlock()
	report.Losses.NotVerified, report.Losses.Unsent = t.badness, t.unsent.Load()
	report.Lost = report.Losses.Unanswered + report.Losses.NotOnLedger
	report.Shed = t.sheds
	report.Refusals = t.refusals
	report.Examples = t.examples
	report.LastBreak = t.broken
	report.Begun = t.begun.Load()
	report.Verified = t.verified.Load()
	report.WithMeasuredValue = t.valid.Load()
	report.Reconnects, report.Vectors = t.reconnects.Load(), len(r.vectors.vectors)
	report.Backlog = r.backlog.report(r.Options)
	report.Killed = strings.Join(r.killed, " and ")
	report.Machine.LoadAfter, err = loadAverage()
	report.Warnings = append(report.Warnings, report.Machine.warnings()...)
	return err
}

// caughtUp finds a running replica that has the highest certified block.
func (r *run) caughtUp(ctx context.Context) (ledgerv1.LedgerServiceClient, uint64, error) {
	for {
		var clients []ledgerv1.LedgerServiceClient
		var heights []uint64
		highest := uint64(0)
		for i, node := range r.network.ByRole(recordv1.Role_ROLE_REPLICA) {
			if _, err := r.fleet.process(node.ID); err != nil {
				continue
			}
			client := ledgerv1.NewLedgerServiceClient(r.sets.connections[i])
			status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
			if err != nil {
				continue
			}
			clients, heights = append(clients, client), append(heights, status.GetCertifiedHeight())
			highest = max(highest, status.GetCertifiedHeight(), status.GetAppliedHeight())
		}
		for i, h := range heights {
			if h == highest {
				return clients[i], h, nil
			}
		}
		if err := devnet.Pause(ctx, 100*time.Millisecond); err != nil {
			return nil, 0, errors.Join(errBehind, err)
		}
	}
}

// killLeader ends the leader's process with SIGKILL.
func (r *run) killLeader(ctx context.Context) error {
	for _, c := range r.sets.connections {
		status, err := ledgerv1.NewLedgerServiceClient(c).GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		if err != nil || status.GetLeader() == "" {
			continue
		}
		leader := status.GetLeader()
		r.killed = append(r.killed, leader)
		r.say("killing the leader, %s", leader)
		_, err = r.fleet.signal(leader, os.Kill)
		return err
	}
	return errors.New("no replica knows the leader")
}

// killEndorser ends the first endorser's process with SIGKILL.
func (r *run) killEndorser(context.Context) error {
	id := r.network.Endorsers()[0]
	r.killed = append(r.killed, id)
	r.say("killing %s", id)
	_, err := r.fleet.signal(id, os.Kill)
	return err
}
