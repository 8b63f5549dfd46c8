package standing

// This file compares what the surfaces show of a module's result, besides the value to use.

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// Readers report an invalid result as a refusal with this name and code.
const (
	invalidResult = "INVALID_RESULT"
	invalidCode   = 101
)

// A description is what a surface says about a certified result.
type description struct {
	code                     uint32
	refused, invalid         bool
	importerOnly, countsOnly bool
}

func (o output) description() description {
	d := description{code: o.code, refused: !o.measured(), invalid: o.defect() != ""}
	if d.invalid {
		d.code = invalidCode
	}
	if o.measured() {
		checked := o.index(schema.SignaturesChecked)
		d.importerOnly = checked >= 0 && o.numbers[checked] == 0
		d.countsOnly = o.index(schema.Intervals) >= 0
	}
	return d
}

// checkDescription compares the fields that a summary and a row of a list have in common.
func (w *world) checkDescription(surface string, m *measurement, r *receipt.Reading) {
	w.TB.Helper()
	a := r.Assessment
	want := m.certified().description()
	w.agree(surface+": the result", m, description{
		code:         r.Code,
		refused:      r.Refused,
		invalid:      r.CodeName == invalidResult,
		importerOnly: slices.Contains(a.Caveats, receipt.CaveatImporterOnly),
		countsOnly:   slices.Contains(a.Caveats, receipt.CaveatCountsOnly),
	}, want)
	if want.refused {
		w.agree(surface+": a refusal", m, []any{a.Refusal, a.Show, r.Considered.Considered},
			[]any{r.CodeName, receipt.NoValue, ""})
	}
	if !want.refused {
		w.checkUncertainty(surface, m, m.certified(), &r.Considered)
	}
}

// checkUncertainty compares the uncertainty that is shown beside the value to which a table applies.
func (w *world) checkUncertainty(surface string, m *measurement, o output, c *receipt.Considered) {
	w.TB.Helper()
	if c.Measured != "" {
		_, want := o.uncertainty(o.fields[o.index(c.Name)])
		w.agree(surface+": the uncertainty", m, c.Uncertainty, want)
	}
}

// checkSummary compares a summary that had the module and all statements.
func (w *world) checkSummary(surface string, m *measurement, a *receipt.Assessment, s *receipt.Summary) {
	w.TB.Helper()
	w.checkDescription(surface, m, &receipt.Reading{Code: s.Code, CodeName: s.CodeName, Refused: s.Refused,
		Considered: s.Considered, Assessment: *a})
	w.agree(surface+": whether there is a period", m, s.Period != nil, m.period != span{} || m.unusable)
	if a.Outcome != receipt.OutcomeCorrected {
		return
	}
	right, _ := w.rightParameters(m)
	again, ran := m.recalculated(right)
	shown := a.Show == receipt.RecalculatedValue
	w.agree(surface+": whether a recalculated value is shown", m, shown, ran && again.measured())
	if shown {
		w.checkUncertainty(surface+", recalculated", m, again, &s.Recalculated.Considered)
	} else if s.Recalculated != nil {
		w.agree(surface+": the recalculated considered value", m, s.Recalculated.Considered.Considered, "")
	}
}

// checkReading compares a row of "meter measurements".
func (w *world) checkReading(m *measurement, r *receipt.Reading) {
	w.checkDescription("meter measurements", m, r)
	if o := m.certified(); o.measured() {
		for i, f := range o.fields {
			_, want := o.uncertainty(f)
			w.agree("the listed uncertainty of "+f.Name, m, r.Measured[i].Uncertainty, want)
		}
	}
}

// checkTotal compares "meter measurements --sum" for a generated instrument.
func (s *served) checkTotal(meter string) {
	field := s.instrument.Current().Values[0]
	if s.instrument.Name != generated || field.Name == "net mass" { // a command line here has no quotes
		return
	}
	sum := new(big.Rat)
	refused := 0
	for _, m := range s.of(meter) {
		switch s.want(m).outcome {
		case "refused":
			refused++
		case "unchallenged", "corrected", "contested":
			sum.Add(sum, exactly(m.certified().numbers[0], field.Scale))
		}
	}
	got := one[measurements.Totals](s, "meter measurements %s --sum %s", meter, field.Name)
	s.agree("the total of "+meter, nil, []any{got.Sums[0].Sum, got.Refused},
		[]any{sum.FloatString(-field.Scale), refused})
}

var volume = schema.Field{Name: "volume", Unit: "L", Scale: -3}

// fixedSchemas has the values of the generated instruments that tests name.
var fixedSchemas = map[string][]schema.Field{
	"plain":    {volume, {Name: "volume" + uncertaintySuffix, Unit: "L", Scale: -3}},
	"coarser":  {volume, {Name: "volume" + uncertaintySuffix, Unit: "m³", Scale: -4}},
	"relative": {volume, {Name: "volume" + uncertaintySuffix, Unit: "%", Scale: -1}},
	"in ms": {volume, {Name: schema.BegunAt, Unit: schema.UnixTime, Scale: -3},
		{Name: schema.EndedAt, Unit: schema.UnixTime, Scale: -3}},
}

