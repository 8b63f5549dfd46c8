package comparison

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
)

// These limits keep the cost of estimating the offset near that of sorting the times.
const (
	offsetRange   = seriesGap / 2 // searched on either side of the given offset, beyond the tolerance
	maxSampled    = 256           // rows that take part
	maxNeighbours = 512           // measurements on either side of such a row
)

// Clocks is the estimate of the meter's clock minus the reference's. Only the times can establish a pairing, because
// choosing the one under which the values agree would favour the meter. If the times fit two offsets, the values may
// decide which one is proposed, and may prevent a verdict.
type Clocks struct {
	Offset   string `json:"estimated_offset"`
	Rival    string `json:"rival_offset,omitempty"` // pairs the rows differently, and is not ruled out
	Doubtful bool   `json:"doubtful"`               // if set, no row was judged

	shifts   [2]time.Duration // Offset and Rival, less the given offset
	byValues bool             // the values agree with Offset, and not with Rival
}

func (c *Clocks) proposal() string {
	if c.byValues {
		return "The times fit if the meter's clock minus the reference's is " + c.Offset + " or " + c.Rival +
			", but the values agree only with the first."
	}
	text := "The times fit best if the meter's clock minus the reference's is " + c.Offset + "."
	if c.Rival != "" {
		text += " They also fit " + c.Rival + "."
	}
	return text
}

// A lag is the time from a row to a measurement.
type lag struct {
	row int
	by  time.Duration
}

// An alignment is a window of lags. Its score approximates the natural logarithm of the odds that the lags in the
// window are not a coincidence.
type alignment struct {
	centre, width time.Duration
	score         float64
}

// traffic holds the lags between a sample of the rows and the measurements around them.
type traffic struct {
	rows            int
	lags            []lag         // ascending
	headway         time.Duration // the median time between measurements
	step, tolerance time.Duration // step is the resolution of the rows' times
}

// newTraffic takes the capture times in ascending order.
func newTraffic(rows []*reference, captured []int64, tolerance time.Duration) *traffic {
	t := &traffic{rows: min(len(rows), maxSampled), step: time.Second, tolerance: tolerance}
	for i := range t.rows {
		at := rows[i*(len(rows)-1)/max(1, t.rows-1)].at
		if at.Sub(rows[0].at)%time.Second != 0 {
			t.step = time.Second / 10
		}
		next, _ := slices.BinarySearch(captured, at.UnixNano())
		for _, c := range captured[max(0, next-maxNeighbours):min(len(captured), next+maxNeighbours)] {
			if by := time.Duration(c - at.UnixNano()); by.Abs() <= tolerance+offsetRange {
				t.lags = append(t.lags, lag{i, by})
			}
		}
	}
	slices.SortFunc(t.lags, func(a, b lag) int { return cmp.Compare(a.by, b.by) })
	gaps := make([]int64, max(1, len(captured)-1))
	for i := range len(captured) - 1 {
		gaps[i] = captured[i+1] - captured[i]
	}
	slices.Sort(gaps)
	t.headway = time.Duration(gaps[(len(gaps)-1)/2])
	return t
}

// best returns the best alignment of the lags that pass a filter, and of equal ones the nearest to zero. If there is
// no such lag, the score is -Inf.
//
// A row falls into a window by chance with a probability of about width/headway. One row is free, because the window
// can be put anywhere, and the score is reduced by the number of ways to choose the rows that match.
func (t *traffic) best(keep func(time.Duration) bool) alignment {
	best := alignment{score: math.Inf(-1)}
	lags := slices.DeleteFunc(slices.Clone(t.lags), func(l lag) bool { return !keep(l.by) })
	ways := make([]float64, t.rows+1) // logarithms of the binomial coefficients
	for k := 1; k <= t.rows/2; k++ {
		ways[k] = ways[k-1] + math.Log(float64(t.rows-k+1)/float64(k))
		ways[t.rows-k] = ways[k]
	}
	for width := t.step; width <= max(t.step, 3*t.tolerance); width += width / 2 {
		each := math.Log(max(1, float64(t.headway)/float64(width)))
		inside := make([]int, t.rows)
		matched := 0
		first := 0
		for _, l := range lags {
			if inside[l.row]++; inside[l.row] == 1 {
				matched++
			}
			for ; l.by-lags[first].by > width; first++ {
				if inside[lags[first].row]--; inside[lags[first].row] == 0 {
					matched--
				}
			}
			a := alignment{(lags[first].by + l.by) / 2, width, float64(float64(matched-1)*each) - ways[matched]}
			if a.score > best.score || a.score == best.score && a.centre.Abs() < best.centre.Abs() {
				best = a
			}
		}
	}
	return best
}

