package command

import (
	"regexp"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/age"
)

func newBenchAge(a *app) *cobra.Command {
	o := age.Defaults()
	var only string
	c := a.reading(&cobra.Command{
		Use:   "age",
		Short: "Compare every reading command on a young and on an old ledger",
		Long: `Builds a young ledger and one with many times the blocks, meters and days. Then
runs every command that reads a ledger against both, with an empty cache, and
shows the time and the bytes received. It also measures the start of new nodes,
the standing of the oldest measurement, and the registration of many meters.

GROWS marks a command that receives more than twice the bytes, plus 16 KB, on the
old ledger. "slower" marks the same for the time, plus 0.1 s. A command whose
question is about the whole history or about all meters is shown with that reason.

--programs measures another build; give it a record version that it knows. The
defaults take about five minutes.

Exit code: 0 done; 1 a command failed, or its bytes grow without a reason.`,
		Example: `  lacre bench age
  lacre bench age --blocks 20 --meters 20 --times 20 --register 0
  lacre bench age --only '^(status|meter history)' --json
  lacre bench age --programs bin/released --record-version 4 --register 1000`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if o.Only, err = regexp.Compile(only); err != nil {
				return usage("--only: %w", err)
			}
			if err := o.Check(); err != nil {
				return usage("%w", err)
			}
			o.Progress = a.err
			report, err := age.Run(c.Context(), o)
			if err != nil {
				return err
			}
			if err := a.print(report, report.Text()); err != nil {
				return err
			}
			return failed(len(report.Faults()) > 0, "%d faults", len(report.Faults()))
		},
	})
	f := c.Flags()
	f.IntVar(&o.Blocks, "blocks", o.Blocks, "blocks of measurements in the young ledger")
	f.IntVar(&o.Meters, "meters", o.Meters, "meters in the young ledger")
	f.IntVar(&o.Times, "times", o.Times, "how many times the blocks, meters and days the old ledger has")
	f.BoolVar(&o.SameMeters, "same-meters", false,
		"give the old ledger only the young one's meters, and measure only the commands that may grow")
	f.IntVar(&o.Register, "register", o.Register, "meters to draft, sign and submit from one table; 0: none")
	f.Uint32Var(&o.RecordVersion, "record-version", o.RecordVersion, "record version of the networks")
	f.StringVar(&o.Programs, "programs", "", "directory of the lacre and services to measure (default: this one's)")
	f.StringVar(&only, "only", "", "regular expression that selects the commands to measure")
	durationVar(f, &o.Limit, "limit", o.Limit, "time after which a command is stopped; 0: never")
	f.StringVar(&o.Dir, "network", "", "empty directory to keep the networks in (default: a temporary one)")
	return c
}
