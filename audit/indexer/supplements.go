package indexer

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// A supplement is a file of a day that earlier releases did not write. For a closed day it is stored outside the day's
// folder. It may be absent and can be added later, but it never changes.
type supplement struct {
	name     string
	content  []byte
	released [][]byte // what earlier releases wrote instead, which is accepted too
}

// supplements returns a day's assessments and inspections.
func (d *Directory) supplements(day *Day) (list []supplement, err error) {
	s := day.Summary
	if day.Assessments != nil {
		content, err := daily.Encode(day.Assessments)
		if err != nil {
			return nil, err
		}
		released := make([][]byte, len(day.released))
		for i, earlier := range day.released {
			if released[i], err = daily.Encode(earlier); err != nil {
				return nil, err
			}
		}
		list = append(list, supplement{daily.AssessmentsPath(s.Day, s.Provisional), content, released})
	}
	inspections, err := d.inspections(day)
	if err != nil || inspections == nil {
		return list, err
	}
	content, err := daily.Encode(inspections)
	return append(list, supplement{daily.InspectionsPath(s.Day, s.Provisional), content, nil}), err
}

// writeSupplements stores a day's supplements. It fails if a closed day already has different ones.
func (d *Directory) writeSupplements(day *Day) error {
	list, err := d.supplements(day)
	if err != nil {
		return err
	}
	for _, s := range list {
		if day.Summary.Provisional {
			err = d.replace(s.name, s.content)
		} else {
			err = d.writeOnce(s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (d *Directory) writeOnce(s supplement) error {
	if differs, err := d.differs(s); err != nil {
		return err
	} else if differs {
		return &OtherFileError{s.name}
	}
	to := filepath.Join(d.dir, filepath.FromSlash(s.name))
	if _, err := os.Stat(to); err == nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil { //nolint:gosec // the files are public.
		return err
	}
	return durable.WriteFile(to, s.content, 0o644)
}

// differentSupplements lists the supplements of a closed day that exist and differ from the ledger's.
func (d *Directory) differentSupplements(day *Day) (names []string, err error) {
	list, err := d.supplements(day)
	if err != nil {
		return nil, err
	}
	for _, s := range list {
		if differs, err := d.differs(s); err != nil {
			return nil, err
		} else if differs {
			names = append(names, s.name)
		}
	}
	return names, nil
}

// differs reports whether a file exists and has different content.
func (d *Directory) differs(s supplement) (bool, error) {
	found, err := os.ReadFile(filepath.Join(d.dir, filepath.FromSlash(s.name)))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	isFound := func(content []byte) bool { return bytes.Equal(found, content) }
	return !isFound(s.content) && !slices.ContainsFunc(s.released, isFound), nil
}

// without lists the closed days that lack the supplement with the given path.
func (d *Directory) without(path func(day string, provisional bool) string) (days []string, err error) {
	for _, span := range d.index.Spans {
		for day := span.First; day != "" && day <= span.Last; day = dayAfter(day) {
			_, err := os.Stat(filepath.Join(d.dir, filepath.FromSlash(path(day, false))))
			if errors.Is(err, fs.ErrNotExist) {
				days = append(days, day)
			} else if err != nil {
				return nil, err
			}
		}
	}
	return days, nil
}
