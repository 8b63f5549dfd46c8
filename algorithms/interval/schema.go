// Package interval is the legally relevant software of an interval meter: the module, its schema, its twin in Go and
// the layout of its raw vectors. The module turns a metering chip's counts for up to 24 intervals into energies.
//
// Source: docs/energy.md, "Interval meters"; c/interval.c defines the layout.
//
// Invariants:
//   - Measure returns the same bytes as the module for every input.
//   - The energies of consecutive intervals add up to the difference between two register readings, so rounding does
//     not accumulate.
//   - The intervals' times come from the raw vector. The module does not see the capture time, so a reader must check
//     that no interval begins after it.
package interval

import (
	"bytes"
	_ "embed"
	"fmt"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// wasm is the committed build of c/interval.c; `make verify-module-digest` rebuilds and compares it.
//
//go:embed interval.wasm
var wasm []byte

// Module returns a copy of the WebAssembly file, which a type approval identifies by its SHA-256.
func Module() []byte { return bytes.Clone(wasm) }

// The name and the version are stored in the custom section `lacre.module`.
const (
	Name          = "interval"
	moduleVersion = "1.0.0"
)

// FuelLimit is the fuel for one run.
const FuelLimit = 100_000

// The shape of a raw vector.
const (
	Channels = 5
	// RateMillihertz is the sample rate of every interval meter. It is nominal: the rows of a vector are not samples of
	// a signal, and a header cannot express one row in 15 minutes.
	RateMillihertz = 1000
	MaxIntervals   = 24

	headRows      = 2
	statusChannel = 4
	maxWords      = 16384 // the module has no room for a larger input
)

// Indices of the parameters, in the order of Schema().Parameters.
const (
	ParameterConstant = iota
	ParameterCorrection
	ParameterUncertainty
	ParameterLength
	ParameterMaximumPower
	ParameterCount
)

// Indices of the values, in the order of Schema().Values.
const (
	ValueImport = iota
	ValueImportUncertainty
	ValueExport
	ValueExportUncertainty
	ValueStart
	ValueEnd
	ValueIntervals
	ValuePowerCuts
	ValueImportRegister
	ValueExportRegister
	ValueImports // the first of MaxIntervals values

	ValueExports = ValueImports + MaxIntervals
	ValueCount   = ValueExports + MaxIntervals
)

// Result codes of the module; 0 is a measured value.
const (
	Valid uint32 = iota
	MalformedInput
	ChannelCount
	IntervalCount
	UnknownStatus
	ClockInvalid
	NotAligned
	ChipFault
	RegisterRange
	PowerRange
)

// TypicalParameters returns the parameters of a class B meter that counts milliwatt-hours in quarter hours.
func TypicalParameters() []int64 {
	return []int64{ParameterConstant: 1_000_000, ParameterCorrection: 0, ParameterUncertainty: 5000, ParameterLength: 15,
		ParameterMaximumPower: 100_000}
}

// Schema returns the module's parameters, values and refusals; the caller owns the result.
func Schema() schema.Definition {
	field, refusal := schema.NewField, schema.NewRefusal
	d := schema.Definition{
		Name:    Name,
		Version: moduleVersion,
		Parameters: []schema.Field{
			field("meter_constant", "imp/kWh", 0, "counts in a kilowatt-hour, 1 to 1000000000"),
			field("correction", "ppm", 0, "from the calibration, added to the energy; up to 100000 either way"),
			field("calibration_expanded_uncertainty", "ppm", 0, "k = 2, of the corrected energy; up to 50000"),
			field("interval_length", "min", 0, "1 to 60"),
			field("maximum_power", "W", 0, "highest plausible mean power in an interval, up to 1 GW"),
		},
		Values: []schema.Field{
			field("energy_import", "Wh", -3, "active energy to the load in all intervals, the measured value"),
			field("energy_import_expanded_uncertainty", "Wh", -3, "k = 2"),
			field("energy_export", "Wh", -3, "active energy from the load in all intervals"),
			field("energy_export_expanded_uncertainty", "Wh", -3, "k = 2"),
			field("starts_at", schema.UnixTime, 0, "start of the first interval"),
			field("ends_at", schema.UnixTime, 0, "end of the last interval"),
			field(schema.Intervals, "1", 0, "number of intervals, 1 to 24; the energies of the others are 0"),
			field("power_cuts", schema.Bits, 0, "the lowest bit is set if the power was cut in interval 1, and so on"),
			field("import_register", "Wh", -3, "reading at the start"),
			field("export_register", "Wh", -3, "reading at the start"),
		},
		Refusals: []schema.Refusal{
			refusal(MalformedInput, "MALFORMED_INPUT", "a parameter is out of range, or the sample rate is not 1 Hz"),
			refusal(ChannelCount, "CHANNEL_COUNT", "the raw vector does not have 5 channels"),
			refusal(IntervalCount, "INTERVAL_COUNT", "the raw vector has no interval, or more than 24"),
			refusal(UnknownStatus, "UNKNOWN_STATUS", "a status has a bit that is not defined"),
			refusal(ClockInvalid, "CLOCK_INVALID", "the sensor unit reports that it did not know the time"),
			refusal(NotAligned, "NOT_ALIGNED", "the start is not a multiple of interval_length"),
			refusal(ChipFault, "CHIP_FAULT", "the metering chip reports a fault"),
			refusal(RegisterRange, "REGISTER_RANGE", "a register has reached 10^12 kWh or 2^62 counts"),
			refusal(PowerRange, "POWER_RANGE", "an interval has more energy than maximum_power allows"),
		},
	}
	for _, direction := range []string{"import", "export"} {
		for i := 1; i <= MaxIntervals; i++ {
			name := fmt.Sprintf("%s_%02d", direction, i)
			d.Values = append(d.Values, field(name, "Wh", -3, fmt.Sprintf("in interval %d", i)))
		}
	}
	return d
}
