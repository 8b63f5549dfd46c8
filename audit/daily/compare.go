package daily

import (
	"cmp"
	"math"
	"slices"
	"strconv"
)

// Floating point is used only for outliers, and must give the same result on every processor. Products are explicitly
// converted before they are added, which prevents fused multiply-add. The only other function used is the square root,
// whose rounding IEEE 754 specifies.

// BeforeAtMost is the maximum number of earlier days that a day is compared
// with.
const BeforeAtMost = 28

const (
	// A rate or quantile is compared only on days with at least fewestMeasurements, and only if there are at
	// least fewestDays such days.
	fewestMeasurements = 100
	fewestDays         = 7
	// fewestNeighbours is the number of meters of one instrument needed to estimate an
	// effect common to all, such as rain or a holiday.
	fewestNeighbours = 5
)

// studentT holds the two-sided quantiles of Student's t distribution for a probability of 1 in 100,000, for 7 to 28
// days (6 to 27 degrees of freedom).
var studentT = [...]float64{13.6, 11.2, 9.8, 8.8, 8.2, 7.6, 7.3, 7.0, 6.7, 6.5, 6.3, 6.2, 6.1, 5.9, 5.9, 5.8, 5.7, 5.6,
	5.6,
	5.5, 5.5, 5.4}

// deviation returns the distance of value from the mean of the earlier values, relative to the prediction interval: a
// result above 1 is outside the interval. variance is the sampling variance of value itself.
func deviation(value float64, before []float64, variance float64) float64 {
	n := float64(len(before))
	if len(before) < fewestDays {
		return 0
	}
	mean := 0.0
	for _, b := range before {
		mean += b / n
	}
	spread := 0.0
	for _, b := range before {
		spread += float64((b-mean)*(b-mean)) / (n - 1)
	}
	t := studentT[min(len(before), BeforeAtMost)-fewestDays]
	return math.Abs(value-mean) / float64(t*math.Sqrt(float64(spread*(1+1/n))+variance))
}

func median(list []float64) float64 {
	list = slices.Clone(list)
	slices.Sort(list)
	if n := len(list); n%2 == 0 {
		return list[n/2-1]/2 + list[n/2]/2
	}
	return list[len(list)/2]
}

// series holds one statistic by meter and then by day, ending with the day under test. A missing value is NaN.
type series map[string][]float64

// without modifies s to remove the effect common to all meters, by division if the argument is true and otherwise by
// subtraction. It returns the common effect on the last day.
func (s series) without(relative bool) (common float64) {
	none := 0.0
	if relative {
		none = 1
		for meter, list := range s { // entries are independent, so order is irrelevant
			s[meter] = scaled(list)
		}
	}
	days := 0
	for _, list := range s {
		days = len(list)
	}
	for day := range days {
		var all []float64
		for _, list := range s { // median sorts the values
			if !math.IsNaN(list[day]) {
				all = append(all, list[day])
			}
		}
		common = none
		if len(all) >= fewestNeighbours {
			common = median(all)
		}
		for _, list := range s {
			if relative {
				list[day] /= common
			} else {
				list[day] -= common
			}
		}
	}
	return common
}

// scaled divides a meter's values by their median, so that a motorway and a village road can be compared. The result
// is all NaN if the median is not positive.
func scaled(list []float64) []float64 {
	var known []float64
	for _, v := range list[:len(list)-1] {
		if !math.IsNaN(v) {
			known = append(known, v)
		}
	}
	out := slices.Repeat([]float64{math.NaN()}, len(list))
	if len(known) == 0 || median(known) <= 0 {
		return out
	}
	for i, v := range list {
		out[i] = v / median(known)
	}
	return out
}

// last splits a meter's values into the last day's and the earlier ones. ok is
// false if the last day has no value.
func last(list []float64) (value float64, before []float64, ok bool) {
	for _, v := range list[:len(list)-1] {
		if !math.IsNaN(v) {
			before = append(before, v)
		}
	}
	value = list[len(list)-1]
	return value, before, !math.IsNaN(value)
}

// span returns the minimum and maximum of list.
func span(list []float64) (least, most float64) { return slices.Min(list), slices.Max(list) }

func number(text string) float64 {
	v, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return math.NaN()
	}
	return v
}

func decimal(v float64) string { return strconv.FormatFloat(v, 'f', 1, 64) }

// found is an outlier with its sort weight.
type found struct {
	Outlier
	weight float64 // comparable within one kind
}

// kinds lists all kinds, the most serious first.
var kinds = []Kind{Disagreement, Missing, Silent, Pile, Distribution, Refusals}

func byWeight(a, b found) int {
	return cmp.Or(cmp.Compare(slices.Index(kinds, a.Kind), slices.Index(kinds, b.Kind)), cmp.Compare(b.weight, a.weight),
		cmp.Compare(a.Meter, b.Meter))
}
