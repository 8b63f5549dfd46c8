package campaign

import (
	"math"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/internal/driver"
	"github.com/lacre-metrology/lacre/algorithms/sim"
	"github.com/lacre-metrology/lacre/algorithms/speed"
)

// module is the module under test.
type module struct {
	measure    instrument.Measure
	takesDelay bool // it has the parameters of speed 3.0.0, rather than those of 2.0.0
}

// probe finds out which parameters a module takes, because another manufacturer's name and version do not show that.
// A module gets the parameters of speed 2.0.0 unless it refuses them and accepts those of 3.0.0.
func probe(measure instrument.Measure) module {
	older := module{measure: measure}
	newer := module{measure: measure, takesDelay: true}
	if older.refusesParameters() && !newer.refusesParameters() {
		return newer
	}
	return older
}

// refusesParameters reports whether the module calls a recording of an empty road malformed. A failed call is not a
// refusal: the campaign reports failures with the name of a pass.
func (m module) refusesParameters() bool {
	silence := make([]int16, 512)
	_, out, err := driver.Call(m.measure, abi.Input{
		SampleRateMillihertz: 1_000_000,
		Parameters:           m.parameters(2000, 0),
		Samples:              [][]int16{silence, silence},
	}, false, "")
	return err == nil && out.Code == speed.MalformedInput
}

// parameters returns the module's default parameters for a spacing and a channel delay.
func (m module) parameters(spacingMillimetres, delayUs int64) []int64 {
	if m.takesDelay {
		p := speed.DefaultParameters300(spacingMillimetres)
		p[speed.ParameterChannelDelay] = delayUs
		return p
	}
	return speed.DefaultParameters(spacingMillimetres)
}

// channelDelayUs returns the channel delay of a pass. If the module takes a delay, the pass's name selects one of
// three detectors: it reads the channels in ascending order, in descending order, or together.
func (m module) channelDelayUs(cell Cell, pass string) int64 {
	if !m.takesDelay {
		return 0
	}
	order := int64(number("delay/"+pass)%3) - 1
	return order * int64(math.Round(1e6/cell.RateHz/float64(cell.Channels)))
}

// flaws returns the flaws with which a pass is simulated.
func (m module) flaws(cell Cell, pass string) sim.Flaws {
	return sim.Flaws{ChannelDelaySec: float64(m.channelDelayUs(cell, pass)) / 1e6}
}
