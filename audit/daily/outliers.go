package daily

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// Find returns the outliers of a day. The first list holds the day's meter files. The second list holds the summaries
// of the immediately preceding days in ascending order.
//
// Rates and quantiles are tested against a 99.999 % prediction interval
// (http://micquality.com/six_sigma_glossary/prediction_interval.htm) computed from the preceding days, after removing
// changes common to all meters of an instrument. Piles are detected as in McCrary's density test
// (https://causalbook.com/McCrary+density+test): a distribution that is not manipulated has no step.
// docs/reference/daily.md gives the false alarm rates that BenchmarkOutliers measured.
func Find(day *Summary, meters []*Meter, before []*Summary) []Outlier {
	before = before[max(0, len(before)-BeforeAtMost):]
	f := &finder{day: day, rows: make([]map[string]*Row, 0, len(before)+1), meters: meters}
	for _, s := range append(slices.Clone(before), day) {
		rows := make(map[string]*Row, len(s.Meters))
		for i := range s.Meters {
			rows[s.Meters[i].Meter] = &s.Meters[i]
		}
		f.rows = append(f.rows, rows)
	}
	for i := range day.Meters {
		f.row(&day.Meters[i])
	}
	for _, instrument := range f.instruments() {
		f.refusals(instrument)
		f.distributions(instrument)
	}
	for _, m := range meters {
		f.pile(m)
	}
	slices.SortFunc(f.found, byWeight)
	out := make([]Outlier, len(f.found))
	for i := range f.found {
		out[i] = f.found[i].Outlier
	}
	return out
}

type finder struct {
	day    *Summary
	meters []*Meter
	rows   []map[string]*Row // by day, ending with the day under test, then by meter
	found  []found
}

func (f *finder) add(kind Kind, r *Row, weight float64, what, innocent string, figures map[string]string) {
	f.found = append(f.found, found{weight: weight, Outlier: Outlier{Kind: kind, Meter: r.Meter, Site: r.Site,
		Instrument: r.Instrument, What: what, Innocent: innocent, Figures: figures}})
}

