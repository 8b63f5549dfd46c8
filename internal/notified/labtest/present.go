package labtest

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/operate/fit"
)

// words converts an identifier of the format, such as "not_tested", to text.
func words[T ~string](identifier T) string { return strings.ReplaceAll(string(identifier), "_", " ") }

const extremesName = "extreme inputs"

// A line explains one criterion.
type line struct{ Status, Name, Found string }

func (r *Result) lines() []line {
	accuracy := "there were no reference values (--reference)"
	if r.Comparison != nil {
		accuracy = r.Comparison.ValueSummary
	}
	schema := map[Status]string{
		pass:         "every result is defined by the schema",
		inconclusive: "no input gave a value: check the recordings, --scale and the parameters",
		fail:         SchemaFault(&r.Schema),
	}
	if outside := having(r.runs(), outsideSchema); len(outside) > 0 {
		schema[fail] = tally(outside)
	}
	extremes := tally(r.Extremes)
	if r.Criteria.Extremes != fail {
		extremes += "; no trap"
	}
	if len(having(r.Extremes, outOfFuel)) == maxExhausted {
		extremes += "; any remaining inputs were skipped"
	}
	engines := map[Status]string{
		pass:        "the compiler and the interpreter agree on every result and its fuel",
		notCompared: "only the interpreter ran on this machine",
		fail:        "the compiler and the interpreter gave different results",
	}
	c := r.Criteria
	lines := []line{
		{words(c.Accuracy), "accuracy", accuracy},
		{words(c.Recordings), "recordings", tally(r.recorded()) + r.remedies(r.recorded())},
		{words(c.Schema), "schema", schema[c.Schema]},
		{words(c.Extremes), extremesName, extremes + r.remedies(r.Extremes)},
		{words(c.Engines), "engines", engines[c.Engines]},
	}
	if c.Refusals != "" {
		lines = slices.Insert(lines, 1, line{words(c.Refusals), "refusals", r.Comparison.RefusalSummary})
	}
	return lines
}

// remedies returns clauses that explain the invalid values and the lack of fuel among runs.
func (r *Report) remedies(runs []Run) string {
	var text string
	if invalid := having(runs, invalidValue); len(invalid) > 0 {
		text += "; there, " + WhyInvalid(&r.Schema, invalid[0].Values) + ": make the module refuse such an input"
	}
	if len(having(runs, outOfFuel)) > 0 {
		text += fmt.Sprintf("; unless the module is in an endless loop, repeat the test with more fuel, such as "+
			"--fuel-limit %d", 10*max(r.FuelLimit, extremeFuel))
	}
	return text
}

// tally counts runs by outcome, and names the first run with each kind of failure.
func tally(runs []Run) string {
	var parts []string
	for _, outcome := range []string{measured, refused, invalidValue, trapped, outOfFuel, outsideSchema, tooLarge} {
		some := having(runs, outcome)
		if len(some) == 0 {
			continue
		}
		part := fmt.Sprintf("%d %s", len(some), words(outcome))
		if outcome != measured && outcome != refused {
			part += fmt.Sprintf(", starting with %q at %s", some[0].Name, some[0].Length())
		}
		parts = append(parts, part)
	}
	return cmp.Or(strings.Join(parts, "; "), "none")
}

// fuel returns the statements on fuel.
func (r *Report) fuel() []string {
	var list []string
	add := func(what string, run *Run) {
		if run == nil {
			return
		}
		text := fmt.Sprintf("%d for %s: %q, %s", run.Fuel, what, run.Name, run.Length())
		if run.Fuel > r.FuelLimit {
			text += fmt.Sprintf(", which exceeds the limit of %d", r.FuelLimit)
		}
		list = append(list, text)
	}
	add("the costliest recording", costliest(r.recorded()))
	long := longest(r.runs())
	add("the longest input that gave a value", long)
	if most := costliest(r.runs()); long != nil && most.Fuel > long.Fuel {
		add("the costliest input", most)
	}
	return list
}

// conditions returns what was tested.
func (r *Result) conditions() []comparison.Fact {
	return []comparison.Fact{
		{Name: "module", Text: r.Subject + ", SHA-256 " + r.Module},
		{Name: "parameters", Text: cmp.Or(quantities(r.Schema.Parameters, r.Parameters), "none")},
		{Name: "fuel limit", Text: fmt.Sprintf("%d for recordings, %d for extreme inputs", r.FuelLimit,
			max(r.FuelLimit, extremeFuel))},
	}
}

func quantities(fields []approval.Field, numbers []int64) string {
	var texts []string
	for _, v := range approval.Values(fields, numbers) {
		texts = append(texts, v.Name+" = "+v.Readable())
	}
	return strings.Join(texts, ", ")
}

// Describe returns a run's values, its refusal or its failure.
func (r *Report) Describe(run Run) string {
	switch run.Outcome {
	case measured:
		return quantities(r.Schema.Values, run.Values)
	case invalidValue:
		return words(invalidValue) + ": " + quantities(r.Schema.Values, run.Values)
	case refused:
		return "refused: " + r.Schema.CodeName(run.Code)
	}
	return words(run.Outcome)
}

