package answer

import (
	"testing"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	_ "github.com/lacre-metrology/lacre/algorithms/all" // adds the simulators and the twins
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

// input is what the module of a simulated meter computes from.
func input(t *testing.T, i *instrument.Instrument) []byte {
	t.Helper()
	c := instrument.Conditions{Parameters: i.Current().Typical, Channels: i.Channels,
		SampleRateMillihertz: i.SampleRateMillihertz, Varied: i.Simulator.Usual[0]}
	r, err := i.Simulator.Record(c, instrument.NewRand(1, 1))
	if err != nil {
		t.Fatal(err)
	}
	exact, err := abi.EncodeInput(abi.Input{SampleRateMillihertz: c.SampleRateMillihertz, Parameters: c.Parameters,
		Samples: r.Samples})
	if err != nil {
		t.Fatal(err)
	}
	return exact
}
