package try

import (
	"math"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	stick "github.com/lacre-metrology/lacre/testbed/bench"
)

func newBenchFeed(a *base.App) *cobra.Command {
	o := stick.FeedDefaults()
	c := a.Reading(&cobra.Command{
		Use:   "feed",
		Short: "Measure how a replica performs as its ledger grows",
		Long: `Sends signed measurements to a single-replica network as fast as the replica
accepts them, and shows the rate and the CPU, disk and memory use for each tenth
of the run. It then stops the replica twice, with SIGTERM and with SIGKILL, and
measures each restart. Use --keep to keep the directory for
"lacre bench audit DIR".

With --restart-at, the replica is also restarted when its ledger has that size,
and the report compares the two sizes. With --cold-records, the replica moves
every full segment to cold storage at once, so the report shows the local bytes
that remain for each old measurement. Submissions wait if the moves fall behind.

The measurements are valid, so an audit accepts them. With the default of 2 x
192 samples each, one million measurements take about 2 GB of disk. Other
instruments can have much longer recordings, so start with a small number.
Fewer than 192 samples cannot hold a vehicle, so the results are refusals.`,
		Example: `  lacre bench feed --measurements 100000
  lacre bench feed --measurements 10000 --instrument energy
  lacre bench feed --measurements 30000000 --restart-at 3000000 --cold-records --samples 64
  lacre bench feed --measurements 10000000 --network /tmp/large --keep --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			warnOfSignalFlags(a, c, o.Instrument)
			o.Progress = a.Err
			return runBench(c.Context(), a, o, stick.Feed, func(*stick.FeedReport) error { return nil })
		},
	})
	f := c.Flags()
	f.IntVar(&o.Measurements, "measurements", o.Measurements, "number of measurements")
	f.IntVar(&o.RestartAt, "restart-at", 0, "smaller number of measurements at which the replica is also restarted")
	f.BoolVar(&o.Cold, "cold-records", false, "move full segments to cold storage, in a directory beside the replica")
	f.IntVar(&o.Clients, "meters", o.Clients, "number of meters that send them")
	instrumentVar(f, &o.Instrument)
	f.IntVar(&o.Samples, "samples", o.Samples, "samples of each of two channels")
	f.IntVar(&o.Batch, "batch", o.Batch, "number of measurements per submission")
	base.DurationVar(f, &o.BlockInterval, "block-interval", o.BlockInterval,
		"time between blocks while the replica is busy, up to 500ms; a negative value disables pacing")
	f.IntVar(&o.InFlight, "in-flight", o.InFlight, "number of concurrent submissions")
	f.StringVar(&o.Dir, "network", "", "empty `directory` for the network (default: a temporary one)")
	f.BoolVar(&o.Keep, "keep", false, "keep the directory")
	return c
}

func newBenchAudit(a *base.App) *cobra.Command {
	o := stick.AuditDefaults()
	var sample float64
	c := a.Reading(&cobra.Command{
		Use:   "audit DIR",
		Short: "Measure how fast a ledger can be audited",
		Long: `Audits a stopped network like "lacre audit", and shows the rate and the CPU time
of each stage. DIR is a directory kept by "lacre bench feed --keep" or
"lacre bench --keep". The audit reads the first replica, replays every block,
checks every certificate and recomputes the results. There is no --instrument
flag, because the ledger names the modules.

"lacre audit" computes each result on two engines (--cross-check always).
Endorsers limit the second computation to 5 % of the machine's time
(--cross-check budgeted).`,
		Example: `  lacre bench audit /tmp/large
  lacre bench audit /tmp/large --cross-check budgeted --profile audit.pprof --json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			o.Sample = int(math.Round(sample * 1000))
			o.Dir, o.Progress = args[0], a.Err
			return runBench(c.Context(), a, o, stick.Audit, func(r *stick.AuditReport) error {
				return failed(r.Failed(), "the ledger is %s", r.Verdict)
			})
		},
	})
	f := c.Flags()
	f.StringVar(&o.CrossCheck, "cross-check", o.CrossCheck,
		"when to repeat a computation on the second engine: always, budgeted or never")
	base.ShareVar(f, &sample, "sample", float64(o.Sample)/1000,
		"share of measurements to recompute, such as 1%, in steps of 0.1%")
	f.StringVar(&o.Profile, "profile", "", "`file` for the CPU profile of the audit")
	return c
}
