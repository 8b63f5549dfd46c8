package measurements

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/text/table"
)

// Writer writes rows. Flush writes any buffered data.
type Writer interface {
	Write(*Row) error
	Flush() error
}

// File is a CSV or JSON file to which rows are appended, and whose earlier rows are replaced if their assessment has
// changed. Opening it removes an incomplete last line.
type File struct {
	Have Counters // of the complete rows; OpenMany leaves it nil
	// Earlier lists the rows that were there already; see Reader.Recheck. OpenMany leaves it nil.
	Earlier []Place
	// Changed lists the earlier rows that have got another outcome or use.
	Changed []Change
	// Dropped is as in CSV.
	Dropped func(column string, counter uint64)

	path    string
	file    *os.File
	buffer  *bufio.Writer
	encoder Writer       // writes to line
	line    bytes.Buffer // the row that is being written
	updates updates
}

// OtherFileError indicates that the rows cannot be appended to an existing file.
type OtherFileError struct{ Path, Why string }

func (e *OtherFileError) Error() string {
	return fmt.Sprintf("%s cannot be appended to: %s; choose another file", e.Path, e.Why)
}

// Place identifies a row of a file.
type Place struct {
	Meter      string
	Counter    uint64
	CapturedAt string // RFC 3339
	Record     uint64

	line  int // in the file, from 1
	shows shownAssessment

	// uncertain is set if the row's uncertainty may exceed its permissible error. Earlier releases showed such a
	// row as usable.
	uncertain bool
	// unconsidered is set if the row has no considered value. Earlier releases showed such a row as usable even if
	// its parameters name a national table.
	unconsidered bool
	// lacksUncertainty is set if the row has no uncertainty in the unit of its considered value. Earlier releases
	// ignored an uncertainty that needs a conversion, or has another name.
	lacksUncertainty bool
	// invalid is set if one of the row's values may make the result invalid. Earlier releases showed such a row as
	// usable.
	invalid bool
	refused bool
}

// A shownAssessment is the assessment in a file's row. It is zero if the file's release wrote none.
type shownAssessment struct {
	outcome receipt.Outcome
	use     receipt.ValueKind
	// lapsing is set if a caveat rules the value out, or may have ended.
	lapsing bool
}

func shownOf(a *receipt.Assessment) shownAssessment {
	return shownAssessment{outcome: a.Outcome, use: a.Use,
		lapsing: slices.Contains(a.Caveats, receipt.CaveatStatusFlags) ||
			slices.Contains(a.Caveats, receipt.CaveatRegistrationCorrected)}
}

// isPlain reports whether the row stays right as long as no statement concerns it.
func (p *Place) isPlain() bool {
	return p.shows == shownAssessment{outcome: receipt.OutcomeUnchallenged, use: receipt.CertifiedValue}
}

// mayBeInvalid reports whether a decimal value may be an extreme of int64 or a negative uncertainty. The name may be
// followed by a unit.
func mayBeInvalid(name, decimal string) bool {
	if strings.Contains(name, approval.UncertaintySuffix) && strings.HasPrefix(decimal, "-") {
		return true
	}
	const extremeDigits = "922337203685477580" // all but the last digit of both extremes
	return strings.Contains(strings.Replace(decimal, ".", "", 1), extremeDigits)
}

// mayExceed reports whether a decimal uncertainty may exceed a decimal permissible error. Either may be empty.
func mayExceed(uncertainty, permissible string) bool {
	u, uncertaintyErr := strconv.ParseFloat(uncertainty, 64)
	limit, limitErr := strconv.ParseFloat(permissible, 64)
	return uncertaintyErr == nil && limitErr == nil && u >= limit // different decimals can round to the same number
}

