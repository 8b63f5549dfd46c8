package daily

import (
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/lacre-metrology/lacre/core/approval"
)

// Histogram counts integers, such as thousandths of km/h.
type Histogram struct {
	// Width is the bin width. If it is 0, numbers with the same length and first two digits share a bin, which suits a
	// quantity of unknown scale.
	Width int64

	counts   map[int64]uint64 // by the lower edge
	total    uint64
	extremes map[int64]uint64 // how often counts and total include the lowest and the highest int64
}

// Add counts a number.
func (h *Histogram) Add(number int64) {
	if h.counts == nil {
		h.counts = map[int64]uint64{}
	}
	from, _ := h.part(number)
	h.counts[from]++
	h.total++
	if number == math.MinInt64 || number == math.MaxInt64 {
		if h.extremes == nil {
			h.extremes = map[int64]uint64{}
		}
		h.extremes[number]++
	}
}

// part returns the edges of the bin that contains number. The upper edge is exclusive, except for
// math.MaxInt64.
func (h *Histogram) part(number int64) (from, until int64) {
	if h.Width > 0 {
		over := number % h.Width
		if over < 0 {
			over += h.Width
		}
		return max(number, math.MinInt64+over) - over, above(number, h.Width-over)
	}
	if number < 0 { // mirror, so that no bin straddles 0
		from, until = h.part(-(number + 1))
		return -until, -from
	}
	width := int64(1)
	for number/width >= 100 {
		width *= 10
	}
	from = number - number%width
	return from, above(from, width)
}

// above returns the sum of its arguments, saturating at math.MaxInt64.
func above(from, by int64) int64 {
	if from > math.MaxInt64-by {
		return math.MaxInt64
	}
	return from + by
}

// part is a bin with its count.
type part struct {
	from, until int64
	count       uint64
}

// cells returns the non-empty bins before any merging, in ascending order. Such a bin is called a cell.
func (h *Histogram) cells() []part {
	list := make([]part, 0, len(h.counts))
	for _, from := range slices.Sorted(maps.Keys(h.counts)) {
		_, until := h.part(from)
		list = append(list, part{from, until, h.counts[from]})
	}
	return list
}

// parts returns contiguous bins. A bin with 1 to SmallCell-1 values is merged with the next one or, if it is the
// last, with the previous one.
func (h *Histogram) parts() []part {
	if h.total < SmallCell {
		return nil
	}
	var list []part
	for _, one := range h.cells() {
		last := len(list) - 1
		switch {
		case last >= 0 && list[last].count < SmallCell:
			list[last].until, list[last].count = one.until, list[last].count+one.count
			continue
		case last >= 0 && list[last].until < one.from:
			list = append(list, part{list[last].until, one.from, 0})
		}
		list = append(list, one)
	}
	for last := len(list) - 1; list[last].count < SmallCell; last-- { // stops at 0 at the latest, as total >= SmallCell
		list[last-1].until, list[last-1].count = list[last].until, list[last-1].count+list[last].count
		list = list[:last]
	}
	return list
}

// Values returns the histogram as version 1 of the files has it: the quantiles are estimates, and the extremes of int64
// count as values. The quantiles are nil if there are too few values. New code should call Publish.
func (h *Histogram) Values(of approval.Field) (*Values, *Quantiles) {
	parts := h.parts()
	if len(parts) == 0 {
		return h.format(parts, of), nil
	}
	quantiles := quantilesOf(of, func(percent uint64) int64 { return h.estimate(parts, percent) })
	return h.format(parts, of), &quantiles
}

// format formats the given bins of the histogram for a field of a module's schema.
func (h *Histogram) format(parts []part, of approval.Field) *Values {
	v := &Values{Name: of.Name, Unit: of.Unit, Count: h.total, Edges: []string{}, Counts: []uint64{}}
	if h.Width > 0 {
		v.Width = approval.ShortDecimal(h.Width, of.Scale)
	}
	if len(parts) > 0 {
		v.Edges = append(v.Edges, approval.ShortDecimal(parts[0].from, of.Scale))
	}
	for _, p := range parts {
		v.Edges = append(v.Edges, approval.ShortDecimal(p.until, of.Scale))
		v.Counts = append(v.Counts, p.count)
	}
	return v
}

// AddPublished adds only the publishable form of another histogram with the same bins. The count of a merged bin is
// spread evenly over its range, so the result is an estimate, as in version 1 of a summary. New code should call
// PublishAll.
func (h *Histogram) AddPublished(of *Histogram) {
	if h.counts == nil {
		h.counts = map[int64]uint64{}
	}
	for _, p := range of.parts() {
		if _, until := of.part(p.from); until == p.until || p.count == 0 {
			h.counts[p.from] += p.count
			h.total += p.count
			continue
		}
		for i := range p.count {
			high, low := bits.Mul64(i, uint64(p.until-p.from))
			into, _ := bits.Div64(high, low, p.count)
			h.Add(p.from + int64(into))
		}
	}
}

// locate returns the bin that contains a quantile, and the number of the bin's values that precede the quantile.
func (h *Histogram) locate(parts []part, percent uint64) (_ part, below uint64) {
	below = h.total/100*percent + h.total%100*percent/100
	at := 0
	for below >= parts[at].count { // ends, because below is less than the total
		below -= parts[at].count
		at++
	}
	return parts[at], below
}

// estimate estimates a percentile to a tenth of the bin width, assuming that values are uniform within each bin.
func (h *Histogram) estimate(parts []part, percent uint64) int64 {
	p, below := h.locate(parts, percent)
	high, low := bits.Mul64(below, uint64(p.until-p.from))
	into, _ := bits.Div64(high, low, p.count)
	number := p.from + int64(into)
	return number - number%max(1, h.Width/10)
}

// quantilesOf formats the number that a function returns for each published percentage.
func quantilesOf(of approval.Field, number func(percent uint64) int64) Quantiles {
	text := func(percent uint64) string { return approval.ShortDecimal(number(percent), of.Scale) }
	return Quantiles{P05: text(5), P25: text(25), P50: text(50), P75: text(75), P95: text(95)}
}
