package notifiedbody

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/internal/notified/sitelink"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/text/walltime"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/operate/nationaltable"
	"github.com/lacre-metrology/lacre/platform/shell"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// meterCompare is the command line of `meter compare`.
type meterCompare struct {
	base.Target
	trust base.TrustFlags
	bench moduleRun
	referenceFlags

	module, table, out, certificate, address string
	site                                     *url.URL // address, parsed by check
}

// referenceFlags select and interpret a table of reference values, for `meter compare` and `module test`.
type referenceFlags struct {
	reference, sheet string
	options          comparison.Options
}

func (m *referenceFlags) declareReference(f *pflag.FlagSet) {
	o := &m.options
	f.StringVar(&m.reference, "reference", "", "`file` with the table of reference values")
	f.StringVar(&o.Instrument, "reference-instrument", "", "`description` of the reference instrument, for the report")
	f.StringVar(&m.sheet, "sheet", "", "`sheet` of the workbook, if it has several")
	f.StringVar(&o.Column, "column", "", "`heading` of the reference values (default: from the table)")
	f.StringVar(&o.KeyColumn, "key-column", "", "`heading` of the names, counters or times (default: from the table)")
	f.StringVar(&o.UncertaintyColumn, "uncertainty-column", "",
		"`heading` of the uncertainties (default: from the table)")
	f.StringVar(&o.Unit, "unit", "", "`unit` of the table's numbers that have none in their cell or heading")
	f.StringVar(&o.DecimalMark, "decimal-mark", "", "\"point\" or \"comma\" in the table (default: from the table)")
	f.StringVar(&o.Value, "value", "", "`name` of the module's value to compare (default: the measured value)")
	f.StringVar(&o.Uncertainty, "uncertainty", "",
		"the reference's expanded `uncertainty` (k = 2) for rows without one, "+
			"such as \"0.5 km/h\" or 0.2%")
	f.StringVar(&o.Permissible, "permissible", "", "permissible `error`, such as \"3 km/h\", 2% or \"20 g + 0.1%\"")
}

// NewMeterCompare returns the command "lacre meter compare".
func NewMeterCompare(a *base.App) *cobra.Command {
	var m meterCompare
	c := a.Reading(&cobra.Command{
		Use:   "compare METER|RECORDING... --reference TABLE",
		Short: "Compare a meter or recordings with reference values",
		Long: `Compares measurements with a table of reference values (CSV, .xlsx or .ods),
such as the log of a reference radar or a test bench.

The measurements are either:

  METER         the meter's certified measurements, paired by counter or by time
  RECORDING...  files or folders that --module computes, paired by name

The table needs a column "file", "counter" or "time", and a column of values, such
as "reference (km/h)". The reference's expanded uncertainty U (k = 2) comes from a
column "uncertainty" or from --uncertainty. Give the permissible error with
--permissible, or with --table if it has bands. It is the limit for this test, and
not what the meter's national table deducts for fines.

  pass          |error| + U is at most the permissible error
  fail          |error| - U exceeds the permissible error
  inconclusive  otherwise

Unpaired, ambiguous, refused and contested measurements are listed, and not judged.
If the pairing by time is doubtful, no row is judged, and --clock-offset is proposed.

--consistency also tests the errors against the uncertainties that the measurements
state, which reveals smaller faults of an installation. The comparison then fails if
they are inconsistent, and cannot pass with too few rows or too coarse a reference.

--out writes a printable report. To name it in a verification, give --report FILE to
"lacre meter register" or "lacre meter status verified". If a meter fails, the
command that drafts its suspension is printed.

Exit code: 0 every reference value passed; 1 one failed; 2 none failed, but one was
inconclusive or could not be judged.`,
		Example: `  lacre meter compare my-meter --reference radar.csv --uncertainty "0.5 km/h" --permissible "3 km/h" --zone America/Sao_Paulo --out report.html
  lacre meter compare --module energy recordings --rate 4000 --reference bench.xlsx --value power --permissible 1%
  lacre meter compare --module scale.wasm --schema scale.json trucks --rate 100 --scale 1 --reference weights.csv --permissible "20 kg" --json`,
		RunE: func(c *cobra.Command, args []string) error {
			m.options.OffsetGiven = c.Flags().Changed("clock-offset")
			m.options.DateOrder = walltime.Order(c.Flag("date-order").Value.String()) // shared with recordings
			if err := m.check(c.Flags().Changed, args); err != nil {
				return err
			}
			return m.run(c, a, args)
		},
	})
	m.Flags(c)
	m.StaleFlag(c, view.DefaultLimit)
	m.trust.Flags(c)
	f, o := c.Flags(), &m.options
	m.declareReference(f)
	f.StringVar(&m.table, "table", "", "`file` with bands of permissible errors, in the form of a national table")
	f.BoolVar(&o.Consistency, "consistency", false, "also test the errors against the stated uncertainties")
	f.StringVar((*string)(&o.By), "by", "", "pair a meter's measurements by \"counter\" or \"time\" (default: "+
		"from the table)")
	base.DurationVar(f, &o.Tolerance, "tolerance", comparison.DefaultTolerance, "largest difference between paired times")
	base.DurationVar(f, &o.ClockOffset, "clock-offset", 0, "the meter's clock minus the reference's")
	a.Zone.Register(f, "of the table's times that have no offset")
	f.StringVar(&m.module, "module", "", "for recordings: `file` of the module, or "+base.ModuleNames())
	m.bench.flags(f, "a recording, as an alternative to the arguments (repeat)",
		"rows per second of the recordings, in Hz, unless the table has a column \"rate\"")
	f.StringVarP(&m.out, "out", "o", "", "`file` to write the report to, in HTML")
	f.StringVar(&m.certificate, "certificate-out", "", "`file` to write a certificate to if the meter passes, in HTML")
	f.StringVar(&m.address, "url", "", "`address` of the network's public web site, for the certificate's QR code")
	a.Summarising(c)
	base.IgnoredWith(c, "module", "network", "as", "timeout", "pin")
	base.OnlyWith(c, "module", "import-column", "export-column", "energy-unit", "energy", "decimal-point",
		"thousands", "net", "add-columns", "times", "midnight", "skip-estimates", "meter-number", "ignore-column",
		"ignore-line", "empty-cells", "measured-mark", "skip-mark", "clock", "numbered-minutes", "length-column")
	base.RareExcept(c, "reference", "permissible", "uncertainty", "module", "out")
	return c
}

