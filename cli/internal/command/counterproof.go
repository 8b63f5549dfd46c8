package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/counterproof"
	"github.com/lacre-metrology/lacre/core/digest"
)

// counterproofRun is the command line of `counterproof`.
type counterproofRun struct {
	replayRun
	schema, meter      string
	fuel               uint64
	publish, publisher string
}

func newCounterproof(a *app) *cobra.Command {
	var r counterproofRun
	c := a.reading(&cobra.Command{
		Use:   "counterproof MODULE",
		Short: "Run another module over the recordings, and show where it differs",
		Long: `Recomputes the ledger's certified measurements from the recorded signals, with MODULE
instead of the approved module: a file, or a built-in one such as "speed 1.2.0". So one
manufacturer's software can be checked by another's. Both get the same input; a module that
is not built in needs --schema FILE, with the same parameters as the approved one.

A difference does not show which of the two is wrong, and agreement does not show that the
sensor saw the truth.

With --from or --until it reads only that period, from record version 5. Measurements that
arrived after the lateness bound are then included if the replica lists them.

--publish DIR puts the report among the daily files (lacre daily write), where the public
statistics page lists it. It holds differences, and no measured value.

Only observers may read recordings on most networks: give your key with --as, or a
replica's data directory with --ledger.

Exit code: 0 compared, 1 the ledger is invalid, 2 no part of it is certified.`,
		Example: `  lacre counterproof "speed 1.2.0" --from 2026-01-31 --until 2026-02-01
  lacre counterproof own.wasm --schema own.json --ledger copy/data --trust trust
  lacre counterproof own.wasm --schema own.json --publish statistics --publisher "Drivers' association"`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runCounterproof(c.Context(), &r, args[0]) },
	})
	r.flags(c)
	f := c.Flags()
	momentVar(f, &r.from, "from", "earliest capture time")
	momentVar(f, &r.until, "until", "end of the captures, not included")
	f.StringVar(&r.schema, "schema", "",
		"JSON file that explains the module's parameters, values and refusals; not needed for a built-in one")
	f.StringVar(&r.meter, "meter", "", "only this meter's recordings")
	f.Uint64Var(&r.fuel, "fuel-limit", 0, "most fuel that one run may use (default: what the approved module may use)")
	f.StringVar(&r.publish, "publish", "", "directory of daily files to put the report into")
	f.StringVar(&r.publisher, "publisher", "", "your name, as the public page shows it")
	return c
}

func (a *app) runCounterproof(ctx context.Context, r *counterproofRun, name string) error {
	module, err := readModule(name)
	if err != nil {
		return err
	}
	o := counterproof.Options{Module: module, Name: name, FuelLimit: r.fuel, Meter: r.meter, FromUnixNano: r.from,
		UntilUnixNano: r.until}
	if o.Schema, err = a.schemaOf(module, r.schema); err != nil {
		return err
	}
	if _, known := instrument.ByModule(digest.Plain(module)); known != nil {
		o.Name, o.Version = known.Name, known.Version
	}
	if err := checkPeriod(r.from, r.until); err != nil {
		return err
	}
	if o.Trust, _, err = r.begin(ctx); err != nil {
		return err
	}
	found, _, err := replayed(ctx, a, &r.replayRun, "no counter-proof",
		func(_, full audit.Source, progress func(audit.Progress)) (*counterproof.Report, *audit.Report, error) {
			o.Replica, o.Progress = r.seeker, progress
			return counterproof.Of(ctx, full, o)
		})
	if err != nil {
		return err
	}
	found.Publisher = r.publisher
	if r.publish != "" {
		path, err := counterproof.Publish(r.publish, found)
		if err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		a.say("published in %s", path)
	}
	return a.print(found, found.String())
}
