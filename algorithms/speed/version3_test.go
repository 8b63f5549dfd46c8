package speed_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// scan is a pass over loops that are 2 m apart and are read in turn. It does not use the simulator.
type scan struct {
	rateHz   float64
	kmh      float64 // negative from the last loop to the first
	channels int
	delayUs  int64
}

// input returns the recording with the default parameters and the true delay.
func (s scan) input() abi.Input {
	in := abi.Input{SampleRateMillihertz: uint64(s.rateHz * 1000), Parameters: speed.DefaultParameters300(2000)}
	in.Parameters[speed.ParameterChannelDelay] = s.delayUs
	pulse := smooth(8000, 16, 20, 2) // over metres
	metresPerSecond := math.Abs(s.kmh) / 3.6
	noise := sim.NewRand(twinSeed, 0)
	for c := range s.channels {
		place := math.Copysign(2*float64(c), s.kmh)
		samples := make([]int16, int(36/metresPerSecond*s.rateHz))
		for i := range samples {
			seconds := float64(i)/s.rateHz + float64(c)*float64(s.delayUs)/1e6
			samples[i] = int16(pulse(metresPerSecond*seconds-place) + 3*noise.NormFloat64())
		}
		in.Samples = append(in.Samples, samples)
	}
	return in
}

func encode(t *testing.T, in abi.Input) []byte {
	t.Helper()
	encoded, err := abi.EncodeInput(in)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

// speedOf runs a module on a recording that it must accept.
func speedOf(t *testing.T, module *runner, in abi.Input) (kmh, uncertainty float64) {
	t.Helper()
	out, err := abi.DecodeOutput(module.run(t, encode(t, in)))
	if err != nil {
		t.Fatal(err)
	}
	kmh, uncertainty, measured := speed.Speed(out.Code, out.Values)
	if !measured {
		t.Fatalf("refused with code %d", out.Code)
	}
	return kmh, uncertainty
}

func TestADeclaredDelayIsCorrected(t *testing.T) {
	module := load(t, speed.Module300())
	for _, s := range []scan{
		{rateHz: 250, kmh: 130, channels: 2, delayUs: 2000},
		{rateHz: 250, kmh: -130, channels: 2, delayUs: 2000},
		{rateHz: 1000, kmh: 200, channels: 2, delayUs: 500},
		{rateHz: 1000, kmh: 200, channels: 2, delayUs: -500},
		{rateHz: 500, kmh: -160, channels: 3, delayUs: -667},
		{rateHz: 5000, kmh: 100, channels: 4, delayUs: 3000},
	} {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			want := math.Abs(s.kmh)
			in := s.input()
			if got, u := speedOf(t, module, in); math.Abs(got-want) > u/4 {
				t.Errorf("declared: %g ± %g km/h, want %g", got, u, want)
			}

			sums := speed.Explain300(encode(t, in)).ByHand
			byHand, err := strconv.ParseFloat(sums[0].Quantities["speed"].Text, 64)
			if err != nil || math.Abs(byHand-want) > 0.5 || len(sums) != 3 {
				t.Errorf("the explanation is %v, want %g km/h and a note on the delay", sums, want)
			}

			in.Parameters[speed.ParameterChannelDelay] = 0
			if got, u := speedOf(t, module, in); math.Abs(got-want) <= u {
				t.Errorf("undeclared: %g ± %g km/h covers %g, so this case tests nothing", got, u, want)
			}
		})
	}
}

// At 144 km/h a vehicle takes 50 ms from loop to loop, so each case adds 1 % in quadrature.
func TestUncertaintyIncludesTheDelayAndTheClock(t *testing.T) {
	module := load(t, speed.Module300())
	uncertainty := func(delayUs, delayUncertaintyUs, clockPPM int64) float64 {
		in := scan{rateHz: 1000, kmh: 144, channels: 2, delayUs: delayUs}.input()
		in.Parameters[speed.ParameterChannelDelayUncertainty] = delayUncertaintyUs
		in.Parameters[speed.ParameterSampleRateUncertainty] = clockPPM
		_, u := speedOf(t, module, in)
		return u
	}
	want := math.Hypot(uncertainty(0, 0, 0), 1.44)
	for name, got := range map[string]float64{
		"a tenth of the delay":    uncertainty(-5000, 0, 0),
		"the delay's uncertainty": uncertainty(0, 500, 0),
		"the clock":               uncertainty(0, 0, 10_000),
	} {
		if math.Abs(got-want) > 0.01 {
			t.Errorf("with %s, U is %g km/h, want %g", name, got, want)
		}
	}
}

// anInput300 adds the parameters of version 3.0.0 to anInput. Damage to the input is preserved.
func anInput300(rng *rand.Rand, i uint64) []byte {
	const header = 32 + 8*speed.ParameterCount
	input := anInput(rng, i)
	if len(input) < header {
		return input
	}
	added := []int64{rng.Int64N(4001) - 2000, rng.Int64N(200), rng.Int64N(1000)}
	if rng.IntN(4) == 0 {
		added[rng.IntN(len(added))] = pick[int64](rng, 0, -1, 20_000, 20_001, -20_000, -20_001, math.MinInt64)
	}
	var encoded []byte
	for _, parameter := range added {
		encoded = binary.LittleEndian.AppendUint64(encoded, uint64(parameter))
	}
	input[4] += byte(len(encoded)) // the header's size
	input[24] += byte(len(added))  // the number of parameters
	return slices.Insert(input, header, encoded...)
}

func TestTwin300IsBitIdentical(t *testing.T) {
	testshort.Slow(t)
	compareWithTwin(t, load(t, speed.Module300()), speed.Measure300, anInput300, testtier.Sample(t, 2000, 12_000))
}

func FuzzTwin300(f *testing.F) {
	fuzzTwin(f, load(f, speed.Module300()), speed.Measure300, anInput300)
}

// The released tutorial for notified bodies makes a second module by replacing this text in the current one.
func TestVersion300NamesItsPredecessor(t *testing.T) {
	edited := bytes.Replace(speed.Module300(), []byte("2.0.0"), []byte("2.0.1"), 1)
	if bytes.Equal(edited, speed.Module300()) {
		t.Fatal("the module does not contain the text 2.0.0")
	}
	input := encode(t, scan{rateHz: 1000, kmh: 80, channels: 2}.input())
	if !bytes.Equal(load(t, edited).run(t, input), speed.Measure300(input)) {
		t.Error("the text affects the result")
	}
}
