package base

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/cli/internal/labtest"
	"github.com/lacre-metrology/lacre/meter"
)

// ListRecordings replaces each folder among paths with its .csv, .tsv and .txt files that are not hidden. It leaves
// out the reference table, which a folder or a pattern such as *.csv may include.
func ListRecordings(paths []string, reference string) ([]string, error) {
	var files []string
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			files = append(files, path) // reading it reports the error
			continue
		}
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, err
		}
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
			isText := slices.Contains([]string{".csv", ".tsv", ".txt"}, strings.ToLower(filepath.Ext(e.Name())))
			return !isText || e.IsDir() || strings.HasPrefix(e.Name(), ".")
		})
		if len(entries) == 0 {
			return nil, Usage("the folder %s has no .csv, .tsv or .txt file: give the recordings by name", path)
		}
		for _, e := range entries {
			files = append(files, filepath.Join(path, e.Name()))
		}
	}
	isTable := func(file string) bool { return reference != "" && SameFile(file, reference) }
	return slices.DeleteFunc(files, isTable), nil
}

// Reading returns the flags that a type test's report records. Call it before Read, which changes them.
func (r *RecordingFlags) Reading() labtest.Reading {
	return labtest.Reading{Scales: r.Options.Scales, Offset: r.Options.Offset, Wide: r.Options.Wide,
		Separator: r.separator, TimeColumn: r.times, DecimalComma: r.Options.DecimalComma}
}

// LabReader returns a reader for a type test, which prints the remarks on each file once. For valued, see
// RecordingFlags.Valued.
func LabReader(remarks io.Writer, valued bool) labtest.Reader {
	seen := map[string]bool{}
	return func(path string, setup *labtest.Setup, rateMillihertz uint64) ([][]int16, error) {
		a := &App{Err: remarks}
		if seen[path] {
			a.Err = io.Discard
		}
		seen[path] = true
		r := setup.Reading
		options := meter.ImportOptions{Scales: r.Scales, Offset: r.Offset, Wide: r.Wide, DecimalComma: r.DecimalComma,
			RateHz: float64(rateMillihertz) / 1000}
		t := Fitting{Recording: RecordingFlags{Files: []string{path}, Options: options, separator: r.Separator,
			times: r.TimeColumn, Valued: valued}}
		vectors, err := t.Vectors(a, &setup.Schema, [][]int64{setup.Parameters})
		if err != nil {
			return nil, err
		}
		return vectors[0].Samples, nil
	}
}
