package notifiedbody

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/operate/fit"
)

// forSimulation lists the flags that describe a test on simulated recordings.
var forSimulation = []string{"full", "twin", "passes", "pass", "seed", "state"}

// method returns the flags that interpret the reference table.
func (m *moduleTest) method() labtest.Method {
	o := &m.options
	return labtest.Method{Permissible: o.Permissible, Uncertainty: o.Uncertainty, Value: o.Value,
		Instrument: o.Instrument, Sheet: m.sheet, Column: o.Column, KeyColumn: o.KeyColumn,
		UncertaintyColumn: o.UncertaintyColumn, Unit: o.Unit, DecimalMark: o.DecimalMark}
}

// prepare collects the recordings, and rejects flags that are missing or would have no effect.
func (m *moduleTest) prepare(given func(flag string) bool, module []byte, recordings []string) (err error) {
	r := &m.fitting.Recording
	if r.Files, err = base.ListRecordings(slices.Concat(recordings, r.Files), m.reference); err != nil {
		return err
	}
	switch {
	case m.reference == "" && m.method() != labtest.Method{}:
		return base.Usage("give --reference FILE, the table of reference values")
	case m.reference == "":
		return nil
	case m.options.Permissible == "":
		return base.Usage("--reference needs --permissible, the permissible error, such as 0.5%%")
	case len(r.Files) == 0:
		return base.Usage("--reference needs recordings: give their files or their folder after the module")
	case given("rate") && !(r.Options.RateHz > 0 && r.Options.RateHz < 1e9):
		return base.Usage("--rate must be a positive number of Hz")
	case slices.ContainsFunc(forSimulation, given):
		return base.Usage("--%s applies only to simulated recordings: leave it out, or leave out --reference",
			forSimulation[slices.IndexFunc(forSimulation, given)])
	}
	if _, known := instrument.ByModule(digest.Plain(module)); known != nil && !given("fuel-limit") {
		m.fuelLimit = known.FuelLimit
	}
	return nil
}

// settings returns the parameters to try. Only a test without reference values may choose them itself.
func (m *moduleTest) settings(a *base.App, schema *approval.Schema) ([][]int64, error) {
	values, err := m.fitting.Given(schema)
	switch {
	case err != nil:
		return nil, err
	case values == nil && m.reference == "" && len(schema.Parameters) > 0:
		a.Say("warning: the test uses arbitrary parameters; give a real meter's with --parameter NAME=VALUE")
		return fit.Settings(len(schema.Parameters)), nil
	}
	if values, err = m.fitting.Measuring(a, schema); err != nil {
		return nil, err
	}
	return [][]int64{values}, nil
}

// newLabTest returns the test that the command line describes, without its parameters.
func (m *moduleTest) newLabTest(a *base.App, module []byte, schema *approval.Schema) *labtest.Test {
	r := &m.fitting.Recording
	t := &labtest.Test{Module: module, Method: m.method(), Setup: labtest.Setup{Schema: *schema,
		FuelLimit: m.fuelLimit, RateMillihertz: sampleRate(schema, r.Options.RateHz), Reading: r.Reading()}}
	for _, file := range r.Files {
		t.Recordings = append(t.Recordings, labtest.FileAt(file))
	}
	if m.reference == "" {
		t.Read = base.LabReader(io.Discard, false) // the check of the schema has printed the remarks
		return t
	}
	t.Reference = new(labtest.FileAt(m.reference))
	t.Read = base.LabReader(a.Err, true)
	return t
}

// runLabTest runs the type test on recordings. fits is the result of an earlier check of the schema, or nil.
func (m *moduleTest) runLabTest(ctx context.Context, a *base.App, module []byte, schema *approval.Schema,
	fits *fit.Report) error {
	inputs := append([]string{m.file, m.schema, m.reference}, m.fitting.Recording.Files...)
	if err := base.CheckOutputs([]string{m.out, m.page}, inputs...); err != nil {
		return err
	}
	settings, err := m.settings(a, schema)
	if err != nil {
		return err
	}
	test := m.newLabTest(a, module, schema)
	test.OnFailure = m.suspects.add
	var result *labtest.Result
	for _, parameters := range settings {
		test.Parameters = parameters
		result, err = test.Run(ctx)
		if wrong, ok := errors.AsType[*comparison.OptionError](err); ok {
			return base.Usage("%w", wrong)
		}
		if err != nil {
			return err
		}
		if result.Verdict != labtest.Inconclusive { // other parameters must not hide a failure
			break
		}
	}
	if fits != nil && fits.Verdict == receipt.Refuted && result.Verdict != labtest.Failed {
		a.Say("no report is written, because the module's results do not match the schema")
		return a.Conclude(fits, "FAIL: "+fits.Detail+"\n", base.ExitRefuted)
	}
	if err := m.write(a, result.JSON, result.HTML); err != nil {
		return err
	}
	return printLabTest(a, result, fits)
}

func printLabTest(a *base.App, result *labtest.Result, fits *fit.Report) error {
	printed := struct {
		*fit.Report
		Verdict  receipt.Verdict `json:"verdict"`
		TypeTest *labtest.Report `json:"type_test"`
	}{Report: fits, Verdict: result.Verdict.Verdict(), TypeTest: result.Report}
	text := escape.Fields(result).Text()
	if result.Comparison != nil {
		points := pointsText(result.Comparison)
		for _, warning := range result.Comparison.Warnings {
			points += "warning: " + warning + "\n"
		}
		text = points + "\n" + text
	}
	if result.Verdict == labtest.AccuracyNotTested {
		printed.Verdict = receipt.Verified // everything that was asked for passed
	}
	if fits != nil && fits.Verdict == receipt.Refuted {
		printed.Verdict = receipt.Refuted
		text += "FAIL: " + fits.Detail + "\n"
	}
	return conclude(a, printed, text, summariseLabTest(result, fits), base.ExitOf(printed.Verdict))
}
