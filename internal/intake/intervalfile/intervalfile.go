// Package intervalfile reads an electricity meter's intervals from the tables that utilities, meters and data loggers
// export, and converts them to the counts that the module "interval" takes.
//
// Source: docs/energy.md, "Send your own counts".
//
// Invariants:
//   - If a table has two readings, Read returns a QuestionError that names the flags that settle it.
//   - A unit, zone, interval length or end time that the table states is used or checked.
//   - Shorter rows that state their lengths make an interval only if they cover each of its minutes once.
//   - An estimate is never returned as an interval, and no series joins the rows of two meters.
//   - The conversion to counts is exact, apart from floating-point noise and 0.5 mWh for a power, or Read fails.
//   - A table reports the direction that it lacks, and Join never takes a missing direction for zero.
//   - An unknown mark and an unexplained column of numbers need an answer, from a flag or from the meter's memory.
//   - Every column, title and row is used, or is reported in a remark.
package intervalfile

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/internal/formats/filelimit"
	"github.com/lacre-metrology/lacre/platform/tabular"
)

// Limits of a table.
const (
	MaxBytes  = 64 << 20
	maxRows   = 600_000 // a year of intervals of one minute
	maxNotes  = 10_000  // titles and comments
	maxSeries = 100     // chosen columns and registers, or columns of lengths

	// A table may have freeValues chosen cells, and one more for each bytesPerValue bytes.
	freeValues    = 1_000_000
	bytesPerValue = 4
)

// Options are the meter's parameters and the user's answers. An empty answer leaves the matter to the table.
type Options struct {
	Minutes, Constant int64          // interval_length and meter_constant
	Columns           [2][]string    // --import-column and --export-column
	File              string         // the name, for "where file=NAME"
	SeveralFiles      bool           // Join follows, so another file may have one of the directions
	EmptyCells        string         // --empty-cells: "zero" or "gap"
	Unit              string         // --energy-unit
	Energy            string         // --energy: "amounts", "readings" or "power"
	Net               bool           // --net
	AddColumns        bool           // --add-columns
	Times             string         // --times: "start", "end" or "numbered"
	Midnight          string         // --midnight: "opens" or "closes"
	Clock             string         // --clock: "local" or "counted"
	NumberedMinutes   int64          // --numbered-minutes
	DateOrder         string         // --date-order
	TimeColumns       []int          // --time-column, counted from 1
	SkipEstimates     bool           // --skip-estimates
	MeasuredMarks     []string       // --measured-mark
	SkippedMarks      []string       // --skip-mark
	LengthColumns     []string       // --length-column
	MeterNumber       string         // --meter-number
	IgnoredColumns    []string       // --ignore-column
	IgnoredLines      []string       // --ignore-line
	DecimalComma      bool           // --decimal-comma
	DecimalPoint      bool           // --decimal-point
	Thousands         bool           // --thousands
	Zone              *time.Location // --zone

	Remembered ColumnAnswers // from the meter's earlier tables
	// Attested is set if the caller compares the result with the digest in a type test's report. Unknown marks and
	// unexplained columns then need no answer.
	Attested bool
}

// A Table holds the intervals of one file, or of the files that Join has joined.
type Table struct {
	Name         string            // of the file or files
	Parts        []*Table          // the tables that were joined, if any
	Lack         *Lack             // nil if the table has both directions
	Rows         []interval.Sample // one interval each, in ascending order; there may be gaps
	HasRegisters bool              // otherwise the rows' registers are 0
	HasEnergies  bool              // some counts were converted from energies
	From, Until  time.Time         // the period of the chosen rows, including those that leave a gap
	Estimates    int               // times that are left out as estimated
	Explanations []Explanation
	Remarks      []string
	Answers      ColumnAnswers // from the flags, for the meter to remember

	// What Join needs.
	applied        [2][]string    // the values of Options.Columns that are meant for this file
	appliedAnswers []answer       // the values of the flags in Options.answers that are meant for this file
	unjoinedErr    error          // why the table cannot stand alone, or nil
	emptyLines     map[uint32]int // lines of empty cells whose meaning is not settled, by their interval's start
	estimatedTimes map[int64]bool

	meters MeterNumbers
}

// A QuestionError reports that a table is ambiguous, or that it contradicts the options.
type QuestionError string

func (e QuestionError) Error() string { return string(e) }

func ask(format string, args ...any) error { return QuestionError(fmt.Sprintf(format, args...)) }

func faultAt(line, column int, format string, args ...any) error {
	return &tabular.Error{Line: line, Column: column + 1, Reason: fmt.Sprintf(format, args...)}
}

