package notifiedbody

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/toolchain/diagnose"
	"github.com/lacre-metrology/lacre/operate/fit"
)

// moduleRun is the command line of `module run`.
type moduleRun struct {
	base.Fitting
	schema    string
	fuelLimit uint64
}

// NewModuleRun returns the command "lacre module run".
func NewModuleRun(a *base.App) *cobra.Command {
	var r moduleRun
	c := a.Reading(&cobra.Command{
		Use:   "run FILE --recording FILE --rate HZ",
		Short: "Run a module on recordings, and show its values and the fuel that it uses",
		Long: `Runs a module in the sandbox on recordings of the instrument, as an endorser
does. It shows each result with the schema's names and units, as a receipt
would, and proposes a fuel limit for the approval: four times the highest fuel
use. Include the longest recording that a meter can make.

` + failureHelp + `

` + schemaForm + `

` + base.RecordingForms + `

Exit code: 0 every recording gave a value or a refusal that the schema defines;
1 at least one did not. The lowest and the highest int64 are not values. With
--strict, a refusal also gives 1.`,
		Example: `  lacre module run scale.wasm --schema scale.json --recording truck.csv --rate 100 --scale 1
  lacre module run speed --parameter "channel_spacing=2 m" --recording meter/testdata/example.csv --rate 1000 --json`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runModule(c.Context(), a, &r, args[0]) },
	})
	r.flags(c.Flags(), "recording of the instrument (repeat)", "rows per second of the recordings, in Hz")
	a.Zone.Register(c.Flags(), base.ZoneOfTables)
	a.StrictFlag(c)
	base.RareExcept(c, "recording", "rate", "scale", "schema", "parameter", "json")
	return c
}

// flags declares the flags. files and rate are the help texts of --recording and --rate.
func (r *moduleRun) flags(f *pflag.FlagSet, files, rate string) {
	r.Recording.Flags(f, files, rate)
	r.Recording.TableFlags(f)
	r.ParameterFlags(f)
	f.StringVar(&r.schema, "schema", "",
		"JSON `file` that explains the module's parameters, values and refusals, or an "+
			"approval with the same schema; not needed for a built-in module")
	f.Uint64Var(&r.fuelLimit, "fuel-limit", 1_000_000_000, "fuel limit for one run")
}

// schemaForm is the help text on the schema format.
const schemaForm = `A schema is a JSON file that describes the module's parameters, values and
refusals, in order. A field's value is its integer times 10^scale, in the given
unit. Use the unit "1" for a plain number:
  {"parameters":[{"name":"spacing","unit":"um","scale":0}],
   "values":[{"name":"speed","unit":"km/h","scale":-3}],
   "refusals":[{"code":1,"name":"LOW_SIGNAL"}]}`

// load returns a module with its schema and the values of its parameters.
func (r *moduleRun) load(a *base.App, file string) ([]byte, *approval.Schema, []int64, error) {
	module, err := drafting.ReadModule(file)
	if err != nil {
		return nil, nil, nil, err
	}
	schema, err := a.SchemaOf(module, r.schema)
	if err != nil {
		return nil, nil, nil, err
	}
	if _, described := instrument.Like(schema.Definition()); described != nil { // --schema may be of an older version
		if of := instrument.Named(file); of != nil && of.Name == described.Name {
			module = described.Bytes()
		}
	}
	values, err := r.Measuring(a, schema)
	if err != nil {
		return nil, nil, nil, err
	}
	r.Recording.Valued = true
	return module, schema, values, nil
}

func runModule(ctx context.Context, a *base.App, r *moduleRun, file string) error {
	if len(r.Recording.Files) == 0 {
		return base.Usage("give --recording FILE and --rate HZ: recordings to run the module on")
	}
	module, schema, values, err := r.load(a, file)
	if err != nil {
		return err
	}
	vectors, err := r.Vectors(a, schema, [][]int64{values})
	if err != nil {
		return err
	}
	results, err := fit.Run(ctx, module, schema, r.fuelLimit, vectors)
	if err != nil {
		return diagnose.WithViolation(module, err)
	}
	explained, err := explainResults(ctx, a, file, module, results, vectors, r.fuelLimit)
	if err != nil {
		return err
	}

	var b strings.Builder
	var result base.Result
	wrong := false
	for i := range explained {
		one := &explained[i]
		if why := invalidValue(schema, one.Result); why != "" {
			one.Why = "the module gives " + why
			one.invalid = true
		}
		if one.Code != "VALID" {
			result.Unusable = one.Name + " gave no value"
		}
		b.WriteString(one.text(schema))
		wrong = wrong || one.Why != ""
	}
	ran := struct {
		Results   []explainedResult `json:"results"`
		FuelLimit uint64            `json:"proposed_fuel_limit,omitempty"`
	}{Results: explained}
	if !wrong {
		ran.FuelLimit = fit.FuelLimit(results)
		fmt.Fprintf(&b, "\nfor the approval: --fuel-limit %d\n", ran.FuelLimit)
	}
	if err := a.Print(ran, b.String()); err != nil {
		return err
	}
	return a.Judge(&result, base.RefutedIf(wrong))
}

func (r *explainedResult) text(schema *approval.Schema) string {
	var b strings.Builder
	code := r.Code
	if r.invalid {
		code = approval.InvalidResult
	}
	escape.Fprintf(&b, "%s: %s, fuel %d\n", r.Name, code, r.Fuel)
	if r.Cause != "" {
		escape.Fprintf(&b, "  %s\n", r.Cause)
	} else if r.Malformed() {
		escape.Fprintf(&b, "  %s\n", drafting.Misfit(schema))
	}

	if code != "VALID" && len(r.Values) > 0 {
		fmt.Fprintln(&b, "  no measured values; the module's diagnostics:")
	}
	for _, v := range r.Values {
		escape.Fprintf(&b, "  %-27s %s\n", v.Name, v.Quantity())
	}

	if r.Failure != nil {
		b.WriteString(failureText(r.Failure))
	} else if r.Why != "" {
		escape.Fprintf(&b, "  %s\n", r.Why)
	}
	return b.String()
}
