package drafting

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/operate/fit"
	"github.com/lacre-metrology/lacre/operate/typeapproval"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// maxOfferedFuel is the highest fuel limit that is taken from a report. The report is untrusted, and the limit is all
// that ends a run, both while drafting and on every endorser. A test with the default fuel proposes less.
const maxOfferedFuel = 1_000_000_000

const tooMuchFuelForRerun = "the type test cannot be rerun, because its fuel limit of %d exceeds the approval's of " +
	"%d: approve that limit, or repeat the test with the lower one"

// NeedsReport reports whether the schema or the fuel limit must come from the test report.
func (a *Approval) NeedsReport() bool {
	incomplete := a.Schema == "" || a.FuelLimit == nil
	return incomplete && instrument.ModuleNamed(a.Module) == nil
}

// readLabReport reads the test report, which must be that of a type test on recordings.
func (a *Approval) readLabReport() (*labtest.Report, error) {
	text, err := userfile.Read(a.TestReport, typeapproval.MaxReportBytes)
	if err != nil {
		return nil, fmt.Errorf("test report: %w", err)
	}
	report, err := labtest.Parse(text)
	if err != nil {
		return nil, wrong("test-report", "a module that is not built in needs --schema FILE and --fuel-limit N, or "+
			`the report of "lacre module test --out"; %s cannot be used: %w`, a.TestReport, err)
	}
	return report, nil
}

// takeFromReport fills in the schema and the fuel limit that a omits, and checks them by repeating the type test. It
// returns the trial for the module. draft must already name the module, and have a's schema and limit, if any.
func (d *Desk) takeFromReport(ctx context.Context, a *Approval, report *labtest.Report, module []byte,
	draft *approval.Approval) (Trial, error) {
	if report.Module != draft.Module.String() {
		return Trial{}, mismatch("the report is about module %.80q, but %s has the SHA-256 %s: give the module that "+
			"was tested, or repeat the type test", report.Module, a.Module, draft.Module)
	}
	if err := a.takeSchema(report, draft); err != nil {
		return Trial{}, err
	}
	if found := report.Classify(draft); found.Class != labtest.Passed && found.Class != labtest.AccuracyNotTested {
		return Trial{}, mismatch("the type test confirms no schema and proposes no fuel limit (%s): correct the "+
			"cause, and repeat the test", found.Detail)
	}
	if a.FuelLimit == nil {
		if err := takeFuelLimit(report, draft); err != nil {
			return Trial{}, err
		}
	}

	found, err := report.Locate(ctx, a.Recordings, filepath.Dir(a.TestReport))
	if err != nil {
		return Trial{}, err
	}
	trial, err := a.trialOn(report, found)
	if err != nil {
		return Trial{}, err
	}
	if err := repeatTest(ctx, a, report, module, found, draft.FuelLimit); err != nil {
		return Trial{}, err
	}

	if a.Schema == "" {
		d.note("schema from the report: parameters [%s], values [%s]", listSteps(draft.Schema.Parameters),
			listSteps(draft.Schema.Values))
	}
	if a.FuelLimit == nil {
		d.note("fuel limit from the report: %d", draft.FuelLimit)
		if sufficient := report.SufficientFuel(); sufficient < draft.FuelLimit {
			d.note("that is the limit of the test itself; to approve less, repeat the test with --fuel-limit %d",
				sufficient)
		}
	}
	if n := len(report.Recordings); n > 0 {
		d.note("found every recording of the report (%d in all), with the right digest", n)
	}
	d.note("repeated the type test: every figure matches the report")
	return trial, nil
}

// trialOn returns the user's own trial, or else a trial on a recording of the report, with the report's settings.
func (a *Approval) trialOn(report *labtest.Report, found labtest.Found) (Trial, error) {
	if a.OwnTrial != nil {
		var table string
		if report.Accuracy != nil {
			table = found[report.Accuracy.Content]
		}
		return a.OwnTrial(table)
	}
	if err := report.RefuseUnlisted(a.Recordings); err != nil {
		return Trial{}, err
	}
	run := func(ctx context.Context, module []byte, schema *approval.Schema, fuelLimit uint64) (*fit.Report, error) {
		var vectors []fit.Vector
		if example, ok := report.Example(found, a.ReadRecording); ok {
			vectors = append(vectors, example)
		}
		return fit.Check(ctx, module, schema, fuelLimit, vectors)
	}
	return Trial{Run: run, Parameters: true}, nil
}

// repeatTest returns an error unless the same test gives the same report. fuelLimit is the approval's.
func repeatTest(ctx context.Context, a *Approval, report *labtest.Report, module []byte, found labtest.Found,
	fuelLimit uint64) error {
	if report.ExceedsFuel(fuelLimit) {
		return wrong("fuel-limit", tooMuchFuelForRerun, report.FuelLimit, fuelLimit)
	}
	verdict, detail := report.Rerun(ctx, module, found, a.ReadRecording)
	if err := ctx.Err(); err != nil {
		return err
	}
	switch verdict {
	case receipt.Verified:
		return nil
	case receipt.Refuted:
		return mismatch("the type test was repeated with another result, so ask for a new report: %s", detail)
	}
	return fmt.Errorf("the type test could not be repeated, so nothing is taken from its report, which %s", detail)
}

// refuseOtherModule returns an error if the user named no module, and the report of a test on recordings is about
// another one than the default.
func (a *Approval) refuseOtherModule(draft *approval.Approval) error {
	if !a.ModuleOmitted {
		return nil
	}
	text, err := userfile.Read(a.TestReport, typeapproval.MaxReportBytes)
	if err != nil {
		return fmt.Errorf("test report: %w", err)
	}
	if found := labtest.Classify(text, draft); found.OnRecordings && found.Class == labtest.OtherModule {
		return wrong("module", "%s is not about the default module, %s %s: give the module that was tested with "+
			"--module", a.TestReport, draft.ModuleName, draft.ModuleVersion)
	}
	return nil
}

// takeSchema gives draft the report's schema. If a has a schema, it must be the same.
func (a *Approval) takeSchema(report *labtest.Report, draft *approval.Approval) error {
	if a.Schema != "" {
		if !draft.Schema.Equal(&report.Schema) {
			return mismatch("the module was tested with a schema that differs from %s: leave out --schema, or "+
				"repeat the type test with it", a.Schema)
		}
		return nil
	}
	if err := report.Schema.Check(); err != nil {
		return mismatch("the report's schema is not valid, so repeat the type test: %w", err)
	}
	draft.Schema = report.Schema
	return nil
}

// takeFuelLimit gives draft the fuel limit that the type test proposed.
func takeFuelLimit(report *labtest.Report, draft *approval.Approval) error {
	limit := report.ProposedFuelLimit()
	if limit > maxOfferedFuel {
		return wrong("fuel-limit", "the type test proposes a fuel limit of %d, but at most %d is taken from a "+
			"report: if the module needs that much, give it with --fuel-limit", limit, maxOfferedFuel)
	}
	draft.FuelLimit = limit
	return nil
}

// listSteps returns a text such as "volume: 0.001 L, pulses: 1".
func listSteps(fields []approval.Field) string {
	var texts []string
	for _, f := range fields {
		texts = append(texts, f.Name+": "+f.Step())
	}
	return strings.Join(texts, ", ")
}
