// Package describe adds the electricity meter to the instrument registry, for readers of its measurements. Package
// register completes the entry.
package describe

import (
	"github.com/lacre-metrology/lacre/algorithms/energy"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

func init() {
	instrument.Register(instrument.Instrument{
		Name:  energy.Name,
		Title: "electricity meter for one to three phases",
		Modules: []instrument.Module{{Definition: energy.Schema(), Bytes: energy.Module, FuelLimit: energy.FuelLimit,
			Explain: energy.Explain, Typical: energy.TypicalParameters()}},
		Scale: energy.CountsPerUnit, Joined: true,
		Simulator: instrument.NoSimulator, TypeTest: instrument.NoTypeTest,
	})
}
