package try

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/platform/userfile"
	stick "github.com/lacre-metrology/lacre/testbed/bench"
)

// NewBench returns the command "lacre bench".
func NewBench(a *base.App) *cobra.Command {
	o := stick.Defaults()
	c := a.Reading(&cobra.Command{
		Use:   "bench",
		Short: "Measure the throughput, latency and cost of a network on this machine",
		Long: `Starts a new network in a temporary directory, with one process for each node,
and puts it under load. The node programs must be in the same directory as this
program, or on the PATH.

Each client simulates one meter. By default, a client sends its next sample as
soon as the previous one is answered. --per-second sets a fixed total rate
instead. The warm-up then lasts until the backlog of the start has gone, and the
report warns if it does not go. With --backlog, some clients repeatedly lose
their connection and then send everything they captured while offline.

--module-cost gives the meters a generated module, calibrated on this machine.
--neighbour-cost adds a separate group of meters with such a module, whose
latencies are reported separately.

A measurement counts only after its receipt and endorsements have been verified.
At the end, the ledger is compared with the responses that the clients received.
See docs/performance.md for what is and is not measured.

Exit code: 0 on success; 1 if a measurement was lost, refused or wrong.`,
		Example: `  lacre bench
  lacre bench --per-second 170 --clients 200 --gateways 4
  lacre bench --clients 600 --duration 30s --json
  lacre bench --per-second 300 --clients 200 --kind p256
  lacre bench --clients 600 --kind mixed --backlog 0.1
  lacre bench --clients 600 --delay 10ms
  lacre bench --clients 600 --replicas 7 --endorsers 1 --endorsements 1
  lacre bench --clients 600 --ordering bft
  lacre bench --module-cost 2ms --endorsers-each 4 --endorser-cpu 0.1
  lacre bench --per-second 170 --neighbour-cost 50ms --neighbour-burst 200`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			warnOfSignalFlags(a, c, o.Instrument)
			o.Progress = a.Err
			run := func(ctx context.Context, o stick.Options) (*stick.DetailedReport, error) {
				report, err := stick.RunDetailed(ctx, o)
				if err != nil && report != nil { // the report may explain why a node did not stop
					err = errors.Join(err, a.Print(report, escape.Fields(report).Text()))
				}
				return report, err
			}
			return runBench(c.Context(), a, o, run, func(r *stick.DetailedReport) error {
				return failed(r.Failed(), "%d verified, %+v", r.Verified, r.Losses)
			})
		},
	})
	f := c.Flags()
	networkFlags(c, &o)
	clientFlags(c, &o)
	f.Float64Var(&o.Rate, "per-second", 0,
		"measurements per second, even if the network falls behind; with 0, each client "+
			"waits for a response before sending again")
	base.ShareVar(f, &o.Backlog, "backlog", 0,
		"share of clients that repeatedly lose their connection, such as 10%")
	base.DurationVar(f, &o.Outage, "outage", o.Outage, "with --backlog: how long each client is disconnected")
	base.DurationVar(f, &o.KillLeaderAfter, "kill-leader-after", 0,
		"kill the leading replica (kill -9) this long into the measured window; 0: never")
	base.DurationVar(f, &o.Delay, "delay", 0,
		"one-way network delay between organisations, such as 10ms")
	base.Rare(c, "backlog", "outage", "kill-leader-after", "delay")
	base.OnlyWith(c, "backlog", "outage")
	endorserFlags(c, &o)
	c.AddCommand(newBenchPlan(a), newBenchTable(a))
	for _, special := range []*cobra.Command{
		newBenchEndorsers(a), newBenchOverload(a), newBenchFeed(a), newBenchAudit(a), newBenchAge(a), newBenchGrid(a),
	} {
		c.AddCommand(base.RareCommand(special))
	}
	return c
}

// benchOptions are the settings of a benchmark, and benchReport is its result.
type (
	benchOptions interface{ Check() error }
	benchReport  interface{ Text() string }
)

// runBench checks the options, runs a benchmark and prints its report. It returns the verdict on that report.
func runBench[O benchOptions, R benchReport](ctx context.Context, a *base.App, o O,
	run func(context.Context, O) (R, error), verdict func(R) error) error {
	if err := o.Check(); err != nil {
		return base.Usage("%w", err)
	}
	report, err := run(ctx, o)
	if err != nil {
		return err
	}
	if err := a.Print(report, escape.Fields(report).Text()); err != nil {
		return err
	}
	return verdict(report)
}

