package metering

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/interval"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/internal/intake/intervalfile"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/meter"
	"github.com/lacre-metrology/lacre/meter/simulate"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

// The files in an interval meter's directory that record what it has signed. In a real sensor unit, the metering chip
// and the firmware keep this state.
const (
	journalFile   = "intervals.jsonl" // one line for each sample, in the order of signing
	registersFile = "registers.json"  // written by earlier releases, and only read
)

// An entry is a line of the journal.
type entry struct {
	Counter    uint64      `json:"counter"`
	Start      uint32      `json:"start_minute"`
	Minutes    uint32      `json:"minutes"` // length of an interval
	Registers  [2]uint64   `json:"registers"`
	Rows       [][3]uint32 `json:"rows"`                 // import, export and status
	Refused    bool        `json:"refused,omitempty"`    // by the module
	Unfinished bool        `json:"unfinished,omitempty"` // the last interval had not ended
}

// A version is what one sample says about an interval.
type version struct {
	interval.Counts
	minutes uint32
	billed  bool // the module accepts the sample, and the interval had ended
}

// A journal is what an interval meter has signed.
type journal struct {
	path       string
	length     int64 // bytes in complete lines
	parameters []int64
	minutes    uint32

	confirmed confirmations
	noEnergy  string // see tableAnswers.NoEnergy

	versions map[uint32][]version // by the interval's start
	closing  map[uint32][2]uint64 // registers at the end of each valid sample, by that time
	last     [2]uint64            // closing registers of the valid sample that was signed last
	end      uint32               // latest key of closing
	unknown  uint32               // an earlier release signed intervals until this time, and kept no counts
}

func hasIntervals(s *meter.Registration) bool {
	i, _, err := simulate.Simulator(s)
	return err == nil && i.Intervals
}