// reader is the state of Read.
type reader struct {
	Options
	Table

	// The layout.
	notes        noteList
	ignoredNotes noteList
	headings     []string
	body         []row
	commas       bool   // commas separate the columns
	thousands    string // the mark that separates thousands, if it is known

	// The columns. A missing one is -1.
	columns         []column
	sources         []source
	timeColumns     []int
	meterColumns    []int
	numberColumn    int
	status          int
	registers       [2]int
	cachedMeanings  int  // in all columns
	hasOtherNumbers bool // the table has quantities besides the chosen ones, or these differ in unit

	// The marks.
	measuredMarks, skippedMarks []mark           // according to the options
	checkedMarks                map[markUse]bool // cached by checkMarks
	openQuestions               []string         // about marks and columns

	// What the notes state.
	declaredUnits, mentionedUnits []unitClaim
	lengthNote, timesNote         *note
	statedMinutes                 int64 // according to lengthNote

	// The times.
	firstShort       *shortRow // nil if no row states a length below the meter's
	earliest, latest int64     // of the chosen rows, with or without a value, in minutes since 1970
	hasEnd           bool      // every row states its start and its end
	trend            int       // positive if the rows ascend, negative if they descend, and 0 if they do not show it
	unplaced         string    // why rows of a repeated hour are left out, or ""
	numbered         bool      // times of day are the time since the day began, whatever the clocks show
	followsClocks    bool      // some row shows that the times are not counted
}

// length returns the length of the meter's intervals.
func (r *reader) length() time.Duration { return time.Duration(r.Minutes) * time.Minute }

// A row is a row of the table with its time.
type row struct {
	tabular.Row
	instants []time.Time  // two if the clocks repeat the time
	skipped  bool         // the time is written as the first minute of an hour that the clocks skip
	length   uint8        // in whole minutes until its end, if every row states one
	counted  *countedTime // only on a day on which the clocks change
}

func (r row) cell(column int) string {
	if column < 0 || column >= len(r.Cells) {
		return ""
	}
	return r.Cells[column]
}

func (r *reader) remark(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.Remarks, text) {
		r.Remarks = append(r.Remarks, text)
	}
}

// Read reads a table.
func Read(file []byte, o Options) (*Table, error) {
	r := &reader{Options: o, earliest: math.MaxInt64, numberColumn: -1, status: -1, registers: [2]int{-1, -1}}
	r.Name = o.File
	r.checkedMarks = make(map[markUse]bool)
	table, err := r.read(file)
	if err := cmp.Or(r.openQuestionsErr(), err); err != nil { // a missing answer may have caused the other error
		return nil, filelimit.ShortenError(err)
	}
	return table, nil
}

func (r *reader) read(file []byte) (*Table, error) {
	if err := r.findBody(file); err != nil {
		return nil, err
	}
	stages := []func() error{
		r.chooseColumns, func() error { return r.checkDensity(len(file)) }, r.findUnnamedMeters, r.readNotes,
		r.readTimes, r.selectMeter, r.checkReplacement, r.settleMarks, r.dismissPeriods,
	}
	for _, stage := range stages {
		if err := stage(); err != nil {
			return nil, err
		}
	}
	all, err := r.readSeries()
	if err != nil {
		return nil, err
	}
	r.findUnexplainedNumbers()

	// Estimates still show how long the rows are, and whether the series take turns.
	times := timesOf(all)
	if err := r.checkSteps(times); err != nil {
		return nil, r.withLikelyCauses(all, err)
	}
	needed := r.neededValues(all, times)
	r.dropEstimates(all)

	if err := r.settle(all); err != nil {
		return nil, err
	}
	if err := r.checkEmptyCells(all, needed); err != nil {
		return nil, err
	}
	if err := r.checkCountedHours(); err != nil {
		return nil, err
	}
	if err := r.checkTotals(all, timesOf(all)); err != nil {
		return nil, err
	}
	used := r.usedRows(all)
	if err := r.lengthen(all, times, needed); err != nil {
		return nil, r.withLikelyCauses(all, err)
	}
	if err := r.combine(all, needed); err != nil {
		return nil, r.withLikelyCauses(all, err)
	}
	if err := r.checkBareLengths(used); err != nil {
		return nil, err
	}
	r.setPeriod()
	r.recordLack(all)
	r.recordMeters()
	r.account(all)
	return &r.Table, nil
}

// withLikelyCauses explains an error about the times or the lengths of the rows.
func (r *reader) withLikelyCauses(all []*series, err error) error {
	return r.withUnplaced(r.withBareLengths(r.withEmptyCells(all, err)))
}

// withUnplaced explains an error that may be due to rows that were left out.
func (r *reader) withUnplaced(err error) error {
	if r.unplaced == "" {
		return err
	}
	return fmt.Errorf("%s; without those rows, %w", r.unplaced, err)
}
