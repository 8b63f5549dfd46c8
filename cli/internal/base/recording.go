package base

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/simulate"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// RecordingForms is the help text on the files that importFile reads. docs/reference/files.md has the full list.
const RecordingForms = `A recording is a text file with one column per channel and one row per sampling
instant. Columns are separated by commas, semicolons, tabs or spaces. Decimal
points and decimal commas are accepted, in UTF-8 or UTF-16. Titles, names and
units may precede the numbers. Stated units and rates are applied or checked. A
line with a single cell that starts with # is a comment. A time column is
checked and then ignored; select it with --time-column. If a cell is missing,
ambiguous or not a number, the command reports the line and signs nothing.

A WAV file with integer PCM is a recording too. It states its rate, and its
counts are never rounded, so more than 16 bits need --wide.

` + CountsForm

// RecordingFlags selects recordings and describes their format.
type RecordingFlags struct {
	Files     []string
	names     []string // of the recordings that Read returned; files of import and of export make one recording
	separator string
	times     string
	round     bool
	Options   meter.ImportOptions
	// These fields apply if --scale is not given. scaleOf returns a channel's counts per volt or ampere, if the
	// instrument has units. The flag (unknown) is true if the module might depend on the amplitude of its signals.
	scaleOf func(channel int) float64
	unknown bool
	table   intervalfile.Options // Minutes is 0 unless the recordings are tables of intervals
	Valued  bool                 // the values matter, so never guess the scale for an unknown module

	// MeterNumbers identify the meter. Each table that is read must agree with them, and adds its own.
	MeterNumbers intervalfile.MeterNumbers
	renumbered   bool
	// Remembered are the meter's answers about the columns of its tables, and Answered are those of the flags.
	Remembered, Answered intervalfile.ColumnAnswers

	rerun bool // the files are those of a type test's report

	statedHz map[string]float64 // the rates of the WAV files that Read returned, by name
}

// Flags declares the flags for recordings. files and rate are the help texts of --recording and --rate.
func (r *RecordingFlags) Flags(f *pflag.FlagSet, files, rate string) {
	f.StringArrayVar(&r.Files, "recording", nil, files)
	f.Float64Var(&r.Options.RateHz, "rate", 0, rate)
	f.Float64SliceVar(&r.Options.Scales, "scale", nil, "samples per unit of the file, one number for all columns or one "+
		"for each, as in 90,1000 (default: from the file)")
	f.Float64Var(&r.Options.Offset, "offset", 0, "with --scale: value that becomes sample 0")
	f.BoolVar(&r.round, "round", false, "with --scale: accept that the samples are coarser than the file's numbers")
	f.BoolVar(&r.Options.Wide, "wide", false,
		"with --scale: carry each column in two channels, for a module that reads counts of up to 32 bits")
	f.BoolVar(&r.Options.Whole, "whole", false,
		"the WAV files are complete, although they state no length, as after writing to a pipe")
	f.StringVar(&r.separator, "separator", "",
		"character between the columns, or \"tab\" or \"space\" (default: from the file)")
	f.StringVar(&r.times, "time-column", "",
		"columns with times or row numbers, as in 1 or 1,2, or \"none\" (default: from the file)")
	f.BoolVar(&r.Options.DecimalComma, "decimal-comma", false, "numbers are written as 0,25 (default: from the file)")
}

// onlyWAV reports whether there are recordings, and all are WAV files. Those need neither --rate nor --scale.
func (r *RecordingFlags) onlyWAV() bool {
	return len(r.Files) > 0 && !slices.ContainsFunc(r.Files, func(file string) bool { return !labtest.IsWAV(file) })
}

// HasRate reports whether --rate is given, or all recordings state their rate.
func (r *RecordingFlags) HasRate() bool {
	return r.Options.RateHz > 0 || r.Options.RateHz == 0 && r.onlyWAV()
}

// highestRate returns --rate or, without it, the highest rate that a recording states, in millihertz.
func (r *RecordingFlags) highestRate() uint64 {
	if r.Options.RateHz != 0 {
		return Millihertz(r.Options.RateHz)
	}
	var highest uint64
	for _, file := range r.Files {
		rate, _ := labtest.StatedRate(file) // reading the recording reports the error
		highest = max(highest, rate)
	}
	return highest
}

