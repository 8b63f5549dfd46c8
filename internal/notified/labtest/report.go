// Package labtest runs the type test of any module on a laboratory's recordings, and checks the report that an
// approval names. Package typetest has the simulated tests of the built-in instruments.
//
// Source: docs/reference/type-test.md and ADR 0058.
//
// Invariants:
//   - A report contains no sentence, clock reading or directory. Only its criterion "engines" depends on the machine.
//   - A report has no member "campaign", so releases up to 0.4.0 reject it instead of rerunning the speed test.
//   - The extreme inputs and the criteria belong to the format. Changing them needs a new format.
//   - A report has the oldest format whose rules give it, and a rerun applies the rules of that format.
//   - A file that is missing or cannot be read never refutes a report.
package labtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"reflect"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/internal/notified/comparison"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

const (
	maxReportBytes = 32 << 20
	maxRecordings  = 10_000
)

// A Report is the result of a type test.
type Report struct {
	Format   string   `json:"format"`
	Verdict  Class    `json:"verdict"`
	Criteria Criteria `json:"criteria"`
	Module   string   `json:"module_sha256"`
	Setup
	Accuracy   *Accuracy           `json:"accuracy,omitempty"` // nil without reference values
	Refusals   []comparison.Demand `json:"refusals,omitempty"`
	Recordings []Recording         `json:"recordings"`
	Extremes   []Run               `json:"extreme_inputs"`
}

// Setup holds the conditions of a test.
type Setup struct {
	Schema     approval.Schema `json:"schema"`
	Parameters []int64         `json:"parameters"`
	FuelLimit  uint64          `json:"fuel_limit"`
	// RateMillihertz applies to recordings for which the reference table gives no rate. It may be 0 for WAV files.
	RateMillihertz uint64  `json:"rate_millihertz"`
	Reading        Reading `json:"reading"`
}

// Reading holds the flags that convert a file to samples.
type Reading struct {
	Scales       []float64 `json:"scale,omitempty"`
	Offset       float64   `json:"offset,omitempty"`
	Wide         bool      `json:"wide,omitempty"`
	Whole        bool      `json:"whole,omitempty"`
	Separator    string    `json:"separator,omitempty"`
	TimeColumn   string    `json:"time_column,omitempty"`
	DecimalComma bool      `json:"decimal_comma,omitempty"`

	// Round accepts a scale that loses resolution. It changes no sample, so a report does not record it.
	Round bool `json:"-"`
	// Rerun is set while a report's files are read again. A Reader must then pass them through AsTested.
	Rerun bool `json:"-"`
}

// Method holds the flags that interpret the reference table; see comparison.Options.
type Method struct {
	Permissible       string `json:"permissible"`
	Uncertainty       string `json:"uncertainty,omitempty"`
	Value             string `json:"value,omitempty"`
	Instrument        string `json:"reference_instrument,omitempty"`
	Sheet             string `json:"sheet,omitempty"`
	Column            string `json:"column,omitempty"`
	KeyColumn         string `json:"key_column,omitempty"`
	UncertaintyColumn string `json:"uncertainty_column,omitempty"`
	Unit              string `json:"unit,omitempty"`
	DecimalMark       string `json:"decimal_mark,omitempty"`
}

// Content identifies a file, whatever its name.
type Content struct {
	SHA256 string `json:"sha256"`
	Bytes  int64  `json:"bytes"`
}

// Accuracy is the comparison with the reference values.
type Accuracy struct {
	Table string `json:"table"` // file name
	Content
	Method    Method             `json:"method"`
	Value     string             `json:"value"`
	Unit      string             `json:"unit"`
	Points    []comparison.Point `json:"points"`
	NotJudged []Omission         `json:"not_judged"`
}

// An Omission is a row of the reference table that was not judged.
type Omission struct {
	Line int    `json:"line"`
	Key  string `json:"key"`
	Kind string `json:"kind"`
}

// A Recording is a run on one of the laboratory's files.
type Recording struct {
	Run
	Content
	SamplesSHA256 string `json:"samples_sha256"`
}

// A Run is the module's result for one input.
type Run struct {
	Name           string  `json:"name"`
	Channels       int     `json:"channels"`
	Samples        int     `json:"samples"` // per channel
	RateMillihertz uint64  `json:"rate_millihertz"`
	Outcome        string  `json:"outcome"`
	Code           uint32  `json:"code"`
	Values         []int64 `json:"values,omitempty"`
	Fuel           uint64  `json:"fuel"`
}

