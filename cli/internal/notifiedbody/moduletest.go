package notifiedbody

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/operate/fit"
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

	file      string // of the module
	schema    string
	fuelLimit uint64
	fitting   base.Fitting
	referenceFlags

	suspects suspects // inputs on which the module may have failed
}

// NewModuleTest returns the command "lacre module test".
func NewModuleTest(a *base.App) *cobra.Command {
	var m moduleTest
	c := a.Reading(&cobra.Command{
		Use:   "test [FILE [RECORDING...]]",
		Short: "Run a module's type test, on simulated recordings or on a laboratory's",
		Long: `Runs a module on simulated recordings of its instrument, and compares the
results with the true values. The recordings include good ones and faults of
every kind and severity. The default is a short test of the speed module: 29
speeds from 10 to 150 km/h, at 1 and 2 kHz. To test another instrument, give its
name, such as "energy".

--full runs the complete type test. For speed it takes half an hour on one core
and covers 200 Hz to 10 kHz, loops 1 to 5 m apart and 49 speeds from 10 to 250
km/h, with 500 passes per combination, as well as three loops, accelerating
vehicles and faults. With --state FILE, an interrupted speed test can be
resumed.

--html writes the report as a web page. --pass repeats a single pass by its name
in a report.

--schema checks that a module's results match the schema for its approval, even
if its instrument is not built in. The module runs on built-in test signals and
on any --recording. If a built-in instrument has the same schema, its type test
runs next. Run this check before approving a module: the network refuses all
measurements from a module that does not match its schema.

Any module can be tested on a laboratory's recordings, given as files or folders.
--reference, --permissible and --uncertainty work as in "lacre meter compare".
A refusal's name in place of a reference value demands that refusal. This test
also checks that both engines agree, that no value is the lowest or highest
int64, that each uncertainty has its value's unit and scale and is not negative,
and that extreme inputs cause no trap. It measures the fuel of the longest
input. If the instrument is not built in, --out or --html runs it even without
--reference; the report then states that accuracy was not tested. Keep the
recordings and the reference table unchanged: "lacre approval verify --rerun"
finds them by their SHA-256.

If the module traps or fails in another way, stderr explains the first failures
as "lacre module run" does. The explanations are not part of a report.

Exit code: 0 all tested criteria passed; 1 a criterion failed; 2 no signal gave
a value to compare, or a criterion was inconclusive.`,
		Example: `  lacre module test
  lacre module test energy --out report.json
  lacre module test --full --state cells.jsonl --out report.json --html report.html
  lacre module test speed.wasm --passes 10 --json
  lacre module test radar.wasm --schema radar.json --fuel-limit 5000000 --recording passage.csv --rate 1000
  lacre module test pump.wasm lab/ --schema pump.json --rate 10 --scale 1 --reference prover.csv --permissible 0.5%
  lacre module test --pass free-2ch/1000Hz/2m/80kmh/17`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 && m.schema+m.reference == "" {
				return base.Usage("give one module; recordings after it need --schema or --reference")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				args = []string{base.BuiltIn}
			}
			m.file = args[0]
			module, err := drafting.ReadModule(m.file)
			if err != nil {
				return err
			}
			if err := m.prepare(c.Flags().Changed, module, args[1:]); err != nil {
				return err
			}
			err = diagnose.WithViolation(module, runModuleTest(c, a, &m, module))
			m.suspects.explain(c.Context(), a, m.file, module)
			return err
		},
	})
	m.flags(a.Summarising(c))
	return c
}

func (m *moduleTest) flags(c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&m.full, "full", false, "run the complete type test instead of the short one")
	f.BoolVar(&m.twin, "twin", false, "measure with the Go version of the built-in module, without a sandbox")
	f.IntVar(&m.passes, "passes", 2, "number of fault-free passes per combination; not with --full")
	f.IntVar(&m.workers, "workers", 0, "number of parallel passes; 0 means one per core")
	f.Uint64Var(&m.seed, "seed", 0, "seed of the simulated passes (default: the seed of the published figures)")
	f.StringVarP(&m.out, "out", "o", "", "`file` for the report, in JSON")
	f.StringVar(&m.page, "html", "", "`file` for the report as a web page")
	f.StringVar(&m.resume, "state", "",
		"`file` that saves progress, so that the test can be resumed")
	f.StringVar(&m.schema, "schema", "", "JSON `file` that explains the module's parameters, values and refusals, or "+
		"an approval with the same schema: compare the module's results with it")
	f.Uint64Var(&m.fuelLimit, "fuel-limit", instrument.Default().Current().FuelLimit,
		"with --schema or --reference: fuel limit for one run")
	m.fitting.Recording.Flags(f, "recording of the instrument, or a folder of recordings (repeat)",
		"rows per second of the recordings, in Hz, unless the reference table has a column \"rate\"")
	m.fitting.ParameterFlags(f)
	m.declareReference(f)
	f.StringVar(&m.pass, "pass", "", "run only this pass, and show its conditions and its result")
	forRecordings := append(statements.TrialFlags(), "fuel-limit")
	base.OnlyWith(c, "schema", forRecordings...)
	base.OnlyWith(c, "reference", forRecordings...)
	base.IgnoredWith(c, "full", "passes")
	base.RareExcept(c, "full", "out", "html", "schema", "reference", "permissible", "details", "json")
}

