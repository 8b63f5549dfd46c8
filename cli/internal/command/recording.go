package command

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/platform/userfile"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// recordingForms says which files importFile reads. docs/reference/files.md has the whole list.
const recordingForms = `A recording is a text file with one column for each channel and one row for each
moment. Commas, semicolons, tabs or spaces separate the columns; decimal points
and decimal commas both work, and so do UTF-8 and UTF-16. Titles, names and
units may precede the numbers. A line that begins with # and has a single cell
is a comment. A column of times is checked and then ignored; --time-column says
which one that is. If a cell is not a number, or is missing, or could be read in
two ways, the command names the line and signs nothing.`

// recordingFlags say which recordings are meant and how they are written.
type recordingFlags struct {
	files     []string
	separator string
	times     string
	options   meter.ImportOptions
	// Without --scale: counts for one volt or one ampere of a channel, where the instrument has units, and whether
	// nobody knows if the module needs more than the shape of its signals.
	scaleOf func(channel int) float64
	unknown bool
	valued  bool // somebody relies on the values, so a scale is never guessed for a module that nobody knows
}

func (r *recordingFlags) flags(f *pflag.FlagSet, files, rate string) {
	f.StringArrayVar(&r.files, "recording", nil, files)
	alias(f, "recording", "csv")
	f.Float64Var(&r.options.RateHz, "rate", 0, rate)
	f.Float64SliceVar(&r.options.Scales, "scale", nil, "samples per unit of the file, one number for all columns or one "+
		"for each, as in 90,1000 (default: from the file)")
	f.Float64Var(&r.options.Offset, "offset", 0, "with --scale: value that becomes sample 0")
	f.StringVar(&r.separator, "separator", "",
		"character between the columns, or \"tab\" or \"space\" (default: from the file)")
	f.StringVar(&r.times, "time-column", "",
		"columns with times or row numbers, as in 1 or 1,2, or \"none\" (default: from the file)")
	f.BoolVar(&r.options.DecimalComma, "decimal-comma", false, "numbers are written as 0,25 (default: from the file)")
}

// read reads all recordings, [file][channel][sample], and says what it left out.
func (r *recordingFlags) read(a *app) ([][][]int16, error) {
	switch runes := []rune(r.separator); {
	case r.separator == "tab":
		r.options.Comma = '\t'
	case r.separator == "space":
		r.options.Comma = ' '
	case len(runes) == 1:
		r.options.Comma = runes[0]
	case len(runes) > 1:
		return nil, usage("--separator is %q; want one character, \"tab\" or \"space\"", r.separator)
	}
	if err := r.timeColumns(); err != nil {
		return nil, err
	}
	if r.valued && r.unknown && len(r.options.Scales) == 0 {
		return nil, usage("give --scale: this program does not know the module, so it cannot tell how many counts of the " +
			"converter one unit of the file is; 1 if the file has counts, 0 if only the shape of the signals matters")
	}
	if len(r.options.Scales) == 1 {
		r.options.Scale, r.options.Scales = r.options.Scales[0], nil
	}
	list := make([][][]int16, len(r.files))
	for i, file := range r.files {
		recording, err := importFile(file, r.options)
		if err == nil && r.options.Scale == 0 && r.options.Scales == nil {
			recording, err = r.scaled(a, file, recording)
		}
		if err != nil {
			return nil, err
		}
		for _, remark := range recording.Remarks {
			a.say("%s: %s", file, remark)
		}
		list[i] = recording.Channels
	}
	return list, nil
}

// timeColumns sets the options that --time-column gives.
func (r *recordingFlags) timeColumns() error {
	if r.times == "" {
		return nil
	}
	r.options.TimeColumns = []int{}
	if strings.EqualFold(r.times, "none") {
		return nil
	}
	for text := range strings.SplitSeq(r.times, ",") {
		number, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || number < 1 {
			return usage("--time-column is %q; want the numbers of columns, counted from 1, or \"none\"", r.times)
		}
		r.options.TimeColumns = append(r.options.TimeColumns, number)
	}
	return nil
}

// scaled reads a recording again where the largest deviation in the file does not decide the scale.
func (r *recordingFlags) scaled(a *app, file string, recording *meter.Recording) (*meter.Recording, error) {
	if r.unknown && !r.valued {
		a.say("%s: scaled to fill the converter's range; if the module needs the true counts, give --scale "+
			"(1 where the file has counts)", file)
	}
	if r.scaleOf == nil {
		return recording, nil
	}
	options := r.options
	for channel, name := range recording.Names {
		prefix := ""
		if found := prefixed.FindStringSubmatch(name); found != nil {
			prefix = found[1]
			a.say("%s: %q is read in %s%s", file, name, prefix, found[2])
		}
		options.Scales = append(options.Scales, r.scaleOf(channel)*prefixes[prefix])
	}
	recording, err := importFile(file, options)
	if err != nil {
		return nil, fmt.Errorf("%w, by the meter's parameters: compare the order and the units of the columns with the "+
			"instrument's, or give --scale", err)
	}
	return recording, nil
}

// prefixed finds what stands above columns that are not in volts or amperes: "I (mA)", "U_L1 kV".
var prefixed = regexp.MustCompile(`(?:^|[^\pL])([kmµμu])([VA])(?:$|[^\pL])`)

var prefixes = map[string]float64{"k": 1e3, "": 1, "m": 1e-3, "µ": 1e-6, "μ": 1e-6, "u": 1e-6}

// scaledFor takes the counts for one unit from the parameters of a registered meter.
func (r *recordingFlags) scaledFor(m *meter.Registration) {
	i, c, err := devnet.Simulator(m)
	if err != nil {
		i = nil
	}
	r.scaledBy(i, c.Parameters)
}

// scaledBy does so for any parameters of an instrument, which is nil for one that is not built in.
func (r *recordingFlags) scaledBy(i *instrument.Instrument, parameters []int64) {
	r.unknown, r.options.NoRamps = i == nil, i != nil
	if i != nil && i.Scale != nil {
		r.scaleOf = func(channel int) float64 { return i.Scale(parameters, channel) }
	}
}

func importFile(file string, options meter.ImportOptions) (*meter.Recording, error) {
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
	recording, err := meter.ReadRecording(f, options)
	if errors.Is(err, meter.ErrTimeColumn) {
		return nil, fmt.Errorf("%s: %w; to choose the column of times, give --time-column NUMBER or --time-column none",
			file, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return recording, nil
}
