// Package comparison verifies an instrument against a reference. It pairs the rows of a reference table with
// recordings or with a meter's certified measurements, judges each error, and writes a report.
//
// Call ReadTable, then Recordings or Meter, then Report.HTML. Messages name options by the flags of
// "lacre meter compare".
//
// Source of the decision rule: ILAC-G8:09/2019, 4.2.3, with a guard band equal to the reference's expanded
// uncertainty. Its conditional pass and conditional fail are both reported as inconclusive.
//
// Invariants:
//   - Verdicts use exact arithmetic. Only percentages, probabilities, the mean, En and the plot are rounded.
//   - The test of consistency (consistency.go) runs only on request, and never improves a verdict.
//   - A row and a measurement are paired only if each is the other's only candidate.
//   - Rows that are paired by time are judged only if the times single out that pairing (clocks.go).
//   - Every row and every measurement appears in the report, as a point, a demand or an omission.
//   - The comparison passes only if every row was judged and passed, and at least one has a reference value.
//   - The same inputs give the same report, byte for byte. It contains no clock reading and no directory.
package comparison

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/forensic"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/text/walltime"
)

// Pairing is the key by which a row is matched with its measurement.
type Pairing string

// The pairings.
const (
	ByName    Pairing = "name"    // by the recording's file name
	ByCounter Pairing = "counter" // by the counter of a meter's sample
	ByTime    Pairing = "time"    // by the meter's capture time
)

// DefaultTolerance is the usual Options.Tolerance.
const DefaultTolerance = time.Second

// Options control a comparison. Empty fields are taken from the reference table, the schema and the ledger.
type Options struct {
	Value      string // name of the module's value; the default is the one in the national table, or else the first
	Instrument string // description of the reference instrument, for the report

	// Headings in the reference table.
	Column, KeyColumn, UncertaintyColumn string

	Unit        string // unit of numbers whose cell and heading give no unit
	DecimalMark string // "point" or "comma"

	// Uncertainty is the reference's expanded uncertainty (k = 2) for rows without one, such as "0.5 km/h", "0.2 %"
	// or "20 g + 0.1 %".
	Uncertainty string
	// Permissible is the permissible error, in the same form. Limits with bands are given by NationalTable
	// instead. One of them is required: the meter's national table on the ledger has only the deduction for fines.
	Permissible   string
	NationalTable *recordv1.NationalTable
	// Consistency also requires the errors to be consistent with the uncertainties that the measurements state.
	Consistency bool

	By          Pairing
	Tolerance   time.Duration  // largest difference between paired times, inclusive
	ClockOffset time.Duration  // the meter's clock minus the reference's
	OffsetGiven bool           // the examiner has stated ClockOffset, even if it is zero
	Zone        *time.Location // of times without an offset; it must agree with a zone that the table states
	DefaultZone *time.Location // applies if neither Zone nor the table gives one; if nil, such times are errors
	DateOrder   walltime.Order // order of day and month, if the table does not settle it
}

// OptionError indicates that an option is wrong or missing.
type OptionError struct {
	Reason  string
	Columns []string // the headings to choose from, if Options.Column is needed
}

func (e *OptionError) Error() string { return e.Reason }

func optionError(format string, a ...any) error {
	return &OptionError{Reason: fmt.Sprintf(format, a...)}
}

func (o *Options) mark() (string, error) {
	mark, ok := map[string]string{"": "", "point": ".", "comma": ","}[o.DecimalMark]
	if !ok {
		return "", optionError("--decimal-mark is %q; want point or comma", o.DecimalMark)
	}
	return mark, nil
}

// field returns the value to compare. onLedger is the meter's national table, or nil.
func (o *Options) field(s *approval.Schema, onLedger *recordv1.NationalTable) (approval.Field, error) {
	name := o.Value
	if t := cmp.Or(o.NationalTable, onLedger); name == "" && t != nil {
		name, _ = forensic.Subject(t)
	}
	var names []string
	for _, f := range s.Values {
		if f.Unit == schema.Bits || f.Unit == schema.OBIS {
			continue
		}
		if name == "" || f.Name == name {
			return f, nil
		}
		names = append(names, f.Name)
	}
	return approval.Field{}, optionError("the module has no quantity %q: choose one of %s with --value", name,
		quoted(names))
}

// errNoLimit reports that the examiner gave no permissible error.
var errNoLimit = optionError("the permissible error is missing: give the limit for this test with --permissible, " +
	"such as \"2 %%\". What a national table deducts for fines is not that limit")