// failed returns an error with exit code 1 for a failed benchmark, and nil otherwise.
func failed(is bool, format string, args ...any) error {
	if !is {
		return nil
	}
	return &base.ExitError{Code: base.ExitRefuted, Err: fmt.Errorf("the benchmark failed: "+format, args...)}
}

// networkFlags declares the flags that all runs share: the network, its meters, the signals and the duration.
func networkFlags(c *cobra.Command, o *stick.Options) {
	f := c.Flags()
	f.IntVar(&o.Network.Replicas, "replicas", o.Network.Replicas,
		"number of organisations that run a replica, up to 7")
	f.IntVar(&o.Network.Endorsers, "endorsers", o.Network.Endorsers,
		"number of organisations that run an endorser, up to 3")
	f.IntVar(&o.Clients, "clients", o.Clients, "number of clients, each with its own meter, key and connection")
	base.DurationVar(f, &o.Duration, "duration", o.Duration, "length of the measured window")
	base.DurationVar(f, &o.Warmup, "warmup", o.Warmup, "minimum duration of the load before the measured window")
	base.DurationVar(f, &o.Drain, "drain", o.Drain, "how long to wait for responses after the measured window")
	f.StringVar(&o.Meters, "kind", o.Meters, "key `type` of the meters: ed25519, p256 or mixed")
	instrumentVar(f, &o.Instrument)
	f.IntVar(&o.Channels, "channels", o.Channels, "number of channels in each raw signal")
	f.IntVar(&o.Samples, "samples", o.Samples, "number of samples per channel, covering 512 ms")
	f.StringVar(&o.Encoding, "encoding", o.Encoding,
		"`encoding` of raw signals: rice (compact, as in the SDK) or int16")
	f.IntVar(&o.Profiles, "vehicles", o.Profiles, "number of different simulated vehicles")
	f.Uint64Var(&o.Seed, "seed", o.Seed, "seed of the simulated vehicles")
	f.BoolVar(&o.Stages, "stages", o.Stages,
		"break down CPU time by stage (reduces the rate by about 1 %)")
	f.StringVar(&o.Dir, "network", "", "empty `directory` for the network (default: a temporary one)")
	f.BoolVar(&o.Keep, "keep", false, "keep the directory, with the data and logs of the nodes")
	f.StringVar(&o.ProfileDir, "profile", "", "`directory` for the CPU profiles of the nodes")
	base.Rare(c, "replicas", "endorsers", "warmup", "drain", "kind", "instrument", "channels", "samples",
		"encoding", "vehicles", "seed", "stages", "network", "keep", "profile")
}

// endorserFlags declares the flags that vary the capacity of the endorsers and the load on them.
func endorserFlags(c *cobra.Command, o *stick.Options) {
	f := c.Flags()
	f.IntVar(&o.EndorsersEach, "endorsers-each", 1, "number of endorsers in each endorsing organisation, 64 in all")
	f.Float64Var(&o.EndorserCPU, "endorser-cpu", 0,
		"limit each endorser to this many `cores` with a cgroup, such as 0.1 (needs root)")
	base.DurationVar(f, &o.KillEndorserAfter, "kill-endorser-after", 0,
		"kill one endorser (kill -9) this long into the measured window; 0: never")
	base.DurationVar(f, &o.ModuleCost, "module-cost", 0, "use a module whose calls take this long, such as 2ms")
	base.DurationVar(f, &o.NeighbourCost, "neighbour-cost", 0,
		"add meters with a module whose calls take this long, such as 50ms")
	f.Float64Var(&o.NeighbourRate, "neighbour-per-second", 0, "with --neighbour-cost: samples per second")
	f.IntVar(&o.NeighbourBurst, "neighbour-burst", 0,
		"with --neighbour-cost: number of samples sent at once, a tenth into the measured window")
	base.Rare(c, "endorsers-each", "endorser-cpu", "kill-endorser-after", "module-cost", "neighbour-cost",
		"neighbour-per-second", "neighbour-burst")
}

// instrumentVar declares --instrument, which selects the kind of meter to simulate. Empty means the default.
func instrumentVar(f *pflag.FlagSet, name *string) {
	f.StringVar(name, "instrument", "", "`instrument` to simulate: "+strings.Join(instrument.Names(), ", ")+
		" (default: "+instrument.Default().Name+"); only speed has configurable channels and samples")
}

