package intervalfile

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
)

const (
	maxCombined = 8 // with more parts than this, only the sum of all is tried
	// Phases that add up to another one in fewer distinct values than this do so by chance.
	convincingValues = 4
	roundingShare    = 0.05 // rounding explains at most this share of a total
)

var ordinal = regexp.MustCompile(`[1-9]|\b[abc]$`)

// An addend is a series as the search for totals sees it.
type addend struct {
	*series
	readingTimes []int64 // of all series, if the amounts are the rises of readings since the previous time
}

// amountOf returns the amount that a value stands for, and reports whether it is known. It is negative in the opposite
// direction.
func (a addend) amountOf(v value) (int64, bool) {
	amount := int64(v.counts) - int64(v.opposite)
	if a.readingTimes == nil {
		return amount, true
	}
	i, _ := slices.BinarySearch(a.readingTimes, v.time())
	previous, known := a.values.at(a.readingTimes[max(i-1, 0)])
	if !known {
		return 0, false
	}
	return amount - int64(previous.counts), true
}

// amountAt is like amountOf for a time.
func (a addend) amountAt(minute int64) (int64, bool) {
	if v, ok := a.values.at(minute); ok {
		return a.amountOf(v)
	}
	return 0, false
}

// amounts yields the known amounts with their times.
func (a addend) amounts() iter.Seq2[int64, int64] {
	return func(yield func(int64, int64) bool) {
		for _, v := range a.values {
			if amount, known := a.amountOf(v); known && !yield(v.time(), amount) {
				return
			}
		}
	}
}

// checkTotals fails if the series of one direction include both a total and its parts.
func (r *reader) checkTotals(all []*series, times []int64) error {
	for direction := range directions {
		chosen := slices.DeleteFunc(slices.Clone(all), func(s *series) bool { return s.direction != direction })
		if len(chosen) < 2 || r.AddColumns {
			continue
		}
		addends, resolution := addendsOf(chosen, times, r.Energy == readings)
		if len(addends) == 0 { // readings that never rise would still be added up as registers
			addends, resolution = addendsOf(chosen, times, false)
		}
		for i, total := range addends {
			others := slices.Delete(slices.Clone(addends), i, i+1)
			if err := r.checkTotal(total, others, resolution); err != nil {
				return err
			}
		}
	}
	return nil
}

// addendsOf returns the series that have any energy, and the greatest common divisor of their amounts. If rises is
// true, the amounts are the differences of the values.
func addendsOf(chosen []*series, times []int64, rises bool) (addends []addend, resolution int64) {
	for _, s := range chosen {
		a := addend{series: s}
		if rises {
			a.readingTimes = times
		}
		hasEnergy := false
		for _, amount := range a.amounts() {
			hasEnergy = hasEnergy || amount != 0
			resolution = gcd(resolution, abs(amount))
		}
		if hasEnergy {
			addends = append(addends, a)
		}
	}
	return addends, resolution
}

// checkTotal fails if a series may be the total of some others.
func (r *reader) checkTotal(total addend, others []addend, resolution int64) error {
	named := slices.DeleteFunc(slices.Clone(others), func(part addend) bool {
		return !total.isNamedTotalOf(part) || !total.covers(part, resolution)
	})
	if len(named) > 0 {
		return r.countedTwice(total, named)
	}
	for _, parts := range combinations(others) {
		if total.equalsSum(parts, resolution) && !total.isPhaseBeside(parts) {
			return r.countedTwice(total, parts)
		}
	}
	return nil
}

func (r *reader) countedTwice(total addend, parts []addend) error {
	choice := fmt.Sprint(total.column + 1)
	if total.where >= 0 {
		choice = fmt.Sprintf("%q", fmt.Sprintf("%s where %d=%.60s", choice, total.where+1, total.key))
	}
	return ask("%s seems to be a total that includes %s, so their sum would count energy twice: choose only the "+
		"total with --%s-column %s, or give --add-columns if they are separate", r.seriesName(total.series),
		r.sumName(parts), directions[total.direction], choice)
}

func (r *reader) sumName(parts []addend) string {
	var names []string
	for _, part := range parts {
		names = append(names, r.seriesName(part.series))
	}
	return strings.Join(names, " + ")
}

// combinations returns the non-empty subsets of addends, or only the whole set if it is large.
func combinations(addends []addend) [][]addend {
	if len(addends) > maxCombined {
		return [][]addend{addends}
	}
	subsets := [][]addend{nil}
	for _, a := range addends {
		for _, subset := range subsets {
			subsets = append(subsets, append(slices.Clip(subset), a))
		}
	}
	return subsets[1:]
}

// isNamedTotalOf reports whether the labels are like "Total" and "Night", or like "Import" and "Import night".
func (a addend) isNamedTotalOf(part addend) bool {
	return saysTotal.MatchString(a.label) && !saysTotal.MatchString(part.label) ||
		strings.HasPrefix(part.label, a.label+" ")
}

// covers reports whether a has energy together with part, and never less apart from rounding.
func (a addend) covers(part addend, resolution int64) bool {
	together := false
	for t, amount := range a.amounts() {
		share, _ := part.amountAt(t)
		share = abs(share)
		if abs(amount) < share-resolution {
			return false
		}
		together = together || share > 0 && abs(amount) >= share
	}
	return together
}

// equalsSum reports whether a is the sum of parts at every time, apart from rounding and missing cells.
func (a addend) equalsSum(parts []addend, resolution int64) bool {
	var energy, deviation, unknown float64
	for t, amount := range a.amounts() {
		rest := amount
		complete := true
		for _, part := range parts {
			share, ok := part.amountAt(t)
			rest -= share
			complete = complete && ok
		}
		switch {
		case !complete && rest != 0:
			unknown += float64(abs(amount))
		case abs(rest) > resolution*int64(len(parts)-1):
			return false
		default:
			energy += float64(abs(amount))
			deviation += float64(abs(rest))
		}
	}
	return energy > unknown && deviation <= roundingShare*energy
}

// isPhaseBeside reports whether the labels call a and parts different phases, and the values do not contradict that.
func (a addend) isPhaseBeside(parts []addend) bool {
	pattern := ordinal.ReplaceAllString(a.label, "#")
	if !saysPhase.MatchString(a.label) || slices.ContainsFunc(parts, func(part addend) bool {
		return part.label == a.label || ordinal.ReplaceAllString(part.label, "#") != pattern
	}) {
		return false
	}

	distinct := make(map[int64]bool)
	for _, amount := range a.amounts() {
		if amount != 0 {
			distinct[amount] = true
		}
	}
	balanced := len(parts) == 1
	return balanced || len(distinct) < convincingValues
}

func abs(n int64) int64 { return max(n, -n) }

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
