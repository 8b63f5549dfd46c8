package base

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/operate/fit"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/operate/typetest"
)

// Fitting holds the flags that select extra inputs for checking a module's results against a schema. The built-in
// vectors are used too.
type Fitting struct {
	Recording  RecordingFlags
	parameters []int64
	named      []string // NAME=VALUE

	Warnings []string     // that Measuring printed
	Checked  []fit.Vector // the recordings that Check ran
}

// Flags declares --recording, --rate and the flags of ParameterFlags.
func (t *Fitting) Flags(f *pflag.FlagSet) {
	t.Recording.Flags(f, "recording of the instrument, used as an additional input for the schema check "+
		"(repeat)", "with --recording: rows per second of the recordings, in Hz")
	t.ParameterFlags(f)
}

// ParameterFlags declares --parameter and --values.
func (t *Fitting) ParameterFlags(f *pflag.FlagSet) {
	f.StringArrayVar(&t.named, "parameter", nil, "with --recording: module parameter as NAME=VALUE with its unit "+
		"(repeat; default: try several values)")
	f.Int64SliceVar(&t.parameters, "values", nil,
		"with --recording: all module parameters as integers, in schema order")
}

// Given returns the parameter values from the command line, or nil if there are none.
func (t *Fitting) Given(schema *approval.Schema) ([]int64, error) {
	if len(t.named) == 0 && (len(t.parameters) == 0 || len(t.parameters) == len(schema.Parameters)) {
		return t.parameters, nil
	}
	named, err := t.stated(schema)
	if err != nil {
		return nil, err
	}
	values, err := statement.Parameters(schema, named, nil)
	if err != nil {
		return nil, Usage("--parameter: %w", err)
	}
	return values, nil
}

// stated returns the parameters of the command line by name. For a built-in module, --values may list those of another
// version.
func (t *Fitting) stated(schema *approval.Schema) (map[string]string, error) {
	if len(t.parameters) == 0 {
		return NamedValues(t.named)
	}
	if len(t.named) > 0 {
		return nil, Usage("give --parameter or --values, not both")
	}
	named := drafting.NameValues(schema, t.parameters)
	if named == nil {
		return nil, Usage("--values has %d values, the schema has %d parameters",
			len(t.parameters), len(schema.Parameters))
	}
	return named, nil
}

// Measuring is like Given for a command whose results depend on the parameters. It fills in the defaults, and warns
// about assumptions and about timing that is unlikely even with two channels.
func (t *Fitting) Measuring(a *App, schema *approval.Schema) ([]int64, error) {
	values, err := t.Given(schema)
	if err != nil {
		return nil, err
	}
	if values == nil {
		if values, err = statement.Parameters(schema, nil, nil); err != nil {
			return nil, Usage("%w: give each as --parameter NAME=VALUE", err)
		}
	}
	named, err := t.stated(schema)
	if err != nil {
		return nil, err
	}
	for _, text := range statement.Unstated(schema, named) {
		a.Say("warning: %s (use --parameter NAME=VALUE)", text)
		t.Warnings = append(t.Warnings, text)
	}
	if _, module := instrument.For(schema.Definition()); module.TimingWarning != nil {
		if text := module.TimingWarning(values, 2, t.Recording.highestRate()); text != "" {
			a.Say("warning: %s", text)
			t.Warnings = append(t.Warnings, text)
		}
	}
	return values, nil
}

// NamedValues parses the values of --parameter NAME=VALUE.
func NamedValues(list []string) (map[string]string, error) {
	values := map[string]string{}
	for _, p := range list {
		name, value, ok := strings.Cut(p, "=")
		if !ok {
			return nil, Usage("--parameter is %q; want NAME=VALUE, such as \"channel_spacing=2.5 m\"", p)
		}
		name = strings.TrimSpace(name)
		if earlier, repeated := values[name]; repeated && earlier != value {
			return nil, Usage("--parameter gives %s as both %q and %q: give one", name, earlier, value)
		}
		values[name] = value
	}
	return values, nil
}

// Vectors returns a vector for each combination of a recording and one of the settings.
func (t *Fitting) Vectors(a *App, schema *approval.Schema, settings [][]int64) ([]fit.Vector, error) {
	if len(t.Recording.Files) > 0 {
		of, _ := instrument.Like(schema.Definition())
		t.Recording.scaledBy(of, settings[0])
	}
	if (len(t.Recording.Files) > 0) != t.Recording.HasRate() {
		return nil, Usage("give --recording FILE and --rate HZ together, unless every FILE is an existing WAV file")
	}
	recordings, err := t.Recording.Read(a)
	if err != nil {
		return nil, err
	}
	var list []fit.Vector
	for i, file := range t.Recording.names {
		rate := Millihertz(cmp.Or(t.Recording.Options.RateHz, t.Recording.statedHz[file]))
		for _, values := range settings {
			name := file
			if len(settings) > 1 {
				name = fmt.Sprintf("%s with the parameters %v", file, values)
			}
			list = append(list, fit.Vector{Name: name,
				Input: abi.Input{SampleRateMillihertz: rate, Parameters: values, Samples: recordings[i]}})
		}
	}
	return list, nil
}

// Check runs the module and compares its results with the schema.
func (t *Fitting) Check(ctx context.Context, a *App, module []byte, schema *approval.Schema,
	fuelLimit uint64) (*fit.Report, error) {
	given, err := t.Given(schema)
	if err != nil {
		return nil, err
	}
	settings := [][]int64{given}
	if given == nil {
		settings = fit.Settings(len(schema.Parameters))
	}
	vectors, err := t.Vectors(a, schema, settings)
	if err != nil {
		return nil, err
	}
	t.Checked = vectors
	return fit.Check(ctx, module, schema, fuelLimit, vectors)
}

// Trial returns a trial that runs a module with the recordings and parameters given on the command line.
func (t *Fitting) Trial(a *App) drafting.Trial {
	return drafting.Trial{Parameters: len(t.named)+len(t.parameters) > 0,
		Run: func(ctx context.Context, module []byte, schema *approval.Schema, fuelLimit uint64) (*fit.Report, error) {
			return t.Check(ctx, a, module, schema, fuelLimit)
		}}
}

// TypeTestBench loads a module for testing. If the module cannot run, the error has the exit code ExitRefuted.
func TypeTestBench(ctx context.Context, module []byte, twin bool) (*typetest.Bench, error) {
	bench, err := typetest.New(ctx, module, twin)
	switch {
	case errors.Is(err, typetest.ErrTwin):
		return nil, Usage("--twin: %w", err)
	case errors.As(err, new(*typetest.ModuleError)):
		return nil, &ExitError{Code: ExitRefuted, Err: err}
	}
	return bench, err
}
