// Package describe adds the interval meter to the instrument registry, for readers of its measurements. Package
// register completes the entry.
package describe

import (
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
)

func init() {
	instrument.Register(instrument.Instrument{
		Name:  interval.Name,
		Title: "interval meter with a metering chip, AC or DC",
		Modules: []instrument.Module{{Definition: interval.Schema(), Bytes: interval.Module, FuelLimit: interval.FuelLimit,
			ExplainResult: interval.Explain, Typical: interval.TypicalParameters()}},
		Intervals: true,
		Shown:     []string{"energy_import", "energy_export", "starts_at", "ends_at"},
		Simulator: instrument.NoSimulator, TypeTest: instrument.NoTypeTest,
	})
}