// check rejects flags that would have no effect.
func (m *meterCompare) check(given func(flag string) bool, args []string) (err error) {
	forRecordings := []string{"recording", "rate", "scale", "offset", "separator", "time-column", "decimal-comma",
		"round", "wide", "whole", "parameter", "values", "schema", "fuel-limit"}
	forMeter := []string{"tolerance", "clock-offset", "server", "trust", "certificate-out", "url"}
	if m.module != "interval" { // only its recordings have times of day
		forMeter = append(forMeter, "zone")
	}
	switch {
	case m.reference == "":
		return base.Usage("give --reference FILE, the table of reference values")
	case m.module == "" && slices.ContainsFunc(forRecordings, given):
		return base.Usage("--%s applies only to recordings: give --module, or leave it out",
			forRecordings[slices.IndexFunc(forRecordings, given)])
	case m.module != "" && slices.ContainsFunc(forMeter, given):
		return base.Usage("--%s applies only to a meter: leave it out, or give METER instead of --module",
			forMeter[slices.IndexFunc(forMeter, given)])
	case m.module == "" && len(args) != 1, m.module != "" && len(args)+len(m.bench.Recording.Files) == 0:
		return base.Usage("give one METER, or --module with the files of the recordings")
	case given("rate") && !(m.bench.Recording.Options.RateHz > 0 && m.bench.Recording.Options.RateHz < 1e9):
		return base.Usage("--rate must be a positive number of Hz")
	case !slices.Contains([]walltime.Order{"", walltime.DayFirst, walltime.MonthFirst}, m.options.DateOrder):
		return base.Usage("--date-order is %q; want day-first or month-first", m.options.DateOrder)
	case m.out == "-" || m.certificate == "-":
		return base.Usage("--out and --certificate-out need a file, because the result is printed on stdout")
	case m.certificate+m.address != "" && (m.certificate == "" || m.out == "" || m.address == ""):
		return base.Usage("a certificate needs --certificate-out, --out for the report that it names, and --url, " +
			"the address of the network's public web site, such as https://radar.example")
	case m.certificate != "":
		if m.site, err = sitelink.Parse(m.address); err != nil {
			return base.Usage("%w", err)
		}
	}
	recordings := &m.bench.Recording
	if m.module != "" {
		recordings.Files, err = base.ListRecordings(slices.Concat(args, recordings.Files), m.reference)
		if err != nil {
			return err
		}
	}
	inputs := append([]string{m.reference, m.table, m.trust.File, m.bench.schema, m.module}, recordings.Files...)
	return base.CheckOutputs([]string{m.out, m.certificate}, inputs...)
}

