package indexer

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/audit/daily"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// keptName is the file that holds the indexer's resume state. It need not be published.
const keptName = ".indexer-state"

// Directory is a directory of daily files, opened for writing or checking.
type Directory struct {
	dir    string
	read   daily.Directory
	index  *daily.Index
	lock   *durable.Lock             // nil if read-only
	before map[string]*daily.Summary // cached summaries for the next day's comparison
}

// OpenDirectory opens a directory of daily files. If writing is requested, it creates the directory if necessary and
// locks it until Close.
func OpenDirectory(dir string, write bool) (*Directory, error) {
	d := &Directory{dir: dir, read: daily.Open(os.DirFS(dir)), before: map[string]*daily.Summary{}}
	if write {
		if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // the files are public.
			return nil, err
		}
		var err error
		if d.lock, err = durable.LockDir(dir, "lacre daily"); err != nil {
			return nil, err
		}
	}
	index, err := d.read.Index()
	if write && errors.Is(err, fs.ErrNotExist) {
		index, err = &daily.Index{Format: daily.IndexFormat, Spans: []daily.DaySpan{}}, nil
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	d.index = index
	return d, nil
}

// Close releases the lock, if any.
func (d *Directory) Close() error {
	if d.lock == nil {
		return nil
	}
	return d.lock.Unlock()
}

// Index returns the directory's index.
func (d *Directory) Index() *daily.Index { return d.index }

// Has reports whether the directory has day as a closed day.
func (d *Directory) Has(day string) bool {
	return slices.ContainsFunc(d.index.Spans, func(s daily.DaySpan) bool { return s.First <= day && day <= s.Last })
}

// Next returns the day after the newest closed day, and the Options.Kept value with which to resume there. The time is
// zero if no day is closed. The value also has the checkpoints of the closed days, which Read then proves. Pass it
// even if the reading begins at another day.
func (d *Directory) Next() (next time.Time, kept []byte, err error) {
	if len(d.index.Spans) == 0 {
		return next, nil, nil
	}
	newest, err := daily.ParseDay(d.index.Spans[len(d.index.Spans)-1].Last)
	if err != nil {
		return next, nil, err
	}
	resumeState, err := os.ReadFile(filepath.Join(d.dir, keptName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return next, nil, err
	}
	published, err := d.publication()
	if err != nil {
		return next, nil, err
	}
	return newest.AddDate(0, 0, 1), published.encode(resumeState), nil
}

// OtherFileError indicates that a file of a closed day differs from the one
// generated from the ledger.
type OtherFileError struct{ File string }

func (e *OtherFileError) Error() string {
	return remedy.Text(e.File+" differs from the file generated from the ledger, but a closed day never changes: "+
		"either the file was modified, or there are two ledgers", e.Remedy())
}

// Remedy returns what the observer should do.
func (*OtherFileError) Remedy() string {
	return "keep the directory as it is, compare it with another observer's (lacre daily check), and write to a new one"
}

// Write stores a day. If a closed day already exists, Write compares the files
// instead.
func (d *Directory) Write(day *Day) error {
	day = d.inPublishedVersion(day)
	s := day.Summary
	if n := d.index.Network; n != "" && n != s.Network {
		return fmt.Errorf("%s has the days of network %s, but these days belong to network %s: give another "+
			"directory", d.dir, n,
			s.Network)
	}
	d.index.Network, d.index.Origin = s.Network, day.Origin
	files, outliers, err := d.files(day)
	if err != nil {
		return err
	}
	if s.Provisional {
		for name, content := range files {
			if err := d.replace(path.Join(daily.Folder(s.Day, true), name), content); err != nil {
				return err
			}
		}
		if err := d.removeOtherMeters(s.Day, files); err != nil {
			return err
		}
		if err := d.writeSupplements(day); err != nil {
			return err
		}
		if !slices.Contains(d.index.Provisional, s.Day) {
			d.index.Provisional = append(d.index.Provisional, s.Day)
			slices.Sort(d.index.Provisional)
		}
		return d.writeIndex()
	}
	if err := d.close(s.Day, files); err != nil {
		return err
	}
	if err := d.writeSupplements(day); err != nil {
		return err
	}
	if err := d.addTotal(daily.DayTotal{Day: s.Day, Totals: s.Totals, Outliers: outliers}); err != nil {
		return err
	}
	d.index.Spans = withDay(d.index.Spans, s.Day)
	d.index.Provisional = slices.DeleteFunc(d.index.Provisional, func(p string) bool { return p == s.Day })
	if day.Kept != nil {
		if err := durable.WriteFile(filepath.Join(d.dir, keptName), day.Kept, 0o600); err != nil {
			return err
		}
	}
	if err := d.writeIndex(); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(d.dir, filepath.FromSlash(daily.Folder(s.Day, true))))
}

