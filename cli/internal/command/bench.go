package command

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/platform/userfile"
	stick "github.com/lacre-metrology/lacre/testbed/bench"
)

func newLoadBench(a *app) *cobra.Command {
	o := stick.Defaults()
	c := a.reading(&cobra.Command{
		Use:   "bench",
		Short: "Measure rate, latency and cost of a network on this machine",
		Long: `Starts a new network in a temporary directory, with every node in its own
process. Each client has its own meter. Clients send as fast as they get
answers, or together at a fixed rate (--per-second). The programs of the nodes must be
beside this one, or on the PATH.

With --backlog, some of the clients lose their connection again and again, and
afterwards send everything that they captured in the meantime.

A measurement counts only if its receipt and its endorsements were verified. At
the end the ledger is compared with the answers that the clients got.
docs/performance.md explains what is measured and what is not.

Exit code: 0 done; 1 a measurement was lost, refused or wrong.`,
		Example: `  lacre bench
  lacre bench --per-second 170 --clients 200 --gateways 4
  lacre bench --clients 600 --duration 30s --json
  lacre bench --per-second 300 --clients 200 --kind p256
  lacre bench --clients 600 --kind mixed --backlog 0.1
  lacre bench --clients 600 --delay 10ms
  lacre bench --clients 600 --replicas 7 --endorsers 1 --endorsements 1
  lacre bench --clients 600 --ordering bft`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if err := o.Check(); err != nil {
				return usage("%w", err)
			}
			o.Progress = a.err
			report, err := stick.Run(c.Context(), o)
			if err != nil {
				return err
			}
			if err := a.print(report, report.Text()); err != nil {
				return err
			}
			return failed(report.Failed(), "%d verified, %+v", report.Verified, report.Losses)
		},
	})
	f := c.Flags()
	networkFlags(f, &o)
	clientFlags(c, &o)
	f.Float64Var(&o.Rate, "per-second", 0, "measurements per second, whether or not the network keeps up; 0: each client "+
		"sends again when it was answered")
	alias(f, "per-second", "rate")
	shareVar(f, &o.Backlog, "backlog", 0,
		"share of the clients that lose their connection again and again, such as 10%")
	durationVar(f, &o.Outage, "outage", o.Outage, "with --backlog: how long each client is disconnected")
	durationVar(f, &o.KillLeaderAfter, "kill-leader-after", 0,
		"kill the leading replica (kill -9) this long into the measured window; 0: never")
	durationVar(f, &o.Delay, "delay", 0, "how long bytes take from one organisation's nodes to another's, such as 10ms")
	c.AddCommand(newBenchTable(a), newBenchEndorsers(a), newBenchOverload(a), newBenchFeed(a), newBenchAudit(a),
		newBenchPlan(a), newBenchAge(a))
	return c
}

// failed is the exit of a benchmark that measured something wrong.
func failed(is bool, format string, args ...any) error {
	if !is {
		return nil
	}
	return &exitError{code: ExitRefuted, err: fmt.Errorf("the benchmark failed: "+format, args...)}
}

// networkFlags are those of every run: the network, its meters, what is measured
// for how long.
func networkFlags(f *pflag.FlagSet, o *stick.Options) {
	f.IntVar(&o.Network.Replicas, "replicas", o.Network.Replicas,
		"number of organisations that run a replica, up to 7")
	f.IntVar(&o.Network.Endorsers, "endorsers", o.Network.Endorsers,
		"number of organisations that run an endorser, up to 3")
	f.IntVar(&o.Clients, "clients", o.Clients, "number of clients, each with its own meter, key and connection")
	durationVar(f, &o.Duration, "duration", o.Duration, "length of the measured window")
	durationVar(f, &o.Warmup, "warmup", o.Warmup, "load before the measured window")
	durationVar(f, &o.Drain, "drain", o.Drain, "how long to wait for answers after the measured window")
	f.StringVar(&o.Meters, "kind", o.Meters, "kind of the meters' keys: ed25519, p256 or mixed")
	alias(f, "kind", "meters")
	instrumentVar(f, &o.Instrument)
	f.IntVar(&o.Channels, "channels", o.Channels, "channels of each raw signal")
	f.IntVar(&o.Samples, "samples", o.Samples, "samples of each channel, for 512 ms of signal")
	f.StringVar(&o.Encoding, "encoding", o.Encoding, "encoding of raw signals: rice (compact, as in the SDK) or int16")
	f.IntVar(&o.Profiles, "vehicles", o.Profiles, "number of different simulated vehicles")
	alias(f, "vehicles", "profiles")
	f.Uint64Var(&o.Seed, "seed", o.Seed, "seed of the simulated vehicles")
	f.BoolVar(&o.Stages, "stages", o.Stages,
		"show which part of the work takes how much CPU (costs about 1 % of the rate)")
	f.StringVar(&o.Dir, "network", "", "empty directory for the network (default: a temporary one)")
	alias(f, "network", "dir")
	f.BoolVar(&o.Keep, "keep", false, "keep the directory, with the data and logs of the nodes")
	f.StringVar(&o.ProfileDir, "profile", "", "directory for the CPU profiles of the nodes")
}

