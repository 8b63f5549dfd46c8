package comparison

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

//go:embed *.html
var templates embed.FS

var pages = Templates()

// Templates returns a new set of this package's templates. Another page can include "style", and "findings" with a
// Report.View.
func Templates() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{"quantity": withUnit,
		"comma": strings.NewReplacer(".", ",").Replace}).ParseFS(templates, "*.html"))
}

// View returns the data for the report's templates.
func (r *Report) View() any {
	return struct {
		*Report
		Plot    *plot
		Aligned []Point
	}{r, r.plot(), r.Aligned()}
}

// HTML returns the report as a printable page that loads nothing and has no script. A verification statement refers to
// the report by the SHA-256 of these bytes.
func (r *Report) HTML() ([]byte, error) {
	var b bytes.Buffer
	err := pages.ExecuteTemplate(&b, "report.html", r.View())
	return b.Bytes(), err
}

// Aligned returns the points for a table: the numbers of each column are padded to the same number of decimals.
func (r *Report) Aligned() []Point {
	points := slices.Clone(r.Points)
	numbers := func(p *Point) []*string {
		return []*string{&p.Reference, &p.Measured, &p.Error, &p.Uncertainty, &p.Permissible}
	}
	var digits [5]int
	for i := range points {
		for column, number := range numbers(&points[i]) {
			_, fraction, _ := strings.Cut(*number, ".")
			digits[column] = max(digits[column], len(fraction))
		}
	}
	for i := range points {
		for column, number := range numbers(&points[i]) {
			*number = decimal(*number).FloatString(digits[column])
		}
	}
	return points
}

// Quantity returns the name of the compared value with its unit, such as "speed in km/h".
func (r *Report) Quantity() string { return strings.TrimSuffix(r.Value+" in "+r.Unit, " in 1") }

// Bias returns a phrase such as "mean error +6.0 km/h", or "" if no point was judged.
func (r *Report) Bias() string {
	if r.MeanError == "" {
		return ""
	}
	return "mean error " + withUnit(strings.Replace("+"+r.MeanError, "+-", "-", 1), r.Unit)
}

// MaxReportBytes limits the size of a report that a verification statement refers to.
const MaxReportBytes = 256 << 20

// conclusion matches the verdict and the subject in the head of a page that Report.HTML wrote.
var conclusion = regexp.MustCompile(`<meta name="lacre-comparison" content="(\w+) (\w+) ([^"]+)">`)

// VerdictOf returns the verdict of a page that Report.HTML wrote, or "" for any other document.
func VerdictOf(report []byte) Verdict {
	part := conclusion.FindSubmatch(report[:min(len(report), 1024)])
	if part == nil {
		return ""
	}
	return Verdict(part[1])
}

// The errors that Supports returns for a comparison that did not pass.
var (
	ErrFailed       = errors.New("the comparison failed, so the report cannot support a verification")
	ErrInconclusive = errors.New("the comparison was inconclusive, so the report cannot support a verification")
)

// Supports checks a report before a meter's verification statement refers to it. It returns an error if the comparison
// did not pass or is about another meter, and a warning if it names no meter. Documents that Report.HTML did not write,
// such as a laboratory's PDF, get a warning too, because their content is unknown.
func Supports(report []byte, meter string) (warning string, err error) {
	part := conclusion.FindSubmatch(report[:min(len(report), 1024)])
	switch {
	case part == nil:
		return `it is not a report of "lacre meter compare", so its verdict and its meter were not checked`, nil
	case string(part[2]) == "meter" && string(part[3]) != meter:
		return "", fmt.Errorf("the report is about meter %q, not %s", part[3], meter)
	case Verdict(part[1]) == Fail:
		return "", ErrFailed
	case Verdict(part[1]) != Pass:
		return "", ErrInconclusive
	case string(part[2]) != "meter":
		return "the report compares recordings, so it does not show which meter made them", nil
	}
	return "", nil
}

// The edges of the plot's frame, in the units of the SVG element.
const (
	plotLeft, plotRight = 70, 750
	plotTop, plotBottom = 10, 310
)

// A plot shows error against reference value. Coordinates are formatted.
type plot struct {
	X, Y   []tick
	Zero   string
	Limits []string // paths
	Marks  []mark
}

type tick struct{ At, Label string }

type mark struct {
	*Point
	X, Y, Low, High string
}

// An axis maps values to coordinates. It uses exact arithmetic, so that the page is the same on every processor.
type axis struct {
	least, most, step *big.Rat
	from, to          int64
}

