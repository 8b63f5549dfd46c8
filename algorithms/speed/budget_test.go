package speed_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/campaign"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
	"github.com/lacre-metrology/lacre/internal/testing/testshort"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// verdict summarises how a module copes with an installation.
type verdict string

const (
	// misleads means that more than 5 % of the values are outside their stated uncertainty, or that one exceeds the
	// permissible error.
	misleads verdict = "misleads"
	refuses  verdict = "refuses" // more than 5 % of the passes, but does not mislead
	measures verdict = "measures"
)

// installation is a meter that samples at 1 kHz, with loops 2 m apart.
type installation struct {
	flaws      sim.Flaws
	declared   declared
	thirdLoop  bool
	version200 bool
}

// declared holds the parameters that differ from the defaults, by index.
type declared map[int]int64

const budgetPasses = 240

type outcome struct {
	accepted      int
	outside       int // of their stated uncertainty
	impermissible int
	largest       float64 // relative error
}

func (o outcome) verdict() verdict {
	switch {
	case o.impermissible > 0 || 20*o.outside > o.accepted:
		return misleads
	case 20*(budgetPasses-o.accepted) > budgetPasses:
		return refuses
	}
	return measures
}

// drive measures good passes at 30 to 250 km/h in both directions.
func (s installation) drive(t *testing.T) outcome {
	t.Helper()
	in := abi.Input{SampleRateMillihertz: 1_000_000, Parameters: speed.DefaultParameters300(2000)}
	for index, value := range s.declared {
		in.Parameters[index] = value
	}
	measure := speed.Measure300
	if s.version200 {
		measure = speed.Measure
		in.Parameters = in.Parameters[:speed.ParameterCount]
	}
	var o outcome
	for i := range uint64(budgetPasses) {
		rng := sim.NewRand(campaign.TestSeed, i)
		c := sim.Good(float64(30+20*(i/2%12)), 1000, 2, sim.Families, rng)
		c.AgainstDirection = i%2 == 1
		if s.thirdLoop {
			c.Channels = 3
		}
		pass := s.flaws.Pass(c, rng)
		in.Samples = pass.Samples
		out, err := abi.DecodeOutput(measure(encode(t, in)))
		if err != nil {
			t.Fatal(err)
		}
		kmh, uncertainty, measured := speed.Speed(out.Code, out.Values)
		if !measured {
			continue
		}
		o.accepted++
		deviation := math.Abs(kmh - pass.Truth.SpeedKmh)
		o.largest = max(o.largest, deviation/pass.Truth.SpeedKmh)
		if deviation > uncertainty {
			o.outside++
		}
		if deviation > campaign.MPE(pass.Truth.SpeedKmh) {
			o.impermissible++
		}
	}
	t.Logf("%d refused, %d outside U, %d impermissible, largest error %.1f %%",
		budgetPasses-o.accepted, o.outside, o.impermissible, 100*o.largest)
	return o
}

func (s installation) expect(t *testing.T, name string, want verdict) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		if got := s.drive(t).verdict(); got != want {
			t.Errorf("the module %s, want that it %s", got, want)
		}
	})
}