func (m *meterCompare) run(c *cobra.Command, a *base.App, args []string) error {
	ctx := c.Context()
	file, err := userfile.Read(m.reference, comparison.MaxTableBytes)
	if err != nil {
		return err
	}
	table, err := comparison.ReadTable(m.reference, file, m.sheet)
	if err != nil {
		return err
	}
	if m.table != "" {
		if m.options.NationalTable, err = nationaltable.Read(m.table); err != nil {
			return err
		}
	}
	m.options.Zone = a.Zone.Given
	var report *comparison.Report
	if m.module != "" {
		report, err = m.recordings(ctx, a, table)
	} else {
		report, err = m.certified(ctx, table, args[0])
	}
	if wrong, ok := errors.AsType[*comparison.OptionError](err); ok {
		return base.Usage("%w", wrong)
	}
	if err != nil {
		return err
	}
	if report.Clocks == nil {
		a.NoEffect(c, "unless measurements are paired by time", "tolerance", "clock-offset")
	}
	return m.present(a, report)
}

// present writes the files, prints the result, and returns the exit status.
func (m *meterCompare) present(a *base.App, report *comparison.Report) error {
	printed := struct {
		*comparison.Report
		SHA256  string `json:"report_sha256,omitempty"`
		Suspend string `json:"suspend_command,omitempty"`
	}{Report: report}
	text := comparisonText(report)
	summary := summariseComparison(report)
	a.NameTrust(&summary, &m.trust)
	page, err := report.HTML()
	if err != nil {
		return err
	}
	sum := digest.Plain(page)
	if m.out != "" {
		if err := base.WriteWhole(m.out, page, 0o644); err != nil {
			return err
		}
		printed.SHA256 = sum.String()
		text += escape.Sprintf("report %s, SHA-256 %s\n", m.out, printed.SHA256)
		summary.Add("Report", m.out+", SHA-256 "+printed.SHA256)
	}
	defer func() { // below the verdict, where they are seen
		if a.Brief() {
			return // the summary has the warnings
		}
		for _, warning := range report.Warnings {
			a.Say(warn.NotChecked+"%s", warning)
		}
	}()
	if m.certificate != "" && report.OfMeter(comparison.Pass) {
		if page, err = report.Certificate(sum, m.site); err == nil {
			err = base.WriteWhole(m.certificate, page, 0o644)
		}
		if err != nil {
			return err
		}
		text += escape.Sprintf("certificate %s\n", m.certificate)
		summary.Add("Certificate", m.certificate)
	} else if m.certificate != "" {
		defer a.Say("no certificate was written, because the meter did not pass")
	}
	if report.OfMeter(comparison.Fail) {
		printed.Suspend = fmt.Sprintf("lacre meter status suspend %s --reason 'failed comparison with a reference, "+
			"report sha256:%s' --out suspend-%[1]s.json", report.Meter, sum)
		if m.Dir != "" {
			printed.Suspend += " --network " + shell.Path(m.Dir)
		}
		defer a.Say("keep the report (--out), and draft a suspension that names it with:\n  %s", printed.Suspend)
	}
	return conclude(a, printed, text, summary, comparisonExits[report.Verdict])
}

var comparisonExits = map[comparison.Verdict]int{
	comparison.Pass:         base.ExitOK,
	comparison.Fail:         base.ExitRefuted,
	comparison.Inconclusive: base.ExitUndecidable,
}

func (m *meterCompare) recordings(ctx context.Context, a *base.App,
	table *comparison.Table) (*comparison.Report, error) {
	module, schema, values, err := m.bench.load(a, m.module)
	if err != nil {
		return nil, err
	}
	read := func(file string, rateMillihertz uint64) ([][]int16, error) {
		one := m.bench.Fitting
		one.Recording.Files, one.Recording.Options.RateHz = []string{file}, float64(rateMillihertz)/1000
		vectors, err := one.Vectors(a, schema, [][]int64{values})
		if err != nil {
			return nil, err
		}
		return vectors[0].Samples, nil
	}
	rate := sampleRate(schema, m.bench.Recording.Options.RateHz)
	scaling := ""
	if o := m.bench.Recording.Options; len(o.Scales) > 0 {
		scaling = fmt.Sprintf("%v counts per unit of the files, offset %v", o.Scales, o.Offset)
	}
	return comparison.Recordings(ctx, table, comparison.Bench{Module: module, Schema: schema, Parameters: values,
		FuelLimit: m.bench.fuelLimit, RateMillihertz: rate, Files: m.bench.Recording.Files, Scaling: scaling,
		Read: read, StatedRate: labtest.StatedRate}, m.options)
}