// warnOfSignalFlags warns of --channels and --samples if the named instrument determines its own signals.
func warnOfSignalFlags(a *base.App, c *cobra.Command, name string) {
	if name != "" && name != instrument.Default().Name {
		a.NoEffect(c, "with --instrument "+name, "channels", "samples")
	}
}

// clientFlags declares the flags of end-to-end runs.
func clientFlags(c *cobra.Command, o *stick.Options) {
	f := c.Flags()
	base.OrderingVar(c, &o.Network.Ordering)
	f.IntVar(&o.Endorsements, "endorsements", o.Endorsements,
		"number of organisations that must endorse a measurement")
	f.IntVar(&o.Gateways, "gateways", o.Gateways, "number of gateways, which share the clients evenly, up to 16")
	base.DurationVar(f, &o.BlockInterval, "block-interval", o.BlockInterval,
		"time between blocks while the network is busy, up to 500ms; a negative value disables pacing")
	f.StringVar(&o.Call, "call", o.Call, "how clients call the gateway: stream (as the SDK does) or unary")
	base.Rare(c, "ordering", "endorsements", "gateways", "block-interval", "call")
}

func newBenchOverload(a *base.App) *cobra.Command {
	o := stick.Defaults()
	o.Clients, o.Duration = 600, 30*time.Second // the gateway sheds load only once 64 MiB are queued
	c := a.Reading(&cobra.Command{
		Use:   "overload",
		Short: "Measure throughput at twice the network's capacity",
		Long: `Measures the network's peak rate, and then offers twice that rate for the same
duration. The report shows what share of the peak rate is still served, and how
many samples were refused as OVERLOADED (RESOURCE_EXHAUSTED). Clients retry
refused samples, as the SDK does, and the command waits until all samples are on
the ledger.

Exit code: 0 on success; 1 if a measurement was lost, permanently refused or
wrong.`,
		Example: `  lacre bench overload
  lacre bench overload --clients 1200 --duration 1m --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			warnOfSignalFlags(a, c, o.Instrument)
			o.Progress = a.Err
			return runBench(c.Context(), a, o, stick.Overload, func(r *stick.OverloadReport) error {
				return failed(r.Failed(), "peak %+v, overload %+v", r.Peak.Losses, r.Overload.Losses)
			})
		},
	})
	networkFlags(c, &o)
	clientFlags(c, &o)
	return c
}

func newBenchEndorsers(a *base.App) *cobra.Command {
	o := stick.EndorserDefaults()
	c := a.Reading(&cobra.Command{
		Use:   "endorsers",
		Short: "Measure the endorsers alone, without the ledger",
		Long: `Sends batches of freshly signed samples to the endorsers, as the gateway does,
and counts the results with valid signatures.

The report also derives the samples per second that one core can endorse from
the endorsers' CPU time. That figure is higher than the measured rate, because
the load generator shares the same cores.`,
		Example: `  lacre bench endorsers
  lacre bench endorsers --kind p256 --batch 64 --json
  lacre bench endorsers --instrument energy
  lacre bench endorsers --endorsers 3 --in-flight 1`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			warnOfSignalFlags(a, c, o.Instrument)
			o.Progress = a.Err
			return runBench(c.Context(), a, o, stick.Endorsers, func(r *stick.EndorsersReport) error {
				return failed(r.Failed(), "%s, %s",
					plural.Count(r.Claims, "claim"), plural.Count(r.Failures, "failure"))
			})
		},
	})
	f := c.Flags()
	networkFlags(c, &o.Options)
	f.IntVar(&o.Batch, "batch", o.Batch, "number of samples per call")
	f.IntVar(&o.InFlight, "in-flight", o.InFlight, "number of concurrent calls to each endorser")
	return c
}

func newBenchTable(a *base.App) *cobra.Command {
	return &cobra.Command{
		Use:   "table FILE...",
		Short: "Compare the JSON reports of several runs in a Markdown table",
		Example: `  lacre bench --json >before.json
  lacre bench table before.json after.json`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return base.Usage("give at least one JSON report of \"lacre bench --json\"")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			var reports []*stick.Report
			for _, file := range args {
				text, err := userfile.ReadText(file)
				if err != nil {
					return err
				}
				r := new(stick.Report)
				if err := filelimit.UnmarshalJSON(text, r); err != nil {
					return fmt.Errorf("%s is not a report of \"lacre bench --json\": %w", file, err)
				}
				reports = append(reports, r)
			}
			_, err := fmt.Fprint(a.Out, stick.Table(reports))
			return err
		},
	}
}
