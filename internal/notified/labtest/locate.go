package labtest

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/usererr"
)

// maxSearched bounds the files and folders that one search by name visits.
const maxSearched = 100_000

// Locate finds the report's recordings by name, and checks their digests. It searches the given files and folders
// first, and then folder for the names that they lack.
//
// The report is untrusted, so its names are only compared with those of existing files, and never used as paths.
func (r *Report) Locate(ctx context.Context, given []string, folder string) (Found, error) {
	wanted, err := r.recordingNames()
	if err != nil {
		return nil, err
	}
	s := &search{wanted: wanted, paths: map[string][]string{}}
	for _, place := range given {
		if err := s.add(ctx, place); err != nil {
			return nil, err
		}
	}
	for name := range s.paths {
		delete(s.wanted, name)
	}
	if len(s.wanted) > 0 {
		if err := s.add(ctx, folder); err != nil {
			return nil, err
		}
	}

	found := Found{}
	for _, recording := range r.Recordings {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		paths := s.paths[recording.Name]
		if err := recording.checkFiles(paths); err != nil {
			return nil, err
		}
		found[recording.Content] = paths[0]
	}
	return found, nil
}

// recordingNames returns the names of the recordings. It refuses those that a type test would not have written.
func (r *Report) recordingNames() (map[string]bool, error) {
	const remedy = `repeat "lacre module test", and do not edit its report`
	if len(r.Recordings) > maxRecordings {
		return nil, mismatch("the report lists %d recordings, but a type test takes at most %d: %s",
			len(r.Recordings), maxRecordings, remedy)
	}
	names := map[string]bool{}
	for _, recording := range r.Recordings {
		name := recording.Name
		if name != filepath.Base(name) || name == ".." {
			return nil, mismatch("the report lists the recording %.80q, which is not a file name: %s", name, remedy)
		}
		if names[name] {
			return nil, mismatch("the report lists the recording %.80q twice: %s", name, remedy)
		}
		names[name] = true
	}
	return names, nil
}

// A search collects the files that have one of the wanted names.
type search struct {
	wanted  map[string]bool
	paths   map[string][]string // by name
	visited int
}

// add searches a file, or a folder and its subfolders. Inside a folder, it skips links, special files, and folders
// that are hidden or cannot be read.
func (s *search) add(ctx context.Context, place string) error {
	info, err := os.Stat(place)
	if err != nil {
		return fmt.Errorf("recordings: %w", err)
	}
	if !info.IsDir() {
		s.consider(place)
		return nil
	}
	root := place + string(filepath.Separator) // so that the walk enters a folder that is itself a link
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, unreadable error) error {
		s.visited++
		switch {
		case s.visited > maxSearched:
			return wrongRecording("the search for the report's recordings stopped after %d files in %s: give their "+
				"folder with --recording", maxSearched, place)
		case unreadable != nil: // a recording in there is reported as missing
		case entry.Type().IsRegular():
			s.consider(path)
		case entry.IsDir() && path != root && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		}
		return ctx.Err()
	})
}

func (s *search) consider(path string) {
	if name := FileAt(path).Name; s.wanted[name] {
		s.paths[name] = append(s.paths[name], path)
	}
}

// checkFiles returns an error unless there is a file with the recording's name, and all such files have its content.
func (r *Recording) checkFiles(paths []string) error {
	if len(paths) == 0 {
		return wrongRecording("the report's recording %.80q was not found: put it beside the report, or give it or "+
			"its folder with --recording", r.Name)
	}
	var same, changed string
	for _, path := range paths {
		content, err := readContent(path)
		if err != nil {
			return fmt.Errorf("the report's recording %.80q: %w", r.Name, err)
		}
		if content == r.Content {
			same = path
		} else {
			changed = path
		}
	}
	switch {
	case same == "":
		return mismatch("%s is not the recording that was tested, whose SHA-256 is %.64q: give the unchanged file "+
			"with --recording, or repeat the type test", changed, r.SHA256)
	case changed != "":
		return wrongRecording("%s was tested, but %s has the same name and other contents: choose the tested file "+
			"with --recording, or rename the other", same, changed)
	}
	return nil
}

func wrongRecording(format string, args ...any) error {
	return &usererr.InputError{Field: "recording", Err: fmt.Errorf(format, args...)}
}

func mismatch(format string, args ...any) error {
	return &usererr.MismatchError{Err: fmt.Errorf(format, args...)}
}