// The outcomes of a run.
const (
	measured      = "measured"
	refused       = "refused"
	outsideSchema = "outside_schema"
	invalidValue  = "invalid_value"
	trapped       = "trapped"
	outOfFuel     = "out_of_fuel"
	tooLarge      = "input_too_large"
)

// Length returns a phrase such as "600 samples per channel (60 s)".
func (r *Run) Length() string {
	seconds := big.NewRat(int64(r.Samples)*1000, max(int64(r.RateMillihertz), 1)).FloatString(3)
	seconds = strings.TrimSuffix(strings.TrimRight(seconds, "0"), ".")
	return fmt.Sprintf("%d samples per channel (%s s)", r.Samples, seconds)
}

// JSON returns the file that an approval names.
func (r *Report) JSON() ([]byte, error) {
	text, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return nil, err
	}
	if len(text) >= maxReportBytes {
		return nil, fmt.Errorf("the report would exceed %s: use fewer recordings", userfile.Size(maxReportBytes))
	}
	return append(text, '\n'), nil
}

var errOtherDocument = errors.New("not the report of a type test on recordings")

// Parse decodes a report, without judging it. It returns errOtherDocument if the file does not claim to be one.
func Parse(file []byte) (*Report, error) {
	text, err := userfile.Text(file)
	if err != nil {
		return nil, errOtherDocument
	}
	var head struct {
		Format string `json:"format"`
	}
	switch err := json.Unmarshal(text, &head); {
	case err != nil || !strings.HasPrefix(head.Format, formatPrefix):
		return nil, errOtherDocument
	case !slices.Contains([]string{format, format2, format3}, head.Format):
		return nil, fmt.Errorf("its format is %.40q, which needs a newer version of Lacre", head.Format)
	case len(text) > maxReportBytes:
		return nil, fmt.Errorf("it has more than %s", userfile.Size(maxReportBytes))
	}
	r := new(Report)
	if err := filelimit.UnmarshalJSON(text, r); err != nil {
		return nil, err
	}
	// The decoder ignores unknown members and the case of names, so it could see another report than a reader does.
	d, err := compareJSON(json.RawMessage(text), r)
	switch {
	case err != nil:
		return nil, err
	case d != nil:
		return nil, fmt.Errorf("its member %.80q is unknown, missing or malformed", d.path)
	case r.Format != r.oldestFormat():
		return nil, fmt.Errorf("its format is %q, but its contents are those of %q", r.Format, r.oldestFormat())
	case len(r.Parameters) != len(r.Schema.Parameters):
		return nil, fmt.Errorf("it has %d parameters, but its schema has %d", len(r.Parameters),
			len(r.Schema.Parameters))
	}
	return r, nil
}

// A difference is a place where two JSON documents differ.
type difference struct {
	path        string
	left, right any
}

// compareJSON returns the first difference between the JSON encodings of two values, or nil if there is none.
func compareJSON(left, right any) (*difference, error) {
	var trees [2]any
	for i, value := range []any{left, right} {
		text, err := json.Marshal(value)
		if err != nil {
			return nil, err
		}
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		if err := decoder.Decode(&trees[i]); err != nil {
			return nil, err
		}
	}
	return firstDifference("", trees[0], trees[1]), nil
}

func firstDifference(path string, left, right any) *difference {
	if reflect.DeepEqual(left, right) {
		return nil
	}
	switch left := left.(type) {
	case map[string]any:
		other, ok := right.(map[string]any)
		if !ok {
			break
		}
		for _, name := range slices.Concat(slices.Sorted(maps.Keys(left)), slices.Sorted(maps.Keys(other))) {
			if d := firstDifference(path+"."+name, left[name], other[name]); d != nil {
				return d
			}
		}
	case []any:
		other, ok := right.([]any)
		if !ok {
			break
		}
		if len(left) != len(other) {
			return &difference{path + ".length", len(left), len(other)}
		}
		for i := range left {
			if d := firstDifference(fmt.Sprintf("%s[%d]", path, i), left[i], other[i]); d != nil {
				return d
			}
		}
	}
	return &difference{path, left, right}
}