func (f *finder) instruments() (names []string) {
	for i := range f.day.Meters {
		if name := f.day.Meters[i].Instrument; !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// row runs the checks that need only a meter's own rows.
func (f *finder) row(r *Row) {
	if r.Disagreements > 0 {
		f.disagreement(r)
	}
	if !f.day.Provisional { // later samples may still fill the gap
		if missing := r.Missing + f.sinceBefore(r); missing > 0 {
			f.add(Missing, r, float64(missing),
				fmt.Sprintf("%s measurements that the meter numbered never reached the ledger in time", count(missing)),
				"The meter's storage failed, or it was replaced before it had sent everything.",
				map[string]string{"missing": count(missing)})
		}
	}
	f.silence(r)
}

func (f *finder) disagreement(r *Row) {
	what := times(r.Disagreements) + " that organisations signed different results on one recording of this meter"
	figures := map[string]string{"reports": count(r.Disagreements)}
	for _, o := range r.Odd {
		what += fmt.Sprintf("; %s signed another than most in %s", o.Organisation, count(o.Reports))
		figures["odd_"+o.Organisation] = count(o.Reports)
	}
	f.add(Disagreement, r, float64(r.Disagreements), what,
		"One endorser runs a damaged machine. The others outvoted it, so the recorded values are right.", figures)
	if len(r.Odd) == 1 {
		f.found[len(f.found)-1].Organisation = r.Odd[0].Organisation
	}
}

// sinceBefore counts the missing counters between the last known measurement of an earlier day and this
// day's first.
func (f *finder) sinceBefore(r *Row) uint64 {
	for i := len(f.rows) - 2; i >= 0 && r.FirstCounter > 0; i-- {
		if b := f.rows[i][r.Meter]; b != nil && b.LastCounter > 0 {
			return max(b.LastCounter+1, r.FirstCounter) - b.LastCounter - 1
		}
	}
	return 0
}

const (
	wholeDay     = 24 * 60
	leastSilence = 60 // minutes
)

// silence reports a meter in service that sent nothing for a whole day, or for three times as long as is usual for
// it.
func (f *finder) silence(r *Row) {
	var usual []float64
	for _, rows := range f.rows[:len(f.rows)-1] {
		if b := rows[r.Meter]; b != nil && b.SilentMinutes < wholeDay {
			usual = append(usual, float64(b.SilentMinutes))
		}
	}
	bound := 6.0 * leastSilence // default without enough history
	if len(usual) >= fewestDays {
		bound = max(leastSilence, 3*median(usual))
	}
	if minutes := float64(r.SilentMinutes); r.Standing == "in service" && (minutes > bound || r.SilentMinutes >= wholeDay) {
		f.add(Silent, r, minutes,
			fmt.Sprintf("No measurement and no sign of life for %d h %02d min", r.SilentMinutes/60, r.SilentMinutes%60),
			"Its power or its connection failed, or it was switched off for maintenance.",
			map[string]string{"minutes": strconv.Itoa(r.SilentMinutes)})
	}
}

// of returns the series of one statistic for all meters of an instrument.
func (f *finder) of(instrument string, figure func(*Row) float64) series {
	s := series{}
	for i := range f.day.Meters {
		if f.day.Meters[i].Instrument != instrument {
			continue
		}
		list := make([]float64, len(f.rows))
		for day, rows := range f.rows {
			list[day] = math.NaN()
			if r := rows[f.day.Meters[i].Meter]; r != nil && r.Measured+r.Refused >= fewestMeasurements {
				list[day] = figure(r)
			}
		}
		s[f.day.Meters[i].Meter] = list
	}
	return s
}

func refusalRate(r *Row) float64 { return float64(r.Refused) / float64(r.Measured+r.Refused) }

const (
	leastRateChange = 0.01 // a percentage point
	// A meter is also an outlier, even without a history, if its refusal rate exceeds that of
	// its neighbours by both this margin and this factor.
	muchMore, manyTimes = 0.1, 5
)

func (f *finder) refusals(instrument string) {
	rates, own := f.of(instrument, refusalRate), f.of(instrument, refusalRate)
	neighbours := own.without(false)
	today := f.rows[len(f.rows)-1]
	for i := range f.day.Meters {
		r := &f.day.Meters[i]
		if r.Instrument != instrument {
			continue // not in these series
		}
		value, before, ok := last(own[r.Meter])
		if !ok {
			continue
		}
		rate, past, _ := last(rates[r.Meter])
		n := float64(today[r.Meter].Measured + today[r.Meter].Refused)
		p := (rate*n + 1) / (n + 2) // smoothed, so that the variance is never 0
		figures := map[string]string{"percent": decimal(100 * rate), "neighbours_percent": decimal(100 * neighbours)}
		innocent := "Works or weather at the place, or a sensor that wears out: then the refusals are right."
		switch odd := deviation(value, before, float64(p*(1-p))/n); {
		case odd > 1 && math.Abs(rate-median(past)) >= leastRateChange:
			least, most := span(past)
			figures["least_percent"] = decimal(100 * least)
			figures["most_percent"] = decimal(100 * most)
			figures["days"] = strconv.Itoa(len(past))
			f.add(Refusals, r, odd, fmt.Sprintf("%s %% of the recordings were refused. On the %s days before it was %s to %s %%, and "+
				"half of its neighbours have less than %s %%", figures["percent"], figures["days"], figures["least_percent"],
				figures["most_percent"], figures["neighbours_percent"]), innocent, figures)
		case len(own) > fewestNeighbours && rate > neighbours+muchMore && rate > manyTimes*neighbours:
			f.add(Refusals, r, rate, fmt.Sprintf("%s %% of the recordings were refused, and half of its neighbours have less than %s %%",
				figures["percent"], figures["neighbours_percent"]), innocent, figures)
		}
	}
}

// quantile is a percentile that is tested. spread is its standard error for one normally distributed measurement, in
// standard deviations.
type quantile struct {
	percent string
	of      func(*Quantiles) string
	spread  float64
}

var quantiles = []quantile{
	{"5", func(q *Quantiles) string { return q.P05 }, 2.11},
	{"25", func(q *Quantiles) string { return q.P25 }, 1.36},
	{"50", func(q *Quantiles) string { return q.P50 }, 1.25},
	{"75", func(q *Quantiles) string { return q.P75 }, 1.36},
	{"95", func(q *Quantiles) string { return q.P95 }, 2.11},
}

// leastChange is the smallest relative change of a quantile that is reported. Less is within
// a meter's permitted error.
const leastChange = 0.02

func (f *finder) distributions(instrument string) {
	worst := map[string]found{}
	for _, q := range quantiles {
		figure := func(r *Row) float64 {
			if r.estimates() == nil {
				return math.NaN()
			}
			return number(q.of(r.estimates()))
		}
		plain, own := f.of(instrument, figure), f.of(instrument, figure)
		common := own.without(true)
		for i := range f.day.Meters {
			r := &f.day.Meters[i]
			if r.Instrument != instrument || plain[r.Meter] == nil {
				continue
			}
			value, before, ok := last(own[r.Meter])
			if !ok || len(before) == 0 || math.Abs(value-median(before)) < leastChange {
				continue
			}
			now, past, _ := last(plain[r.Meter])
			// Standard error of one measurement.
			error1 := q.spread * (number(r.estimates().P75) - number(r.estimates().P25)) / 1.35 / now
			odd := deviation(value, before, float64(error1*error1)/float64(r.Measured))
			if odd <= 1 || odd <= worst[r.Meter].weight {
				continue
			}
			least, most := span(past)
			figures := map[string]string{"percent": q.percent, "value": decimal(now), "unit": r.Unit, "least": decimal(least),
				"most": decimal(most), "days": strconv.Itoa(len(past)), "common_percent": decimal(100 * (common - 1))}
			worst[r.Meter] = found{weight: odd, Outlier: Outlier{Kind: Distribution, Meter: r.Meter, Site: r.Site,
				Instrument: r.Instrument, Figures: figures,
				What: fmt.Sprintf("%s %% of the values lie below %s %s. On the %s days before it was %s to %s %s; the other meters "+
					"changed by %s %%", q.percent, figures["value"], r.Unit, figures["days"], figures["least"], figures["most"], r.Unit,
					figures["common_percent"]),
				Innocent: "What is measured there changed, as traffic does after road works or with a new speed limit."}}
		}
	}
	for _, one := range worst { // sorted at the end
		f.found = append(f.found, one)
	}
}

const (
	fewestInPart = 30
	pileBound    = 6 // standard deviations: 1 in 500 million; 100,000 tests a day
)

// pile looks for a step in a histogram. In a smooth histogram, the square roots of neighbouring counts are nearly
// collinear, and their error is independent of the count.
func (f *finder) pile(m *Meter) {
	v := m.Values
	if v == nil || v.Width == "" || m.Hidden {
		return
	}
	width := number(v.Width)
	strongest := 0.0
	at := 0
	for i := 2; i+2 <= len(v.Counts); i++ { // Edges[i] is the limit
		if slices.Min(v.Counts[i-2:i+2]) < fewestInPart ||
			number(v.Edges[i+2])-number(v.Edges[i-2]) > float64(4.001*width) { // merged bins
			continue
		}
		root := func(part int) float64 { return 2 * math.Sqrt(float64(v.Counts[part])) }
		step := float64(1.5*(root(i-1)-root(i))) - float64(0.5*(root(i-2)-root(i+1)))
		if step /= math.Sqrt(5); math.Abs(step) > math.Abs(strongest) {
			strongest, at = step, i
		}
	}
	if math.Abs(strongest) < pileBound {
		return
	}
	figures := map[string]string{"limit": v.Edges[at], "unit": v.Unit, "below": count(v.Counts[at-1]),
		"above": count(v.Counts[at]), "side": "below"}
	if strongest < 0 {
		figures["side"] = "above"
	}
	f.add(Pile, &m.Row, math.Abs(strongest), fmt.Sprintf("Values pile up just %s %s %s: %s within %s %s below it, and %s within %s %s above",
		figures["side"], figures["limit"], v.Unit, figures["below"], v.Width, v.Unit, figures["above"], v.Width, v.Unit),
		"Something holds what is measured at one value, as a speed limiter does in lorries.", figures)
}

func count(n uint64) string { return strconv.FormatUint(n, 10) }

func times(n uint64) string {
	if n == 1 {
		return "One report"
	}
	return count(n) + " reports"
}
