package daily

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// The results that this file computes are compared byte by byte, so its thresholds and texts are part of
// InspectionsFormat. For the same reason it works with ratios, not logarithms, and converts each product before adding
// it (see compare.go).

const (
	// maxLanes is the largest number of lanes for which a site is compared. It bounds the work, which is quadratic in
	// the number of lanes.
	maxLanes = 16
	// minVehicles is the number of values that a lane needs on a day for its median to be used.
	minVehicles = 30
	// dailyDrift is the assumed standard deviation of the ratio of two lanes from day to day, apart from sampling error.
	dailyDrift = 0.01

	// The level of a lane is the median over levelDays. It is flagged if it exceeds a limit by levelErrors standard
	// errors.
	levelDays   = 7
	levelErrors = 2
	laneLimit   = 1.20 // the largest ratio of two lanes that is considered natural
	orderLimit  = 1.10 // the same, for a lane that is not on the fast side of the road
	clearSlope  = 1.02 // at this ratio of two lanes or above, the faster one marks the fast side of the road

	// changeErrors is the minimum size of a flagged change, in standard errors.
	changeErrors = 4
)

// changeWindows are the numbers of recent days that are compared with the days before them, each with the smallest
// ratio that is flagged. The shortest window needs a larger change, because a weekend can dominate it.
var changeWindows = []struct {
	days  int
	least float64
}{{3, 1.06}, {7, 1.03}, {14, 1.03}}

// CompareLanes flags the speed meters whose daily medians do not match those of the other lanes of their site. A site
// is the set of meters with the same instrument and site name. The list (before) holds the summaries of the preceding
// days in ascending order. numbers holds the lane number of each meter that has one.
//
// Each lane is compared with each other lane, and is flagged only if it differs from more than half of them in the
// same direction. One faulty meter therefore rarely implicates its neighbours, except at a site with two lanes. Only
// the published quantiles are used, so a flag reveals nothing about an individual vehicle.
//
// docs/operate/statistics.md gives the detection rates and the limits of the method.
func CompareLanes(day *Summary, before []*Summary, numbers map[string]uint32) []Outlier {
	var flags []found
	for _, site := range sitesOf(day, before[max(0, len(before)-BeforeAtMost):], numbers) {
		if len(site) < 2 || len(site) > maxLanes {
			continue
		}
		for _, l := range site {
			others := slices.DeleteFunc(slices.Clone(site), func(o *lane) bool { return o == l })
			if f, ok := l.change(others); ok {
				flags = append(flags, f)
			}
			if f, ok := l.level(others); ok {
				flags = append(flags, f)
			} else if f, ok := l.order(others); ok {
				flags = append(flags, f)
			}
		}
	}
	slices.SortFunc(flags, func(a, b found) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(b.weight, a.weight), cmp.Compare(a.Meter, b.Meter))
	})
	list := make([]Outlier, len(flags))
	for i := range flags {
		list[i] = flags[i].Outlier
	}
	return list
}

// lane is a meter with its recent daily medians.
type lane struct {
	row    *Row
	number uint32     // 0 if unknown
	days   []estimate // oldest first; the zero value for a day without a usable median
}

// estimate is a positive value with its squared relative standard error.
type estimate struct{ value, variance float64 }

// medianOf returns a row's median speed, or the zero value if the row is not comparable.
func medianOf(r *Row) estimate {
	q := r.estimates()
	if r.Unit != "km/h" || r.Site == "" || q == nil || r.Measured < minVehicles {
		return estimate{}
	}
	value := number(q.P50)
	// In a normal distribution the interquartile range is 1.35 standard deviations, and the standard error of the
	// median is 1.25 times that of the mean.
	spread := (number(q.P75) - number(q.P25)) / value * (1.25 / 1.35)
	if math.IsNaN(spread) || value <= 0 {
		return estimate{}
	}
	return estimate{value, float64(spread*spread) / float64(r.Measured)}
}

