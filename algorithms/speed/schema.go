package speed

import (
	"bytes"
	_ "embed"

	"github.com/lacre-metrology/lacre/algorithms/abi/schema"
)

// wasm is the committed build of c/speed.c; `make verify` builds it again and compares.
//
//go:embed speed.wasm
var wasm []byte

// Module returns a copy of the approved artefact, a WebAssembly module of profile lacre/1. A type approval
// identifies it by its SHA-256.
func Module() []byte { return bytes.Clone(wasm) }

// Name and ModuleVersion are stored in the custom section `lacre.module`.
const (
	Name          = "speed"
	ModuleVersion = "2.0.0"
)

// Indices of the parameters, in the order of Schema().Parameters.
const (
	ParameterSpacingMicrometres = iota
	ParameterSpacingUncertaintyMicrometres
	ParameterLoopLengthMicrometres
	ParameterRisePermille
	ParameterFallPermille
	ParameterMinSignalToNoise
	ParameterMinSpeed
	ParameterMaxSpeed
	ParameterCount
)

// Indices of the values, in the order of Schema().Values.
const (
	ValueSpeed = iota
	ValueSpeedUncertainty
	ValueSpeedLeading
	ValueSpeedTrailing
	ValueSpeedCorrelation
	ValueOnTimeFirst
	ValueOnTimeLast
	ValueLength
	ValueLengthUncertainty
	ValueDirection
	ValueSignalToNoise
	ValueCorrelation
	ValuePeakFirst
	ValuePeakLast
	ValueCount
)

// Result codes of the module; 0 is a measured value.
const (
	Valid uint32 = iota
	MalformedInput
	Saturation
	Clipping
	MissingEdge
	TwoVehicles
	LaneChange
	Reversal
	LowSNR
	DeadChannel
	OutOfRange
	SpeedsDisagree
	NoVehicle
	LowResolution
)

// Schema returns the module's parameters, values and refusals; the caller owns
// the result.
func Schema() schema.Definition {
	field, refusal := schema.NewField, schema.NewRefusal
	return schema.Definition{
		Name:    Name,
		Version: ModuleVersion,
		Parameters: []schema.Field{
			field("channel_spacing", "um", 0, "leading edge to leading edge of adjacent channels, 100 mm to 20 m"),
			field("channel_spacing_expanded_uncertainty", "um", 0, "k = 2, at most a tenth of the spacing"),
			field("effective_loop_length", "um", 0, "subtracted from the distance covered during the on-time, 100 mm to 20 m"),
			field("threshold_rise", "permille", 0, "of each channel's own peak, 100 to 900"),
			field("threshold_fall", "permille", 0, "of each channel's own peak, 100 to threshold_rise"),
			field("min_signal_to_noise", "1", -2, "peak over standard deviation of the lead-in, 10 to 10000"),
			field("min_speed", "mm/s", 0, "slower is refused, at least 100"),
			field("max_speed", "mm/s", 0, "faster is refused, at most 200000"),
		},
		Values: []schema.Field{
			field("speed", "km/h", -3, "the measured value"),
			field("speed_expanded_uncertainty", "km/h", -3, "k = 2"),
			field("speed_leading", "km/h", -3, "from the leading edges alone"),
			field("speed_trailing", "km/h", -3, "from the trailing edges alone"),
			field("speed_correlation", "km/h", -3, "from the shapes of the first and the last channel"),
			field("on_time_first", "us", 0, "leading to trailing edge on the first channel"),
			field("on_time_last", "us", 0, "leading to trailing edge on the last channel"),
			field("length", "mm", 0, "of the vehicle, magnetic"),
			field("length_expanded_uncertainty", "mm", 0, "k = 2"),
			field("direction", "1", 0, "+1 from the first to the last channel, -1 the other way"),
			field("signal_to_noise", "1", -2, "the worst channel's peak over its lead-in's standard deviation"),
			field("correlation", "1", -3, "coefficient of the two shapes"),
			field("peak_first", "count", 0, "of the first channel, above its baseline"),
			field("peak_last", "count", 0, "of the last channel, above its baseline"),
		},
		Refusals: []schema.Refusal{
			refusal(MalformedInput, "MALFORMED_INPUT", "header, sizes or parameters are not what the schema says"),
			refusal(Saturation, "SATURATION", "a sample lies at the end of the converter's range"),
			refusal(Clipping, "CLIPPING", "a channel's top is flat: the amplifier limits"),
			refusal(MissingEdge, "MISSING_EDGE", "a channel does not begin and end in quiet"),
			refusal(TwoVehicles, "TWO_VEHICLES", "more than one vehicle in the recording"),
			refusal(LaneChange, "LANE_CHANGE", "the channels saw the vehicle with different strength or shape"),
			refusal(Reversal, "REVERSAL", "front and rear crossed in opposite directions"),
			refusal(LowSNR, "LOW_SNR", "signal too weak for the noise"),
			refusal(DeadChannel, "DEAD_CHANNEL", "one channel saw the vehicle, another did not"),
			refusal(OutOfRange, "OUT_OF_RANGE", "speed outside the registered range"),
			refusal(SpeedsDisagree, "SPEEDS_DISAGREE", "the speeds by leading edges, trailing edges and shapes differ too much"),
			refusal(NoVehicle, "NO_VEHICLE", "no channel saw a vehicle"),
			refusal(LowResolution, "LOW_RESOLUTION", "the converter's steps are too coarse for the signal"),
		},
	}
}

// Speed returns the measured value and its expanded uncertainty (k = 2) from a result, both in km/h. It returns
// false for a refusal and for values that do not match Schema.
func Speed(code uint32, values []int64) (kmh, uncertaintyKmh float64, measured bool) {
	if code != Valid || len(values) != ValueCount {
		return 0, 0, false
	}
	return float64(values[ValueSpeed]) / perKmh, float64(values[ValueSpeedUncertainty]) / perKmh, true
}

// perKmh is the scale of the speeds in Schema: 10^-3 km/h.
const perKmh = 1000

// FuelLimit is the fuel that the module may use for one run: four times what the longest simulated pass takes (27
// million for a lorry with trailer at 10 km/h, 10 kHz and 5 m spacing, 462 KiB of samples).
const FuelLimit = 100_000_000

// DefaultParameters returns the legally relevant parameters, in schema order, for 2 m loops at the given spacing
// (mm). The spacing has an expanded uncertainty of 6 mm. The thresholds are 25 % and 15 %, at which such a loop is
// effectively 1.25 m long. The signal-to-noise ratio is 40, and speeds range from 5 to 300 km/h.
func DefaultParameters(spacingMillimetres int64) []int64 {
	p := make([]int64, ParameterCount)
	p[ParameterSpacingMicrometres] = spacingMillimetres * 1000
	p[ParameterSpacingUncertaintyMicrometres] = 6000
	p[ParameterLoopLengthMicrometres] = 1250000
	p[ParameterRisePermille] = 250
	p[ParameterFallPermille] = 150
	p[ParameterMinSignalToNoise] = 4000
	p[ParameterMinSpeed] = 1389
	p[ParameterMaxSpeed] = 83333
	return p
}
