package interval

import (
	"math/bits"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
)

// Ranges returns the values that the module accepts for each parameter.
func Ranges([]int64) []instrument.Range {
	return []instrument.Range{
		ParameterConstant:     {Least: 1, Most: 1_000_000_000},
		ParameterCorrection:   {Least: -100_000, Most: 100_000},
		ParameterUncertainty:  {Most: 50_000},
		ParameterLength:       {Least: 1, Most: 60},
		ParameterMaximumPower: {Least: 1, Most: 1_000_000_000},
	}
}

// InRange reports whether the module accepts the parameters.
func InRange(parameters []int64) bool {
	if len(parameters) != ParameterCount {
		return false
	}
	for i, r := range Ranges(nil) {
		if parameters[i] < r.Least || parameters[i] > r.Most {
			return false
		}
	}
	return true
}

// Measure is the module's twin. It returns the exact result bytes for the exact input bytes.
func Measure(input []byte) []byte {
	values := make([]int64, ValueCount)
	code := measure(input, values)
	result, _ := abi.EncodeOutput(abi.Output{Code: code, Values: values}) // the code and the size are within the limits
	return result
}

func measure(input []byte, v []int64) uint32 {
	in, err := abi.DecodeInput(input)
	if err != nil || in.SampleRateMillihertz != RateMillihertz || !InRange(in.Parameters) ||
		len(in.Samples)*len(in.Samples[0]) > maxWords {
		return MalformedInput
	}
	s, code := SampleOf(in.Samples)
	if code != Valid {
		return code
	}
	p := in.Parameters
	v[ValueIntervals], v[ValueStart] = int64(len(s.Intervals)), s.Start().Unix()
	v[ValueEnd] = v[ValueStart] + 60*p[ParameterLength]*v[ValueIntervals]
	for i, c := range s.Intervals {
		v[ValuePowerCuts] |= int64(c.Status&PowerWasCut) << i
	}
	if code := s.Refusal(p); code != Valid {
		return code
	}
	for d, reading := range s.Registers {
		opening := calibrated(reading, p)
		before := opening
		for i, c := range s.Intervals {
			reading += uint64(c.Energy[d])
			after := calibrated(reading, p)
			v[ValueImports+d*MaxIntervals+i], before = after-before, after
		}
		total := before - opening
		v[ValueImportRegister+d], v[ValueImport+2*d] = opening, total
		v[ValueImportUncertainty+2*d] = (total*p[ParameterUncertainty]+999_999)/1_000_000 + calibrated(1, p) + 2
	}
	return Valid
}

// Refusal returns the first reason not to measure s, or Valid. The parameters must be in range.
func (s *Sample) Refusal(p []int64) uint32 {
	var status Status
	for _, c := range s.Intervals {
		status |= c.Status
	}
	switch {
	case status > PowerWasCut|ClockWasInvalid|ChipHadFault:
		return UnknownStatus
	case status&ClockWasInvalid != 0:
		return ClockInvalid
	case int64(s.StartMinute)%p[ParameterLength] != 0:
		return NotAligned
	case status&ChipHadFault != 0:
		return ChipFault
	}
	for d, reading := range s.Registers {
		if reading >= registerLimit || reading/uint64(p[ParameterConstant]) >= 1e12 {
			return RegisterRange
		}
		for _, c := range s.Intervals {
			if n := uint64(c.Energy[d]); n > 0 && calibrated(n-1, p) > p[ParameterMaximumPower]*p[ParameterLength]*1000/60 {
				return PowerRange
			}
		}
	}
	return Valid
}

// calibrated converts counts to mWh, rounded down. Unlike the module, it computes with 128 bits.
func calibrated(counts uint64, p []int64) int64 {
	high, low := bits.Mul64(counts, uint64(1_000_000+p[ParameterCorrection]))
	quotient, _ := bits.Div64(high, low, uint64(p[ParameterConstant]))
	return int64(quotient)
}