// Open opens or creates a file of one meter's rows.
func Open(path, meter string, asJSON bool) (*File, error) {
	f := new(File)
	err := f.open(path, asJSON, NewCSV, func(p Place) error {
		if p.Meter != meter {
			return fmt.Errorf("belongs to meter %.80s", p.Meter)
		}
		f.Have = f.Have.With(Span{p.Counter, p.Counter})
		f.Earlier = append(f.Earlier, p)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// OpenMany is like Open for rows of many meters with the given value columns. It calls the callback with each existing
// row; the callback returns an error if the row does not belong in the file. File.Have is nil.
func OpenMany(path string, asJSON bool, fields []approval.Field, take func(Place) error) (*File, error) {
	f := new(File)
	if err := f.open(path, asJSON, func(w io.Writer) *CSV { return NewCSVOfMany(w, fields) }, take); err != nil {
		return nil, err
	}
	return f, nil
}

func (f *File) open(path string, asJSON bool, newCSV func(io.Writer) *CSV, take func(Place) error) error {
	f.path = path
	if err := f.lock(); err != nil {
		return err
	}
	c := newCSV(&f.line)
	c.Dropped = func(column string, counter uint64) {
		if f.Dropped != nil {
			f.Dropped(column, counter)
		}
	}
	f.encoder = c
	parse, begins := c.again, strings.Join(leading, ",")
	if asJSON {
		f.encoder = NewJSON(&f.line)
		parse = againJSON
		begins = `{"meter":"`
	}
	whole, err := f.read(parse, begins, take)
	if err == nil {
		err = f.file.Truncate(whole)
	}
	if err == nil {
		_, err = f.file.Seek(whole, io.SeekStart)
	}
	if err != nil {
		return errors.Join(err, f.file.Close())
	}
	return nil
}

// lock opens or creates the file, and takes its lock.
func (f *File) lock() error {
	file, err := os.OpenFile(f.path, os.O_RDWR|os.O_CREATE, 0o644) //nolint:gosec // the table is meant to be shared.
	if err != nil {
		return err
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() { // a device or pipe could block forever
		return errors.Join(err, &OtherFileError{f.path, "it is not a regular file"}, file.Close())
	}
	// Two writers would duplicate every row. On a file system without locks, a second writer goes
	// undetected.
	if errors.Is(portable.TryLock(file), portable.ErrLocked) {
		return errors.Join(&OtherFileError{f.path, "another command is appending to it"}, file.Close())
	}
	f.file = file
	f.buffer = bufio.NewWriterSize(file, 64<<10)
	return nil
}

// maxLineBytes limits a line of a file that is continued.
const maxLineBytes = 1 << 20

// read parses the complete lines and returns their total length. It returns an error if the file does not begin
// like a table of measurements, so that an unrelated file is never truncated.
func (f *File) read(parse func([]byte) (*Place, error), begins string, take func(Place) error) (whole int64,
	err error) {
	lines := bufio.NewReaderSize(f.file, maxLineBytes)
	for n := 1; ; n++ {
		line, err := lines.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			return 0, &OtherFileError{f.file.Name(), fmt.Sprintf("line %d has more than %d bytes", n, maxLineBytes)}
		}
		if errors.Is(err, io.EOF) {
			if whole == 0 && !strings.HasPrefix(begins, string(line[:min(len(line), len(begins))])) {
				return 0, &OtherFileError{f.file.Name(), "it does not begin like a table of measurements"}
			}
			return whole, nil
		}
		if err != nil {
			return 0, err
		}
		text := line
		if n == 1 {
			text = bytes.TrimPrefix(line, []byte("\uFEFF")) // added by a spreadsheet or an editor
		}
		place, err := parse(text)
		if err != nil {
			return 0, &OtherFileError{f.file.Name(), fmt.Sprintf("line %d is not a row of measurements (%v)", n, err)}
		}
		if place != nil {
			place.line = n
			if err := take(*place); err != nil {
				return 0, &OtherFileError{f.file.Name(), fmt.Sprintf("line %d %v", n, err)}
			}
		}
		whole += int64(len(line))
	}
}

// Write appends a row or, if it replaces an earlier one, keeps it for Update.
func (f *File) Write(r *Row) error {
	f.line.Reset()
	if err := errors.Join(f.encoder.Write(r), f.encoder.Flush()); err != nil {
		return err
	}
	if r.Replaces != nil {
		f.noteChange(r)
		return f.updates.add(r.Replaces.line, f.line.Bytes(), filepath.Dir(f.path))
	}
	_, err := f.buffer.Write(f.line.Bytes())
	return err
}

// Flush writes any buffered rows.
func (f *File) Flush() error { return f.buffer.Flush() }

// Close updates, syncs and closes the file.
func (f *File) Close() error {
	if err := f.Update(); err != nil {
		_ = f.file.Close() // Update may have closed it
		return err
	}
	return errors.Join(f.Flush(), f.file.Sync(), f.file.Close())
}

// again parses a previously written line. It returns nil for the first line, which is
// the header.
func (c *CSV) again(line []byte) (*Place, error) {
	cells, err := csv.NewReader(bytes.NewReader(line)).Read()
	if err != nil {
		return nil, err
	}
	if c.header == nil {
		end := len(cells)
		for _, last := range [][]string{assessed, assessed[:len(assessed)-1]} {
			if len(cells) > len(last) && slices.Equal(cells[len(cells)-len(last):], last) {
				c.assessed = last
				end -= len(last)
			}
		}
		if cells[end-1] == development {
			c.trailing = append(slices.Clone(c.trailing), development)
		}
		n := end - len(c.trailing)
		if n < len(leading) || !slices.Equal(cells[:len(leading)], leading) || !slices.Equal(cells[n:end], c.trailing) {
			return nil, errors.New("it has different columns")
		}
		for _, heading := range cells {
			c.header = append(c.header, table.Guard(heading)) // earlier releases guarded fewer texts
		}
		return nil, nil
	}
	if len(cells) != len(c.header) {
		return nil, fmt.Errorf("%d cells under %d headings", len(cells), len(c.header))
	}
	end := len(cells) - len(c.assessed)
	cell := func(name string) string { return cells[end-len(c.trailing)+slices.Index(c.trailing, name)] }
	counter, badCounter := strconv.ParseUint(cells[1], 10, 64)
	record, badRecord := strconv.ParseUint(cell("record"), 10, 64)
	var shows shownAssessment
	if c.assessed != nil {
		a := receipt.Assessment{Outcome: receipt.Outcome(strings.Clone(cells[end])),
			Use: receipt.ValueKind(strings.Clone(cells[end+1]))}
		for caveat := range strings.FieldsSeq(cells[end+2]) {
			a.Caveats = append(a.Caveats, receipt.Caveat(caveat))
		}
		shows = shownOf(&a)
	}
	var uncertainty string
	if i := slices.Index(c.header, uncertaintyColumn(cell("considered_of"))); i >= 0 {
		uncertainty = cells[i]
	}
	invalid := false
	for i := len(leading); i < end-len(c.trailing); i++ {
		invalid = invalid || mayBeInvalid(c.header[i], cells[i])
	}
	// Clone the strings so that the line is not retained.
	return &Place{
		Meter: strings.Clone(cells[0]), Counter: counter, CapturedAt: strings.Clone(cells[2]), Record: record,
		shows: shows, uncertain: mayExceed(uncertainty, cell("permissible_error")),
		unconsidered: cell("considered") == "", lacksUncertainty: uncertainty == "", invalid: invalid,
		refused: cells[4] != "VALID",
	}, errors.Join(badCounter, badRecord)
}

// uncertaintyColumn returns the heading of the uncertainty that belongs to a value's heading.
func uncertaintyColumn(heading string) string {
	name, unit, _ := strings.Cut(heading, " (")
	return column(name+approval.UncertaintySuffix, strings.TrimSuffix(unit, ")"))
}

func againJSON(line []byte) (*Place, error) {
	var row struct {
		Place
		Refused    bool
		Measured   []struct{ Name, Text string }
		Considered struct{ Considered, ExpandedUncertainty, PermissibleError string }
		Assessment *receipt.Assessment // earlier releases wrote none
	}
	if err := json.Unmarshal(line, &row); err != nil {
		return nil, err
	}
	place := row.Place
	place.refused = row.Refused
	if row.Assessment != nil {
		place.shows = shownOf(row.Assessment)
	}
	place.uncertain = mayExceed(row.Considered.ExpandedUncertainty, row.Considered.PermissibleError)
	place.unconsidered = row.Considered.Considered == ""
	place.lacksUncertainty = row.Considered.ExpandedUncertainty == ""
	for _, v := range row.Measured {
		place.invalid = place.invalid || mayBeInvalid(v.Name, v.Text)
	}
	if place.Meter == "" {
		return nil, errors.New("it names no meter")
	}
	return &place, nil
}
