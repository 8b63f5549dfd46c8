package meter_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/formats/wav/wavtest"
	"github.com/lacre-metrology/lacre/internal/testing/testmemory"
	"github.com/lacre-metrology/lacre/meter"
)

func TestWAVCountsAreExactOrRefused(t *testing.T) {
	type options = meter.ImportOptions
	stereo := wavtest.PCM(2, 8000, 16, 3, -32768, 4, 32767)
	deep := wavtest.PCM(1, 8000, 24, 8388607, -1)
	padded := wavtest.PCM(1, 8000, 24, 256, -8388608)
	for _, c := range []struct {
		file    string
		options options
		want    string
	}{
		{stereo, options{}, "8000 Hz [[3 4] [-32768 32767]]"},
		{stereo, options{RateHz: 8000, Scale: 1}, "[[3 4] [-32768 32767]]"},
		{stereo, options{Scales: []float64{-2, 1}}, "[[-6 -8] [-32768 32767]]"},
		{stereo, options{Wide: true}, "[[0 0] [3 4] [-1 0] [-32768 32767]]"},
		{stereo, options{RateHz: 8000.001}, "states a rate of 8000 Hz"},
		{stereo, options{Scale: 0.5}, "count 3 becomes 1.5, which would lose bits"},
		{stereo, options{Scale: 1e-20, Offset: 1e20}, "would lose bits"},
		{stereo, options{Scale: 1, Offset: 1}, "channel 2, sample 1: count -32768 becomes -32769, which is outside"},
		{stereo, options{Scales: []float64{1}}, "there are scales for 1"},
		{stereo, options{Scales: []float64{1, 1}, Units: []string{"V", "A"}}, "not volts"},
		{deep, options{Wide: true}, "[[127 -1] [-1 -1]]"},
		{deep, options{Scale: 1}, "is outside -32768 to 32767"},
		{wavtest.PCM(1, 8000, 24, 257), options{Scale: 1.0 / 256}, "would lose bits"},
		{wavtest.PCM(1, 8000, 24, 1), options{}, "give --wide"},
		{wavtest.PCM(1, 8000, 8, 0, 255), options{}, "[[-128 127]]"},
		{wavtest.PCM(1, 8000, 32, 1<<16), options{}, "--scale 0.0000152587890625 (1/65536)"},
		{wavtest.PCM(1, 8000, 32, 1<<16, -1<<31), options{Scale: 0.0000152587890625}, "[[1 -32768]]"},
		{wavtest.PCM(1, 8000, 32, 1<<31-1, -1<<31), options{Wide: true}, "[[32767 -32768] [-1 0]]"},
		{wavtest.PCM(1, 8000, 32, -7), options{Scale: 1}, "[[-7]]"},
		{wavtest.Piped(stereo), options{}, "give --whole"},
		{wavtest.Piped(stereo), options{Whole: true}, "[[3 4] [-32768 32767]]"},
		{stereo[:len(stereo)-4], options{Whole: true}, "truncated"},
		{padded, options{Scale: 1.0 / 256}, "[[1 -32768]]"},
		{wavtest.PCM(16, 1, 16, make([]int, 16)...), options{}, "1 Hz [[0] [0]"},
		{wavtest.PCM(17, 1, 16, make([]int, 17)...), options{}, "want at most 16"},
		{wavtest.PCM(9, 1, 24, make([]int, 9)...), options{Wide: true}, "want at most 8"},
		{wavtest.PCM(1, 1, 16, make([]int, sample.MaxSamplesPerChannel)...), options{}, "1 Hz [[0 0"},
		{wavtest.PCM(1, 1, 16, make([]int, sample.MaxSamplesPerChannel+1)...), options{}, "want at most 131072"},
	} {
		recording, err := meter.ReadRecording(iotest.OneByteReader(strings.NewReader(c.file)), c.options)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(recording.RateHz, " Hz ", recording.Channels)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %.200s, want %s", c.options, got, c.want)
		}
	}
}

func TestAWAVFileCostsWhatItsSizeSuggests(t *testing.T) {
	empty := wavtest.Piped(wavtest.PCM(1, 1, 8))
	largest := wavtest.PCM(8, 1, 32, make([]int, 8*sample.MaxSamplesPerChannel)...)
	for want, file := range map[string]string{
		"":                    largest,
		"want at most 131072": empty + strings.Repeat("a", 16<<20),
		"more than 64 MiB":    empty + strings.Repeat("a", meter.MaxRecordingBytes),
		"it has no chunk":     wavtest.RIFF(strings.Repeat(wavtest.Chunk("JUNK", ""), 1<<20)),
	} {
		testmemory.Check(t, len(file), want, func() error {
			_, err := meter.ReadRecording(strings.NewReader(file), meter.ImportOptions{Wide: true, Whole: true})
			return err
		})
	}
}

func TestALongTextRecordingNamesTheLimit(t *testing.T) {
	for _, rows := range []int{sample.MaxSamplesPerChannel + 1, 140_000} {
		_, err := meter.ReadRecording(strings.NewReader(strings.Repeat("7\n", rows)), meter.ImportOptions{})
		if err == nil || !strings.Contains(err.Error(), "more than 131072 rows") {
			t.Errorf("%d rows: %v", rows, err)
		}
	}
}