// sitesOf groups the meters that have a median on the day by site. It ignores the days on which a meter was elsewhere.
func sitesOf(day *Summary, before []*Summary, numbers map[string]uint32) map[[2]string][]*lane {
	sites, lanes := map[[2]string][]*lane{}, map[string]*lane{}
	for i := range day.Meters {
		r := &day.Meters[i]
		if today := medianOf(r); today.value > 0 {
			l := &lane{row: r, number: numbers[r.Meter], days: append(make([]estimate, len(before)), today)}
			key := [2]string{r.Instrument, r.Site}
			sites[key], lanes[r.Meter] = append(sites[key], l), l
		}
	}
	for d, s := range before {
		for i := range s.Meters {
			if r := &s.Meters[i]; lanes[r.Meter] != nil && lanes[r.Meter].row.Site == r.Site {
				lanes[r.Meter].days[d] = medianOf(r)
			}
		}
	}
	return sites
}

// ratios returns the daily ratios of l to another lane, and their mean variance. It uses the days with an index in
// [from, until) on which both lanes have a median.
func (l *lane) ratios(other *lane, from, until int) (list []float64, variance float64) {
	list = make([]float64, 0, max(0, until-from))
	for d := max(0, from); d < until; d++ {
		if a, b := l.days[d], other.days[d]; a.value > 0 && b.value > 0 {
			list, variance = append(list, a.value/b.value), variance+a.variance+b.variance
		}
	}
	return list, variance/float64(max(1, len(list))) + dailyDrift*dailyDrift
}

// comparison is the result of testing a lane against one other lane.
type comparison struct {
	ratio     float64
	direction int // 1 if the ratio is significantly high, -1 if it is significantly low, otherwise 0
}

// test compares a ratio with a bound that is greater than 1, and with the bound's reciprocal.
func test(ratio, bound float64) comparison {
	switch {
	case ratio > bound:
		return comparison{ratio, 1}
	case 1/ratio > bound:
		return comparison{ratio, -1}
	}
	return comparison{ratio, 0}
}

// majority returns the median ratio of some comparisons, and reports whether more than half of them are significant in
// the same direction.
func majority(list []comparison) (ratio float64, significant bool) {
	if len(list) == 0 {
		return 1, false
	}
	ratios, votes := make([]float64, len(list)), map[int]int{}
	for i, c := range list {
		ratios[i] = c.ratio
		votes[c.direction]++
	}
	return median(ratios), 2*max(votes[1], votes[-1]) > len(list)
}

// against tests whether the recent ratio of l to another lane is beyond a limit.
func (l *lane) against(other *lane, limit float64) comparison {
	list, variance := l.ratios(other, len(l.days)-levelDays, len(l.days)) // not empty: both have the last day
	standardError := math.Sqrt(variance / float64(len(list)))
	if len(list) > 2 {
		standardError *= 1.25 // applies only here, because the median of fewer values equals their mean
	}
	return test(median(list), limit*(1+float64(levelErrors*standardError)))
}

// level flags a lane that is further from the others than laneLimit.
func (l *lane) level(others []*lane) (found, bool) {
	list := make([]comparison, len(others))
	for i, other := range others {
		list[i] = l.against(other, laneLimit)
	}
	ratio, significant := majority(list)
	if !significant {
		return found{}, false
	}
	return l.flag(LaneLevel, ratio, len(others), "The median is %s %% %s than in the other lanes of the site",
		"A bus lane, a turning lane, a ramp or the opposite direction can differ this much."), true
}