// estimate returns the offset that fits best. The rows' times include the given offset.
func (t *traffic) estimate(given time.Duration) *Clocks {
	if len(t.lags) == 0 {
		return &Clocks{Offset: "unknown"}
	}
	text := func(a alignment) string { return notation.Duration((given + a.centre).Round(time.Second / 10)) }
	first := t.best(func(time.Duration) bool { return true })
	second := t.best(func(by time.Duration) bool { return (by - first.centre).Abs() > max(t.tolerance, first.width) })
	c := &Clocks{Offset: text(first), shifts: [2]time.Duration{first.centre, second.centre}}
	if second.score >= min(first.score/2, first.score-1) {
		c.Rival = text(second)
	}
	return c
}

// misfit shifts the rows' times, and returns the mean absolute error and the errors' mean deviation from their mean.
// Both are NaN if too few rows have a partner to tell.
func (r *ledgerReader) misfit(shift time.Duration) (size, scatter float64) {
	var errs []float64
	var sum float64
	for _, ref := range r.rows {
		at, tolerance := ref.at.Add(shift).UnixNano(), int64(r.options.Tolerance)
		if s := r.between(at-tolerance, at+tolerance); s.to-s.from == 1 && r.list[s.from].value != nil {
			e, _ := sub(r.list[s.from].value, ref.value).Float64()
			errs, sum = append(errs, e), sum+e
		}
	}
	if len(errs) < 5 {
		return math.NaN(), math.NaN()
	}
	n := float64(len(errs))
	for _, e := range errs {
		size, scatter = size+math.Abs(e)/n, scatter+math.Abs(e-sum/n)/n
	}
	return size, scatter
}

// weigh puts first the one of two rival offsets with which the values agree far better. A smaller error is not enough:
// if the values rise in equal steps, a wrong pairing can cancel a meter's bias.
func (r *ledgerReader) weigh(c *Clocks) {
	size, scatter := r.misfit(c.shifts[0])
	rivalSize, rivalScatter := r.misfit(c.shifts[1])
	c.byValues = size < rivalSize && 10*scatter < rivalScatter
	if rivalSize < size && 10*rivalScatter < scatter {
		c.Offset, c.Rival = c.Rival, c.Offset
		c.shifts[0], c.shifts[1] = c.shifts[1], c.shifts[0]
		c.byValues = true
	}
}

// pair is like near, but it withholds the measurements from judgement unless the times single out the pairing.
// captured has the times of all measurements in range, in ascending order. gaps is set if one may be missing.
func (r *ledgerReader) pair(captured []int64, gaps bool) []span {
	o := r.options
	report := r.report
	spans := r.near(r.rows, r.options.Tolerance)
	t := newTraffic(r.rows, captured, o.Tolerance)
	own := t.best(func(by time.Duration) bool { return by.Abs() <= o.Tolerance })
	rival := t.best(func(by time.Duration) bool { return by.Abs() > o.Tolerance })
	claimed := claims(spans, len(r.list))
	complete := !slices.ContainsFunc(spans, func(s span) bool { return !s.paired(claimed) })
	sure := own.score > rival.score+1
	if !complete { // vehicles are missing, so the true pairing may match fewer rows than a false one
		sure = own.score > 2*max(rival.score, 0)+3
	} else if o.OffsetGiven || o.ClockOffset != 0 || len(captured) == len(r.rows) { // there is other evidence for it
		sure = own.score > rival.score-3
	}
	if report.Clocks = t.estimate(o.ClockOffset); report.Clocks.Rival != "" {
		r.weigh(report.Clocks)
		sure = sure && (!report.Clocks.byValues || report.Clocks.shifts[0].Abs() <= o.Tolerance)
	}
	switch report.Clocks.Doubtful = !sure || gaps; {
	case !sure:
		report.Reservations = slices.Insert(report.Reservations, 0, "The pairing is doubtful, so no row was judged.",
			report.Clocks.proposal(), "Compare the two clocks and give --clock-offset, or pair by counter.")
	case report.Clocks.Rival != "":
		report.Notes = append(report.Notes, fmt.Sprintf("The times fit clock offsets of both %s and %s. The verdict "+
			"assumes that the true offset is %s, within the tolerance.", report.Clocks.Offset, report.Clocks.Rival,
			notation.Duration(o.ClockOffset)))
	case own.centre.Abs() > o.Tolerance/2: // more rows may pair with the estimate
		report.Notes = append(report.Notes, report.Clocks.proposal())
	}
	for i, s := range spans {
		if !s.paired(claimed) || r.list[s.from].kind != "" {
			continue
		}
		m, by := &r.list[s.from], time.Duration(r.keys[s.from]-r.rows[i].at.UnixNano())
		if report.Clocks.Doubtful {
			m.kind, m.cause = Ambiguous, "the pairing is doubtful"
		} else if stray := (by - own.centre).Abs(); stray > o.Tolerance || !complete && stray > 2*own.width {
			m.kind, m.cause = Ambiguous, "its time does not fit the offset of the other pairs"
		}
	}
	report.Pairing += "; estimated from the times, the offset is " + report.Clocks.Offset
	return spans
}