// TestBudget checks each condition of docs/accuracy.md at its limit and beyond. With -v, it prints the figures.
func TestBudget(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	const (
		delay  = speed.ParameterChannelDelay
		delayU = speed.ParameterChannelDelayUncertainty
		rateU  = speed.ParameterSampleRateUncertainty
	)
	for _, c := range []struct {
		name     string
		flaws    sim.Flaws
		declared declared
		want     verdict
	}{
		{"no flaw", sim.Flaws{}, nil, measures},
		{"delay 550us as 500us", sim.Flaws{ChannelDelaySec: 550e-6}, declared{delay: 500}, measures},
		{"delay 500us", sim.Flaws{ChannelDelaySec: 500e-6}, nil, misleads},
		{"filters 50us", sim.Flaws{FilterSec: 2e-3, FilterMismatchSec: 50e-6}, nil, measures},
		{"filters 1ms", sim.Flaws{FilterSec: 2e-3, FilterMismatchSec: 1e-3}, nil, misleads},
		{"filters 1ms declared", sim.Flaws{FilterSec: 2e-3, FilterMismatchSec: 1e-3}, declared{delay: -1000}, refuses},
		{"gate 1ms declared", sim.Flaws{GateSec: 1e-3}, declared{delayU: 1000}, measures},
		{"gate 500us declared", sim.Flaws{GateSec: 500e-6}, declared{delayU: 500}, measures},
		{"gate 1ms", sim.Flaws{GateSec: 1e-3}, nil, misleads},
		{"gate 4.3ms", sim.Flaws{GateSec: 4.3e-3}, nil, refuses},
		{"steps 8", sim.Flaws{CounterStepCounts: 8}, nil, measures},
		{"steps 128", sim.Flaws{CounterStepCounts: 128}, nil, refuses},
		{"clock 200ppm", sim.Flaws{ClockError: -200e-6}, nil, measures},
		{"clock 1%", sim.Flaws{ClockError: -0.01}, nil, misleads},
		{"clock 1% declared", sim.Flaws{ClockError: -0.01}, declared{rateU: 12_000}, measures},
		{"clock pulled 2%", sim.Flaws{ClockPull: 0.02}, nil, misleads},
		{"lost 0.01%", sim.Flaws{LostSamples: 1e-4}, nil, measures},
		{"lost 1%", sim.Flaws{LostSamples: 0.01}, nil, misleads},
		{"loops 2cm", sim.Flaws{LoopMismatchM: 0.02}, nil, measures},
		{"loops 10cm", sim.Flaws{LoopMismatchM: 0.1}, nil, refuses},
		{"loops 6cm by their edges", sim.Flaws{LoopMismatchM: -0.06},
			declared{speed.ParameterSpacingMicrometres: 2_030_000}, misleads},
		{"hum 8", sim.Flaws{HumCounts: 8, HumHz: 60}, nil, measures},
		{"hum 100", sim.Flaws{HumCounts: 100, HumHz: 60}, nil, refuses},
		{"beat 8", sim.Flaws{HumCounts: 8, HumHz: 8}, nil, measures},
		{"beat 100", sim.Flaws{HumCounts: 100, HumHz: 8}, nil, refuses},
		{"tracking 120s", sim.Flaws{TrackingSec: 120}, nil, measures},
		{"tracking 5s", sim.Flaws{TrackingSec: 5}, nil, refuses},
	} {
		installation{flaws: c.flaws, declared: c.declared}.expect(t, c.name, c.want)
	}
}

// The signs are chosen so that the errors of the delay and of the filters add up.
func TestBudgetWithAllFlawsAtTheirLimits(t *testing.T) {
	testtier.Integration(t)
	testshort.Slow(t)
	for _, channels := range []int{2, 3} {
		for _, sign := range []float64{1, -1} {
			s := installation{thirdLoop: channels == 3}
			s.declared = declared{speed.ParameterChannelDelay: int64(sign * 500)}
			s.flaws.ChannelDelaySec = sign * 500e-6
			name := fmt.Sprintf("%d channels, sign %+g, ", channels, sign)
			s.expect(t, name+"delay alone", measures)

			s.flaws = sim.Flaws{
				ChannelDelaySec: sign * 550e-6, FilterSec: 2e-3, FilterMismatchSec: -sign * 50e-6,
				CounterStepCounts: 8, ClockError: sign * 200e-6, LostSamples: 1e-4, LoopMismatchM: sign * 0.02,
				HumCounts: 8, HumHz: 60, TrackingSec: 120,
			}
			s.expect(t, name+"timed gates", measures)

			s.flaws.GateSec = 500e-6
			s.declared[speed.ParameterChannelDelayUncertainty] = 500
			s.expect(t, name+"free gates", measures)
		}
	}
}

func TestBudgetNeedsTheMisfit(t *testing.T) {
	s := installation{flaws: sim.Flaws{LostSamples: 0.01}}
	with := s.drive(t)
	s.version200 = true
	without := s.drive(t)
	if 2*with.outside >= without.outside || with.accepted >= without.accepted {
		t.Errorf("3.0.0 gives %+v, want fewer accepted and half as many outside as 2.0.0's %+v", with, without)
	}
}
