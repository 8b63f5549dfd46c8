package base

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/notified/labtest"
	"github.com/lacre-metrology/lacre/meter"
)

// ListRecordings replaces each folder among paths with its recordings. It leaves out the reference table, which a
// folder or a pattern such as *.csv may include.
func ListRecordings(paths []string, reference string) ([]string, error) {
	isTable := func(file string) bool { return reference != "" && SameFile(file, reference) }
	var files []string
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			files = append(files, path) // reading it reports the error
			continue
		}
		texts, sounds, err := listFolder(path)
		if err != nil {
			return nil, err
		}
		if len(texts)+len(sounds) == 0 {
			return nil, Usage("the folder %s has no .csv, .tsv, .txt or .wav file: give the recordings by name", path)
		}

		texts = slices.DeleteFunc(texts, isTable)
		if len(texts) > 0 && len(sounds) > 0 {
			return nil, Usage("the folder %s has both WAV files and text files, such as %s and %s: give the "+
				"recordings by name, as in %s", path, filepath.Base(sounds[0]), filepath.Base(texts[0]),
				filepath.Join(path, "*"+filepath.Ext(sounds[0])))
		}
		files = slices.Concat(files, texts, sounds)
	}
	return slices.DeleteFunc(files, isTable), nil
}

// listFolder returns the paths of a folder's text files and WAV files that are not hidden.
func listFolder(folder string) (texts, sounds []string, err error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		if e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		switch path := filepath.Join(folder, e.Name()); strings.ToLower(filepath.Ext(path)) {
		case ".csv", ".tsv", ".txt":
			texts = append(texts, path)
		case ".wav":
			sounds = append(sounds, path)
		}
	}
	return texts, sounds, nil
}

// Reading returns the flags that a type test's report records. Call it before Read, which changes them.
func (r *RecordingFlags) Reading() labtest.Reading {
	return labtest.Reading{Scales: r.Options.Scales, Offset: r.Options.Offset, Wide: r.Options.Wide,
		Whole: r.Options.Whole, Separator: r.separator, TimeColumn: r.times, DecimalComma: r.Options.DecimalComma,
		Round: r.round}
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
			Whole: r.Whole, RateHz: float64(rateMillihertz) / 1000}
		t := Fitting{Recording: RecordingFlags{Files: []string{path}, Options: options, separator: r.Separator,
			times: r.TimeColumn, Valued: valued, round: r.Round, rerun: r.Rerun}}
		vectors, err := t.Vectors(a, &setup.Schema, [][]int64{setup.Parameters})
		if err != nil {
			return nil, err
		}
		return vectors[0].Samples, nil
	}
}
