package command

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/platform/userfile"
	stick "github.com/lacre-metrology/lacre/testbed/bench"
)

func newBenchPlan(a *app) *cobra.Command {
	d := stick.Scenarios()[0]
	d.Name, d.Meters = "planned", 0
	var from string
	var check bool
	run := stick.Defaults()
	disk := d.Disk / 1e12
	c := a.reading(&cobra.Command{
		Use:   "plan",
		Short: "Predict cores, disk and network from measured costs",
		Long: `Predicts what a number of meters needs: independent ledgers (shards), and each
organisation's cores, disk and network. The prediction uses the measured costs
of a measurement, a block and an idle second: built-in ones, or those of your
own machine from a report of "lacre bench --json" (--report).

With --check, the command runs one ledger on this machine at the load of the
busiest hour (the city's, without --meters), and prints the predicted blocks,
CPU and disk writes beside the measured ones.

Without --meters, the command shows three examples: a city, a country, and a
smart grid of ten million meters. docs/performance.md explains the model and its
limits.

Exit code: 0 done; 1 with --check, a measurement was lost, refused or wrong.`,
		Example: `  lacre bench plan
  lacre bench plan --check
  lacre bench plan --meters 3000 --per-day 12000 --delay 10ms
  lacre bench --clients 600 --json >report.json && lacre bench plan --report report.json
  lacre bench plan --meters 10000000 --per-day 96 --peak 1.2 --raw-bytes 120 --json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			d.Disk = disk * 1e12
			demands := stick.ScenariosOn(d)
			switch changed := c.Flags().Changed; {
			case changed("meters"):
				demands = []stick.Demand{d}
			case changed("per-day"), changed("peak"), changed("raw-bytes"):
				return usage("--per-day, --peak and --raw-bytes need --meters: the three examples have their own values")
			}
			if !check && c.Flags().Changed("duration") {
				return usage("--duration needs --check")
			}
			constants, err := planConstants(from)
			if err != nil {
				return err
			}
			var plans []*stick.Plan
			for _, demand := range demands {
				p, err := demand.Make(constants)
				if err != nil {
					return usage("%w", err)
				}
				plans = append(plans, p)
			}
			if check {
				return comparePlan(c.Context(), a, plans[0], run)
			}
			return a.print(plans, stick.PlanText(plans))
		},
	})
	f := c.Flags()
	f.IntVar(&d.Meters, "meters", 0, "number of meters")
	f.Float64Var(&d.PerDay, "per-day", d.PerDay, "measurements of each meter per day")
	alias(f, "per-day", "rate")
	f.Float64Var(&d.Peak, "peak", d.Peak, "how many times more is measured in the busiest hour than on average")
	f.StringVar(&from, "report", "", "JSON report of a run, whose measured costs are used (default: built-in costs)")
	alias(f, "report", "from")
	f.IntVar(&d.Network.Replicas, "replicas", d.Network.Replicas,
		"number of organisations that run a replica of each ledger")
	f.IntVar(&d.Network.Endorsers, "endorsers", d.Network.Endorsers, "number of organisations that run endorsers")
	f.IntVar(&d.Gateways, "gateways", d.Gateways, "number of gateways of each ledger")
	durationVar(f, &d.BlockInterval, "block-interval", d.BlockInterval,
		"time between blocks while the network is busy, up to 500ms; a negative value turns pacing off")
	f.BoolVar(&check, "check", false, "run the planned load on this machine, and compare it with the prediction")
	durationVar(f, &run.Duration, "duration", run.Duration, "with --check: length of the measured window")
	f.IntVar(&d.Endorsements, "endorsements", d.Endorsements, "how many of them must endorse a measurement")
	durationVar(f, &d.Delay, "delay", 0, "how long bytes take from one organisation's nodes to another's, such as 10ms")
	f.IntVar(&d.Cores, "cores", d.Cores, "cores of each replica's machine")
	sizeVar(f, &disk, 1e12, "disk",
		"disk of each replica's machine in terabytes, for the records of a year and recent raw signals")
	shareVar(f, &d.Use, "use", d.Use, "share of each core that may be busy")
	sizeVar(f, &d.RawBytes, 1, "raw-bytes", "bytes of a raw signal (default: as measured)")
	f.Float64Var(&d.HotDays, "hot-days", d.HotDays, "days that raw signals stay on the replicas' disks")
	f.Float64Var(&d.ColdDays, "cold-days", d.ColdDays,
		"days that they then stay in cold storage, before they are deleted")
	f.BoolVar(&d.KeepsForever, "keep-raw", false,
		"never delete raw signals; the prediction shows the cold storage for one year")
	return c
}

// comparePlan runs a plan's load and prints the comparison.
func comparePlan(ctx context.Context, a *app, p *stick.Plan, o stick.Options) error {
	o.Progress = a.err
	compared, err := p.Compare(ctx, o)
	if err != nil {
		return err
	}
	if err := a.print(compared, compared.Text()); err != nil {
		return err
	}
	return failed(compared.Report.Failed(), "%d verified, %+v", compared.Report.Verified, compared.Report.Losses)
}

func planConstants(from string) (stick.Constants, error) {
	if from == "" {
		return stick.DefaultConstants(), nil
	}
	text, err := userfile.ReadText(from)
	if err != nil {
		return stick.Constants{}, err
	}
	r := new(stick.Report)
	if err := json.Unmarshal(text, r); err != nil {
		return stick.Constants{}, fmt.Errorf("%s is not a report of \"lacre bench --json\": %w", from, err)
	}
	c, err := stick.ConstantsOf(r)
	if err != nil {
		return c, fmt.Errorf("%s: %w", from, err)
	}
	return c, nil
}
