package campaign

import (
	"cmp"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
)

// worstKept is how many passes with the largest errors each tally keeps.
const worstKept = 3

// tally counts passes. Tallies can be merged in any order. A checkpoint stores the exported fields.
type tally struct {
	Passes, Accepted                             int
	WithinMPE, WithinThird, Covered, LengthCover int
	Refused                                      map[string]int `json:",omitempty"`
	// Kinds counts each result code by vehicle and by family of shapes.
	Kinds map[string]map[string]int `json:",omitempty"`
	// The absolute error and the stated expanded uncertainty of every accepted pass, in millionths of the MPE. The
	// finish method sorts them.
	Errors, Us []int32 `json:",omitempty"`
	// SumErrors adds up signed errors, in the same unit.
	SumErrors       int64
	LargestErrorKmh float64
	Worst           []WorstPass `json:",omitempty"`

	driver.Engines
	// Differing lists the names of the passes on which the engines or the twin disagreed.
	Differing []string `json:",omitempty"`
}

// WorstPass is an accepted pass with a large error.
type WorstPass struct {
	Name         string  `json:"pass"`
	SpeedKmh     float64 `json:"true_speed_kmh"`
	ErrorKmh     float64 `json:"error_kmh"` // signed
	UKmh         float64 `json:"expanded_uncertainty_kmh"`
	ErrorPercent float64 `json:"error_percent_of_mpe"`
}

// ppm rounds a fraction to whole millionths. It first clamps the fraction to a thousand times the MPE.
func ppm(fraction float64) int32 { return int32(math.Round(1e6 * max(-1000, min(1000, fraction)))) }

// speedError returns the error of an accepted value in km/h, signed by direction. If the pass has no true speed, the
// whole value counts as error.
func speedError(t sim.Truth, out abi.Output) float64 {
	value := float64(out.Values[speed.ValueSpeed]) / 1000
	if t.SpeedKmh > 0 && out.Values[speed.ValueDirection] != int64(t.Direction) {
		return value + t.SpeedKmh
	}
	return value - t.SpeedKmh
}

// add counts a result.
func (t *tally) add(pass string, truth sim.Truth, out abi.Output) {
	t.Passes++
	if out.Code != speed.Valid {
		if t.Refused == nil {
			t.Refused = map[string]int{}
		}
		t.Refused[CodeName(out.Code)]++
		return
	}
	t.Accepted++
	signed, mpe := speedError(truth, out), MPE(truth.SpeedKmh)
	e, u := math.Abs(signed), float64(out.Values[speed.ValueSpeedUncertainty])/1000
	t.WithinMPE += driver.One(e <= mpe)
	t.WithinThird += driver.One(e <= mpe/3)
	t.Covered += driver.One(e <= u)
	lengthError := math.Abs(float64(out.Values[speed.ValueLength])/1000 - truth.LengthM)
	t.LengthCover += driver.One(lengthError <= float64(out.Values[speed.ValueLengthUncertainty])/1000)
	t.Errors, t.Us = append(t.Errors, ppm(e/mpe)), append(t.Us, ppm(u/mpe))
	t.SumErrors += int64(ppm(signed / mpe))
	t.LargestErrorKmh = max(t.LargestErrorKmh, round(e, 3))
	t.keepWorst(WorstPass{pass, round(truth.SpeedKmh, 3), round(signed, 3), u, float64(ppm(e/mpe)) / 1e4})
}

func (t *tally) keepWorst(w ...WorstPass) {
	t.Worst = append(t.Worst, w...)
	slices.SortFunc(t.Worst, func(a, b WorstPass) int {
		return cmp.Or(cmp.Compare(b.ErrorPercent, a.ErrorPercent), cmp.Compare(a.Name, b.Name))
	})
	t.Worst = t.Worst[:min(len(t.Worst), worstKept)]
}

// finish sorts the lists that are later read in order.
func (t *tally) finish() {
	slices.Sort(t.Errors)
	slices.Sort(t.Us)
	slices.Sort(t.Differing)
}

