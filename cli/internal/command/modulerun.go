package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/operate/fit"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
)

// moduleRun is the command line of `module run`.
type moduleRun struct {
	fitting
	schema    string
	fuelLimit uint64
}

func newModuleRun(a *app) *cobra.Command {
	var r moduleRun
	c := a.reading(&cobra.Command{
		Use:   "run FILE --recording FILE --rate HZ",
		Short: "Run a module on recordings, and show its values and the fuel that it uses",
		Long: `Runs a module in the sandbox, as an endorser does, on recordings of the instrument.
It shows the result with the names and units of the schema, as a receipt will, and
proposes a fuel limit for the approval: four times what the most expensive recording
used. Include the longest recording that a meter can make.

` + schemaForm + `

` + recordingForms + `

Exit code: 0 every recording gave a value or a refusal that the schema defines; 1 one
did not.`,
		Example: `  lacre module run scale.wasm --schema scale.json --recording truck.csv --rate 100 --scale 1
  lacre module run speed --parameter "channel_spacing=2 m" --recording meter/testdata/example.csv --rate 1000 --json`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runModule(c.Context(), &r, args[0]) },
	})
	f := c.Flags()
	r.recording.flags(f, "recording of the instrument (repeat)", "rows per second of the recordings, in Hz")
	r.parameterFlags(f)
	f.StringVar(&r.schema, "schema", "", "JSON file that explains the module's parameters, values and refusals, or an "+
		"approval with the same schema; not needed for a built-in module")
	f.Uint64Var(&r.fuelLimit, "fuel-limit", 1_000_000_000, "most fuel that one run may use")
	return c
}

// schemaForm says how a schema is written.
const schemaForm = `A schema is a JSON file that explains the module's parameters, values and refusals, in
their order. A number of a field stands for so many times ten to the power of "scale"
of its unit, which is "1" for a plain number:
  {"parameters":[{"name":"spacing","unit":"um","scale":0}],
   "values":[{"name":"speed","unit":"km/h","scale":-3}],
   "refusals":[{"code":1,"name":"LOW_SIGNAL"}]}`

// readSchema reads a schema's file for a command that signs nothing, and warns of fields without a scale.
func (a *app) readSchema(file string) (approval.Schema, error) {
	for _, question := range typeapproval.Unscaled(file) {
		a.say("warning: %s", question)
	}
	return typeapproval.ReadSchema(file)
}

// schemaOf is a module's, from its file or because it is built in.
func (a *app) schemaOf(module []byte, file string) (*approval.Schema, error) {
	if file != "" {
		schema, err := a.readSchema(file)
		if err != nil {
			return nil, fmt.Errorf("schema %s: %w", file, err)
		}
		return &schema, nil
	}
	if _, known := instrument.ByModule(digest.Plain(module)); known != nil {
		schema := approval.SchemaOf(known.Definition)
		return &schema, nil
	}
	return nil, usage("a module that is not built in needs --schema FILE, which explains its numbers")
}

func (a *app) runModule(ctx context.Context, r *moduleRun, file string) error {
	if len(r.recording.files) == 0 {
		return usage("give --recording FILE and --rate HZ: recordings to run the module on")
	}
	module, err := readModule(file)
	if err != nil {
		return err
	}
	schema, err := a.schemaOf(module, r.schema)
	if err != nil {
		return err
	}
	values, err := r.given(schema)
	if err != nil {
		return err
	}
	if values == nil {
		if values, err = statement.Parameters(schema, nil, nil); err != nil {
			return usage("%w: give each as --parameter NAME=VALUE", err)
		}
	}
	r.recording.valued = true
	vectors, err := r.vectors(a, schema, [][]int64{values})
	if err != nil {
		return err
	}
	results, err := fit.Run(ctx, module, schema, r.fuelLimit, vectors)
	if err != nil {
		return err
	}
	var b strings.Builder
	wrong := false
	for _, one := range results {
		fmt.Fprintf(&b, "%s: %s, fuel %d\n", one.Name, one.Code, one.Fuel)
		if one.Malformed() {
			fmt.Fprintf(&b, "  %s\n", misfit(schema))
		}
		if one.Code != "VALID" && len(one.Values) > 0 {
			fmt.Fprintln(&b, "  no measured values; the module's diagnostics:")
		}
		for _, v := range one.Values {
			fmt.Fprintf(&b, "  %-27s %s\n", v.Name, v.Quantity())
		}
		if one.Why != "" {
			fmt.Fprintf(&b, "  %s\n", one.Why)
			wrong = true
		}
	}
	ran := struct {
		Results   []fit.Result `json:"results"`
		FuelLimit uint64       `json:"proposed_fuel_limit,omitempty"`
	}{Results: results}
	if !wrong {
		ran.FuelLimit = fit.FuelLimit(results)
		fmt.Fprintf(&b, "\nfor the approval: --fuel-limit %d\n", ran.FuelLimit)
	}
	if err := a.print(ran, b.String()); err != nil || !wrong {
		return err
	}
	return exit(ExitRefuted)
}
