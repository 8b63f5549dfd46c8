// Package demo runs the whole system on one machine. It founds a network of nine nodes, and has a notified body
// approve two built-in modules and register ten speed meters and an electricity meter. It then simulates vehicles of
// known speed, a charging car and a speeding car, and checks all results.
//
// It uses the same services, configuration files and SDK as a real network. Only the numbers of meters and passes
// are small.
package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/trust"
	approvalv1 "github.com/lacre-metrology/lacre/gen/lacre/approval/v1"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// Options are the demonstration's settings; the zero value of each number takes
// the default.
type Options struct {
	// directory of the network, which is kept; by default a new one in the system's temporary directory
	Dir      string
	Meters   int    // number of meters; 10 by default
	Passes   int    // number of vehicles in the traffic; 1000 by default
	Seed     uint64 // seed of the simulated traffic; it is printed
	Out      io.Writer
	Progress func(done, total int) // called as measurements are certified; may be nil
	Log      *slog.Logger          // logger of the nodes; logs are discarded by default
	Tracer   trace.Tracer          // tracer of the meters; may be nil
	Ordering *notation.Engine      // ordering engine of a new network; nil selects Raft
	Stay     bool                  // after a successful run, keep the network and its web site running until ctx ends
	Details  bool                  // also print digests, latencies and a whole receipt
	Program  string                // path of the program in the suggested command; "lacre" by default
}

const defaultSeed = 20261122

// ErrFailed reports that a check failed. The output has the details.
var ErrFailed = errors.New("the demonstration failed")

// demo is one run.
type demo struct {
	Options
	network *devnet.Network
	trust   *trust.Bundle
	meters  []*sensor
	failed  []string // the checks that failed

	ledger    ledgerv1.LedgerServiceClient // the first replica, called anonymously
	approvals approvalv1.ApprovalServiceClient

	outcomes  []outcome // in the order in which the vehicles were driven
	tableFrom time.Time // when the national table takes effect
}

// Run runs the demonstration. It returns nil only if all checks passed.
func Run(ctx context.Context, o Options) (err error) {
	d := &demo{Options: o.withDefaults()}
	if d.Dir == "" {
		if d.Dir, err = os.MkdirTemp("", "lacre-demo-"); err != nil {
			return err
		}
	}
	started := time.Now()
	if d.network, _, err = devnet.LoadOrCreateOrdered(d.Dir, d.Ordering, started); err != nil {
		return err
	}
	if d.trust, err = change.ReadTrust(d.network.TrustPath()); err != nil {
		return err
	}
	stop, err := d.network.Start(ctx, d.Log)
	if err != nil {
		return err
	}
	defer func() {
		if failed := stop(); failed != nil && err == nil {
			err = fmt.Errorf("stopping the network: %w", failed)
		}
	}()
	disconnect, err := d.connect()
	if err != nil {
		return err
	}
	defer disconnect()
	config, err := d.network.FetchConfig(ctx)
	if err != nil {
		return err
	}
	d.brief("network    %d nodes of %d organisations run a shared ledger on this machine, ordered by %s",
		len(d.network.Nodes), 4, d.network.Ordering.Title())
	d.detail("network    %s: %d nodes of %d organisations ready after %s, ordered by %s, record version %d",
		d.network.Name, len(d.network.Nodes), 4, since(started), d.network.Ordering.Title(),
		config.GetRecordVersion())
	return d.network.WithSite(ctx, d.Log, func(ctx context.Context, site string) error {
		d.say("web site   %s", site)
		if err := d.run(ctx, started); err != nil || !o.Stay {
			return err
		}
		d.say("see it in a browser: %s; Ctrl-C ends it", site)
		<-ctx.Done()
		return nil
	})
}

// connect opens the connections that the steps share, and returns the function that closes them.
func (d *demo) connect() (disconnect func(), err error) {
	replica, err := d.network.Dial(d.network.ByRole(recordv1.Role_ROLE_REPLICA)[0].ID, nil)
	if err != nil {
		return nil, err
	}
	approvals, err := d.network.Dial(devnet.Approval, nil)
	if err != nil {
		return nil, errors.Join(err, replica.Close())
	}
	d.ledger, d.approvals = ledgerv1.NewLedgerServiceClient(replica), approvalv1.NewApprovalServiceClient(approvals)
	return func() { _, _ = replica.Close(), approvals.Close() }, nil // everything was answered
}

// run does all steps on the running network.
func (d *demo) run(ctx context.Context, started time.Time) error {
	err := d.runSteps(ctx, d.recordTable, d.approve, d.register, d.drive, d.showReceipt, d.charge, d.speedingCar,
		d.tamperedSample, d.replayedSample, d.tamperedModule, d.audit)
	if d.Details || err != nil {
		d.say("\nreceipts   %s", d.receiptsPattern())
		d.say("trust      %s\n           digest %s", d.network.TrustPath(), d.trust.Digest())
	}
	if err != nil {
		return err
	}
	file := filepath.Join(d.Dir, PictureFile)
	if err := os.WriteFile(file, d.picture(d.outcomes, d.network.Shape()), 0o600); err != nil {
		return err
	}
	d.say("picture    %s", file)
	d.say("\ntry next   verify the speeding car yourself, offline, and recompute its speed from the signals:")
	d.say(`           %s receipt verify \`, shell.Quoted(d.Program))
	d.say(`             %s \`, shell.Path(filepath.Join(d.network.Dir, carFile)))
	d.say("             --trust %s", shell.Path(d.network.TrustPath()))
	d.say("\neverything worked, in %s", since(started))
	return nil
}

// runSteps runs the steps until one returns an error. It then prints the checks that have failed.
func (d *demo) runSteps(ctx context.Context, steps ...func(context.Context) error) (err error) {
	for _, step := range steps {
		if err = step(ctx); err != nil {
			break
		}
	}
	for _, f := range d.failed {
		d.say("FAILED     %s", f)
	}
	if err == nil && len(d.failed) > 0 {
		return fmt.Errorf("%w: %s failed", ErrFailed, plural.Count(len(d.failed), "check"))
	}
	return err
}

func (o Options) withDefaults() Options {
	o.Meters = cmp.Or(o.Meters, 10)
	o.Passes = cmp.Or(o.Passes, 1000)
	o.Seed = cmp.Or(o.Seed, defaultSeed)
	o.Program = cmp.Or(o.Program, "lacre")
	if o.Out == nil {
		o.Out = io.Discard
	}
	if o.Progress == nil {
		o.Progress = func(int, int) {}
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o
}

// say prints a line in both the short and the detailed form.
func (d *demo) say(format string, args ...any) {
	fmt.Fprintf(d.Out, format+"\n", args...) //nolint:errcheck // a broken pipe shows at the next write.
}

// brief prints a line only in the short form.
func (d *demo) brief(format string, args ...any) {
	if !d.Details {
		d.say(format, args...)
	}
}

// detail prints a line only in the detailed form.
func (d *demo) detail(format string, args ...any) {
	if d.Details {
		d.say(format, args...)
	}
}

// hold records a failure unless the condition is true.
func (d *demo) hold(ok bool, format string, args ...any) {
	if !ok {
		d.failed = append(d.failed, fmt.Sprintf(format, args...))
	}
}

func since(t time.Time) time.Duration { return time.Since(t).Round(10 * time.Millisecond) }