// limits returns the permissible errors of a value.
func (o *Options) limits(f approval.Field) (*limits, error) {
	t := o.NationalTable
	switch {
	case o.Permissible != "" && o.NationalTable != nil:
		return nil, optionError("give --permissible or --table, not both")
	case o.Permissible != "":
		b, err := parseBound(o.Permissible, f.Unit)
		if err != nil {
			return nil, optionError("--permissible: %v", err)
		}
		return &limits{source: "given by the examiner", bands: []band{{bound: b}}}, nil
	case t == nil:
		return nil, errNoLimit
	}
	if err := forensic.CheckTable(t); err != nil {
		return nil, err
	}
	if name, _ := forensic.Subject(t); name != f.Name {
		return nil, optionError("national table %s is for %s, not for %s: give --permissible instead", t.GetTableId(),
			name, f.Name)
	}
	return limitsOf(t, f.Unit)
}

// Verdict is the result of a point or of a whole comparison.
type Verdict string

// The verdicts.
const (
	Pass         Verdict = "pass"
	Fail         Verdict = "fail"
	Inconclusive Verdict = "inconclusive"
)

// Rule states how errors are judged.
const Rule = "The error is the measured value minus the reference value. The permissible error is taken at the " +
	"reference value, and U is the reference's expanded uncertainty (k = 2). A point passes if |error| + U is at most " +
	"the permissible error, fails if |error| − U exceeds it, and is otherwise inconclusive. This is the guard band " +
	"w = U of ILAC-G8:09/2019, 4.2.3, with its conditional pass and conditional fail both reported as inconclusive."

func decide(err, uncertainty, permissible *big.Rat) Verdict {
	switch {
	case add(abs(err), uncertainty).Cmp(permissible) <= 0:
		return Pass
	case sub(abs(err), uncertainty).Cmp(permissible) > 0:
		return Fail
	}
	return Inconclusive
}

// A Report is the result of a comparison. Its numbers are exact decimals in Unit.
type Report struct {
	Verdict Verdict `json:"verdict"`
	Summary string  `json:"summary"` // what the verdict covers
	Subject string  `json:"subject"` // the meter or the module
	Meter   string  `json:"-"`       // the meter's ID; empty if recordings were compared
	Value   string  `json:"value"`
	Unit    string  `json:"unit"`

	// The parts of Summary on the reference values and on the demanded refusals.
	ValueSummary   string `json:"-"`
	RefusalSummary string `json:"-"`

	Reference   Reference `json:"reference"`
	Instrument  []Fact    `json:"instrument"`
	Pairing     string    `json:"pairing"`
	Clocks      *Clocks   `json:"clocks,omitempty"` // only for a pairing by time
	Permissible []string  `json:"permissible"`      // several if the national table changed during the comparison
	Rule        string    `json:"rule"`

	Counts       Counts `json:"counts"`
	MeanError    string `json:"mean_error,omitempty"` // rounded
	LargestError string `json:"largest_error,omitempty"`

	Consistency *Consistency `json:"consistency,omitempty"` // only with Options.Consistency

	Points    []Point    `json:"points"`
	Refusals  []Demand   `json:"refusals,omitempty"` // not included in Counts
	Omissions []Omission `json:"omissions"`          // first the rows, then the measurements without a row
	// Reservations are reasons, other than points and omissions, why the comparison cannot pass.
	Reservations []string `json:"reservations,omitempty"`
	Warnings     []string `json:"warnings,omitempty"` // reasons why the verdict may mislead
	Notes        []string `json:"notes,omitempty"`
}

// Reference describes the reference table.
type Reference struct {
	File        string `json:"file"`
	SHA256      string `json:"sha256"`
	Instrument  string `json:"instrument,omitempty"`
	Column      string `json:"column"`
	Uncertainty string `json:"uncertainty"` // source of the uncertainty
}

// A Fact describes the instrument under test.
type Fact struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// Counts counts the rows of the reference table by result.
type Counts struct {
	Rows         int `json:"rows"`
	Pass         int `json:"pass"`
	Fail         int `json:"fail"`
	Inconclusive int `json:"inconclusive"`
	NotJudged    int `json:"not_judged"`
	// Unpaired counts the measurements without a row.
	Unpaired int `json:"unpaired_measurements"`
}

