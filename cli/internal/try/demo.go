package try

import (
	"errors"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/testbed/demo"
)

// NewDemo returns the command "lacre demo".
func NewDemo(a *base.App) *cobra.Command {
	var o demo.Options
	var verbose bool
	var ordering notation.Engine
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run a complete network on this machine once and check the result",
		Long: `Starts a network of four organisations on this machine, approves a measuring
module, registers meters, and simulates vehicles at known speeds. It then shows
one speeding car with its considered value, the value that counts in law.
Finally, it runs three attacks (a modified sample, a replayed sample and a
modified module) and audits the whole ledger. The nodes run in one process but
communicate only over TLS.

--details adds digests, latencies and a whole receipt. Both forms run the same
checks. A run takes at least ten seconds, because the national table that gives
the considered value cannot take effect sooner.

The demo also serves the network's web site and prints its address. In a
terminal, the site stays up until you press Ctrl-C. In a script, the command
exits when the demo is finished.

Exit code: 0 if everything worked and every attack was refused; 1 if a check
failed.`,
		Example: `  lacre demo
  lacre demo --details
  lacre demo --passes 100 --meters 2 --network /tmp/lacre-demo`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if o.Meters < 0 { // 0 selects the default
				return base.Usage("--meters is %d, want at least 1", o.Meters)
			}
			if o.Passes < 0 {
				return base.Usage("--passes is %d, want at least 1", o.Passes)
			}
			a.QueueErr()
			o.Ordering = base.Chosen(c, &ordering)
			o.Out = a.Out
			o.Log = newLogger(a, verbose)
			o.Stay = progress.Scrolls(a.Out)
			o.Program = unlisted()
			bar := progress.New(a.Err, "certified measurements")
			defer bar.Stop()
			if o.Details || progress.Scrolls(a.Err) { // without a terminal, progress takes up to eleven lines
				o.Progress = bar.Set
			}
			err := demo.Run(c.Context(), o)
			if errors.Is(err, demo.ErrFailed) {
				return &base.ExitError{Code: base.ExitRefuted, Err: err}
			}
			return err
		},
	}
	c.Flags().StringVar(&o.Dir, "network", "",
		"`directory` in which to keep the network, its receipts and its trust bundle (default: a temporary one)")
	c.Flags().IntVar(&o.Meters, "meters", 10, "number of meters")
	c.Flags().IntVar(&o.Passes, "passes", 1000, "number of vehicles in total, besides the speeding car")
	c.Flags().Uint64Var(&o.Seed, "seed", 0, "seed of the simulated traffic (default: a fixed one, which is printed)")
	c.Flags().BoolVar(&o.Details, "details", false, "also show digests, latencies and a whole receipt")
	base.OrderingVar(c, &ordering)
	c.Flags().BoolVarP(&verbose, "verbose", "v", false, "show the logs of the nodes")
	return c
}

// newLogger returns the nodes' logger, which discards everything unless verbose is set. Fatal errors are returned
// anyway, and the ordering engine logs errors on every shutdown.
func newLogger(a *base.App, verbose bool) *slog.Logger {
	if !verbose {
		return slog.New(slog.DiscardHandler)
	}
	return a.Logger()
}
