package daily

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"time"
)

// IndexPath is the path of the index, the only file with a fixed name.
const IndexPath = "index.json"

// MonthPath returns the path of the month file for a day, which must be valid.
func MonthPath(day string) string { return "months/" + day[:len("2006-01")] + ".json" }

// Folder returns the folder of a day's files. Provisional days have a separate folder, so that the files of closed
// days can be cached indefinitely.
func Folder(day string, provisional bool) string {
	if provisional {
		return "provisional/" + day
	}
	return "days/" + day
}

// The files in a day's folder.
const (
	SummaryName  = "summary.json"
	OutliersName = "outliers.json"
)

// MeterName returns the name of a meter's file in a day's folder. The id must
// be valid.
func MeterName(meter string) string { return "meters/" + meter + ".json" }

// maxFileBytes exceeds the size of a summary of 100,000 meters.
const maxFileBytes = 128 << 20

// id matches a valid identifier (docs/formats.md, Identifiers).
var id = regexp.MustCompile(`^[a-z0-9](?:[a-z0-9.-]{0,62}[a-z0-9])?$`)

// ParseDay parses a day in the form 2026-12-24 and returns its start in UTC.
func ParseDay(day string) (time.Time, error) {
	t, err := time.Parse(time.DateOnly, day)
	if err != nil {
		return t, fmt.Errorf("%q is not a day: write it as 2026-12-24", day)
	}
	return t, nil
}

// Directory reads daily files from a file system, such as os.DirFS. It does not verify them; `lacre daily check` does
// that by regenerating them.
type Directory struct{ files fs.FS }

// Open returns a Directory for files. A missing file is reported as fs.ErrNotExist when it is read.
func Open(files fs.FS) Directory { return Directory{files} }

// Index returns the list of available days.
func (d Directory) Index() (*Index, error) {
	i := new(Index)
	return i, d.read(IndexPath, IndexFormat, &i.Format, i)
}

// Month returns the totals of the closed days in the month that contains day.
func (d Directory) Month(day string) (*Month, error) {
	if _, err := ParseDay(day); err != nil {
		return nil, err
	}
	m := new(Month)
	return m, d.read(MonthPath(day), MonthFormat, &m.Format, m)
}

// Summary returns the summary of a day, or the provisional summary if the day
// is not closed.
func (d Directory) Summary(day string) (*Summary, error) {
	s := new(Summary)
	return s, d.ofDay(day, inFolder(SummaryName), SummaryFormat, &s.Format, s)
}

// Outliers returns the outliers of a day.
func (d Directory) Outliers(day string) (*Outliers, error) {
	o := new(Outliers)
	return o, d.ofDay(day, inFolder(OutliersName), OutliersFormat, &o.Format, o)
}

// Meter returns a meter's file for a day.
func (d Directory) Meter(day, meter string) (*Meter, error) {
	if !id.MatchString(meter) {
		return nil, fmt.Errorf("%q is not the id of a meter", meter)
	}
	m := new(Meter)
	return m, d.ofDay(day, inFolder(MeterName(meter)), MeterFormat, &m.Format, m)
}

// inFolder returns the function that gives the path of a file in a day's folder.
func inFolder(name string) func(day string, provisional bool) string {
	return func(day string, provisional bool) string { return path.Join(Folder(day, provisional), name) }
}

// ofDay reads a file of a closed day or, if there is none, of the provisional day.
func (d Directory) ofDay(day string, pathOf func(string, bool) string, format string, found *string, into any) error {
	if _, err := ParseDay(day); err != nil {
		return err
	}
	err := d.read(pathOf(day, false), format, found, into)
	if errors.Is(err, fs.ErrNotExist) {
		return d.read(pathOf(day, true), format, found, into)
	}
	return err
}

// laterFormats lists the later versions of each format, by its first version.
var laterFormats = map[string][]string{
	AssessmentsFormat: {AssessmentsFormat2, AssessmentsFormat3},
	InspectionsFormat: {InspectionsFormat2},
	MeterFormat:       {MeterFormat2},
	OutliersFormat:    {OutliersFormat2, OutliersFormat3},
	SummaryFormat:     {SummaryFormat2},
}

// read decodes a file and checks its format. The string pointer must point to the destination's Format
// field.
func (d Directory) read(name, format string, found *string, into any) error {
	file, err := d.files.Open(name)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // it was only read.
	b, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if err != nil {
		return fmt.Errorf("daily: %s: %w", name, err)
	}
	if len(b) > maxFileBytes {
		return fmt.Errorf("daily: %s has more than %d bytes", name, maxFileBytes)
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Errorf("daily: %s is damaged: %w", name, err)
	}
	if *found != format && !slices.Contains(laterFormats[format], *found) {
		return fmt.Errorf("daily: %s has the format %q, this program reads %q", name, *found, format)
	}
	return nil
}

// Encode returns the canonical encoding of a file: JSON on one line, with the fields in
// declaration order.
func Encode(file any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(file); err != nil {
		return nil, fmt.Errorf("daily: %w", err)
	}
	return b.Bytes(), nil
}