// journalOf returns a meter's journal, or nil if it is not an interval meter.
func (m *MeterFlags) journalOf(s *meter.Registration) (*journal, error) {
	if !hasIntervals(s) {
		return nil, nil
	}
	dir, err := m.At(s.MeterID)
	if err != nil {
		return nil, err
	}
	backlog, err := meter.ReadBacklog(filepath.Join(dir, meter.OutboxDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return readJournal(dir, s.Parameters, backlog.Refused)
}

// newJournal returns the journal of a meter that has signed nothing.
func newJournal(parameters []int64) *journal {
	parameters = base.IntervalParameters(parameters)
	return &journal{
		parameters: parameters,
		minutes:    uint32(parameters[interval.ParameterLength]),
		versions:   make(map[uint32][]version),
		closing:    make(map[uint32][2]uint64),
	}
}

// readJournal reads the journal in dir. It leaves out the samples that a gateway refused, which are not on the ledger.
func readJournal(dir string, parameters []int64, refused []meter.Refused) (*journal, error) {
	j := newJournal(parameters)
	j.path = filepath.Join(dir, journalFile)
	var old struct {
		At     time.Time `json:"at"`
		Import uint64    `json:"import_counts"`
		Export uint64    `json:"export_counts"`
	}
	text, err := userfile.ReadText(filepath.Join(dir, registersFile))
	if err == nil {
		err = userfile.JSON(text, &old)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w; delete the file, and give the registers in the next table of counts",
			filepath.Join(dir, registersFile), err)
	}
	j.last = [2]uint64{old.Import, old.Export}
	if old.At.Unix() > 0 {
		j.unknown = uint32(old.At.Unix() / 60)
		j.end, j.closing[j.unknown] = j.unknown, j.last
	}
	if text, err = os.ReadFile(j.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	text = text[:bytes.LastIndexByte(text, '\n')+1] // a crash may leave part of a line
	j.length = int64(len(text))
	for i, line := range slices.Collect(bytes.Lines(text)) {
		var e entry
		if json.Unmarshal(line, &e) != nil || e.Minutes < 1 || e.Minutes > 60 {
			return nil, fmt.Errorf("%s: line %d is damaged: restore the file, or delete the line; its intervals can then "+
				"be signed a second time", j.path, i+1)
		}
		if !slices.ContainsFunc(refused, func(r meter.Refused) bool { return r.Counter == e.Counter }) {
			j.add(e)
		}
	}
	return j, nil
}

// entryOf returns the entry of a sample that is signed at the given time.
func (j *journal) entryOf(s *interval.Sample, at time.Time) entry {
	next := s.Next(int64(j.minutes))
	e := entry{Start: s.StartMinute, Minutes: j.minutes, Registers: s.Registers,
		Refused: s.Refusal(j.parameters) != interval.Valid, Unfinished: next.Start().After(at)}
	for _, c := range s.Intervals {
		e.Rows = append(e.Rows, [3]uint32{c.Energy[interval.Import], c.Energy[interval.Export], uint32(c.Status)})
	}
	return e
}

// add adds an entry in memory.
func (j *journal) add(e entry) {
	at, registers := e.Start, e.Registers
	for i, row := range e.Rows {
		v := version{interval.Counts{Energy: [2]uint32(row[:2]), Status: interval.Status(row[2])}, e.Minutes,
			!e.Refused && (!e.Unfinished || i < len(e.Rows)-1)}
		for n := range (at%j.minutes + e.Minutes + j.minutes - 1) / j.minutes { // 1, unless interval_length has changed
			start := at - at%j.minutes + n*j.minutes
			j.versions[start] = append(j.versions[start], v)
		}
		at, registers = at+e.Minutes, [2]uint64{registers[0] + uint64(row[0]), registers[1] + uint64(row[1])}
	}
	if !e.Refused {
		j.closing[at] = registers
		j.last = registers
		j.end = max(j.end, at)
	}
}

// recorded appends a raw vector to the journal after it has been signed. A crash before that loses only the entry: the
// next run signs the same counts again, and a bill counts them once. j may be nil. The caller holds the outbox's lock.
func (j *journal) recorded(channels [][]int16, counter uint64, at time.Time) error {
	s, code := interval.SampleOf(channels)
	if j == nil || code != interval.Valid {
		return nil
	}
	e := j.entryOf(&s, at)
	e.Counter = counter
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(j.path, os.O_WRONLY|os.O_CREATE, 0o600) // with O_APPEND, Windows could not truncate it
	if err != nil {
		return err
	}
	if err = f.Truncate(j.length); err == nil {
		_, err = f.WriteAt(append(line, '\n'), j.length)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil && j.length == 0 {
		err = durable.SyncDir(filepath.Dir(j.path))
	}
	j.length += int64(len(line)) + 1
	return err
}

// checkCorrection fails if the module could correct a table's energies a second time. A chip's counts are
// always uncorrected.
func (j *journal) checkCorrection(file string, table *intervalfile.Table) error {
	correction := j.parameters[interval.ParameterCorrection]
	if !table.HasEnergies || correction == 0 || j.confirmed.uncorrected {
		return nil
	}
	err := base.Usage("%s has energies, to which the module would apply the meter's correction of %d ppm", file,
		correction)
	return remedy.With(err, "give --uncorrected if they do not include it yet; otherwise send the meter's counts, "+
		"or ask the notified body to register a correction of 0 ppm")
}

// plan returns the samples that sign what is new in a table, and adds them to the journal in memory.
func (j *journal) plan(a *base.App, file string, table *intervalfile.Table, now time.Time) ([]interval.Sample, error) {
	rows, err := j.newRows(a, file, table, now)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		a.Say("%s: nothing is new; its intervals are already signed", file)
		return nil, nil
	}
	if err := j.checkLack(a, file, table.Lack); err != nil {
		return nil, err
	}
	if err := j.checkCorrection(file, table); err != nil {
		return nil, err
	}
	if j.end != 0 && rows[0].StartMinute > j.end {
		a.Say(warn.Gap+"%s continues at %s, but the previous interval ended at %s; a bill lists the gap", file,
			notation.Time(rows[0].Start()), minuteText(j.end))
	}
	if old := len(table.Rows) - len(rows); old > 0 {
		a.Say("%s: %d of its %d intervals are new", file, len(rows), len(table.Rows))
	}
	var samples []interval.Sample
	for len(rows) > 0 {
		s, n := rows[0], 1
		// Refused rows and an unfinished one go into separate samples, so that they cost no other row.
		for kind := j.kindOf(&s, now); n < min(len(rows), interval.MaxIntervals) && j.kindOf(&rows[n], now) == kind &&
			rows[n].StartMinute == rows[n-1].StartMinute+j.minutes; n++ {
			s.Intervals = slices.Concat(s.Intervals, rows[n].Intervals)
		}
		before, joins := j.closing[s.StartMinute]
		switch {
		case !table.HasRegisters && joins:
			s.Registers = before
		case !table.HasRegisters:
			s.Registers = j.last
		case joins && s.Registers != before:
			a.Say(warn.Gap+"%s has the registers (import, export) %d at %s, but the sample that ends there has %d; a bill "+
				"lists the mismatch", file, s.Registers, notation.Time(s.Start()), before)
		}
		e := j.entryOf(&s, now)
		if e.Unfinished {
			a.Say(warn.Gap+"the last interval of %s has not ended; a bill counts it as measured only until now", file)
		}
		j.add(e)
		samples, rows = append(samples, s), rows[n:]
	}
	return samples, nil
}

// A kind is what the rows of one sample have in common. The zero value is a row that a bill counts in full.
type kind struct{ refused, unfinished bool }

func (j *journal) kindOf(row *interval.Sample, now time.Time) kind {
	e := j.entryOf(row, now)
	return kind{e.Refused, e.Unfinished}
}

// newRows returns the rows that are not signed yet. It fails if a row contradicts a signed one.
func (j *journal) newRows(a *base.App, file string, table *intervalfile.Table, now time.Time) (rows []interval.Sample,
	err error) {
	var conflicts []interval.Sample
	unknown := 0
	for _, row := range table.Rows {
		counts, versions := row.Intervals[0], j.versions[row.StartMinute]
		final := j.kindOf(&row, now) == kind{}
		switch {
		case !row.Start().Before(now):
			return nil, fmt.Errorf("%s has an interval that starts at %s, but it is only %s: check the times and their "+
				"zone", file, notation.Time(row.Start()), notation.Second(now.UnixNano()))
		case slices.ContainsFunc(versions, func(v version) bool {
			return v.minutes == j.minutes && (v.billed && v.agrees(counts, table.Lack) || !final && v.Counts == counts)
		}):
		case slices.ContainsFunc(versions, func(v version) bool { return v.billed }):
			conflicts = append(conflicts, row)
		case row.StartMinute < j.unknown && versions == nil:
			if unknown++; table.HasRegisters {
				rows = append(rows, row)
			}
		default:
			rows = append(rows, row)
		}
	}
	if len(conflicts) > 0 {
		if err := j.explainSignedZero(file, conflicts, table.Lack); err != nil {
			return nil, err
		}
		first := conflicts[0]
		versions := j.versions[first.StartMinute]
		v := versions[slices.IndexFunc(versions, func(v version) bool { return v.billed })]
		err := fmt.Errorf("%s differs in %d of its intervals from what is already signed or in an earlier file, "+
			"between %s and %s: the first has the counts (import, export) %d in %d min instead of %d in %d min",
			file, len(conflicts), notation.Time(first.Start()),
			minuteText(conflicts[len(conflicts)-1].StartMinute+j.minutes),
			first.Intervals[0].Energy, j.minutes, v.Energy, v.minutes)
		advice := "check the meter, the columns, the unit, --times and --zone; if they are right, delete those rows, " +
			"because a signed interval cannot be replaced; if the signed ones are wrong, ask the notified body for " +
			`"lacre meter doubt" and a new meter id`
		if table.Lack != nil {
			advice += "; " + intervalfile.ChooseByFile
		}
		return nil, remedy.With(err, advice)
	}
	if unknown > 0 {
		outcome := "are left out; to fill a gap, send them with the columns import_register and export_register"
		if table.HasRegisters {
			outcome = "are signed now; a bill counts equal copies once, and lists any that differ"
		}
		a.Say(warn.Gap+"an earlier release signed intervals until %s and kept no counts to compare with: the %d in %s "+
			"before that time %s", minuteText(j.unknown), unknown, file, outcome)
	}
	return rows, nil
}

func minuteText(minute uint32) string { return notation.Time(time.Unix(60*int64(minute), 0)) }

// before returns the raw vector that a simulation of n samples, ending now, continues. It returns nil if the meter has
// signed nothing, or if the simulation overlaps what it has signed. j may be nil.
func (j *journal) before(a *base.App, n int, now time.Time) [][]int16 {
	if j == nil || j.end == 0 || j.end%j.minutes != 0 {
		return nil
	}
	if (now.Unix()/60-int64(j.end))/int64(j.minutes)/interval.MaxIntervals < int64(n) {
		a.Say(warn.Gap+"the simulated intervals end now, and overlap those that are already signed until %s; a bill "+
			"lists the copies that differ", minuteText(j.end))
		return nil
	}
	s := interval.Sample{StartMinute: j.end - j.minutes, Registers: j.closing[j.end],
		Intervals: make([]interval.Counts, 1)}
	return s.Channels()
}