// ExpectRate sets the rate that WAV files must state, unless --rate is given.
func (r *RecordingFlags) ExpectRate(millihertz uint64) {
	if r.Options.RateHz == 0 && r.onlyWAV() {
		r.Options.RateHz = float64(millihertz) / 1000
	}
}

// Read reads all recordings as [file][channel][sample], and prints what it skipped.
func (r *RecordingFlags) Read(a *App) ([][][]int16, error) {
	if r.table.Minutes != 0 {
		return r.samplesOfCounts(a)
	}
	r.names = r.Files
	if !reflect.ValueOf(r.table).IsZero() {
		return nil, Usage("only an interval meter takes --import-column, --export-column, --energy-unit, --energy, " +
			"--net, --add-columns, --times, --midnight, --date-order, --skip-estimates, --meter-number, " +
			"--measured-mark, --skip-mark, --length-column, --clock, --numbered-minutes, " +
			"--empty-cells, --decimal-point, --thousands, --ignore-column and --ignore-line: leave them out")
	}
	switch runes := []rune(r.separator); {
	case r.separator == "tab":
		r.Options.Comma = '\t'
	case r.separator == "space":
		r.Options.Comma = ' '
	case len(runes) == 1:
		r.Options.Comma = runes[0]
	case len(runes) > 1:
		return nil, Usage("--separator is %q; want one character, \"tab\" or \"space\"", r.separator)
	}
	if err := r.timeColumns(); err != nil {
		return nil, err
	}
	if r.Valued && r.unknown && len(r.Options.Scales) == 0 && !r.onlyWAV() {
		return nil, Usage("give --scale: the module is not built in, so the number of converter counts per unit of the " +
			"file is unknown; use 1 if the file contains counts, or 0 if only the shape of the signals matters")
	}
	// Without --scale, the steps are the instrument's. A report's files are rounded as they were in its test.
	hasScale := len(r.Options.Scales) > 0 || r.Options.Scale != 0
	mayRound := r.round || r.rerun || !hasScale
	if len(r.Options.Scales) == 1 {
		r.Options.Scale, r.Options.Scales = r.Options.Scales[0], nil
	}
	r.statedHz = map[string]float64{}
	list := make([][][]int16, len(r.Files))
	for i, file := range r.Files {
		if err := checkCompanion(file); err != nil && r.Options.Scale == 0 && r.Options.Scales == nil {
			return nil, err // with --scale, the user has supplied what the data file lacks
		}
		recording, err := r.importFile(file, r.Options)
		if err == nil && r.Options.Scale == 0 && r.Options.Scales == nil {
			recording, err = r.scaled(a, file, recording)
		}
		if err != nil {
			return nil, err
		}
		if recording.Rounding != "" {
			if !mayRound {
				return nil, remedy.With(Usage("%s: %s", file, recording.Rounding),
					"correct --scale, or add --round if those are the steps of the meter's converter")
			}
			a.Say("%s: %s", file, recording.Rounding)
		}
		for _, remark := range recording.Remarks {
			a.Say("%s: %s", file, remark)
		}
		list[i] = recording.Channels
		r.statedHz[file] = recording.RateHz
	}
	return list, nil
}

// timeColumns sets the import options from --time-column.
func (r *RecordingFlags) timeColumns() error {
	if r.times == "" {
		return nil
	}
	r.Options.TimeColumns = []int{}
	if strings.EqualFold(r.times, "none") {
		return nil
	}
	for text := range strings.SplitSeq(r.times, ",") {
		number, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || number < 1 {
			return Usage("--time-column is %q; want the numbers of columns, counted from 1, or \"none\"", r.times)
		}
		r.Options.TimeColumns = append(r.Options.TimeColumns, number)
	}
	return nil
}

