package try

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/platform/userfile"
	stick "github.com/lacre-metrology/lacre/testbed/bench"
)

func newBenchPlan(a *base.App) *cobra.Command {
	d := stick.Scenarios()[0]
	d.Name, d.Meters = "planned", 0
	var from string
	var check bool
	run := stick.Defaults()
	disk := d.Disk / 1e12
	c := a.Reading(&cobra.Command{
		Use:   "plan",
		Short: "Estimate the cores, disk and bandwidth that a deployment needs",
		Long: `Estimates what a given number of meters needs: the number of independent ledgers
(shards), and each organisation's cores, disk and bandwidth. The estimate is
based on the measured costs of a measurement, a block and an idle second.
Built-in costs are used unless --report gives the output of "lacre bench --json"
or "lacre bench grid --json" from your own machine.

Without --meters, the command shows three examples: a city, a country, and a
smart grid of interval meters with its records in cold storage. A ledger gets no
more interval meters than the run that their costs come from. See
docs/operate/capacity.md for the model and its limits.

With --check, the command runs one ledger on this machine at the load of the
busiest hour, and compares the predicted blocks, CPU time and disk writes with
the measured ones. Without --meters, it uses the city's load.

Exit code: 0 on success; 1 if a measurement was lost, refused or wrong during
--check.`,
		Example: `  lacre bench plan
  lacre bench plan --check
  lacre bench plan --meters 3000 --per-day 12000 --delay 10ms
  lacre bench --clients 600 --json >report.json && lacre bench plan --report report.json
  lacre bench plan --meters 10000000 --interval-meters --cold-records --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			d.Disk = disk * 1e12
			if d.Intervals && !c.Flags().Changed("per-day") {
				d.PerDay = stick.Scenarios()[2].PerDay
			}
			demands := stick.ScenariosOn(d)
			switch changed := c.Flags().Changed; {
			case changed("meters"):
				demands = []stick.Demand{d}
			case changed("per-day"), changed("peak"), changed("raw-bytes"):
				return base.Usage("--per-day, --peak and --raw-bytes need --meters: the three examples have their own values")
			case d.Intervals:
				return base.Usage("--interval-meters needs --meters")
			}
			if !check && c.Flags().Changed("duration") {
				return base.Usage("--duration needs --check")
			}
			constants, err := planConstants(from)
			if err != nil {
				return err
			}
			var plans []*stick.Plan
			for _, demand := range demands {
				p, err := demand.Make(constants)
				if err != nil {
					return base.Usage("%w", err)
				}
				plans = append(plans, p)
			}
			if check {
				return comparePlan(c.Context(), a, plans[0], run)
			}
			return a.Print(plans, stick.PlanText(plans))
		},
	})
	f := c.Flags()
	f.IntVar(&d.Meters, "meters", 0, "number of meters")
	f.Float64Var(&d.PerDay, "per-day", d.PerDay, "measurements per meter per day")
	f.BoolVar(&d.Intervals, "interval-meters", false,
		"use the costs of interval meters, and four samples a day by default, instead of those of speed meters")
	f.BoolVar(&d.ColdRecords, "cold-records", false, "records move to cold storage together with their raw signals")
	f.Float64Var(&d.Peak, "peak", d.Peak, "ratio of the busiest hour's rate to the average rate")
	f.StringVar(&from, "report", "", "JSON benchmark report to take the costs from (default: built-in costs)")
	f.IntVar(&d.Network.Replicas, "replicas", d.Network.Replicas,
		"number of organisations that run a replica of each ledger")
	f.IntVar(&d.Network.Endorsers, "endorsers", d.Network.Endorsers, "number of organisations that run endorsers")
	f.IntVar(&d.Gateways, "gateways", d.Gateways, "number of gateways of each ledger")
	base.DurationVar(f, &d.BlockInterval, "block-interval", d.BlockInterval,
		"time between blocks while the network is busy, up to 500ms; a negative value disables pacing")
	f.BoolVar(&check, "check", false, "run the planned load on this machine, and compare it with the prediction")
	base.DurationVar(f, &run.Duration, "duration", run.Duration, "with --check: length of the measured window")
	f.IntVar(&d.Endorsements, "endorsements", d.Endorsements, "number of organisations that must endorse a measurement")
	base.DurationVar(f, &d.Delay, "delay", 0,
		"one-way network delay between organisations, such as 10ms")
	f.IntVar(&d.Cores, "cores", d.Cores, "cores of each replica's machine")
	base.SizeVar(f, &disk, 1e12, "disk",
		"disk of each replica's machine in terabytes, for the records of a year and recent raw signals")
	base.ShareVar(f, &d.Use, "use", d.Use, "share of each core that may be busy")
	base.SizeVar(f, &d.RawBytes, 1, "raw-bytes", "bytes of a raw signal (default: as measured)")
	f.Float64Var(&d.HotDays, "hot-days", d.HotDays, "days that raw signals stay on the replicas' disks")
	f.Float64Var(&d.ColdDays, "cold-days", d.ColdDays,
		"days that raw signals stay in cold storage before they are deleted")
	f.BoolVar(&d.KeepsForever, "keep-raw", false,
		"never delete raw signals; the prediction shows the cold storage for one year")
	base.Rare(c, "cold-records", "peak", "replicas", "endorsers", "gateways", "block-interval", "duration",
		"endorsements", "delay", "use", "raw-bytes", "hot-days", "cold-days", "keep-raw")
	base.IgnoredWith(c, "keep-raw", "cold-days")
	return c
}

// comparePlan runs a plan's load and prints the comparison.
func comparePlan(ctx context.Context, a *base.App, p *stick.Plan, o stick.Options) error {
	o.Progress = a.Err
	compared, err := p.Compare(ctx, o)
	if err != nil {
		return err
	}
	if err := a.Print(compared, escape.Fields(compared).Text()); err != nil {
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
	if grid := new(stick.GridReport); filelimit.UnmarshalJSON(text, grid) == nil && grid.Costs != nil {
		c := stick.DefaultConstants()
		c.Interval = *grid.Costs
		return c, nil
	}
	r := new(stick.Report)
	if err := filelimit.UnmarshalJSON(text, r); err != nil {
		return stick.Constants{}, fmt.Errorf("%s is not a report of \"lacre bench --json\": %w", from, err)
	}
	c, err := stick.ConstantsOf(r)
	if err != nil {
		return c, fmt.Errorf("%s: %w", from, err)
	}
	return c, nil
}
