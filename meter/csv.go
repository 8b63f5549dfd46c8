package meter

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/sample"
	"github.com/lacre-metrology/lacre/internal/formats/wav"
	"github.com/lacre-metrology/lacre/platform/tabular"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// MaxRecordingBytes limits the size of a recording file. It is enough for the largest raw vector at 24 characters per
// number.
const MaxRecordingBytes = 64 << 20

// ImportOptions control how the numbers in a file become 16-bit samples. The zero value selects automatic scaling;
// see Scale.
type ImportOptions struct {
	// Scale is in counts per unit of the file. Each value becomes round((value - Offset) * Scale), with ties to
	// even, and must fit in 16 bits. If Scale is 0, scaling is automatic: the first row is the zero of each
	// channel, and a common scale maps the largest deviation to 24,000. Nothing then looks saturated, and the
	// channels keep their proportions.
	Scale  float64
	Offset float64 // in the file's units; used only if Scale is set
	// Scales replaces Scale with one scale per channel, for columns in different units such as volts and amperes.
	// Each is in counts per unit and must not be 0. Zero in the file then maps to sample 0.
	Scales []float64
	// Units names the unit of each of Scales, "V" or "A". If it is set, values that the file states in a multiple of
	// that unit, such as mA, are converted, and any other stated unit is an error.
	Units []string
	// Wide makes each column a pair of channels with counts of up to 32 bits; see SplitWide. It needs Scale or Scales.
	Wide bool
	// Whole declares that a WAV file is complete although its header states no length, as after writing to a pipe.
	// A length that the header does state is still checked.
	Whole bool

	// Comma is the column separator, or 0 to detect it. If it is set and DecimalComma is not, numbers use decimal
	// points.
	Comma        rune
	DecimalComma bool // as in "0,25"; detected if neither this nor Comma is set

	// RateHz is the number of rows per second, if known. A column of times, and a rate or sample interval that
	// the file states, must agree with it.
	RateHz float64

	// TimeColumns are the columns that have times or row numbers, counted from 1 as in the file. All others are
	// channels. If it is nil, ReadRecording finds them; if it is empty but not nil, there are none.
	TimeColumns []int
	// NoRamps is set if no channel of the instrument changes by even steps over a whole recording. If it is set, any
	// column with even steps is treated as a time column, whatever its name.
	NoRamps bool
}

// autoPeak is the sample value to which automatic scaling maps the largest deviation.
const autoPeak = 24_000

// LineError reports which line of a file cannot be read, and why.
type LineError = tabular.Error

// Recording is the content of a recording file.
type Recording struct {
	Channels [][]int16 // one slice per channel, ready for Capture.Channels
	Names    []string  // each channel's heading, such as "I (mA)"; empty if it has none
	Remarks  []string  // notes for the user on parts of the file that are not samples
	Rounding string    // describes the first column that loses resolution by scaling; empty if none does
	RateHz   float64   // the sample rate of a WAV file; 0 for a text file
}

// ImportCSV is ReadRecording without the remarks.
func ImportCSV(r io.Reader, options ImportOptions) ([][]int16, error) {
	recording, err := ReadRecording(r, options)
	if err != nil {
		return nil, err
	}
	return recording.Channels, nil
}

