package receiptpage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/vector"
)

// signals is a plot of a raw vector's channels, stacked over one time axis.
type signals struct {
	Width, Height int // in SVG units
	Plots         []plot
	Rate          string // samples per second on each channel
	Samples       uint32 // number of samples in each channel
	Duration      string

	*instrument.Explanation // nil unless a built-in module explains its result
}

// plot is one channel, scaled to its own range.
type plot struct {
	Number    int // channel number, starting at 1
	Top       int
	Path      string
	Low, High int16
}

const (
	plotWidth  = 800
	plotHeight = 84
	plotGap    = 28 // room for the channel's name
)

// signalsOf plots the raw vector of a bundle. It returns nil if there is no
// verified raw vector.
func signalsOf(v *receiptfile.Verified) (*signals, error) {
	if v.Contents == nil || v.Contents.RawVector == nil {
		return nil, nil
	}
	h := v.Receipt.Sample
	channels, err := vector.Decode(h.Encoding, h.Channels, h.SamplesPerChannel, v.Contents.RawVector)
	if err != nil {
		return nil, err
	}
	s := &signals{
		Width: plotWidth, Height: len(channels)*(plotHeight+plotGap) + plotGap/2, Samples: h.SamplesPerChannel,
		Rate: approval.Field{Unit: "Hz", Scale: -3}.Value(int64(h.SampleRateMillihertz)).Readable(),
	}
	if rate := h.SampleRateMillihertz; rate > 0 {
		micros := uint64(h.SamplesPerChannel) * 1_000_000_000 / rate
		s.Duration = approval.Field{Unit: "us"}.Value(int64(micros)).Readable()
	}
	if _, module := instrument.ByModule(v.Receipt.Claim.Algorithm); module != nil && v.Contents.Parameters != nil {
		switch input, err := claim.Input(v.Contents.Parameters, h, v.Contents.RawVector); {
		case err != nil:
			return nil, err
		case module.ExplainResult != nil:
			s.Explanation = module.ExplainResult(input, v.Receipt.Result)
		case module.Explain != nil:
			s.Explanation = module.Explain(input)
		}
	}
	for i, samples := range channels {
		p := plot{Number: i + 1, Top: i*(plotHeight+plotGap) + plotGap, Low: slices.Min(samples), High: slices.Max(samples)}
		p.Path = p.path(samples)
		s.Plots = append(s.Plots, p)
	}
	return s, nil
}

// sum returns a line of an instrument's arithmetic.
func (v *view) sum(s instrument.Sum) string {
	return placeholder.ReplaceAllStringFunc(s.Says[v.Language], func(name string) string {
		q := s.Quantities[strings.Trim(name, "{}")]
		return v.quantity(q.Text + " " + q.Unit)
	})
}

// path returns an SVG path through the minimum and maximum of each column, so that no peak is
// lost.
func (p *plot) path(samples []int16) string {
	var path strings.Builder
	verb := 'M'
	columns := min(len(samples), plotWidth)
	to := func(column int, sample int16) {
		y := float64(p.Top+plotHeight) - plotHeight*float64(int(sample)-int(p.Low))/float64(max(int(p.High)-int(p.Low), 1))
		fmt.Fprintf(&path, "%c%d %.1f", verb, plotWidth*column/columns, y)
		verb = 'L'
	}
	for column := range columns {
		part := samples[column*len(samples)/columns : (column+1)*len(samples)/columns]
		low, high := slices.Min(part), slices.Max(part)
		first, last := low, high
		if slices.Index(part, high) < slices.Index(part, low) {
			first, last = high, low
		}
		to(column, first)
		if last != first {
			to(column, last)
		}
	}
	return path.String()
}