var headlines = map[Class]string{Passed: "pass", Failed: "fail", Inconclusive: "inconclusive",
	AccuracyNotTested: "accuracy not tested"}

// Text formats the criteria for a terminal, with the verdict last.
func (r *Result) Text() string {
	var b strings.Builder
	for _, fact := range r.conditions() {
		fmt.Fprintf(&b, "%-12s  %s\n", fact.Name, fact.Text)
	}
	for _, text := range r.fuel() {
		fmt.Fprintf(&b, "%-12s  %s\n", "fuel", text)
	}
	b.WriteByte('\n')
	for _, l := range r.lines() {
		fmt.Fprintf(&b, "%-12s  %s: %s\n", l.Status, l.Name, l.Found)
	}
	b.WriteByte('\n')
	if note := r.FuelNote(); note != "" {
		fmt.Fprintf(&b, "note: %s\n", note)
	}
	if limit := r.ProposedFuelLimit(); limit > 0 {
		fmt.Fprintf(&b, "for the approval: --fuel-limit %d\n", limit)
	}
	fmt.Fprintln(&b, r.VerdictLine())
	return b.String()
}

// VerdictLine returns the verdict with what it covers. If the schema is at fault, it also returns the cause.
func (r *Result) VerdictLine() string {
	text := strings.ToUpper(headlines[r.Verdict]) + ": " + r.conclusion()
	if fault := SchemaFault(&r.Schema); fault != "" && r.Criteria.Schema == fail {
		text += "; " + fault
	}
	return text
}

// ProposedFuelLimit returns a fuel limit for the approval, or 0 if the test failed or was inconclusive. The
// limit always allows a rerun.
func (r *Report) ProposedFuelLimit() uint64 {
	if r.Verdict != Passed && r.Verdict != AccuracyNotTested {
		return 0
	}
	if r.ExceedsFuel(r.SufficientFuel()) {
		return r.FuelLimit
	}
	return r.SufficientFuel()
}

// SufficientFuel returns the highest use with a margin. At least one run must have completed.
func (r *Report) SufficientFuel() uint64 {
	return fit.FuelLimit([]fit.Result{{Fuel: costliest(r.runs()).Fuel}})
}

// FuelNote explains why the proposed fuel limit may be too low for a long recording, or why it is higher than the
// module needs. Otherwise it returns "".
func (r *Result) FuelNote() string {
	limit := r.ProposedFuelLimit()
	if limit == 0 {
		return ""
	}
	if run := r.exhausted(); run != nil {
		return fmt.Sprintf("The proposed fuel limit may be too low for a long recording, because the test's fuel ran "+
			"out at %s. Repeat the test with a higher --fuel-limit, or build with a smaller SAMPLES.", run.Length())
	}

	var notes []string
	long := longest(r.runs())
	if capacity := r.Extremes[len(r.Extremes)-1].Samples; long.Samples < capacity-padding {
		notes = append(notes, fmt.Sprintf("No input longer than %s gave a value, so the proposed fuel limit may be "+
			"too low for a longer recording.", long.Length()))
	}
	if limit != r.SufficientFuel() {
		notes = append(notes, fmt.Sprintf("A rerun needs an approval with the fuel limit of this test. To approve "+
			"less, repeat the test with --fuel-limit %d.", r.SufficientFuel()))
	}
	return strings.Join(notes, " ")
}

// An Outline has the criteria of a test by their status, and the statements on fuel.
type Outline struct {
	Passed int
	Failed []string
	Open   []string // criteria that were inconclusive, or not tested in full
	Fuel   []string
}

// Outline returns the material for a summary.
func (r *Result) Outline() Outline {
	outline := Outline{Fuel: r.fuel()}
	for _, l := range r.lines() {
		text := fmt.Sprintf("%s (%s): %s", l.Name, l.Status, l.Found)
		exhausted := l.Name == extremesName && r.exhausted() != nil
		switch {
		case l.Status == words(fail):
			outline.Failed = append(outline.Failed, text)
		case l.Status == words(pass) && !exhausted:
			outline.Passed++
		default:
			outline.Open = append(outline.Open, text)
		}
	}
	return outline
}

//go:embed page.html
var pageSource string

var page = template.Must(comparison.Templates().New("page").Parse(pageSource))

// HTML returns a printable page that loads nothing and has no script. It names the JSON report by its SHA-256.
func (r *Result) HTML() ([]byte, error) {
	file, err := r.JSON()
	if err != nil {
		return nil, err
	}
	view := struct {
		*Result
		Headline, Conclusion, SHA256 string
		Lines                        []line
		Conditions                   []comparison.Fact
		Fuel                         []string
	}{Result: r, Headline: headlines[r.Verdict], Conclusion: r.conclusion(), SHA256: digest.Plain(file).String(),
		Lines: r.lines(), Conditions: r.conditions(), Fuel: r.fuel()}
	var b bytes.Buffer
	err = page.Execute(&b, view)
	return b.Bytes(), err
}
