// Package register adds the interval meter to the instrument registry.
package register

import (
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
)

// meter returns the instrument, with the fields that the browser build needs.
func meter() instrument.Instrument {
	return instrument.Instrument{
		Name:  interval.Name,
		Title: "interval meter with a metering chip, AC or DC",
		Modules: []instrument.Module{{Definition: interval.Schema(), Bytes: interval.Module, FuelLimit: interval.FuelLimit,
			ExplainResult: interval.Explain, Typical: interval.TypicalParameters()}},
		Intervals: true,
		Shown:     []string{"energy_import", "energy_export", "starts_at", "ends_at"},
	}
}
