package labtest

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/internal/text/usererr"
)

// maxSearched bounds the entries that Locate visits in the report's folder, which may be a whole home directory.
const maxSearched = 100_000

// Found holds the paths of files by their content.
type Found map[Content]string

// Find searches files and folders, including subfolders, for the report's recordings and reference table. It reads
// only files of a matching size, and skips those that it cannot read.
func (r *Report) Find(ctx context.Context, places []string) (Found, error) {
	s := newSearch(r.files())
	if err := s.addPlaces(ctx, places); err != nil {
		return nil, err
	}
	return s.found, nil
}

// Locate is like Find, but also searches folder if necessary, and returns an error if a file is missing.
//
// The report is untrusted, so its names only explain a missing file, and are never used as paths.
func (r *Report) Locate(ctx context.Context, given []string, folder string) (Found, error) {
	if err := r.checkNames(); err != nil {
		return nil, err
	}
	for _, place := range given {
		if _, err := os.Stat(place); err != nil {
			return nil, fmt.Errorf("recordings: %w", err)
		}
	}
	s := newSearch(r.files())
	if err := s.addPlaces(ctx, given); err != nil {
		return nil, err
	}
	// A changed file that the user gave is not replaced with one from elsewhere.
	if err := s.refuseChanged(); err != nil {
		return nil, err
	}
	if len(s.missing()) > 0 {
		if err := s.addReportFolder(ctx, folder, maxSearched); err != nil {
			return nil, err
		}
	}
	if err := s.refuseChanged(); err != nil {
		return nil, err
	}
	if missing := s.missing(); len(missing) > 0 {
		return nil, wrongRecording("the report's %s %.80q was not found: put it beside the report, or give it or its "+
			"folder with --recording", missing[0].kind, missing[0].name)
	}
	return s.found, nil
}

// RefuseUnlisted returns an error if one of the given paths is a file that the report does not list.
func (r *Report) RefuseUnlisted(given []string) error {
	listed := map[Content]bool{}
	for _, f := range r.files() {
		listed[f.Content] = true
	}
	for _, path := range given {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			continue
		}
		content, err := readContent(path)
		if err != nil {
			return fmt.Errorf("recordings: %w", err)
		}
		if !listed[content] {
			return wrongRecording("%s is not a file of the type test: leave it out, or give its --rate and other "+
				"settings to run the module on it", path)
		}
	}
	return nil
}

// A listedFile is a file that a report depends on.
type listedFile struct {
	Content
	kind, name string
}

func (r *Report) files() []listedFile {
	var files []listedFile
	for _, recording := range r.Recordings {
		files = append(files, listedFile{recording.Content, "recording", recording.Name})
	}
	if a := r.Accuracy; a != nil {
		files = append(files, listedFile{a.Content, "reference table", a.Table})
	}
	return files
}

// checkNames refuses names of recordings that a type test would not have written.
func (r *Report) checkNames() error {
	const remedy = `repeat "lacre module test", and do not edit its report`
	if len(r.Recordings) > maxRecordings {
		return mismatch("the report lists %d recordings, but a type test takes at most %d: %s", len(r.Recordings),
			maxRecordings, remedy)
	}
	names := map[string]bool{}
	for _, recording := range r.Recordings {
		name := recording.Name
		if name != filepath.Base(name) || name == ".." {
			return mismatch("the report lists the recording %.80q, which is not a file name: %s", name, remedy)
		}
		if names[name] {
			return mismatch("the report lists the recording %.80q twice: %s", name, remedy)
		}
		names[name] = true
	}
	return nil
}

// A search collects the paths of the wanted files.
type search struct {
	wanted []listedFile
	sizes  map[int64]bool // of wanted; files of other sizes are not read
	found  Found
	byName map[string]string // a path for the name of each file that was seen
}

func newSearch(wanted []listedFile) *search {
	s := &search{wanted: wanted, sizes: map[int64]bool{}, found: Found{}, byName: map[string]string{}}
	for _, f := range wanted {
		s.sizes[f.Bytes] = true
	}
	return s
}

// addPlaces searches files, and folders with their subfolders.
func (s *search) addPlaces(ctx context.Context, places []string) error {
	for _, place := range places {
		err := filepath.WalkDir(resolveLinks(place), func(path string, _ fs.DirEntry, _ error) error {
			s.consider(path)
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// addReportFolder searches a folder that the user did not name. It skips hidden subfolders, and returns an error
// after limit entries.
func (s *search) addReportFolder(ctx context.Context, folder string, limit int) error {
	root := resolveLinks(folder)
	visited := 0
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, unreadable error) error {
		visited++
		if visited > limit {
			return wrongRecording("the search for the report's recordings stopped after %d files in %s: give their "+
				"folder with --recording", limit, folder)
		}
		if unreadable == nil && entry.IsDir() && path != root && strings.HasPrefix(entry.Name(), ".") {
			return fs.SkipDir
		}
		s.consider(path)
		return ctx.Err()
	})
}

// resolveLinks lets a walk enter a folder that is itself a link.
func resolveLinks(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// consider records a regular file. One that cannot be read is later reported as missing.
func (s *search) consider(path string) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return
	}
	if s.sizes[info.Size()] {
		content, err := readContent(path)
		if err != nil {
			return
		}
		if s.found[content] == "" {
			s.found[content] = path
		}
	}
	s.byName[FileAt(path).Name] = path
}

func (s *search) missing() []listedFile {
	return slices.DeleteFunc(slices.Clone(s.wanted), func(f listedFile) bool { return s.found[f.Content] != "" })
}

// refuseChanged returns an error if the search has seen the name of a missing file.
func (s *search) refuseChanged() error {
	for _, f := range s.missing() {
		if path, ok := s.byName[f.name]; ok {
			return mismatch("%s is not the %s that was tested, whose SHA-256 is %.64q: give the unchanged file with "+
				"--recording, or repeat the type test", path, f.kind, f.SHA256)
		}
	}
	return nil
}

func wrongRecording(format string, args ...any) error {
	return &usererr.InputError{Field: "recording", Err: fmt.Errorf(format, args...)}
}

func mismatch(format string, args ...any) error {
	return &usererr.MismatchError{Err: fmt.Errorf(format, args...)}
}