// ReadRecording reads a recording saved by a spreadsheet, a data logger or a program. The file has one column per
// channel (1 to sample.MaxChannels) and one row per instant, with numbers in any unit. Commas, semicolons, tabs,
// bars or spaces separate the columns, and numbers use decimal points or commas. Titles, headers and units may
// precede the numbers, settings or a column of remarks may be beside them, and a footer may follow. Lines that begin
// with # and have no further cells are comments. Empty lines and empty columns are ignored. A column of times is
// checked and then dropped. Without such a column, an empty line among the numbers is an error, because a row may be
// missing there. The text must be in UTF-8, or in UTF-16 with a byte-order mark.
//
// A non-numeric cell, a missing cell and a gap in the times are errors, because a lost sample changes the result.
// Ambiguous input is an error too.
//
// The sampling rate is the meter's (Config), and the rows must have been taken at that
// rate. Nothing is resampled. Errors that concern a line are *LineError.
// testdata/example.csv is an example.
//
// A WAV file with integer PCM of up to 32 bits is recognised by its content. Its samples are counts, and are never
// scaled automatically. A scale that would round one is an error, and more than 16 bits need Wide or a scale. A file
// that states no length needs Whole. The options for separators and times do not apply.
func ReadRecording(r io.Reader, options ImportOptions) (*Recording, error) {
	if notFinite(options.Scale) || notFinite(options.Offset) {
		return nil, fmt.Errorf("scale %v and offset %v are not finite", options.Scale, options.Offset)
	}
	if slices.ContainsFunc(options.Scales, func(s float64) bool { return notFinite(s) || s == 0 }) {
		return nil, fmt.Errorf("scales %v: want a finite one other than 0 for each channel", options.Scales)
	}

	content := bufio.NewReader(r)
	head, err := content.Peek(wav.HeadBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if wav.Is(head) {
		return readWAV(content, options)
	}
	return readCSV(content, options)
}

// readCSV is ReadRecording for a text file.
func readCSV(r io.Reader, options ImportOptions) (*Recording, error) {
	if options.Wide && options.Scale == 0 && options.Scales == nil {
		return nil, errors.New("wide counts need a scale other than 0; use 1 if the file contains counts")
	}
	if options.DecimalComma && options.Comma == ',' {
		return nil, errors.New("a comma cannot separate both columns and decimals")
	}
	text, err := readText(r)
	if err != nil {
		return nil, err
	}
	table, err := tabular.ReadNumbers(string(text), tabular.Options{
		Separator: options.Comma, DecimalComma: options.DecimalComma,
		MaxRows: sample.MaxSamplesPerChannel, MaxColumns: sample.MaxChannels + maxTimes,
	})
	if err != nil {
		return nil, err
	}
	if err := checkStatedRate(table.Notes, options.RateHz); err != nil {
		return nil, err
	}
	channels, remarks, whole, err := withoutTimes(table, options)
	if err != nil {
		return nil, err
	}
	if table.Gap > 0 && !whole { // no time column is available to show that no row is missing
		return nil, &LineError{Line: table.Gap, Reason: "it is empty, and numbers follow: a missing row changes " +
			"the result, so export the table again; delete the line only if nothing is missing there"}
	}
	if n := len(channels); n == 0 || n > sample.MaxChannels {
		left := ""
		if len(remarks) > 0 {
			left = " beside the times"
		}
		return nil, &LineError{Line: table.Lines[0],
			Reason: fmt.Sprintf("number of channels%s: %d, want 1 to %d, one column for each", left, n, sample.MaxChannels)}
	}
	if n := len(options.Scales); n > 0 && n != len(channels) {
		return nil, &LineError{Line: table.Lines[0],
			Reason: fmt.Sprintf("number of channels: %d, but there are scales for %d", len(channels), n)}
	}
	names := make([]string, len(channels))
	for c, channel := range channels {
		above := slices.Clone(channel.Names)
		slices.Reverse(above)
		names[c] = strings.TrimSpace(strings.Join(above, " "))
	}
	converted, err := convert(table, channels, names, options.Units)
	if err != nil {
		return nil, err
	}
	if options.Wide {
		var halves []string
		for _, name := range names {
			halves = append(halves, name, name)
		}
		if names = halves; len(names) > sample.MaxChannels {
			return nil, &LineError{Line: table.Lines[0], Reason: fmt.Sprintf(
				"%d columns of wide counts need %d channels, want at most %d", len(channels), len(names), sample.MaxChannels)}
		}
	}
	samples, rounding, err := quantised(channels, table.Lines, options)
	remarks = slices.Concat(table.Remarks, remarks, converted)
	return &Recording{Channels: samples, Names: names, Remarks: remarks, Rounding: rounding}, err
}

// readText reads a file of up to MaxRecordingBytes. It stops early if the start of the file has no line ending.
func readText(r io.Reader) ([]byte, error) {
	var b bytes.Buffer
	_, err := io.CopyN(&b, r, 2*tabular.MaxLineBytes) // UTF-16 needs twice the bytes
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if b.Len() == 2*tabular.MaxLineBytes && !bytes.ContainsAny(b.Bytes(), "\r\n") {
		if _, err := userfile.Text(b.Bytes()); err != nil {
			return nil, err
		}
		return nil, &LineError{Line: 1,
			Reason: fmt.Sprintf("it has more than %d bytes: a recording has one row on each line; "+
				"is it the right file?", tabular.MaxLineBytes)}
	}
	if _, err := b.ReadFrom(io.LimitReader(r, int64(MaxRecordingBytes+1-b.Len()))); err != nil {
		return nil, err
	}
	if b.Len() > MaxRecordingBytes {
		return nil, fmt.Errorf("it has more than %s, too many for a recording; is it the right file?",
			userfile.Size(MaxRecordingBytes))
	}
	return userfile.Text(b.Bytes())
}

func notFinite(x float64) bool { return math.IsNaN(x) || math.IsInf(x, 0) }

// quantised scales the values to 16 bits, or to wide counts. It describes the first column that loses resolution.
func quantised(channels []tabular.Column, lines []int, options ImportOptions) (
	samples [][]int16, rounding string, err error) {
	most := int64(math.MaxInt16)
	if options.Wide {
		most = math.MaxInt32
	}
	scales, offsets := scaling(channels, options)
	chosen := options.Units == nil && (options.Scale != 0 || options.Scales != nil)
	for c, channel := range channels {
		counts := make([]int32, len(lines))
		for i, v := range channel.Values {
			x := math.RoundToEven((v - offsets[c]) * scales[c])
			if !(x >= float64(-most-1) && x <= float64(most)) { // also true if x is NaN
				return nil, "", &LineError{Line: lines[i], Column: channel.Number, Reason: fmt.Sprintf(
					"%.15g becomes sample %.15g, which is outside %d to %d%s", v, x, -most-1, most, options.wideHint())}
			}
			counts[i] = int32(x)
		}
		high, low := SplitWide(counts)
		if options.Wide {
			samples = append(samples, high)
		}
		samples = append(samples, low)
		if rounding == "" && losesResolution(channel.Values, counts, scales[c], offsets[c], chosen) {
			rounding = fmt.Sprintf("column %d is rounded to steps of %.6g%s",
				channel.Number, 1/math.Abs(scales[c]), options.wideHint())
		}
	}
	return samples, rounding, nil
}

// wideHint returns the end of a message about values that need more bits.
func (o *ImportOptions) wideHint() string {
	if o.Wide || o.Units != nil || o.NoRamps { // the last two are set for instruments with 16-bit samples
		return ""
	}
	return "; if the module reads wide counts, --wide carries 32 bits"
}

// losesResolution reports whether whole numbers, probably a converter's counts, were scaled down and rounded.
// If the user chose the scale, it also reports whether any two different values became the same count.
func losesResolution(values []float64, counts []int32, scale, offset float64, chosen bool) bool {
	whole := true
	rounded := false
	seen := map[int32]float64{}
	for i, v := range values {
		if other, ok := seen[counts[i]]; ok && other != v && chosen {
			return true
		}
		seen[counts[i]] = v
		whole = whole && v == math.Trunc(v)
		rounded = rounded || math.Abs(float64(counts[i])/scale+offset-v) >= 0.5
	}
	return whole && rounded && math.Abs(scale) < 1
}

// scaling returns each channel's scale, and the offset that is subtracted before scaling.
func scaling(channels []tabular.Column, options ImportOptions) (scales, offsets []float64) {
	offsets = make([]float64, len(channels))
	if options.Scales != nil {
		return options.Scales, offsets
	}
	scale := options.Scale
	for c := range offsets {
		offsets[c] = options.Offset
		if scale == 0 {
			offsets[c] = channels[c].Values[0]
		}
	}
	if scale == 0 {
		scale = automaticScale(channels, offsets)
	}
	return slices.Repeat([]float64{scale}, len(channels)), offsets
}

// automaticScale returns the scale that maps the largest deviation to autoPeak, or 1 if there is no deviation.
func automaticScale(channels []tabular.Column, offsets []float64) float64 {
	largest := 0.0
	for c, channel := range channels {
		for _, v := range channel.Values {
			largest = max(largest, math.Abs(v-offsets[c]))
		}
	}
	if largest == 0 {
		return 1
	}
	return autoPeak / largest
}