// scaled reads a recording again if its scale must not be derived from the largest deviation in the file.
func (r *RecordingFlags) scaled(a *App, file string, recording *meter.Recording) (*meter.Recording, error) {
	isWAV := recording.RateHz != 0
	if isWAV && r.scaleOf != nil {
		return nil, Usage("%s has counts, not volts and amperes: give --scale 1 if they are those of the meter's "+
			"converter", file)
	}
	if r.unknown && !r.Valued && !isWAV {
		a.Say("%s: scaled to fill the converter's range; if the module needs the true counts, give --scale "+
			"(1 where the file has counts)", file)
	}
	if r.scaleOf == nil {
		return recording, nil
	}
	options := r.Options
	for channel := range recording.Channels { // the instruments with units take a voltage, then a current
		options.Scales = append(options.Scales, r.scaleOf(channel))
		options.Units = append(options.Units, [2]string{"V", "A"}[channel%2])
	}
	recording, err := r.importFile(file, options)
	if err != nil {
		return nil, fmt.Errorf("%w: compare the order and the units of the columns with the instrument's and with the "+
			"meter's parameters, or give --scale", err)
	}
	return recording, nil
}

// ScaledFor derives the counts per unit from the parameters of a registered meter.
func (r *RecordingFlags) ScaledFor(m *meter.Registration) {
	i, c, err := simulate.Simulator(m)
	if err != nil {
		i = nil
	}
	r.scaledBy(i, c.Parameters)
}

// scaledBy is like ScaledFor for arbitrary parameters. i is nil if the instrument is not built in.
func (r *RecordingFlags) scaledBy(i *instrument.Instrument, parameters []int64) {
	r.unknown, r.Options.NoRamps = i == nil, i != nil
	if i != nil && i.Intervals {
		r.ForIntervals(parameters)
	}
	if i != nil && i.Scale != nil {
		r.scaleOf = func(channel int) float64 { return i.Scale(parameters, channel) }
	}
}

// IntervalParameters returns an interval meter's parameters. It replaces any that is out of range by the typical
// value, and leaves the refusal to the module.
func IntervalParameters(parameters []int64) []int64 {
	p := interval.TypicalParameters()
	for i, valid := range interval.Ranges(nil) {
		if len(parameters) == len(p) && parameters[i] >= valid.Least && parameters[i] <= valid.Most {
			p[i] = parameters[i]
		}
	}
	return p
}

func (r *RecordingFlags) importFile(file string, options meter.ImportOptions) (*meter.Recording, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read.
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if err := userfile.Check(file, info, meter.MaxRecordingBytes); err != nil {
		return nil, err
	}
	content := bufio.NewReaderSize(f, intervalfile.FormatBytes)
	head, err := content.Peek(intervalfile.FormatBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if err := intervalfile.CheckFormat(head); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if r.rerun {
		tested, err := r.readFile(file, meter.MaxRecordingBytes)
		if err != nil {
			return nil, err
		}
		content.Reset(bytes.NewReader(tested))
	}
	recording, err := meter.ReadRecording(content, options)
	if errors.Is(err, meter.ErrTimeColumn) {
		return nil, fmt.Errorf("%s: %w; to choose the column of times, give --time-column NUMBER or --time-column none",
			file, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return recording, nil
}

// readFile returns the content of a recording.
func (r *RecordingFlags) readFile(file string, maxBytes int64) ([]byte, error) {
	content, err := userfile.Read(file, maxBytes)
	if err != nil || !r.rerun {
		return content, err
	}
	return labtest.AsTested(content)
}

// maxConfigurationBytes limits the .cfg file beside a .dat file.
const maxConfigurationBytes = 1 << 20

// checkCompanion refuses the data file of a COMTRADE recording. That file looks like a table, but its scales are in
// the configuration file beside it.
func checkCompanion(file string) error {
	extension := filepath.Ext(file)
	if !strings.EqualFold(extension, ".dat") {
		return nil
	}
	for _, other := range []string{".cfg", ".CFG"} {
		companion := strings.TrimSuffix(file, extension) + other
		content, err := userfile.Read(companion, maxConfigurationBytes)
		if err != nil {
			continue
		}
		if err := intervalfile.CheckFormat(content); err != nil {
			return fmt.Errorf("%s belongs to %s: %w", file, companion, err)
		}
	}
	return nil
}
