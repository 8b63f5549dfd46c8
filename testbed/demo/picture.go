package demo

import (
	"bytes"
	_ "embed"
	"fmt"
	"math"
	"slices"
	"strings"
	"text/template"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/campaign"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// PictureFile is the demonstration's result as SVG, in the network's directory. The README shows
// docs/demo.svg, the picture of the default options.
const PictureFile = "demo.svg"

// outcome is one vehicle's true speed and its certified result.
type outcome struct {
	measured                   bool // false if the pass was refused or got no answer
	truthKmh, kmh, uncertainty float64
}

func outcomeOf(truth sim.Truth, result abi.Output) outcome {
	o := outcome{truthKmh: math.Abs(truth.SpeedKmh)}
	o.kmh, o.uncertainty, o.measured = speed.Speed(result.Code, result.Values)
	return o
}

// frontKmh is the speed of the vehicle whose signals are drawn. It is a common speed limit.
const frontKmh = 80

//go:embed picture.svg.tmpl
var frame string

type box struct{ Left, Top, Right, Floor int }

// The plots, in the units of the frame's viewBox.
var (
	signals    = box{32, 80, 412, 276}
	deviations = box{506, 80, 848, 264}
)

type curve struct {
	Name, Class, Path string
	X, Y              int // position of the name, beside the curve
	Anchor            string
}

type label struct {
	X, Y        int
	Class, Text string
}

type step struct {
	X, After int
	Word, By string
}

// picture draws the vehicles' results in a network of this shape. The same options give the same picture.
func (o *Options) picture(outcomes []outcome, shape devnet.Shape) []byte {
	n := min(slices.Index(speedsKmh(), frontKmh), len(outcomes)-1)
	if !outcomes[n].measured { // some vehicle was measured, unless the demonstration failed
		n = slices.IndexFunc(outcomes, func(o outcome) bool { return o.measured })
	}
	front := outcomes[n]
	within := 0
	var largest float64
	for _, o := range outcomes {
		if !o.measured {
			continue
		}
		failure := math.Abs(o.kmh - o.truthKmh)
		largest = max(largest, failure)
		if failure <= campaign.MPE(o.truthKmh) {
			within++
		}
	}
	quorum := founding.DefaultQuorum(shape.Replicas)
	var svg bytes.Buffer
	err := template.Must(template.New("picture").Parse(frame)).Execute(&svg, map[string]any{
		"Title": fmt.Sprintf("One vehicle over two loops: from their signals %.2f ± %.2f km/h were computed, and the true "+
			"speed is %.2f. Of %s simulated vehicles %s were measured within the permissible error. Each was signed by its "+
			"meter, computed by %d of %d organisations, certified by %d of %d, and computed again by an audit.",
			front.kmh, front.uncertainty, front.truthKmh, thousands(len(outcomes)), thousands(within),
			required, shape.Endorsers, quorum, shape.Replicas),
		"Left": signals, "Right": deviations, "Zero": errorY(0),
		"Loops":    curves(o.recording(n).Samples),
		"Measured": fmt.Sprintf("%.2f ± %.2f km/h", front.kmh, front.uncertainty),
		"Truth":    fmt.Sprintf("computed from them and certified; the true speed is %.2f", front.truthKmh),
		"Vehicles": thousands(len(outcomes)) + " simulated vehicles",
		"Speeds": fmt.Sprintf("%.0f to %.0f km/h: the error of each measured speed", speedsKmh()[0],
			slices.Max(speedsKmh())),
		"Band": band(), "Dots": dots(outcomes), "Ticks": ticks(),
		"Within":  thousands(within) + " of " + thousands(len(outcomes)),
		"Largest": fmt.Sprintf("within the permissible error; the largest is %.2f km/h", largest),
		"Steps": []step{
			{32, 52, "Signed", "by the meter"},
			{204, 224, "Computed", fmt.Sprintf("by %d of %d organisations", required, shape.Endorsers)},
			{436, 456, "Certified", fmt.Sprintf("by %d of %d organisations", quorum, shape.Replicas)},
			{668, 688, "Computed again", "by an audit, same bits"},
		},
	})
	if err != nil {
		panic(err) // the template and its data are trusted
	}
	return svg.Bytes()
}

// curves returns the loops' signals without their offset, each scaled to the height of the plot.
func curves(channels [][]int16) []curve {
	var all []curve
	for i, samples := range channels {
		low, high := int(slices.Min(samples)), int(slices.Max(samples))
		at := func(k int) (x, y int) {
			height := (signals.Floor - signals.Top - 20) * (int(samples[k]) - low) / max(high-low, 1)
			return signals.Left + (signals.Right-signals.Left)*k/len(samples), signals.Floor - height
		}
		var path strings.Builder
		const points = 130
		for k := range points {
			x, y := at(k * len(samples) / points)
			fmt.Fprintf(&path, "%c%d %d", "ML"[min(k, 1)], x, y)
		}
		c := curve{Name: fmt.Sprintf("loop %d", i+1), Class: fmt.Sprintf("loop%d", i+1), Path: path.String()}
		// the first loop's label is left of its signal, and the last one's is right of it
		over := func(s int16) bool { return int(s) > high-(high-low)/4 }
		if i == 0 {
			c.X, c.Y = at(slices.IndexFunc(samples, over))
			c.X, c.Anchor = c.X-12, "end"
		} else {
			backwards := slices.Clone(samples)
			slices.Reverse(backwards)
			c.X, c.Y = at(len(samples) - 1 - slices.IndexFunc(backwards, over))
			c.X += 12
		}
		all = append(all, c)
	}
	return all
}

// errorKmh is half the height of the plot of errors.
const errorKmh = 5

func errorX(kmh float64) int {
	const margin = 8
	slowest, fastest := speedsKmh()[0], slices.Max(speedsKmh())
	width := float64(deviations.Right - deviations.Left - 2*margin)
	return deviations.Left + margin + int(math.Round(width*(kmh-slowest)/(fastest-slowest)))
}

func errorY(kmh float64) int {
	half := float64(deviations.Floor-deviations.Top) / 2
	return deviations.Top + int(math.Round(half-half*kmh/errorKmh))
}

// dots draws points as zero-length lines with round caps.
func dots(outcomes []outcome) string {
	var path strings.Builder
	for _, o := range outcomes {
		if o.measured {
			fmt.Fprintf(&path, "M%d %dh0", errorX(o.truthKmh), errorY(o.kmh-o.truthKmh))
		}
	}
	return path.String()
}

// band draws the range of permissible errors.
func band() string {
	var above, below string
	for _, kmh := range []float64{10, 100, 150} {
		above += fmt.Sprintf("L%d %d", errorX(kmh), errorY(campaign.MPE(kmh)))
		below = fmt.Sprintf("L%d %d", errorX(kmh), errorY(-campaign.MPE(kmh))) + below
	}
	return "M" + above[1:] + below + "Z"
}

func ticks() []label {
	var all []label
	for kmh, text := range map[float64]string{3: "+3", 0: "0", -3: "−3"} {
		all = append(all, label{deviations.Left - 6, errorY(kmh) + 4, "end", text})
	}
	slices.SortFunc(all, func(a, b label) int { return a.Y - b.Y })
	for _, kmh := range []int{10, 50, 100, 150} {
		all = append(all, label{errorX(float64(kmh)), deviations.Floor + 18, "middle", fmt.Sprint(kmh)})
	}
	last := &all[len(all)-1]
	last.X = deviations.Right
	last.Class = "end"
	last.Text += " km/h"
	return append(all, label{errorX(14), errorY(2.4), "good", "permissible"})
}

// thousands formats a number with thousands separators.
func thousands(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return thousands(n/1000) + fmt.Sprintf(",%03d", n%1000)
}