// A Point is a row that was paired and judged.
type Point struct {
	Line        int    `json:"line"`
	Measurement string `json:"measurement"`
	// Digest identifies the measurement: a meter's sample digest, or the SHA-256 of the module's input.
	Digest       string  `json:"digest"`
	Reference    string  `json:"reference"`
	Measured     string  `json:"measured"`
	Error        string  `json:"error"`
	ErrorPercent string  `json:"error_percent,omitempty"` // rounded; empty if the reference is 0
	Uncertainty  string  `json:"uncertainty"`
	Permissible  string  `json:"permissible"`
	Verdict      Verdict `json:"verdict"`

	// These fields are set only with Options.Consistency.
	Stated  string `json:"stated_uncertainty,omitempty"` // the measurement's own, k = 2
	En      string `json:"normalised_error,omitempty"`   // rounded
	Outside bool   `json:"outside,omitempty"`            // the unrounded En exceeds 1

	limits   *limits
	captured string
}

// The kinds of omission. The outcomes of package receipt, such as "contested" and "late", are also kinds of omission.
const (
	Unpaired  = "unpaired"
	Ambiguous = "ambiguous"
	Refused   = "refused"
)

// An Omission is a row or a measurement that was not judged.
type Omission struct {
	Kind        string `json:"kind"`
	Line        int    `json:"line,omitempty"` // 0 for a measurement without a row
	Key         string `json:"key,omitempty"`  // the row's name, counter or time
	Reference   string `json:"reference,omitempty"`
	Measurement string `json:"measurement,omitempty"`
	Cause       string `json:"cause"`
}

// A measurement is a candidate for pairing.
type measurement struct {
	label    string
	digest   string
	value    *big.Rat
	stated   *big.Rat // expanded uncertainty of value; nil if the module states none
	limits   *limits
	captured string // to the second; empty for a recording
	// kind and cause are set if the value must not be judged.
	kind, cause string

	code            string // name of a recording's result code
	refusedBySchema bool   // the module completed, and gave one of the schema's refusals
}

// A span is the range [from, to) of the sorted measurements that are candidates for a row.
type span struct{ from, to int }

// claims returns, for each of n measurements, the number of rows for which it is a candidate.
func claims(spans []span, n int) []int {
	counts := make([]int, n+1)
	for _, s := range spans {
		counts[s.from]++
		counts[s.to]--
	}
	for i := range n {
		counts[i+1] += counts[i]
	}
	return counts[:n]
}

// paired reports whether the row and its candidate have no other candidates.
func (s span) paired(claimed []int) bool { return s.to-s.from == 1 && claimed[s.from] == 1 }

func newReport(l *layout, o *Options, f approval.Field) *Report {
	r := &Report{Value: f.Name, Unit: f.Unit, Rule: Rule, Points: []Point{}, Omissions: []Omission{},
		Reference: Reference{File: l.name, SHA256: l.digest.String(), Instrument: tidy(o.Instrument)},
		Pairing:   fmt.Sprintf("by %s, from column %q", l.by, l.key.heading), Notes: slices.Clone(l.remarks)}
	if o.Consistency {
		r.Consistency = &Consistency{Rule: consistencyRule}
	}
	return r
}