// removeOtherMeters removes the provisional files of the meters that a day no longer has, such as those whose
// registration a recovery dropped.
func (d *Directory) removeOtherMeters(day string, files map[string][]byte) error {
	folder := filepath.Join(d.dir, filepath.FromSlash(daily.Folder(day, true)))
	names, err := fs.Glob(os.DirFS(folder), daily.MeterName("*"))
	if err != nil {
		return err
	}
	for _, name := range names {
		if files[name] != nil {
			continue
		}
		if err := os.Remove(filepath.Join(folder, filepath.FromSlash(name))); err != nil {
			return err
		}
	}
	return nil
}

// files returns the encoded files of a day, keyed by their names in its folder.
func (d *Directory) files(day *Day) (files map[string][]byte, outliers int, err error) {
	s := day.Summary
	before, err := d.daysBefore(s)
	if err != nil {
		return nil, 0, err
	}
	odd := &daily.Outliers{Head: s.Head, Compared: []daily.DaySpan{}}
	odd.Outliers, odd.Format = d.outliers(day, before)
	for _, b := range before {
		odd.Compared = withDay(odd.Compared, b.Day)
	}
	files = map[string][]byte{}
	if files[daily.SummaryName], err = daily.Encode(s); err != nil {
		return nil, 0, err
	}
	if files[daily.OutliersName], err = daily.Encode(odd); err != nil {
		return nil, 0, err
	}
	for _, m := range day.Meters {
		if files[daily.MeterName(m.Meter)], err = daily.Encode(m); err != nil {
			return nil, 0, err
		}
	}
	if !s.Provisional {
		d.before[s.Day] = s
	}
	return files, len(odd.Outliers), nil
}

// daysBefore returns up to daily.BeforeAtMost consecutive closed days before a day. For a provisional day, it
// skips the preceding provisional days.
func (d *Directory) daysBefore(s *daily.Summary) (before []*daily.Summary, err error) {
	at, err := daily.ParseDay(s.Day)
	if err != nil {
		return nil, err
	}
	have := map[string]*daily.Summary{}
	for len(before) < daily.BeforeAtMost {
		at = at.AddDate(0, 0, -1)
		text := at.Format(time.DateOnly)
		if s.Provisional && slices.Contains(d.index.Provisional, text) {
			continue
		}
		if !d.Has(text) {
			break
		}
		b := d.before[text]
		if b == nil {
			if b, err = d.read.Summary(text); err != nil {
				return nil, err
			}
		}
		have[text], before = b, append(before, b)
	}
	d.before = have
	slices.Reverse(before)
	return before, nil
}

// close writes a closed day atomically.
func (d *Directory) close(day string, files map[string][]byte) error {
	folder := filepath.Join(d.dir, filepath.FromSlash(daily.Folder(day, false)))
	if _, err := os.Stat(folder); err == nil {
		different, err := d.different(day, files)
		if err == nil && len(different) > 0 {
			err = &OtherFileError{different[0]}
		}
		return err
	}
	unfinished := filepath.Join(filepath.Dir(folder), "."+day)
	if err := os.RemoveAll(unfinished); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(unfinished, "meters"), 0o755); err != nil { //nolint:gosec // the files are public.
		return err
	}
	for name, content := range files {
		if err := writeFlushed(filepath.Join(unfinished, filepath.FromSlash(name)), content); err != nil {
			return err
		}
	}
	if err := portable.Rename(unfinished, folder); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(folder))
}

// writeFlushed writes and syncs a file. The file must be durable before its folder is renamed,
// because a closed day is never rewritten.
func writeFlushed(name string, content []byte) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) //nolint:gosec // the files are public.
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Sync(), file.Close())
}

// different lists the files of a closed day that are changed, missing or unexpected.
func (d *Directory) different(day string, files map[string][]byte) (names []string, err error) {
	folder := daily.Folder(day, false)
	root := filepath.Join(d.dir, filepath.FromSlash(folder))
	for _, name := range slices.Sorted(maps.Keys(files)) {
		found, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		same := err == nil && (bytes.Equal(found, files[name]) || isOlder(name, found, files[name]))
		if !same {
			names = append(names, path.Join(folder, name))
		}
	}
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the folder is missing; its files are already listed
			return nil
		}
		if err == nil && !entry.IsDir() && files[name] == nil && !userdir.IsMetadata(entry.Name()) {
			names = append(names, path.Join(folder, name))
		}
		return err
	})
	return names, err
}