// addKind counts a result's code for a vehicle and for a family.
func (t *tally) addKind(kind, code string, n int) {
	if t.Kinds == nil {
		t.Kinds = map[string]map[string]int{}
	}
	if t.Kinds[kind] == nil {
		t.Kinds[kind] = map[string]int{}
	}
	t.Kinds[kind][code] += n
}

// merge adds another tally. Call finish after the last merge.
func (t *tally) merge(o *tally) {
	t.Passes += o.Passes
	t.Accepted += o.Accepted
	t.WithinMPE += o.WithinMPE
	t.WithinThird += o.WithinThird
	t.Covered += o.Covered
	t.LengthCover += o.LengthCover
	for code, n := range o.Refused {
		if t.Refused == nil {
			t.Refused = map[string]int{}
		}
		t.Refused[code] += n
	}
	for kind, codes := range o.Kinds {
		for code, n := range codes {
			t.addKind(kind, code, n)
		}
	}
	t.Errors, t.Us = append(t.Errors, o.Errors...), append(t.Us, o.Us...)
	t.SumErrors += o.SumErrors
	t.LargestErrorKmh = max(t.LargestErrorKmh, o.LargestErrorKmh)
	t.keepWorst(o.Worst...)
	t.Merge(o.Engines)
	t.Differing = append(t.Differing, o.Differing...)
}

// Figures summarises passes. Percentages are relative to the MPE at the true speed and rounded to hundredths.
// Percentiles are by nearest rank, and 0 if no pass was accepted.
type Figures struct {
	Passes   int            `json:"passes"`
	Accepted int            `json:"accepted"`
	Refused  map[string]int `json:"refused_by_code,omitempty"`

	WithinMPE       int `json:"within_mpe"`
	WithinThird     int `json:"within_a_third_of_mpe"`
	CoveredByU      int `json:"covered_by_u"`
	LengthCoveredBy int `json:"length_covered_by_u"`

	MeanErrorPercent    float64 `json:"mean_error_percent_of_mpe"` // signed
	MedianErrorPercent  float64 `json:"median_error_percent_of_mpe"`
	P95ErrorPercent     float64 `json:"p95_error_percent_of_mpe"`
	P99ErrorPercent     float64 `json:"p99_error_percent_of_mpe"`
	LargestErrorPercent float64 `json:"largest_error_percent_of_mpe"`
	LargestErrorKmh     float64 `json:"largest_error_kmh"`
	LargestErrorPass    string  `json:"largest_error_pass,omitempty"`
	MedianUPercent      float64 `json:"median_u_percent_of_mpe"`
}

// IsZero reports whether there are no passes, in which case a report omits the figures.
func (f Figures) IsZero() bool { return f.Passes == 0 }

// AboveMPE counts accepted passes with an error above the MPE.
func (f Figures) AboveMPE() int { return f.Accepted - f.WithinMPE }

// figures summarises a finished tally.
func (t *tally) figures() Figures {
	f := Figures{
		Passes: t.Passes, Accepted: t.Accepted, Refused: t.Refused,
		WithinMPE: t.WithinMPE, WithinThird: t.WithinThird, CoveredByU: t.Covered, LengthCoveredBy: t.LengthCover,
		MedianErrorPercent: percent(t.Errors, 50), P95ErrorPercent: percent(t.Errors, 95), P99ErrorPercent: percent(t.Errors,
			99),
		LargestErrorPercent: percent(t.Errors, 100), LargestErrorKmh: t.LargestErrorKmh, MedianUPercent: percent(t.Us, 50),
	}
	if t.Accepted > 0 {
		f.MeanErrorPercent = round(float64(t.SumErrors)/float64(t.Accepted)/1e4, 2)
		f.LargestErrorPass = t.Worst[0].Name
	}
	return f
}

// percent returns a percentile of sorted millionths by nearest rank, in percent.
func percent(sorted []int32, percentile int) float64 {
	if len(sorted) == 0 {
		return 0
	}
	rank := (len(sorted)*percentile + 99) / 100
	return round(float64(sorted[rank-1])/1e4, 2)
}

func round(x float64, digits int) float64 {
	scale := math.Pow10(digits)
	return math.Round(x*scale) / scale
}
