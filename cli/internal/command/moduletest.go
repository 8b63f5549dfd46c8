package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/operate/typetest"
	"github.com/lacre-metrology/lacre/platform/version"
)

// moduleTest is the command line of `module test`.
type moduleTest struct {
	full    bool
	twin    bool
	passes  int
	workers int
	seed    uint64
	out     string
	page    string
	resume  string
	pass    string

	schema    string
	fuelLimit uint64
	fitting   fitting
}

func newModuleTest(a *app) *cobra.Command {
	var m moduleTest
	c := a.reading(&cobra.Command{
		Use:   "test [FILE]",
		Short: "Run an instrument's type test, or compare any module's results with its schema",
		Long: `Runs a module on simulated recordings of its instrument, and compares its results
with the truth. Some are good, others have faults of every kind and severity.
The default test is short, and for speed: 29 speeds from 10 to 150 km/h, at 1 and
2 kHz. Other instruments are tested by their names, such as "energy".

--full runs the whole type test. For speed that is half an hour of one core: 200
Hz to 10 kHz, loops 1 to 5 m apart, 49 speeds from 10 to 250 km/h, and 500 passes
of each combination; also three loops, accelerating vehicles and faults. With
--state FILE an interrupted test of speed continues where it stopped.

--html writes the report as a web page. --pass repeats a single pass by its name
in a report.

--schema checks any module, also of an instrument that is not built in: do its
results match the schema that its approval will have? The module runs on built-in
test signals and, with --recording, on recordings of the instrument. If a built-in
instrument has the same schema, its type test follows. Do this before the
approval: if a module does not match its schema, the network refuses all its
measurements.

Exit code: 0 all criteria hold; 1 one does not; 2 no signal gave a value to
compare.`,
		Example: `  lacre module test
  lacre module test energy --out report.json
  lacre module test --full --state cells.jsonl --out report.json --html report.html
  lacre module test speed.wasm --passes 10 --json
  lacre module test radar.wasm --schema radar.json --fuel-limit 5000000 --recording passage.csv --rate 1000
  lacre module test --pass free-2ch/1000Hz/2m/80kmh/17`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return exactly(1)(c, args)
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			file := builtIn
			if len(args) == 1 {
				file = args[0]
			}
			module, err := readModule(file)
			if err != nil {
				return err
			}
			return a.runModuleTest(c.Context(), &m, module)
		},
	})
	f := c.Flags()
	f.BoolVar(&m.full, "full", false, "run the whole type test, not the short one")
	f.BoolVar(&m.twin, "twin", false, "measure with the Go version of the built-in module, without a sandbox")
	f.IntVar(&m.passes, "passes", 2, "good passes of each combination; without --full")
	f.IntVar(&m.workers, "workers", 0, "passes that run at the same time; 0 means one for each core")
	f.Uint64Var(&m.seed, "seed", 0, "seed of the simulated passes (default: the one of the published figures)")
	f.StringVar(&m.out, "out", "", "file for the report, in JSON")
	f.StringVar(&m.page, "html", "", "file for the report as a web page")
	alias(f, "html", "page")
	f.StringVar(&m.resume, "state", "",
		"file that saves finished parts, from which the same test continues")
	alias(f, "state", "resume")
	f.StringVar(&m.schema, "schema", "", "JSON file that explains the module's parameters, values and refusals, or "+
		"an approval with the same schema: compare the module's results with it")
	f.Uint64Var(&m.fuelLimit, "fuel-limit", instrument.Default().Current().FuelLimit,
		"with --schema: most fuel that one run may use")
	m.fitting.flags(f)
	f.StringVar(&m.pass, "pass", "", "run only this pass, and show its conditions and its result")
	return c
}

// newBench loads a module to test. One that cannot run is refuted.
func newBench(ctx context.Context, module []byte, twin bool) (*typetest.Bench, error) {
	bench, err := typetest.New(ctx, module, twin)
	var refused *typetest.ModuleError
	switch {
	case errors.Is(err, typetest.ErrTwin):
		return nil, usage("--twin: %w", err)
	case errors.As(err, &refused):
		return nil, &exitError{code: ExitRefuted, err: err}
	}
	return bench, err
}

func (a *app) runModuleTest(ctx context.Context, m *moduleTest, module []byte) (err error) {
	if m.schema != "" {
		if done, err := a.compareSchema(ctx, m, module); done || err != nil {
			return err
		}
	}
	if m.passes < 1 {
		return usage("--passes is %d; want 1 or more", m.passes)
	}
	bench, err := newBench(ctx, module, m.twin)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bench.Close(context.WithoutCancel(ctx))) }()
	test, identity := typetest.Of(module), digest.Plain(module).String()
	if m.pass != "" && test.Repeat == nil {
		return usage("--pass: the type test of this instrument repeats no single recording")
	}
	if m.pass != "" {
		value, text, err := test.Repeat(m.pass, m.seed, bench.Measure)
		if err != nil {
			return usage("%w", err)
		}
		return a.print(value, text)
	}
	if err := checkOutputs([]string{m.out, m.page}, m.resume); err != nil {
		return err
	}
	bar := progress.New(a.err, "passes")
	defer bar.Stop()
	f, err := test.Run(ctx, instrument.TestOptions{Full: m.full, Passes: m.passes, Seed: m.seed, Workers: m.workers,
		Progress: bar.Set, Resume: m.resume,
		ResumeKey: fmt.Sprintf("module %s, %s, %s", identity, bench.Name, version.String())}, bench.Measure)
	bar.Stop()
	if err != nil && m.schema == "" && typetest.Instrument(module) == nil {
		return fmt.Errorf("the module does not measure %s, and its own instrument is not built in: give --schema FILE to "+
			"compare its results with that (%w)", instrument.Default().Name, err)
	}
	if err != nil {
		return err
	}
	return a.printTest(m, typetest.NewReport(identity, bench.Name, f))
}

// compareSchema runs the module for its schema. It is all of the test unless the
// schema fits and is that of an instrument, whose type test then follows.
func (a *app) compareSchema(ctx context.Context, m *moduleTest, module []byte) (done bool, err error) {
	schema, err := a.readSchema(m.schema)
	if err != nil {
		return true, fmt.Errorf("schema %s: %w", m.schema, err)
	}
	r, err := m.fitting.check(ctx, a, module, &schema, m.fuelLimit)
	if err != nil {
		return true, err
	}
	if like, _ := instrument.Like(schema.Definition()); r.Verdict == receipt.Verified && like != nil {
		a.say("the module's results match the schema: %s", r.Detail)
		return false, nil
	}
	if err := a.print(r, fmt.Sprintf("module   SHA-256 %s\nresults  %s\n%s\n", digest.Plain(module), r.Detail,
		r.Verdict)); err != nil {
		return true, err
	}
	return true, exit(exitOf(r.Verdict))
}

func (a *app) printTest(m *moduleTest, report *typetest.Report) error {
	for _, written := range []struct {
		file string
		form func() ([]byte, error)
	}{{m.out, report.JSON}, {m.page, report.Page}} {
		if written.file == "" {
			continue
		}
		b, err := written.form()
		if err != nil {
			return err
		}
		if err := a.writeFile(written.file, b); err != nil {
			return err
		}
	}
	if err := a.print(report, report.String()); err != nil {
		return err
	}
	if !report.Held {
		return exit(ExitRefuted)
	}
	return nil
}
