package try

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	stick "github.com/lacre-metrology/lacre/testbed/bench"
)

func newBenchGrid(a *base.App) *cobra.Command {
	o := stick.GridDefaults()
	c := a.Reading(&cobra.Command{
		Use:   "grid",
		Short: "Measure a smart grid: register meters, deliver a day and bill it",
		Long: `Starts a new network with one process for each node, and registers interval
meters through the approval service. Each meter then delivers the previous day
as four signed samples of 24 quarter hours, and every receipt is verified.
Finally, a gateway and a replica are restarted, every meter is billed, and each
bill is compared with what the meter counted.

Most meters send through site controllers, which keep their connections open.
The meters given by --direct open a TLS connection for each sample, and are
measured separately.

The time, CPU, disk and memory of each phase are printed when the phase ends.
A million meters need about 5 GB of disk for each replica.

Exit code: 0 on success. The run stops with an error at the first refusal,
invalid receipt or wrong bill.`,
		Example: `  lacre bench grid
  lacre bench grid --meters 1000000 --json
  lacre bench grid --meters 100000 --shuffle --replicas 1`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if !c.Flags().Changed("direct") {
				o.Direct = min(o.Direct, o.Households/10)
			}
			if err := o.Check(); err != nil {
				return base.Usage("%w", err)
			}
			o.Progress = a.Err
			report, err := stick.Grid(c.Context(), o)
			if report == nil {
				return err
			}
			return errors.Join(err, a.Print(report, escape.Fields(report).Text()))
		},
	})
	f := c.Flags()
	f.IntVar(&o.Households, "meters", o.Households, "number of meters")
	f.IntVar(&o.Direct, "direct", o.Direct,
		"how many of the meters connect to the gateway themselves; by default, at most a tenth")
	f.BoolVar(&o.Shuffle, "shuffle", false, "send the samples in a scattered order instead of the order of meter ids")
	f.BoolVar(&o.Join, "join", false, "at the end, time a replica that loses its disk and joins from a snapshot")
	f.IntVar(&o.Network.Replicas, "replicas", o.Network.Replicas, "number of organisations that run a replica, up to 7")
	f.IntVar(&o.Network.Endorsers, "endorsers", o.Network.Endorsers,
		"number of organisations that run an endorser, up to 3")
	f.IntVar(&o.Endorsements, "endorsements", o.Endorsements, "number of organisations that must endorse a measurement")
	base.OrderingVar(c, &o.Network.Ordering)
	f.Uint64Var(&o.Seed, "seed", o.Seed, "seed of the meters' keys and consumption")
	f.StringVar(&o.Dir, "network", "", "empty `directory` for the network (default: a temporary one)")
	f.BoolVar(&o.Keep, "keep", false, "keep the directory, with the data and logs of the nodes")
	return c
}