// Older lists the closed days whose summaries lack objections because an older release wrote them.
func (d *Directory) Older() (days []string, err error) {
	return d.daysWhere(func(s *daily.Summary) bool { return s.Objections == nil })
}

// Estimated lists the closed days whose quantiles and instruments' histograms are estimates, because an older release
// wrote them.
func (d *Directory) Estimated() ([]string, error) {
	return d.daysWhere(func(s *daily.Summary) bool { return s.Format == daily.SummaryFormat })
}

// daysWhere lists the closed days whose summaries satisfy a condition.
func (d *Directory) daysWhere(condition func(*daily.Summary) bool) (days []string, err error) {
	for _, span := range d.index.Spans {
		for day := span.First; day != "" && day <= span.Last; day = dayAfter(day) {
			s, err := d.read.Summary(day)
			if err != nil {
				return nil, err
			}
			if condition(s) {
				days = append(days, day)
			}
		}
	}
	return days, nil
}

// Compare lists the files of a day that differ from the directory's, without writing anything. The index and the
// month's file are listed for each day that they misstate.
func (d *Directory) Compare(day *Day) ([]string, error) {
	if day.Summary.Provisional {
		return nil, nil
	}
	day = d.inPublishedVersion(day)
	files, _, err := d.files(day)
	if err != nil {
		return nil, err
	}
	names, err := d.different(day.Summary.Day, files)
	if err != nil {
		return nil, err
	}
	supplements, err := d.differentSupplements(day)
	if err != nil {
		return nil, err
	}
	dayMatches := len(names) == 0
	names = append(names, supplements...)
	if dayMatches && !d.hasTotal(day.Summary) {
		names = append(names, daily.MonthPath(day.Summary.Day))
	}
	if d.index.Network != day.Summary.Network || d.index.Origin != day.Origin {
		names = append(names, daily.IndexPath)
	}
	return names, nil
}

// hasTotal reports whether the file of a month has exactly one entry for a day, with the figures of that day's files.
// It counts the published outliers, because an earlier release may have found others.
func (d *Directory) hasTotal(s *daily.Summary) bool {
	month, monthErr := d.read.Month(s.Day)
	outliers, outliersErr := d.read.Outliers(s.Day)
	if monthErr != nil || outliersErr != nil || month.Network != s.Network {
		return false
	}
	entries := slices.DeleteFunc(month.Days, func(t daily.DayTotal) bool { return t.Day != s.Day })
	return slices.Equal(entries, []daily.DayTotal{{Day: s.Day, Totals: s.Totals, Outliers: len(outliers.Outliers)}})
}

func (d *Directory) replace(name string, content []byte) error {
	to := filepath.Join(d.dir, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil { //nolint:gosec // the files are public.
		return err
	}
	// No sync is needed: files lost in a crash are regenerated.
	if err := os.WriteFile(to+".new", content, 0o644); err != nil { //nolint:gosec // the files are public.
		return err
	}
	return portable.Rename(to+".new", to)
}

func (d *Directory) writeIndex() error {
	b, err := daily.Encode(d.index)
	if err != nil {
		return err
	}
	return d.replace(daily.IndexPath, b)
}

// addTotal adds a day to the file of its month.
func (d *Directory) addTotal(t daily.DayTotal) error {
	m, err := d.read.Month(t.Day)
	if errors.Is(err, fs.ErrNotExist) {
		m, err = &daily.Month{Format: daily.MonthFormat, Network: d.index.Network, Month: t.Day[:len("2006-01")]}, nil
	}
	if err != nil {
		return err
	}
	m.Days = append(slices.DeleteFunc(m.Days, func(have daily.DayTotal) bool { return have.Day == t.Day }), t)
	slices.SortFunc(m.Days, func(a, b daily.DayTotal) int { return strings.Compare(a.Day, b.Day) })
	b, err := daily.Encode(m)
	if err != nil {
		return err
	}
	return d.replace(daily.MonthPath(t.Day), b)
}

// withDay adds a day to spans.
func withDay(spans []daily.DaySpan, day string) []daily.DaySpan {
	days := []daily.DaySpan{{First: day, Last: day}}
	days = append(days, spans...)
	slices.SortFunc(days, func(a, b daily.DaySpan) int { return strings.Compare(a.First, b.First) })
	out := days[:1]
	for _, next := range days[1:] {
		last := &out[len(out)-1]
		if next.First > dayAfter(last.Last) {
			out = append(out, next)
			continue
		}
		last.Last = max(last.Last, next.Last)
	}
	return out
}

func dayAfter(day string) string {
	at, err := daily.ParseDay(day)
	if err != nil { // an invalid day has no successor
		return ""
	}
	return at.AddDate(0, 0, 1).Format(time.DateOnly)
}
