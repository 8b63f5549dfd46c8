package daily

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
)

// Publish returns the publishable form of the histogram, formatted for a field of a module's schema. It leaves out the
// lowest and the highest int64, which are not values. The quantiles and their ranges are nil if there are too few
// values. The quantiles are also nil if one of the ranges is wider than an unmerged bin.
func (h *Histogram) Publish(of approval.Field) (*Values, *Quantiles, *QuantileRanges) {
	values := h.withoutExtremes()
	parts := values.parts()
	return values.publish(parts, parts, of)
}

// PublishAll is like Histogram.Publish for the values of several meters, whose histograms have the same Width and are
// published too. It leaves out the meters with fewer than SmallCell values.
//
// Every count is exact. The edges are chosen so that a reader who subtracts the meters' published counts finds no group
// of 1 to SmallCell-1 values. One meter with a few scattered values can therefore make the bins wide.
func PublishAll(of approval.Field, meters []*Histogram) (*Values, *Quantiles, *QuantileRanges) {
	all := &Histogram{counts: map[int64]uint64{}}
	var bins []part
	var merged mergedBins
	for _, meter := range meters {
		values := meter.withoutExtremes()
		all.Width = values.Width
		if values.total < SmallCell {
			continue
		}
		for from, count := range values.counts {
			all.counts[from] += count
		}
		all.total += values.total
		bins = append(bins, values.parts()...)
		merged = append(merged, values.mergedBins()...)
	}
	return all.publish(all.partsAround(merged), bins, of)
}

// withoutExtremes returns the histogram without the lowest and the highest int64. The caller must not modify it.
func (h *Histogram) withoutExtremes() *Histogram {
	if len(h.extremes) == 0 {
		return h
	}
	values := &Histogram{Width: h.Width, counts: maps.Clone(h.counts), total: h.total}
	for number, count := range h.extremes {
		from, _ := h.part(number)
		values.total -= count
		values.counts[from] -= count
		if values.counts[from] == 0 {
			delete(values.counts, from)
		}
	}
	return values
}

// publish formats the given bins of the histogram, and finds the quantiles in them. It also takes the meters' published
// bins of the same values, which may overlap and can narrow the range of a quantile.
func (h *Histogram) publish(parts, meterBins []part, of approval.Field) (*Values, *Quantiles, *QuantileRanges) {
	values := h.format(parts, of)
	if len(parts) == 0 {
		return values, nil, nil
	}

	byFrom := slices.SortedFunc(slices.Values(meterBins), func(a, b part) int { return cmp.Compare(a.from, b.from) })
	byUntil := slices.SortedFunc(slices.Values(meterBins), func(a, b part) int { return cmp.Compare(a.until, b.until) })
	from := func(percent uint64) int64 {
		own, _ := h.locate(parts, percent)
		ifAllLow, _ := h.locate(byFrom, percent)
		return max(own.from, ifAllLow.from)
	}
	until := func(percent uint64) int64 {
		own, _ := h.locate(parts, percent)
		ifAllHigh, _ := h.locate(byUntil, percent)
		return min(own.until, ifAllHigh.until)
	}
	estimate := func(percent uint64) int64 { return min(max(h.estimate(parts, percent), from(percent)), until(percent)) }
	ranges := &QuantileRanges{From: quantilesOf(of, from), Until: quantilesOf(of, until),
		Estimate: quantilesOf(of, estimate)}

	cellEnds := quantilesOf(of, func(percent uint64) int64 {
		_, end := h.part(from(percent))
		return end
	})
	if ranges.Until != cellEnds {
		return values, nil, ranges
	}
	return values, new(ranges.From), ranges
}

// A mergedBin is a published bin of one meter that consists of several non-empty cells, in ascending order. The counts
// of those cells are confidential.
type mergedBin []part

type mergedBins []mergedBin

// mergedBins returns the merged bins among the parts of h.
func (h *Histogram) mergedBins() mergedBins {
	var merged mergedBins
	cells := h.cells()
	for _, p := range h.parts() {
		n := 0
		for n < len(cells) && cells[n].from < p.until {
			n++
		}
		if n > 1 {
			merged = append(merged, cells[:n])
		}
		cells = cells[n:]
	}
	return merged
}

// conceal reports whether the bins together have at least SmallCell values in [from, until). It also reports true if
// there are no bins.
func (bins mergedBins) conceal(from, until int64) bool {
	count := uint64(0)
	for _, bin := range bins {
		for _, cell := range bin {
			if from <= cell.from && cell.from < until {
				count += cell.count
			}
		}
		if count >= SmallCell {
			return true
		}
	}
	return len(bins) == 0
}

// partsAround returns contiguous bins for h, which is the sum of some meters' histograms. It takes those meters' merged
// bins, and reorders them.
//
// A reader can subtract the meters' bins that no edge divides. What remains are the pieces of the divided bins. So the
// bins that an edge divides must together have at least SmallCell values in the part on each side of that edge.
func (h *Histogram) partsAround(merged mergedBins) []part {
	cells := h.cells()
	if len(cells) == 0 {
		return nil
	}
	slices.SortFunc(merged, func(a, b mergedBin) int { return cmp.Compare(a[0].from, b[0].from) })

	var list []part
	var atFrom, atUntil mergedBins // the bins that each edge of the current part divides
	current := part{from: cells[0].from}
	for _, cell := range cells {
		isFirst := current.count == 0
		if isFirst && len(atFrom) == 0 && current.from < cell.from {
			list = append(list, part{from: current.from, until: cell.from})
			current.from = cell.from
		}
		current.until = cell.until
		current.count += cell.count

		for len(merged) > 0 && merged[0][0].from < current.until {
			atUntil = append(atUntil, merged[0])
			merged = merged[1:]
		}
		atUntil = slices.DeleteFunc(atUntil, func(bin mergedBin) bool { return bin[len(bin)-1].until <= current.until })

		partIsSafe := atFrom.conceal(current.from, current.until) && atUntil.conceal(current.from, current.until)
		if partIsSafe && atUntil.conceal(current.until, math.MaxInt64) { // always true at the last cell
			list = append(list, current)
			current = part{from: current.until}
			atFrom = slices.Clone(atUntil)
		}
	}
	return list
}
