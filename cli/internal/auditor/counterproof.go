package auditor

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/counterproof"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// counterproofRun holds the flags of "counterproof".
type counterproofRun struct {
	base.ReplayRun
	schema, meter      string
	fuel               uint64
	publish, publisher string
}

// NewCounterproof returns the command "lacre counterproof".
func NewCounterproof(a *base.App) *cobra.Command {
	var r counterproofRun
	c := a.Reading(&cobra.Command{
		Use:   "counterproof MODULE",
		Short: "Recompute measurements with another module and show the differences",
		Long: `Recomputes the certified measurements from their recorded signals with MODULE
instead of the approved module, so that one manufacturer's software can be
checked against another's. MODULE is a file or a built-in module such as
"speed 1.2.0". Both modules get the same input. A module that is not built in
needs --schema FILE, with the same parameters as the approved module.

A difference does not show which module is wrong, and agreement does not show
that the sensor's signals were correct.

From record version 5, --from and --until limit the read to that period.
Measurements that arrived after the lateness bound are then included only if the
replica lists them.

--publish DIR adds the report to the daily files (see "lacre daily write"), and
the public statistics page then lists it. The report contains differences but no
measured values.

In most networks only observers may read recordings. Give your key with --as, or
a replica's data directory with --ledger.

Exit code: 0 if the comparison ran; 1 if the ledger is invalid; 2 if no block is
certified, or the ledger ends under replaced keys. Nothing is then published.`,
		Example: `  lacre counterproof "speed 1.2.0" --from 2026-01-31 --until 2026-02-01
  lacre counterproof own.wasm --schema own.json --ledger copy/data --trust trust
  lacre counterproof own.wasm --schema own.json --publish statistics --publisher "Drivers' association"`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runCounterproof(c.Context(), a, &r, args[0]) },
	})
	replayFlags(a, c, &r.ReplayRun)
	f := c.Flags()
	base.MomentVar(f, &r.From, "from", "earliest capture time")
	base.MomentVar(f, &r.Until, "until", "end of the period, exclusive")
	f.StringVar(&r.schema, "schema", "",
		"JSON `file` that describes the module's parameters, values and refusals; not needed for a built-in module")
	f.StringVar(&r.meter, "meter", "", "compare only the recordings of this `meter`")
	f.Uint64Var(&r.fuel, "fuel-limit", 0, "maximum `fuel` per run (default: the approved module's limit)")
	f.StringVar(&r.publish, "publish", "", "`directory` of daily files to add the report to")
	f.StringVar(&r.publisher, "publisher", "", "your `name`, to be shown on the public page")
	base.OnlyWith(c, "publish", "publisher")
	base.OnlyWith(c, "json", "publisher")
	base.Rare(c, "fuel-limit", "publish", "publisher")
	return a.Summarising(c)
}

func runCounterproof(ctx context.Context, a *base.App, r *counterproofRun, name string) error {
	module, err := drafting.ReadModule(name)
	if err != nil {
		return err
	}
	o := counterproof.Options{Module: module, Name: name, FuelLimit: r.fuel, Meter: r.meter, FromUnixNano: r.From,
		UntilUnixNano: r.Until}
	if o.Schema, err = a.SchemaOf(module, r.schema); err != nil {
		return err
	}
	if _, known := instrument.ByModule(digest.Plain(module)); known != nil {
		o.Name, o.Version = known.Name, known.Version
	}
	if err := drafting.CheckPeriod(r.From, r.Until); err != nil {
		return err
	}
	if o.Trust, _, err = r.Begin(ctx); err != nil {
		return err
	}
	found, report, err := base.Replayed(ctx, a, &r.ReplayRun, "no counter-proof",
		func(_, full audit.Source, progress func(audit.Progress)) (*counterproof.Report, *audit.Report, error) {
			o.Replica, o.Progress = r.Seeker, progress
			return counterproof.Of(ctx, full, o)
		})
	if err != nil {
		return err
	}
	found.Publisher = r.publisher
	if r.publish != "" && report.Unconfirmed != "" {
		a.Say("nothing was published")
	} else if r.publish != "" {
		path, err := counterproof.Publish(r.publish, found)
		if err != nil {
			return fmt.Errorf("publish: %w", err)
		}
		a.Say("published in %s", path)
	}
	if err := printResult(a, &r.Trust, found, escape.Fields(found).String(), summariseCounterproof(found)); err != nil {
		return err
	}
	return base.ExitIfUnconfirmed(report)
}