// instrumentVar declares --instrument: which meters are simulated. Without it, or empty, they are the default's.
func instrumentVar(f *pflag.FlagSet, name *string) {
	f.StringVar(name, "instrument", "", "instrument that measures: "+strings.Join(instrument.Names(), ", ")+" (default: "+
		instrument.Default().Name+"); only speed has a choice of channels and samples")
}

// clientFlags are those of runs whose measurements go all the way.
func clientFlags(c *cobra.Command, o *stick.Options) {
	f := c.Flags()
	orderingVar(c, &o.Network.Ordering)
	f.IntVar(&o.Endorsements, "endorsements", o.Endorsements,
		"number of organisations that must endorse a measurement")
	f.IntVar(&o.Gateways, "gateways", o.Gateways, "number of gateways, which share the clients evenly, up to 16")
	durationVar(f, &o.BlockInterval, "block-interval", o.BlockInterval,
		"time between blocks while the network is busy, up to 500ms; a negative value turns pacing off")
	f.StringVar(&o.Call, "call", o.Call, "how clients call the gateway: stream (as the SDK does) or unary")
}

func newBenchOverload(a *app) *cobra.Command {
	o := stick.Defaults()
	o.Clients, o.Duration = 600, 30*time.Second // until 64 MiB wait at the gateway, nothing is shed
	c := a.reading(&cobra.Command{
		Use:   "overload",
		Short: "Send twice as much as the network can take, and measure what it still serves",
		Long: `First measures the highest rate that the network can take, and then sends twice
that rate for the same time. Shows which share of the highest rate is still
served, and how many samples were refused as OVERLOADED (RESOURCE_EXHAUSTED).
Clients send refused samples again, as the SDK does; the command waits until all
of them are on the ledger.

Exit code: 0 done; 1 a measurement was lost, refused for good, or wrong.`,
		Example: `  lacre bench overload
  lacre bench overload --clients 1200 --duration 1m --json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if err := o.Check(); err != nil {
				return usage("%w", err)
			}
			o.Progress = a.err
			report, err := stick.Overload(c.Context(), o)
			if err != nil {
				return err
			}
			if err := a.print(report, report.Text()); err != nil {
				return err
			}
			return failed(report.Failed(), "peak %+v, overload %+v", report.Peak.Losses, report.Overload.Losses)
		},
	})
	networkFlags(c.Flags(), &o)
	clientFlags(c, &o)
	return c
}

func newBenchEndorsers(a *app) *cobra.Command {
	o := stick.EndorserDefaults()
	c := a.reading(&cobra.Command{
		Use:   "endorsers",
		Short: "Measure only the endorsers, without a ledger behind them",
		Long: `Sends batches of new signed samples to the endorsers, as the gateway does, and
counts the results whose signatures are valid. The report also shows how many
samples one core can endorse in a second, from the CPU time that the endorsers
used. That is more than the measured rate, because the load generator runs on
the same cores.`,
		Example: `  lacre bench endorsers
  lacre bench endorsers --kind p256 --batch 64 --json
  lacre bench endorsers --instrument energy
  lacre bench endorsers --endorsers 3 --in-flight 1`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if err := o.Check(); err != nil {
				return usage("%w", err)
			}
			o.Progress = a.err
			report, err := stick.Endorsers(c.Context(), o)
			if err != nil {
				return err
			}
			if err := a.print(report, report.Text()); err != nil {
				return err
			}
			return failed(report.Failed(), "%d claims, %d failures", report.Claims, report.Failures)
		},
	})
	f := c.Flags()
	networkFlags(f, &o.Options)
	f.IntVar(&o.Batch, "batch", o.Batch, "samples in each call")
	f.IntVar(&o.InFlight, "in-flight", o.InFlight, "calls to each endorser at the same time")
	return c
}

func newBenchTable(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "table FILE...",
		Short: "Compare the JSON reports of several runs in a Markdown table",
		Example: `  lacre bench --json >before.json
  lacre bench table before.json after.json`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usage("give at least one JSON report of \"lacre bench --json\"")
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
				if err := json.Unmarshal(text, r); err != nil {
					return fmt.Errorf("%s is not a report of \"lacre bench --json\": %w", file, err)
				}
				reports = append(reports, r)
			}
			_, err := fmt.Fprint(a.out, stick.Table(reports))
			return err
		},
	}
}
