package measurements

// This file replaces the earlier rows of a File.

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// A Change names earlier rows of one meter that have got the same new assessment.
type Change struct {
	Meter    string
	Headline string
	Counters Counters
}

// String formats c as one line.
func (c Change) String() string {
	return fmt.Sprintf("meter %s, %s (%d in all): %s", c.Meter,
		Span{c.Counters[0].First, c.Counters[len(c.Counters)-1].Last}, c.Counters.Count(), c.Headline)
}

// noteChange lists r in f.Changed, unless the row that it replaces has the same outcome and use.
func (f *File) noteChange(r *Row) {
	before := r.Replaces.shows
	if before == (shownAssessment{}) { // such a row seemed usable
		before = shownAssessment{outcome: receipt.OutcomeUnchallenged, use: receipt.CertifiedValue}
	}
	if before.outcome == r.Assessment.Outcome && before.use == r.Assessment.Use {
		return
	}
	for i, c := range slices.Backward(f.Changed) {
		if c.Meter != r.Meter { // a meter's rows are adjacent
			break
		}
		if c.Headline == r.Assessment.Headline {
			f.Changed[i].Counters = c.Counters.With(Span{r.Counter, r.Counter})
			return
		}
	}
	f.Changed = append(f.Changed, Change{r.Meter, r.Assessment.Headline, Counters{{r.Counter, r.Counter}}})
}

// updates holds the new text of lines. It is in a temporary file, because one statement can change millions of rows.
type updates struct {
	file   *os.File // nil if there are none
	size   int64
	byLine map[int]section
}

// A section is a part of a file.
type section struct{ offset, size int64 }

// add stores the new text of a line. dir is the folder for the temporary file.
func (u *updates) add(line int, text []byte, dir string) (err error) {
	if u.file == nil {
		if u.file, err = os.CreateTemp(dir, ".rows.*.tmp"); err != nil {
			return err
		}
		u.byLine = map[int]section{}
	}
	u.byLine[line] = section{u.size, int64(len(text))}
	u.size += int64(len(text))
	_, err = u.file.Write(text)
	return err
}

// merge copies the lines of old to out, with the new text in place of those that have one.
func (u *updates) merge(out io.Writer, old io.Reader) error {
	lines := bufio.NewReader(old)
	buffered := bufio.NewWriter(out)
	for n := 1; ; n++ {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) { // the file ends with a whole line
			return buffered.Flush()
		}
		if s, ok := u.byLine[n]; ok && err == nil {
			line = make([]byte, s.size)
			_, err = u.file.ReadAt(line, s.offset)
		}
		if err != nil {
			return err
		}
		if _, err := buffered.Write(line); err != nil {
			return err
		}
	}
}

// Update puts the rows that replace earlier ones into the file. A crash leaves either all of them there, or none.
func (f *File) Update() (err error) {
	u := f.updates
	if u.file == nil {
		return nil
	}
	f.updates = updates{}
	defer func() { err = errors.Join(err, u.file.Close(), os.Remove(u.file.Name())) }()

	if err := f.Flush(); err != nil {
		return err
	}
	target, err := filepath.EvalSymlinks(f.path)
	if err != nil {
		return err
	}
	err = durable.ReplaceWith(target, func(out io.Writer) error {
		if _, err := f.file.Seek(0, io.SeekStart); err != nil {
			return err
		}
		return errors.Join(u.merge(out, f.file), f.file.Close()) // Windows cannot replace an open file
	})
	if err != nil {
		return fmt.Errorf("update the earlier rows: %w", err)
	}
	if err := f.lock(); err != nil {
		return err
	}
	_, err = f.file.Seek(0, io.SeekEnd)
	return err
}