func runModuleTest(c *cobra.Command, a *base.App, m *moduleTest, module []byte) (err error) {
	ctx := c.Context()
	if m.schema != "" || m.reference != "" {
		if done, err := testWithSchema(ctx, a, m, module); done || err != nil {
			a.NoEffect(c, "because no simulated test ran", append([]string{"workers"}, forSimulation...)...)
			return err
		}
	}
	if m.passes < 1 {
		return base.Usage("--passes is %d; want 1 or more", m.passes)
	}
	bench, err := base.TypeTestBench(ctx, module, m.twin)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, bench.Close(context.WithoutCancel(ctx))) }()
	test, identity := typetest.Of(module), digest.Plain(module).String()
	if m.pass != "" && test.Repeat == nil {
		return base.Usage("--pass is not supported by this instrument's type test")
	}
	if m.pass != "" {
		a.NoEffect(c, "with --pass", "full", "passes", "workers", "state", "out", "html")
		value, text, err := test.Repeat(m.pass, m.seed, m.suspects.watch(bench.Measure))
		if err != nil {
			return base.Usage("%w", err)
		}
		return a.Print(value, text)
	}
	if err := base.CheckOutputs([]string{m.out, m.page}, m.resume); err != nil {
		return err
	}
	bar := progress.New(a.Err, "passes")
	defer bar.Stop()
	f, err := test.Run(ctx, instrument.TestOptions{Full: m.full, Passes: m.passes, Seed: m.seed, Workers: m.workers,
		Progress: bar.Set, Resume: m.resume,
		ResumeKey: fmt.Sprintf("module %s, %s, %s", identity, bench.Name, version.String())},
		m.suspects.watch(bench.Measure))
	bar.Stop()
	if err != nil && m.schema == "" && typetest.Instrument(module) == nil {
		return fmt.Errorf("the module does not measure %s, and its instrument is not built in: give --schema FILE to "+
			"check its results against a schema (%w)", instrument.Default().Name, err)
	}
	if err != nil {
		return err
	}
	report := typetest.NewReport(identity, bench.Name, f)
	if err := m.write(a, report.JSON, report.Page); err != nil {
		return err
	}
	if _, known := instrument.ByModule(digest.Plain(module)); known == nil && m.schema == "" && !report.Held {
		defer a.Say("this was the test of a built-in instrument; for another instrument, give --schema FILE")
	}
	return conclude(a, report, escape.Fields(report).String(), m.summariseTypeTest(report, f),
		base.RefutedIf(!report.Held))
}

// testWithSchema checks the module against its schema, and tests it on recordings if the flags ask for that. The first
// result is false if the caller must run a built-in instrument's simulated test next.
func testWithSchema(ctx context.Context, a *base.App, m *moduleTest, module []byte) (done bool, err error) {
	schema, err := a.SchemaOf(module, m.schema)
	if err != nil {
		return true, err
	}
	if m.reference != "" {
		return true, m.runLabTest(ctx, a, module, schema, nil)
	}
	fitting := m.fitting // a copy, because reading changes the flags
	r, err := fitting.Check(ctx, a, module, schema, m.fuelLimit)
	if err != nil {
		return true, err
	}
	m.suspects.addChecked(r, fitting.Checked, schema, m.fuelLimit)
	// The module's name selects the simulated test, which is of no use if the schema is another instrument's.
	like, _ := instrument.Like(schema.Definition())
	if r.Verdict == receipt.Verified && like == cmp.Or(typetest.Instrument(module), instrument.Default()) {
		a.Say("the module's results match the schema: %s", r.Detail)
		return false, nil
	}
	if m.out != "" || m.page != "" {
		return true, m.runLabTest(ctx, a, module, schema, r)
	}
	if r.Verdict == receipt.Verified && len(fitting.Checked) > 0 {
		results, err := fit.Run(ctx, module, schema, m.fuelLimit, fitting.Checked)
		if err != nil {
			return true, err
		}
		refuteInvalidValues(r, schema, results)
	}
	if fault := labtest.SchemaFault(schema); fault != "" {
		r.Verdict = receipt.Refuted
		r.Detail = fault
	}
	text := escape.Sprintf("module   SHA-256 %s\nresults  %s\n%s\n", digest.Plain(module), r.Detail, r.Verdict)
	return true, a.Conclude(r, text, base.ExitOf(r.Verdict))
}

// refuteInvalidValues makes r fail if one of the results has a measured value that a type test would not accept.
func refuteInvalidValues(r *fit.Report, schema *approval.Schema, results []fit.Result) {
	for _, result := range results {
		if why := invalidValue(schema, result); why != "" {
			r.Verdict = receipt.Refuted
			r.Detail = fmt.Sprintf("%q gives %s", result.Name, why)
			return
		}
	}
}

// invalidValue describes the values of result if a type test would not accept them, or returns "". The schema may be
// nil.
func invalidValue(schema *approval.Schema, result fit.Result) string {
	if result.Code != "VALID" || result.Why != "" {
		return ""
	}
	var numbers []int64
	for _, v := range result.Values {
		numbers = append(numbers, v.Number)
	}
	why := labtest.WhyInvalid(schema, numbers)
	if why == "" {
		return ""
	}
	return "an invalid result: " + why + "; refuse such an input, and convert with lacre_round"
}

// write writes the files of --out and --html.
func (m *moduleTest) write(a *base.App, asJSON, asPage func() ([]byte, error)) error {
	for _, written := range []struct {
		file string
		form func() ([]byte, error)
	}{{m.out, asJSON}, {m.page, asPage}} {
		if written.file == "" {
			continue
		}
		b, err := written.form()
		if err != nil {
			return err
		}
		if err := a.WriteFile(written.file, b); err != nil {
			return err
		}
	}
	return nil
}
