package counterproof

import (
	"cmp"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/core/approval"
)

// Format identifies the format of a Report.
const Format = "lacre/counterproof/v1"

// Report states how often a second module gives a different result, and by how
// much.
type Report struct {
	Format     string     `json:"format"`
	Publisher  string     `json:"publisher,omitempty"` // self-declared name of the publisher
	Network    string     `json:"network"`
	Checkpoint Checkpoint `json:"checkpoint"` // the last checkpoint that was read
	Module     Module     `json:"module"`     // the second module
	Recorded   []Module   `json:"recorded"`   // modules of the recorded results, sorted by digest
	Meter      string     `json:"meter,omitempty"`
	From       string     `json:"from,omitempty"` // start of the range of capture times
	Until      string     `json:"until,omitempty"`

	Compared uint64 `json:"compared"`
	Same     uint64 `json:"same"`   // the same value, or a refusal by both
	Differ   uint64 `json:"differ"` // both gave a value, and the values differ
	// Beyond counts the differences that exceed the combined uncertainty of the two values. An uncertainty that is not
	// stated counts as 0.
	Beyond       uint64 `json:"beyond"`
	RefusedHere  uint64 `json:"refused_here"`  // refused only by the second module
	RefusedThere uint64 `json:"refused_there"` // refused only on the ledger
	Expired      uint64 `json:"expired"`       // recordings that were erased
	Other        uint64 `json:"other"`         // recordings of another instrument, or with other parameters

	Reasons []daily.Refusal `json:"reasons"` // RefusedHere, broken down by reason
	// Differences holds the non-zero differences: the second module's value minus the
	// recorded one.
	Differences *daily.Values    `json:"differences,omitempty"`
	Quantiles   *daily.Quantiles `json:"quantiles,omitempty"`
	// QuantileRanges is absent in the reports of releases up to 0.6.0, whose Quantiles are estimates.
	QuantileRanges *daily.QuantileRanges `json:"quantile_ranges,omitempty"`

	Cases []Case `json:"cases"` // the largest differences first, then refusals; at most MaxCases of each
}

// Checkpoint is a certified tree.
type Checkpoint = daily.Checkpoint

// Module is a build of a measuring instrument's software.
type Module struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	Digest  string `json:"digest"`
}

// MaxCases is the maximum number of cases of each kind in a report.
const MaxCases = 50

// Case is a measurement for which the two results differ.
type Case struct {
	Meter   string `json:"meter"`
	Counter uint64 `json:"counter"`
	Kind    string `json:"kind"`
	// Difference is the difference between the values, with its unit.
	Difference string `json:"difference,omitempty"`
	Reason     string `json:"reason,omitempty"` // reason for the refusal

	size  float64 // sort key; 0 for refusals
	index uint64
}

// The kinds of Case.
const (
	Value        = "value"
	RefusedHere  = "refused here"  // refused only by the second module
	RefusedThere = "refused there" // refused only in the recorded result
)

// What describes the case in words.
func (c Case) What() string {
	switch c.Kind {
	case Value:
		return "differs by " + c.Difference
	case RefusedHere:
		return "refused with " + c.Reason + ", but the ledger has a value"
	}
	return "measured, but the ledger has the refusal " + c.Reason
}

// tally accumulates the workers' results, in any order.
type tally struct {
	Report
	value       approval.Field
	differences *daily.Histogram
	recorded    map[Module]bool
	reasons     map[uint32]uint64
	cases       map[string][]Case // by kind
}

func newTally(s *approval.Schema) *tally {
	t := &tally{recorded: map[Module]bool{}, reasons: map[uint32]uint64{}, differences: &daily.Histogram{},
		cases: map[string][]Case{}}
	if len(s.Values) > 0 {
		t.value = s.Values[0]
	}
	return t
}

func (t *tally) add(j job, found abi.Output, schema *approval.Schema) {
	t.Compared++
	t.recorded[Module{j.terms.ModuleName, j.terms.ModuleVersion, j.terms.Module.String()}] = true
	c := Case{Meter: j.Sample.MeterID, Counter: j.Sample.Counter, index: j.index}
	recordedCode := j.terms.Schema.Judge(j.Result).Code
	found = schema.Judge(found)
	switch measured, again := recordedCode == abi.CodeValid, found.Code == abi.CodeValid; {
	case !measured && !again:
		t.Same++
		return
	case measured && !again:
		t.RefusedHere++
		t.reasons[found.Code]++
		c.Kind, c.Reason = RefusedHere, schema.CodeName(found.Code)
	case !measured && again:
		t.RefusedThere++
		c.Kind, c.Reason = RefusedThere, j.terms.Schema.CodeName(recordedCode)
	default:
		difference := subtract(found.Values[0], j.Result.Values[0])
		if difference == 0 {
			t.Same++
			return
		}
		t.Differ++
		t.differences.Add(difference)
		if math.Abs(float64(difference)) > math.Hypot(uncertainty(schema, found), uncertainty(&j.terms.Schema, j.Result)) {
			t.Beyond++
		}
		c.Kind = Value
		c.Difference = t.value.Value(difference).Quantity()
		if difference == math.MinInt64 || difference == math.MaxInt64 {
			c.Difference += " or more"
		}
		c.size = math.Abs(float64(difference))
	}
	if t.cases[c.Kind] = append(t.cases[c.Kind], c); len(t.cases[c.Kind]) >= 2*MaxCases {
		t.cases[c.Kind] = first(t.cases[c.Kind])
	}
}

// subtract returns a minus b. If that overflows, it returns an extreme of int64, which a histogram leaves out.
func subtract(a, b int64) int64 {
	switch {
	case b < 0 && a > math.MaxInt64+b:
		return math.MaxInt64
	case b > 0 && a < math.MinInt64+b:
		return math.MinInt64
	}
	return a - b
}

// first returns the MaxCases largest differences or, for refusals, the oldest.
func first(cases []Case) []Case {
	slices.SortFunc(cases, func(a, b Case) int {
		return cmp.Or(cmp.Compare(b.size, a.size), cmp.Compare(a.index, b.index))
	})
	return cases[:min(len(cases), MaxCases)]
}

// uncertainty returns the expanded uncertainty of the measured value in that value's steps, or 0 if the module
// states none.
func uncertainty(s *approval.Schema, result abi.Output) float64 {
	values := s.Measured(result)
	u, ok := approval.Uncertainty(values, values[0])
	if !ok {
		return 0
	}
	return float64(u.Number) * math.Pow10(u.Scale-values[0].Scale)
}

func (t *tally) report(schema *approval.Schema) *Report {
	r := &t.Report
	r.Format = Format
	r.Recorded = []Module{}
	r.Reasons = []daily.Refusal{}
	for m := range t.recorded { // sorted below
		r.Recorded = append(r.Recorded, m)
	}
	slices.SortFunc(r.Recorded, func(a, b Module) int { return cmp.Compare(a.Digest, b.Digest) })
	for code, count := range t.reasons { // sorted below
		r.Reasons = append(r.Reasons, daily.Refusal{Code: code, Name: schema.CodeName(code), Count: count})
	}
	slices.SortFunc(r.Reasons, func(a, b daily.Refusal) int { return cmp.Compare(a.Code, b.Code) })
	r.Cases = slices.Concat([]Case{}, first(t.cases[Value]), first(t.cases[RefusedHere]), first(t.cases[RefusedThere]))
	if t.Differ > 0 {
		r.Differences, r.Quantiles, r.QuantileRanges = t.differences.Publish(t.value)
	}
	return r
}
