package labtest

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/lacre-metrology/lacre/algorithms/abi"
)

// These numbers belong to the format, so they do not follow the limits of package sample.
const (
	maxChannels = 16
	maxSamples  = 128 << 10 // per channel

	// padding is the number of samples at the end of its capacity that a module may refuse, because a C structure is
	// padded to 8 bytes.
	padding = 3

	// extremeFuel is the least fuel for an extreme input. With a tight limit, a long input would end before a trap,
	// and its cost would stay unknown.
	extremeFuel = 200_000_000
	// maxExhausted is the number of extreme inputs that may run out of fuel before the remaining ones are skipped.
	maxExhausted = 3
)

// A pattern returns sample i of an extreme channel.
type pattern struct {
	name   string
	sample func(c *channel, i int) int16
}

// A channel holds what a pattern depends on.
type channel struct {
	recorded        []int16
	lowest, highest int16 // of recorded
	length          int   // of the extreme channel
}

func stretch(c *channel, i int) int16 {
	return c.recorded[int64(i)*int64(len(c.recorded))/int64(c.length)]
}

// resized patterns change only the length of a recording.
var resized = []pattern{
	{"stretched", stretch},
	{"repeated", func(c *channel, i int) int16 { return c.recorded[i%len(c.recorded)] }},
}

var constant = []pattern{
	{"zero", func(*channel, int) int16 { return 0 }},
	{"minimum", func(*channel, int) int16 { return math.MinInt16 }},
	{"maximum", func(*channel, int) int16 { return math.MaxInt16 }},
}

// distorted patterns replace a channel. The first four stay within the recorded range, and so pass a check for
// clipping.
var distorted = append([]pattern{
	{"lowest", func(c *channel, _ int) int16 { return c.lowest }},
	{"highest", func(c *channel, _ int) int16 { return c.highest }},
	{"zigzag", func(c *channel, i int) int16 { return [2]int16{c.lowest, c.highest}[i%2] }},
	{"reversed", func(c *channel, i int) int16 { return stretch(c, c.length-1-i) }},
	{"negated", func(c *channel, i int) int16 { return -stretch(c, i) }},
	{"alternating", func(_ *channel, i int) int16 { return [2]int16{-math.MaxInt16, math.MaxInt16}[i%2] }},
	{"ramp", func(c *channel, i int) int16 { return int16(math.MinInt16 + int64(i)<<16/int64(c.length)) }},
	{"noise", func(_ *channel, i int) int16 { return int16(uint32(i) * uint32(i) * 2654435761 >> 16) }},
}, constant...)

// An extreme describes an input that is derived from a recording.
type extreme struct {
	pattern
	length int
	only   int // the channel that gets the pattern, counted from 1; 0 means all
}

func (e extreme) label() string {
	if e.only == 0 {
		return e.name
	}
	return fmt.Sprintf("%s/%d", e.name, e.only)
}

// apply returns the input. Channels without the pattern are stretched, so that they pass the module's guards.
func (e extreme) apply(seed signal) signal {
	s := signal{rateMillihertz: seed.rateMillihertz}
	for n, recorded := range seed.channels {
		sample := stretch
		if e.only == 0 || e.only == n+1 {
			sample = e.sample
		}
		c := &channel{recorded: recorded, lowest: slices.Min(recorded), highest: slices.Max(recorded),
			length: e.length}
		samples := make([]int16, e.length)
		for i := range samples {
			samples[i] = sample(c, i)
		}
		s.channels = append(s.channels, samples)
	}
	return s
}

// planExtremes returns the extreme inputs for a recording's channels and length, shortest first.
func planExtremes(channels, recorded, capacity int) []extreme {
	lengths := []int{3, recorded, capacity - padding, capacity}
	for length := 1; length < capacity; length *= 2 {
		lengths = append(lengths, length)
	}
	lengths = slices.DeleteFunc(lengths, func(length int) bool { return length < 1 || length > capacity })
	slices.Sort(lengths)
	var plan []extreme
	for _, length := range slices.Compact(lengths) {
		add := func(patterns []pattern, only int) {
			for _, p := range patterns {
				plan = append(plan, extreme{p, length, only})
			}
		}
		add(resized, 0)
		if length <= 2 || length == recorded || length == capacity {
			add(distorted, 0)
		}
		if channels == 1 {
			continue
		}
		for n := range min(channels, maxChannels) {
			switch length {
			case recorded:
				add(distorted, n+1)
			case capacity:
				add(constant, n+1)
			}
		}
	}
	return plan
}

// capacity returns the most samples per channel that the module has room for and that a meter can send.
func (b *bench) capacity(channels int) int {
	room := int(b.program.Module().InputCap) - abi.InputSize(len(b.Parameters), 0, 0)
	return min(room/2/channels, maxSamples)
}

func (b *bench) runExtremes(ctx context.Context, recordings []Run) ([]Run, error) {
	seed, err := b.chooseSeed(ctx, recordings)
	if err != nil {
		return nil, err
	}
	runs := []Run{}
	for _, e := range planExtremes(len(seed.channels), len(seed.channels[0]), b.capacity(len(seed.channels))) {
		run, err := b.measure(ctx, e.label(), e.apply(seed), max(b.FuelLimit, extremeFuel))
		if err != nil {
			return nil, err
		}
		runs = append(runs, run)
		if len(having(runs, outOfFuel)) == maxExhausted {
			break
		}
	}
	return runs, nil
}

// chooseSeed returns the signal from which the extreme inputs are derived: the longest recording that gave a value, or
// else the first.
func (b *bench) chooseSeed(ctx context.Context, recordings []Run) (signal, error) {
	if len(recordings) == 0 {
		return b.inventSeed(ctx)
	}
	run := cmp.Or(longest(recordings), &recordings[0])
	channels, err := b.Read(b.paths[run.Name], &b.Setup, run.RateMillihertz)
	return signal{channels, run.RateMillihertz}, err
}

// inventSeed returns a square wave on the fewest channels that the module does not refuse as malformed.
func (b *bench) inventSeed(ctx context.Context) (signal, error) {
	const malformedInput = 1 // in lacre.h
	wave := make([]int16, 512)
	for i := range wave {
		wave[i] = int16(i / 64 % 2 * 1000)
	}
	s := signal{rateMillihertz: cmp.Or(b.RateMillihertz, 1_000_000)}
	for channels := 1; channels <= maxChannels; channels++ {
		length := max(1, min(len(wave), b.capacity(channels)))
		s.channels = slices.Repeat([][]int16{wave[:length]}, channels)
		run, err := b.measure(ctx, "a square wave", s, b.FuelLimit)
		if err != nil || run.Code != malformedInput {
			return s, err
		}
	}
	s.channels = s.channels[:1]
	return s, nil
}
