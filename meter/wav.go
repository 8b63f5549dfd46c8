package meter

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/formats/wav"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// readWAV is ReadRecording for a WAV file.
func readWAV(r io.Reader, options ImportOptions) (*Recording, error) {
	content, err := io.ReadAll(io.LimitReader(r, MaxRecordingBytes+1))
	if err != nil {
		return nil, err
	}
	if len(content) > MaxRecordingBytes {
		return nil, fmt.Errorf("it has more than %s: cut it to one measurement", userfile.Size(MaxRecordingBytes))
	}
	file, err := wav.Parse(content, options.Whole)
	if errors.Is(err, wav.ErrNoLength) {
		return nil, fmt.Errorf("%w: give --whole if the recording ended normally and all of it was copied", err)
	}
	if err != nil {
		return nil, err
	}
	if err := checkWAV(file, options); err != nil {
		return nil, err
	}

	recording := &Recording{RateHz: float64(file.RateHz)}
	if file.Bits < file.StoredBits {
		recording.Remarks = []string{fmt.Sprintf("each count is the upper %d of a sample's %d bits, as the header "+
			"states", file.Bits, file.StoredBits)}
	}
	for channel := range file.Channels {
		counts, err := exactCounts(file, channel, options)
		if err != nil {
			return nil, err
		}
		high, low := SplitWide(counts)
		if options.Wide {
			recording.Channels = append(recording.Channels, high)
		}
		recording.Channels = append(recording.Channels, low)
	}
	recording.Names = make([]string, len(recording.Channels))
	return recording, nil
}

// checkWAV compares a file's format with the options and with the limits of a sample.
func checkWAV(file *wav.File, options ImportOptions) error {
	scaled := options.Scale != 0 || options.Scales != nil
	switch {
	case options.RateHz != 0 && math.Round(options.RateHz*1000) != float64(file.RateHz)*1000:
		return fmt.Errorf("the file states a rate of %d Hz, but --rate or the meter has %.10g Hz: recordings are not "+
			"resampled, so leave out --rate, or record at that rate", file.RateHz, options.RateHz)
	case file.Channels > sample.MaxChannels:
		return fmt.Errorf("it has %d channels, want at most %d: export only those that the module reads",
			file.Channels, sample.MaxChannels)
	case options.Wide && 2*file.Channels > sample.MaxChannels:
		return fmt.Errorf("it has %d channels, want at most %d with wide counts: export only those that the module "+
			"reads", file.Channels, sample.MaxChannels/2)
	case file.Frames() > sample.MaxSamplesPerChannel:
		return fmt.Errorf("it has %d samples per channel, want at most %d: cut it to one measurement", file.Frames(),
			sample.MaxSamplesPerChannel)
	case options.Scales != nil && len(options.Scales) != file.Channels:
		return fmt.Errorf("number of channels: %d, but there are scales for %d", file.Channels, len(options.Scales))
	case options.Units != nil:
		return errors.New("a WAV file has counts, not volts and amperes")
	case file.Bits > 16 && !options.Wide && !scaled:
		padding := 1 << (file.Bits - 16)
		return fmt.Errorf("it has %d-bit samples, but a channel has 16 bits, and none are dropped: give --wide if "+
			"the module reads wide counts, --scale %s (1/%d) if the file holds padded 16-bit counts, or --scale 1 "+
			"if its counts fit as they are", file.Bits, strconv.FormatFloat(1/float64(padding), 'f', -1, 64), padding)
	}
	return nil
}

// exactCounts returns the scaled counts of a channel. It never rounds.
func exactCounts(file *wav.File, channel int, options ImportOptions) ([]int32, error) {
	scale := cmp.Or(options.Scale, 1)
	offset := 0.0
	if options.Scales != nil {
		scale = options.Scales[channel]
	} else if options.Scale != 0 {
		offset = options.Offset
	}
	most := float64(math.MaxInt16)
	if options.Wide {
		most = math.MaxInt32
	}

	counts := make([]int32, file.Frames())
	for i := range counts {
		count := float64(file.Count(i, channel))
		x := (count - offset) * scale
		fault := ""
		switch {
		case x < -most-1 || x > most:
			fault = fmt.Sprintf("is outside %.0f to %.0f", -most-1, most)
		case x != math.Trunc(x) || math.Round(x/scale+offset) != count:
			fault = "would lose bits"
		}
		if fault != "" {
			return nil, fmt.Errorf("channel %d, sample %d: count %.0f becomes %.15g, which %s: check --scale%s",
				channel+1, i+1, count, x, fault, options.wideHint())
		}
		counts[i] = int32(x)
	}
	return counts, nil
}
