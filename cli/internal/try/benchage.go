package try

import (
	"regexp"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/agebench"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

func newBenchAge(a *base.App) *cobra.Command {
	o := agebench.Defaults()
	var only string
	c := a.Reading(&cobra.Command{
		Use:   "age",
		Short: "Compare the read-only commands on a young and an old ledger",
		Long: `Builds a young ledger and an old one with many times as many blocks, meters and
days. It then runs every command that reads a ledger against both, with an empty
cache, and shows the time taken and the bytes received. It also measures
starting new nodes, fetching the standing of the oldest measurement, and
registering many meters.

A command is marked GROWS if, on the old ledger, it receives more than twice as
many bytes plus 16 KB. It is marked "slower" if it takes more than twice as long
plus 0.1 s. Commands that must read the whole history or all meters are shown
with that reason.

To measure another build, use --programs with a record version that the build
supports. A run with the defaults takes about five minutes.

Exit code: 0 on success; 1 if a command failed or its traffic grows without a
listed reason.`,
		Example: `  lacre bench age
  lacre bench age --blocks 20 --meters 20 --times 20 --register 0
  lacre bench age --only '^(status|meter history)' --json
  lacre bench age --programs bin/released --record-version 6 --register 1000`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if o.Only, err = regexp.Compile(only); err != nil {
				return base.Usage("--only: %w", err)
			}
			o.Progress = a.Err
			return runBench(c.Context(), a, o, agebench.Run, func(r *agebench.Report) error {
				return failed(len(r.Faults()) > 0, "%s", plural.Count(len(r.Faults()), "fault"))
			})
		},
	})
	f := c.Flags()
	f.IntVar(&o.Blocks, "blocks", o.Blocks, "blocks of measurements in the young ledger")
	f.IntVar(&o.Meters, "meters", o.Meters, "meters in the young ledger")
	f.IntVar(&o.Times, "times", o.Times, "factor by which the old ledger has more blocks, meters and days")
	f.BoolVar(&o.SameMeters, "same-meters", false,
		"use the same meters in both ledgers, and measure only the commands that may grow")
	f.IntVar(&o.Register, "register", o.Register, "meters to draft, sign and submit from one table; 0: none")
	f.Uint32Var(&o.RecordVersion, "record-version", o.RecordVersion, "record version of the networks, 6 or later")
	f.StringVar(&o.Programs, "programs", "",
		"`directory` with the lacre and service programs to measure (default: this build)")
	f.StringVar(&only, "only", "", "regular `expression` that selects the commands to measure")
	base.DurationVar(f, &o.Limit, "limit", o.Limit, "time after which a command is stopped; 0: never")
	f.StringVar(&o.Dir, "network", "", "empty `directory` to keep the networks in (default: a temporary one)")
	return c
}
