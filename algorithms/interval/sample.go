package interval

import "time"

// Directions of the flow of energy. They index the arrays of this package.
const (
	Import = iota // to the load
	Export        // from the load
)

// registerLimit is the smallest reading, in counts, that the module refuses under all parameters.
const registerLimit = 1 << 62

// Status holds the flags of an interval.
type Status uint16

// The flags.
const (
	PowerWasCut     Status = 1 << iota // the supply failed for part or all of the interval; the counts are valid
	ClockWasInvalid                    // the sensor unit did not know the time
	ChipHadFault                       // the counts cannot be trusted
)

// Counts holds a metering chip's output for one interval.
type Counts struct {
	Energy [2]uint32
	Status Status
}

// Sample is the content of a raw vector.
type Sample struct {
	StartMinute uint32    // start of the first interval, in minutes since 1970
	Registers   [2]uint64 // sums of all counts before the first interval
	Intervals   []Counts
}

// Start returns the start of the first interval.
func (s *Sample) Start() time.Time { return time.Unix(60*int64(s.StartMinute), 0).UTC() }

// Next returns an empty sample that continues s, for intervals of the given number of minutes.
func (s *Sample) Next(minutes int64) Sample {
	next := Sample{StartMinute: s.StartMinute + uint32(int64(len(s.Intervals))*minutes), Registers: s.Registers}
	for _, c := range s.Intervals {
		next.Registers[Import] += uint64(c.Energy[Import])
		next.Registers[Export] += uint64(c.Energy[Export])
	}
	return next
}

// Channels returns the raw vector, indexed as [channel][row].
func (s *Sample) Channels() [][]int16 {
	channels := make([][]int16, Channels)
	for c := range channels {
		channels[c] = make([]int16, 0, headRows+len(s.Intervals))
	}
	row := func(imported, exported uint32, last uint16) {
		for c, word := range [Channels]uint32{imported, imported >> 16, exported, exported >> 16, uint32(last)} {
			channels[c] = append(channels[c], int16(word))
		}
	}
	row(uint32(s.Registers[Import]), uint32(s.Registers[Export]), uint16(s.StartMinute))
	row(uint32(s.Registers[Import]>>32), uint32(s.Registers[Export]>>32), uint16(s.StartMinute>>16))
	for _, c := range s.Intervals {
		row(c.Energy[Import], c.Energy[Export], uint16(c.Status))
	}
	return channels
}

// SampleOf is the inverse of Sample.Channels. The channels must have equal lengths. It returns ChannelCount or
// IntervalCount for a vector of the wrong shape, and otherwise Valid.
func SampleOf(channels [][]int16) (Sample, uint32) {
	if len(channels) != Channels {
		return Sample{}, ChannelCount
	}
	n := len(channels[0]) - headRows
	if n < 1 || n > MaxIntervals {
		return Sample{}, IntervalCount
	}
	word := func(channel, row int) uint32 { return uint32(uint16(channels[channel][row])) }
	pair := func(d, row int) uint32 { return word(2*d, row) | word(2*d+1, row)<<16 }
	s := Sample{StartMinute: word(statusChannel, 0) | word(statusChannel, 1)<<16, Intervals: make([]Counts, n)}
	for d := range s.Registers {
		s.Registers[d] = uint64(pair(d, 0)) | uint64(pair(d, 1))<<32
	}
	for i := range s.Intervals {
		row := headRows + i
		s.Intervals[i] = Counts{[2]uint32{pair(Import, row), pair(Export, row)}, Status(word(statusChannel, row))}
	}
	return s, Valid
}