// sampleRate returns --rate in millihertz. An interval meter has a default.
func sampleRate(schema *approval.Schema, hertz float64) uint64 {
	rate := base.Millihertz(hertz)
	if of, _ := instrument.Like(schema.Definition()); rate == 0 && of != nil && of.Intervals {
		return of.SampleRateMillihertz
	}
	return rate
}

func (m *meterCompare) certified(ctx context.Context, table *comparison.Table,
	meter string) (report *comparison.Report, err error) {
	if err := drafting.CheckMeterID(meter); err != nil {
		return nil, fmt.Errorf("%w; for a recording, give --module", err)
	}
	bundle, err := m.trust.Required(&m.Target)
	if err != nil {
		return nil, err
	}
	err = m.Present().Trusting(bundle).View(ctx, func(ctx context.Context, v *view.View) (err error) {
		report, err = comparison.Meter(ctx, table, v, v.Trust, meter, m.options)
		return err
	})
	return report, base.JudgedRow(err)
}

// comparisonText formats a comparison for a terminal, with the verdict last.
func comparisonText(r *comparison.Report) string {
	summary := strings.TrimSuffix(r.Summary+" ("+r.Bias()+")", " ()")
	return escape.Sprintf("%s%s: %s\n", escape.Block(pointsText(r)), strings.ToUpper(string(r.Verdict)), summary)
}

// pointsText formats a comparison without its verdict.
func pointsText(r *comparison.Report) string {
	const mostUnpaired = 10
	var b strings.Builder
	escape.Fprintf(&b, "%s, %s, against column %q\n", r.Subject, r.Quantity(), r.Reference.Column)
	escape.Fprintf(&b, "permissible error: %s\nuncertainty U: %s\n\n", strings.Join(r.Permissible, "; "),
		r.Reference.Uncertainty)
	const line = "%5v %11s %11s %11s %9s %11s  %-12s  %s\n"
	if len(r.Points) > 0 {
		fmt.Fprintf(&b, line, "line", "reference", "measured", "error", "U", "permissible", "result", "measurement")
	}
	for _, p := range r.Aligned() {
		fmt.Fprintf(&b, line, p.Line, p.Reference, p.Measured, p.Error, p.Uncertainty, p.Permissible, p.Verdict,
			p.Measurement)
	}
	for _, p := range r.Points {
		if p.Outside {
			escape.Fprintf(&b, "outside: line %d: error %s at %s, with a stated uncertainty of %s: En %s\n", p.Line,
				p.Error, p.Reference, p.Stated, p.En)
		}
	}
	for _, demand := range r.Refusals {
		fmt.Fprintln(&b, demand)
	}
	for _, o := range r.Omissions[:r.Counts.NotJudged] {
		fmt.Fprintln(&b, omittedRowText(o))
	}
	for i, o := range r.Omissions[r.Counts.NotJudged:] {
		if i == mostUnpaired {
			escape.Fprintf(&b, "and %s, which --out and --json list\n",
				plural.Count(r.Counts.Unpaired-i, "more measurement"))
			break
		}
		escape.Fprintf(&b, "%s: %s: %s\n", o.Kind, o.Measurement, o.Cause)
	}
	b.WriteByte('\n')
	for _, note := range slices.Concat(r.Notes, r.Reservations) {
		escape.Fprintf(&b, "note: %s\n", note)
	}
	return b.String()
}

// omittedRowText explains why a row of the reference table was not judged.
func omittedRowText(o comparison.Omission) string {
	return fmt.Sprintf("%s: line %d, %s: %s", o.Kind, o.Line, cmp.Or(o.Measurement, o.Key), o.Cause)
}

// reportHelp is the help text of --report in the commands that draft a verification.
const reportHelp = "`file` of the verification's report, such as that of \"lacre meter compare\"; its SHA-256 is " +
	"recorded with the certificate"

// withReport returns certificate with a reference to the report in the given file. If the file name is empty, it
// returns certificate unchanged.
func withReport(a *base.App, certificate, file, meter string) (string, error) {
	if file == "" {
		return certificate, nil
	}
	if certificate == "" {
		return "", base.Usage("--report needs --certificate")
	}
	report, err := userfile.Read(file, comparison.MaxReportBytes)
	if err != nil {
		return "", err
	}
	warning, err := comparison.Supports(report, meter)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	if warning != "" {
		a.Say(warn.NotChecked+"%s: %s", file, warning)
	}
	if certificate, err = record.WithReport(certificate, digest.Plain(report)); err != nil {
		return "", base.Usage("--report: %w", err)
	}
	return certificate, nil
}