// order flags a lane that is faster than each adjacent lane although it is not on the fast side of the road. Lanes may
// be numbered from either side, so the other lanes determine which side that is. This needs three or more lanes with
// distinct numbers.
func (l *lane) order(others []*lane) (found, bool) {
	road := append(slices.Clone(others), l)
	slices.SortFunc(road, func(a, b *lane) int { return cmp.Compare(a.number, b.number) })
	for i, one := range road {
		if one.number == 0 || i > 0 && one.number == road[i-1].number {
			return found{}, false
		}
	}
	if len(road) < 3 {
		return found{}, false
	}
	if road[len(road)-1] == l {
		slices.Reverse(road)
	}
	at := slices.Index(road, l)
	adjacent := []*lane{road[at+1]}
	if at > 0 {
		adjacent = append(adjacent, road[at-1])
	} else if !l.fastOnSlowSide(road[1:]) {
		return found{}, false
	}
	ratio := math.Inf(1)
	for _, other := range adjacent {
		c := l.against(other, orderLimit)
		if c.direction <= 0 {
			return found{}, false
		}
		ratio = min(ratio, c.ratio)
	}
	return l.flag(LaneOrder, ratio, len(others),
		"The median is %s %% %s than in the adjacent lanes, although this is not the fast lane",
		"The site includes both directions or a turning lane, or its lanes are not numbered in order."), true
}

// fastOnSlowSide reports whether the lanes beside the outer lane l get faster with their distance from it, and l is
// nevertheless faster than the second of them. Otherwise l may be the fast lane, or its neighbour may read low.
func (l *lane) fastOnSlowSide(beside []*lane) bool {
	for i := range beside[1:] {
		if beside[i+1].against(beside[i], clearSlope).direction < 0 {
			return false
		}
	}
	return beside[len(beside)-1].against(beside[0], clearSlope).direction > 0 &&
		l.against(beside[1], clearSlope).direction > 0
}

// change flags a lane whose ratio to the others has changed. It reports the shortest window that shows the change.
func (l *lane) change(others []*lane) (found, bool) {
	for _, w := range changeWindows {
		var list []comparison
		for _, other := range others {
			if c, ok := l.changeAgainst(other, w.days, w.least); ok {
				list = append(list, c)
			}
		}
		if ratio, significant := majority(list); significant {
			f := l.flag(LaneChange, ratio, len(list), "Relative to the other lanes of the site, the median is %s %% %s "+
				"in the last "+strconv.Itoa(w.days)+" days than before",
				"Road works, a new lane layout or a new limit changed the traffic in this lane.")
			f.Figures["days"] = strconv.Itoa(w.days)
			return f, true
		}
	}
	return found{}, false
}

// changeAgainst tests whether the ratio of l to another lane differs between the last days and the days before them.
// It reports false if either period has too few medians.
func (l *lane) changeAgainst(other *lane, days int, least float64) (comparison, bool) {
	split := len(l.days) - days
	recent, recentVariance := l.ratios(other, split, len(l.days))
	earlier, earlierVariance := l.ratios(other, 0, split)
	if 3*len(recent) <= 2*days || len(earlier) < fewestDays {
		return comparison{}, false
	}
	usual := median(earlier)
	c := test(median(recent)/usual, least)
	if c.direction == 0 {
		return c, true
	}
	deviations := make([]float64, len(earlier))
	for i, r := range earlier {
		deviations[i] = math.Abs(r/usual - 1)
	}
	// Use the observed scatter if it is larger than expected. The factor converts the median absolute deviation to a
	// standard deviation.
	scatter := 1.48 * median(deviations)
	variance := max(recentVariance, scatter*scatter)/float64(len(recent)) +
		max(earlierVariance, scatter*scatter)/float64(len(earlier))
	return test(c.ratio, 1+float64(changeErrors*1.25*math.Sqrt(variance))), true
}

// flag builds a flag. The format receives the difference in per cent, and "higher" or "lower".
func (l *lane) flag(kind Kind, ratio float64, others int, format, innocent string) found {
	figures := map[string]string{"percent": decimal(100 * math.Abs(ratio-1)), "side": "higher",
		"other_lanes": strconv.Itoa(others)}
	if ratio < 1 {
		figures["side"] = "lower"
	}
	what := fmt.Sprintf(format, figures["percent"], figures["side"])
	if others == 1 {
		what += ". With two lanes, the comparison cannot show which meter is the cause"
	}
	return found{weight: max(ratio, 1/ratio), Outlier: Outlier{Kind: kind, Meter: l.row.Meter, Site: l.row.Site,
		Instrument: l.row.Instrument, What: what, Innocent: innocent, Figures: figures}}
}