// newAxis returns an axis that covers the given range of values, extended to multiples of 1, 2 or 5 times a power of
// ten.
func newAxis(least, most *big.Rat, from, to int64) axis {
	if least.Cmp(most) == 0 {
		margin := mul(abs(least), big.NewRat(1, 10))
		if margin.Sign() == 0 {
			margin = big.NewRat(1, 1)
		}
		least, most = sub(least, margin), add(most, margin)
	}
	rough := mul(sub(most, least), big.NewRat(1, 7))
	approximate, _ := rough.Float64()
	step := decimal("1e" + strconv.Itoa(int(math.Floor(math.Log10(approximate)))-1)) // a power of ten below rough
	for i := 0; step.Cmp(rough) < 0; i++ {
		step = mul(step, []*big.Rat{big.NewRat(2, 1), big.NewRat(5, 2), big.NewRat(2, 1)}[i%3])
	}
	above := func(v *big.Rat) *big.Rat { // the next larger multiple of step
		q := new(big.Rat).Quo(v, step)
		return add(mul(new(big.Rat).SetInt(new(big.Int).Div(q.Num(), q.Denom())), step), step)
	}
	return axis{neg(above(neg(least))), above(most), step, from, to}
}

func neg(v *big.Rat) *big.Rat { return new(big.Rat).Neg(v) }

func (a axis) at(v *big.Rat) string {
	share := new(big.Rat).Quo(sub(v, a.least), sub(a.most, a.least))
	return add(big.NewRat(a.from, 1), mul(share, big.NewRat(a.to-a.from, 1))).FloatString(1)
}

func (a axis) ticks() (ticks []tick) {
	for v := a.least; v.Cmp(a.most) <= 0; v = add(v, a.step) {
		ticks = append(ticks, tick{a.at(v), exact(v)})
	}
	return ticks
}

// corners returns the vertices of the upper limit over an axis, as pairs of value and permissible error.
func (l *limits) corners(x axis) (corners [][2]*big.Rat) {
	edges := []*big.Rat{x.least, x.most, new(big.Rat)}
	for _, b := range l.bands[:len(l.bands)-1] {
		edges = append(edges, b.upTo, neg(b.upTo))
	}
	edges = slices.DeleteFunc(edges, func(v *big.Rat) bool { return v.Cmp(x.least) < 0 || v.Cmp(x.most) > 0 })
	slices.SortFunc(edges, (*big.Rat).Cmp)
	for i, to := range edges[1:] {
		from := edges[i]
		b := l.band(mul(add(from, to), big.NewRat(1, 2)))
		corners = append(corners, [2]*big.Rat{from, b.at(from)}, [2]*big.Rat{to, b.at(to)})
	}
	return corners
}

// plot returns the report's plot, or nil if there are no points.
func (r *Report) plot() *plot {
	if len(r.Points) == 0 {
		return nil
	}
	var values, heights []*big.Rat
	var all []*limits
	for _, p := range r.Points {
		values = append(values, decimal(p.Reference))
		heights = append(heights, add(abs(decimal(p.Error)), decimal(p.Uncertainty)))
		if p.limits != nil { // nil in a report that was decoded from JSON
			all = appendNew(all, p.limits)
		}
	}
	x := newAxis(slices.MinFunc(values, (*big.Rat).Cmp), slices.MaxFunc(values, (*big.Rat).Cmp), plotLeft, plotRight)
	for _, l := range all {
		for _, corner := range l.corners(x) {
			heights = append(heights, corner[1])
		}
	}
	height := slices.MaxFunc(heights, (*big.Rat).Cmp)
	y := newAxis(neg(height), height, plotBottom, plotTop)
	out := &plot{X: x.ticks(), Y: y.ticks(), Zero: y.at(new(big.Rat))}
	for _, l := range all {
		var upper, lower []string
		for _, corner := range l.corners(x) {
			upper = append(upper, x.at(corner[0])+" "+y.at(corner[1]))
			lower = append(lower, x.at(corner[0])+" "+y.at(neg(corner[1])))
		}
		out.Limits = appendNew(out.Limits, fmt.Sprintf("M%sM%s", strings.Join(upper, "L"), strings.Join(lower, "L")))
	}
	for i := range r.Points {
		p := &r.Points[i]
		err, u := decimal(p.Error), decimal(p.Uncertainty)
		out.Marks = append(out.Marks, mark{p, x.at(values[i]), y.at(err), y.at(sub(err, u)), y.at(add(err, u))})
	}
	return out
}