// nonsense lists results that once gave a value to use. The table deducts 7 L. If a result has a second list of
// numbers, the parameters are corrected, and those are the recalculated ones.
var nonsense = []struct {
	schema  string
	results [][][]int64
	want    []string // the outcome and use of each
}{
	{"plain", [][][]int64{{{120_000, 1}}, {{120_000, -1}}, {{math.MaxInt64, 1}}, {{120_000, 1}, {110_000}}},
		[]string{"unchallenged certified", "refused none", "refused none", "corrected none"}},
	{"coarser", [][][]int64{{{120_000, 70}}, {{120_000, 71}}, {{120_000, 1 << 62}}},
		[]string{"unchallenged certified", "unchallenged none", "unchallenged none"}},
	{"relative", [][][]int64{{{120_000, 250}}}, []string{"unchallenged none"}},
	{"in ms", [][][]int64{{{120_000, founded / 1e6, founded / 1e6}}}, []string{"refused none"}},
}

// exploreNonsense records each list of results, and calls check at its end. The gate generates too few histories
// for the surfaces to be sure of meeting them.
func exploreNonsense(t *testing.T, open func(*served) (check func(last bool))) {
	for _, c := range nonsense {
		t.Run(c.schema, func(t *testing.T) {
			s := serve(t, generated+" "+c.schema, state.RecordVersion)
			check := open(s)
			m := s.register("m-1", "km 7", always)
			var got []string
			for _, numbers := range c.results {
				used := s.change(m, statement{at: s.now() + minute, values: s.settings(0), site: "km 7"})
				s.wait(1)
				last := output{numbers: numbers[len(numbers)-1]}
				recorded := s.measure(m, s.recordingOf(output{numbers: numbers[0]}, last, last), s.now())
				if len(numbers) > 1 {
					s.replace(m, used, 1, "km 7")
				}
				got = append(got, s.want(recorded).outcome+" "+s.want(recorded).use)
			}
			s.agree("the model", nil, got, c.want)
			check(true)
		})
	}
}

func TestNoSurfaceUsesANonsensicalResult(t *testing.T) {
	testtier.Integration(t)
	prepare(t)
	exploreNonsense(t, (*served).watch)
}

// Earlier releases exported these results as usable, and showed no uncertainty that needs a conversion.
func TestAnExportReplacesTheNonsenseInAnEarlierFile(t *testing.T) {
	testtier.Integration(t)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	exploreNonsense(t, func(s *served) func(bool) {
		return func(bool) {
			var want int64
			for _, m := range s.measurements {
				if s.want(m).use != "certified" {
					want++
				}
			}
			for format, content := range map[string][]byte{"json": s.earlierJSON(), "csv": s.earlierCSV()} {
				_, said := s.lacre("meter measurements m-1 --%s --out %s", format, s.write("earlier."+format, content))
				var warned int64
				for _, found := range regexp.MustCompile(`\((\d+) in all\)`).FindAllStringSubmatch(said, -1) {
					warned += number(found[1])
				}
				s.agree("outdated rows in "+format, nil, warned, want)
			}
			s.checkRows("an earlier JSON file", s.measurements, s.jsonRows(s.read("earlier.json")))
			s.checkRows("an earlier CSV file", s.measurements, s.csvRows(s.read("earlier.csv")))
		}
	})
}

// earlierJSON returns an export of meter m-1 in which every row is usable.
func (s *served) earlierJSON() (file []byte) {
	for _, row := range each[measurements.Row](s, "meter measurements m-1") {
		row.Refused = false
		row.Assessment.Outcome = receipt.OutcomeUnchallenged
		row.Assessment.Use = receipt.CertifiedValue
		row.Considered = receipt.Considered{Considered: "113.000", PermissibleError: "7"}
		if len(row.Measured) == 2 && row.Measured[1].Unit == volume.Unit {
			row.Considered.Uncertainty = row.Measured[1].Text
		}
		line, err := json.Marshal(row)
		s.must(err)
		file = fmt.Appendf(file, "%s\n", line)
	}
	return file
}

// earlierCSV is like earlierJSON for the other format.
func (s *served) earlierCSV() []byte {
	out, _ := s.lacre("meter measurements m-1 --csv")
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	s.must(err)
	header := rows[0]
	for i, m := range s.measurements {
		row := rows[1+i]
		for name, cell := range map[string]string{"result": "VALID", "assessment": "unchallenged", "use": "certified",
			"considered": "113.000", "considered_of": "volume (L)", "permissible_error": "7"} {
			row[slices.Index(header, name)] = cell
		}
		o := m.certified()
		for j, f := range o.fields {
			row[slices.Index(header, "volume (L)")+j] = receipt.Decimal(o.numbers[j], f.Scale)
		}
	}
	for i, row := range rows {
		rows[i] = row[:slices.Index(header, "not_to_be_used")]
	}
	var file strings.Builder
	s.must(csv.NewWriter(&file).WriteAll(rows))
	return []byte(file.String())
}

func TestPythonUsesNoNonsensicalResult(t *testing.T) {
	testtier.Integration(t)
	needPython(t)
	exploreNonsense(t, func(s *served) func(bool) { return func(bool) { s.checkPython() } })
}