func appendNew[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// judge pairs the rows with their candidates and completes the report.
func (r *Report) judge(rows []*reference, spans []span, list []measurement, by Pairing) {
	claimed, used := claims(spans, len(list)), make([]bool, len(list))
	for i, ref := range rows {
		s := spans[i]
		if ref.refusal != "" {
			var m *measurement
			if s.paired(claimed) {
				m = &list[s.from]
				used[s.from] = true
			}
			r.addDemand(ref, s, m)
			continue
		}
		omission := Omission{Kind: Ambiguous, Line: ref.line, Key: ref.key, Reference: exact(ref.value)}
		switch {
		case s.from == s.to:
			omission.Kind, omission.Cause = Unpaired, fmt.Sprintf("no measurement matches this %s", by)
		case s.to-s.from > 1:
			omission.Cause = fmt.Sprintf("%d measurements match this %s: %s; %s", s.to-s.from, by, list[s.from].label,
				list[s.from+1].label)
			if s.to-s.from > 2 {
				omission.Cause += "; ..."
			}
		case !s.paired(claimed):
			omission.Cause = fmt.Sprintf("%d rows match %s", claimed[s.from], list[s.from].label)
		default:
			m := &list[s.from]
			if used[s.from] = true; m.kind == "" {
				r.addPoint(ref, m)
				continue
			}
			omission.Kind = m.kind
			omission.Measurement = m.label
			omission.Cause = m.cause
		}
		r.Omissions = append(r.Omissions, omission)
	}
	r.Counts.Rows = len(rows) - len(r.Refusals)
	r.Counts.NotJudged = len(r.Omissions)
	for i, m := range list {
		if used[i] {
			continue
		}
		omission := Omission{Kind: Ambiguous, Measurement: m.label, Cause: "it is a candidate for an ambiguous row"}
		if claimed[i] == 0 {
			omission.Kind, omission.Cause = Unpaired, "no row matches it"
		}
		if m.kind != "" {
			omission.Cause += "; " + m.kind + ": " + m.cause
		}
		r.Omissions = append(r.Omissions, omission)
		r.Counts.Unpaired++
	}
	r.conclude()
	if r.Consistency != nil {
		r.concludeConsistency()
	}
}

func (r *Report) addPoint(ref *reference, m *measurement) {
	err, permissible := sub(m.value, ref.value), m.limits.at(ref.value)
	p := Point{Line: ref.line, Measurement: m.label, Digest: m.digest, Reference: exact(ref.value),
		Measured: exact(m.value), Error: exact(err), Uncertainty: exact(ref.uncertainty), Permissible: exact(permissible),
		Verdict: decide(err, ref.uncertainty, permissible), limits: m.limits, captured: m.captured}
	if ref.value.Sign() != 0 {
		p.ErrorPercent = new(big.Rat).Quo(mul(err, big.NewRat(100, 1)), abs(ref.value)).FloatString(3)
	}
	switch p.Verdict {
	case Pass:
		r.Counts.Pass++
	case Fail:
		r.Counts.Fail++
	case Inconclusive:
		r.Counts.Inconclusive++
	}
	switch {
	case ref.uncertainty.Sign() == 0:
		r.Notes = appendNew(r.Notes, "Points with U = 0 were judged without allowing for the reference's uncertainty.")
	case mul(ref.uncertainty, big.NewRat(3, 1)).Cmp(permissible) > 0:
		r.Notes = appendNew(r.Notes, "At some points, U exceeds a third of the permissible error. A more accurate "+
			"reference would leave fewer results inconclusive.")
	}
	if r.Consistency != nil {
		r.Consistency.add(&p, m.stated)
	}
	r.Points = append(r.Points, p)
}

// conclude sets the overall verdict, the summary and the statistics.
func (r *Report) conclude() {
	c := r.Counts
	switch demands := JudgeDemands(r.Refusals); {
	case c.Fail > 0 || demands == Fail:
		r.Verdict = Fail
	case c.Pass == c.Rows && demands == Pass && len(r.Reservations) == 0:
		r.Verdict = Pass
	default:
		r.Verdict = Inconclusive
	}
	r.Summary = fmt.Sprintf("Of %s, %d passed, %d failed, %d inconclusive, %d not judged.",
		counted(c.Rows, "reference value"), c.Pass, c.Fail, c.Inconclusive, c.NotJudged)
	if len(r.Points) > 0 {
		least, most := decimal(r.Points[0].Reference), decimal(r.Points[0].Reference)
		sum := new(big.Rat)
		largest := new(big.Rat)
		digits := 0
		for _, p := range r.Points {
			value, err := decimal(p.Reference), decimal(p.Error)
			if value.Cmp(least) < 0 {
				least = value
			}
			if value.Cmp(most) > 0 {
				most = value
			}
			if abs(err).Cmp(abs(largest)) > 0 {
				largest = err
			}
			_, fraction, _ := strings.Cut(p.Error, ".")
			sum, digits = add(sum, err), max(digits, len(fraction))
		}
		r.MeanError = mul(sum, big.NewRat(1, int64(len(r.Points)))).FloatString(digits + 1)
		r.LargestError = exact(largest)
		r.Summary += fmt.Sprintf(" The verdict covers only %s from %s to %s.", r.Value, exact(least),
			withUnit(exact(most), r.Unit))
	}
	if c.Unpaired > 0 {
		r.Summary += fmt.Sprintf(" %s had no reference value.", counted(c.Unpaired, "measurement"))
	}

	r.ValueSummary = r.Summary
	if len(r.Refusals) > 0 {
		r.RefusalSummary = r.summariseDemands()
		r.Summary += " " + r.RefusalSummary
	}
}

func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// valueOf returns the named value of a result in the field's unit, or nil if there is none.
func valueOf(values []approval.Value, f approval.Field) *big.Rat {
	for _, v := range values {
		if to := factor(v.Unit, f.Unit); v.Name == f.Name && to != nil {
			return mul(scaled(v.Number, v.Scale), to)
		}
	}
	return nil
}

func parametersText(s *approval.Schema, numbers []int64) string {
	var texts []string
	for _, v := range approval.Values(s.Parameters, numbers) {
		texts = append(texts, v.Name+" = "+v.Readable())
	}
	return cmp.Or(strings.Join(texts, ", "), "none")
}
