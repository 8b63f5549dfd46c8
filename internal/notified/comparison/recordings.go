package comparison

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"sort"
	"strings"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/algorithms/instrument"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/operate/fit"
)

// A Bench runs a module on recordings.
type Bench struct {
	Module     []byte
	Schema     *approval.Schema
	Parameters []int64
	FuelLimit  uint64
	// RateMillihertz is the sample rate of recordings whose row does not give one in a "rate" column.
	RateMillihertz uint64

	// Scaling describes how Read converts the numbers of a file to samples, for the report. It may be empty.
	Scaling string

	Files []string // names of the recordings
	// Read returns the samples of one of Files, by channel. It is called once for each paired recording.
	Read func(file string, rateMillihertz uint64) ([][]int16, error)
	// StatedRate returns the sample rate that one of Files states, or 0. It is called only if neither the row nor
	// RateMillihertz gives one, and may be nil.
	StatedRate func(file string) (millihertz uint64, err error)

	ValuesOnly bool // no row can demand a refusal
}

// batchSize limits the number of recordings in memory.
const batchSize = 64

// baseName removes the directories of any operating system.
func baseName(file string) string { return file[strings.LastIndexAny(file, `/\`)+1:] }

func foldName(file string) string { return strings.ToLower(tidy(baseName(file))) }

// sortKey orders file names so that those which differ only in their extension are adjacent.
func sortKey(file string) string {
	name := foldName(file)
	return strings.TrimSuffix(name, path.Ext(name)) + "\x00" + path.Ext(name)
}

// named returns the files that a row names, ignoring case and directories. The extension is optional.
func named(keys []string, name string) span {
	between := func(from, to string) span { return span{sort.SearchStrings(keys, from), sort.SearchStrings(keys, to)} }
	if s := between(sortKey(name), sortKey(name)+"\x00"); s.from < s.to && path.Ext(foldName(name)) != "" {
		return s
	}
	return between(foldName(name)+"\x00", foldName(name)+"\x01")
}

// Recordings compares a module's results with the reference table, pairing them by file name. The module runs in the
// sandbox. It returns a FaultsError for errors in the table, and an *OptionError for wrong or missing options.
func Recordings(ctx context.Context, t *Table, b Bench, o Options) (*Report, error) {
	f, err := o.field(b.Schema, nil)
	if err != nil {
		return nil, err
	}
	permissible, err := o.limits(f)
	if err != nil {
		return nil, err
	}
	l, err := t.layout(&o, ByName)
	if err != nil {
		return nil, err
	}

	files := slices.Clone(b.Files)
	slices.SortFunc(files, func(x, y string) int {
		return cmp.Or(cmp.Compare(sortKey(x), sortKey(y)), cmp.Compare(x, y))
	})
	files = slices.Compact(files)
	keys, list := make([]string, len(files)), make([]measurement, len(files))
	for i, file := range files {
		keys[i], list[i] = sortKey(file), measurement{label: baseName(file), limits: permissible}
	}

	var demanded demands
	if !b.ValuesOnly {
		if demanded, err = l.demands(&o, f, b.Schema.Refusals); err != nil {
			return nil, err
		}
	}
	warnings := l.restoreFooter(demanded, keys)
	rows, err := l.references(&o)
	if err != nil {
		return nil, err
	}
	report := newReport(l, &o, f)
	report.Warnings = warnings
	if err := l.readDemandsAndValues(&o, f, demanded, rows, report); err != nil {
		return nil, err
	}
	rates, err := l.rates(&o)
	if err != nil {
		return nil, err
	}
	report.Permissible = []string{permissible.text(f.Unit)}
	b.describe(report)

	spans := make([]span, len(rows))
	for i, ref := range rows {
		spans[i] = named(keys, ref.key)
	}
	var jobs []job
	claimed := claims(spans, len(list))
	for i, s := range spans {
		if !s.paired(claimed) {
			continue
		}
		rate, err := b.rate(files[s.from], rates[i])
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, job{files[s.from], rate, &list[s.from]})
	}
	for batch := range slices.Chunk(jobs, batchSize) {
		if err := b.run(ctx, f, batch); err != nil {
			return nil, err
		}
	}
	report.judge(rows, spans, list, ByName)
	return report, nil
}

// rate returns a recording's sample rate in mHz. ofRow is 0 unless the reference table gives it.
func (b *Bench) rate(file string, ofRow uint64) (rate uint64, err error) {
	rate = cmp.Or(ofRow, b.RateMillihertz)
	if rate == 0 && b.StatedRate != nil {
		if rate, err = b.StatedRate(file); err != nil {
			return 0, err
		}
	}
	if rate == 0 {
		return 0, optionError("the sample rate of %s is missing: give --rate, or a column \"rate (Hz)\"", file)
	}
	return rate, nil
}

func (b *Bench) describe(r *Report) {
	id := digest.Plain(b.Module)
	r.Subject = "module " + id.Short()
	if _, known := instrument.ByModule(id); known != nil {
		r.Subject = "module " + known.Name + " " + known.Version
	}
	r.Instrument = []Fact{{"Measurements", "recordings, computed by " + r.Subject}, {"Module SHA-256", id.String()},
		{"Parameters", parametersText(b.Schema, b.Parameters)}}
	if b.Scaling != "" {
		r.Instrument = append(r.Instrument, Fact{"Scaling", b.Scaling})
	}
	if b.RateMillihertz != 0 {
		r.Instrument = append(r.Instrument, Fact{"Sample rate",
			approval.ShortDecimal(int64(b.RateMillihertz), -3) + " Hz, unless the reference table gives one"})
	}
	r.Notes = append(r.Notes, "The recordings are plain files: no meter signed them, and no ledger certified them.")
}

// A job is a recording to compute.
type job struct {
	file string
	rate uint64 // mHz
	into *measurement
}

func (b *Bench) run(ctx context.Context, f approval.Field, jobs []job) error {
	vectors := make([]fit.Vector, len(jobs))
	for i, j := range jobs {
		if err := ctx.Err(); err != nil {
			return err
		}
		samples, err := b.Read(j.file, j.rate)
		if err != nil {
			return err
		}
		vectors[i] = fit.Vector{Name: j.file,
			Input: abi.Input{SampleRateMillihertz: j.rate, Parameters: b.Parameters, Samples: samples}}
		input, err := abi.EncodeInput(vectors[i].Input)
		if err != nil {
			return fmt.Errorf("%s: %w", j.file, err)
		}
		j.into.digest = digest.Plain(input).String()
	}
	results, err := fit.Run(ctx, b.Module, b.Schema, b.FuelLimit, vectors)
	if err != nil {
		return err
	}
	for i, result := range results {
		m := jobs[i].into
		m.code = result.Code
		if result.Code == b.Schema.CodeName(abi.CodeValid) && result.Why == "" {
			m.value = valueOf(result.Values, f)
			m.stated = statedUncertainty(result.Values, f)
			continue
		}
		m.refusedBySchema = result.Why == ""
		m.kind, m.cause = Refused, refusalText(result.Code, cmp.Or(result.Why, result.Cause))
	}
	return nil
}

func refusalText(code, cause string) string { return strings.TrimSuffix(code+": "+cause, ": ") }
