package importer

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/audit/charging"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/system/userdir"
)

// split divides paths into two groups: files and folders, and streams (standard input and named pipes).
func split(paths []string) (files, streams []string) {
	for _, path := range paths {
		if info, err := os.Stat(path); path == "-" || err == nil && !info.IsDir() && !info.Mode().IsRegular() {
			streams = append(streams, path)
		} else {
			files = append(files, path)
		}
	}
	return files, streams
}

// walk calls f with root if it is a file, and otherwise with each regular file and each unreadable folder below it.
// It omits an unreadable lost+found, which every ext4 disk has, and the files that macOS adds.
func walk(root string, skip []string, f func(path string, err error) error) error {
	if info, err := os.Stat(root); err != nil || !info.IsDir() {
		return f(root, err)
	}
	start := filepath.Clean(root) + string(filepath.Separator) // follows a symbolic link
	return filepath.WalkDir(start, func(path string, entry fs.DirEntry, err error) error {
		isMetadata := path != start && userdir.IsMetadata(entry.Name())
		switch {
		case isMetadata && entry.IsDir():
			return fs.SkipDir
		case isMetadata:
			return nil
		case errors.Is(err, fs.ErrPermission) && path != start && entry.Name() == portable.LostAndFound:
			return nil
		case err != nil || entry.Type().IsRegular():
			return f(path, err)
		case entry.IsDir() && path != start && slices.ContainsFunc(skip, func(dir string) bool { return same(dir, path) }):
			return fs.SkipDir
		}
		return nil
	})
}

func same(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// scan is like charging.Scan but also reads gzip files, which log rotation produces. Reading a gzip file cannot be
// resumed.
func scan(r io.Reader, from charging.Position) iter.Seq2[charging.Item, error] {
	return func(yield func(charging.Item, error) bool) {
		buffered := bufio.NewReader(r)
		magic, _ := buffered.Peek(2) // Scan will report the same error
		packed := from.Offset == 0 && string(magic) == "\x1f\x8b"
		r = buffered
		if packed {
			var err error
			if r, err = gzip.NewReader(buffered); err != nil {
				yield(charging.Item{}, err)
				return
			}
		}
		for item, err := range charging.Scan(r, from) {
			if packed {
				item.Resume = charging.Position{}
			}
			if !yield(item, err) {
				return
			}
		}
	}
}

// cursor records how far a file was read. Files are identified by their inodes, so a renamed log is not read again.
// Reading too much is harmless, because records are identified by their content.
type cursor struct {
	ID      sourceID          `json:"id"`
	Path    string            `json:"path"`    // absolute
	Size    int64             `json:"size"`    // size when the file was last opened
	Changed int64             `json:"changed"` // ctime at that time; 0 until the file has been read up to Size
	Written int64             `json:"written"` // mtime at that time
	Sample  []byte            `json:"sample"`  // see fingerprint
	Resume  charging.Position `json:"resume"`
	// only in the entry for a file given by name: the file that last had the name
	Inode string `json:"inode,omitempty"`
}

// fingerprint returns a digest of the first and last bytes before the offset size. If the digest is unchanged, the
// file only grew.
func fingerprint(f io.ReaderAt, size int64) ([]byte, error) {
	sum, n := sha256.New(), min(size, 4096)
	_, err := io.CopyBuffer(sum, io.MultiReader(io.NewSectionReader(f, 0, n), io.NewSectionReader(f, size-n, n)),
		make([]byte, 4096))
	return sum.Sum(nil), err
}

func inode(st portable.Status) string { return fmt.Sprintf("%d:%d", st.Device, st.Inode) }

func (im *importer) cursor(b *parcel, key string) (c cursor, err error) {
	if recent := b.cursors[key]; recent != nil {
		return *recent, nil
	}
	value, err := im.inbox.get(cursorBucket, []byte(key))
	if value != nil {
		err = json.Unmarshal(value, &c)
	}
	return c, err
}

// readFiles makes one pass over files and folders, and reads what is new in them.
func (im *importer) readFiles(ctx context.Context, roots []string) error {
	b := newParcel()
	for _, root := range roots {
		err := walk(root, append([]string{im.Dir}, im.Skip...), func(path string, err error) error {
			if err == nil && path == root {
				err = im.readRotated(ctx, b, path)
			}
			if err == nil {
				err = im.readFile(ctx, b, path, path == root)
			}
			// A file that cannot be opened stays on the list until it can be opened. A file that has vanished is
			// assumed to have been rotated.
			if failure, ok := errors.AsType[*openError](err); ok || errors.Is(err, fs.ErrPermission) {
				if ok {
					err = failure.error
				}
				b.fault(pathID(path), 0, path, err)
			} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			if b.full() {
				return im.accept(b)
			}
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	return im.accept(b)
}

// openError is a failure that concerns one file of the input, and not the importer's state.
type openError struct{ error }

func (e *openError) Unwrap() error { return e.error }

func fileError(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return &openError{err}
}

func pathID(path string) sourceID {
	sum := sha256.Sum256([]byte(path))
	return sourceID(sum[:])
}

// readRotated reads the rest of the file that had this name before, if it was renamed within its folder.
func (im *importer) readRotated(ctx context.Context, b *parcel, path string) error {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	st, err := portable.Stat(path)
	if err != nil {
		return fileError(err)
	}
	before, err := im.cursor(b, absolute)
	if err != nil || before.Inode == inode(st) {
		return err
	}
	if before.Inode != "" {
		siblings, _ := os.ReadDir(filepath.Dir(path)) // the file itself may still be readable.
		for _, entry := range siblings {
			if !entry.Type().IsRegular() {
				continue
			}
			name := filepath.Join(filepath.Dir(path), entry.Name())
			if other, err := portable.Stat(name); err == nil && inode(other) == before.Inode {
				if err := im.readFile(ctx, b, name, false); err != nil {
					return err
				}
			}
		}
	}
	b.cursors[absolute] = &cursor{Path: absolute, Inode: inode(st)}
	return nil
}

// readFile reads what is new in a file. A file that was given by name is expected to contain records; a file found in
// a folder is not.
func (im *importer) readFile(ctx context.Context, b *parcel, path string, named bool) error {
	st, err := portable.Stat(path)
	if err != nil {
		return fileError(err)
	}
	c, err := im.cursor(b, inode(st))
	if err != nil || c.Size == st.SizeBytes && c.Changed == st.ChangedUnixNano {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return fileError(err)
	}
	defer f.Close()                                 //nolint:errcheck // it was only read.
	if st, err = portable.StatFile(f); err != nil { // the name may have moved to another file
		return fileError(err)
	}
	key := inode(st)
	if c, err = im.cursor(b, key); err != nil {
		return err
	}
	if err := c.reopen(f, path, st.SizeBytes, st.ModifiedUnixNano); err != nil {
		return fileError(err)
	}
	from := c.Resume
	b.cleared = append(b.cleared, pathID(path).faultKey(0), c.ID.faultKey(from.Offset))
	found, last := false, from.Offset
	for item, err := range scan(io.NewSectionReader(f, from.Offset, st.SizeBytes-from.Offset), from) {
		found = true
		if err != nil {
			b.fault(c.ID, last, path, err)
			if errors.As(err, new(*fs.PathError)) { // the disk failed, so the file is tried again
				b.cursors[key] = &c
				return nil
			}
			break
		}
		if err := im.take(b, c.ID, path, from, item); err != nil {
			return err
		}
		c.Resume = item.Resume
		last = item.At.Offset
		if b.full() {
			b.cursors[key] = new(c)
			if err := errors.Join(im.accept(b), ctx.Err()); err != nil {
				return err
			}
		}
	}
	if !found && named && from.Offset == 0 && !im.Follow && (im.oneOff() || st.SizeBytes > 0) {
		b.fault(c.ID, 0, path, charging.ErrNoRecord)
	}
	c.skipQuietLines(f, last)
	c.Changed = st.ChangedUnixNano
	b.cursors[key] = &c
	return nil
}

// reopen updates a cursor for a file that changed. Unless the file only grew, the cursor returns to the beginning.
func (c *cursor) reopen(f *os.File, path string, size, written int64) error {
	before, err := fingerprint(f, c.Size)
	if err != nil {
		return err
	}
	now, err := fingerprint(f, size)
	if err != nil {
		return err
	}
	if c.Path, err = filepath.Abs(path); err != nil {
		return err
	}
	if size < c.Size || !bytes.Equal(before, c.Sample) {
		c.ID, c.Resume = pathID(c.Path+string(now)), charging.Position{}
	} else if size == c.Size && written != c.Written { // edited in the middle
		c.Resume = charging.Position{}
	}
	c.Size = size
	c.Written = written
	c.Sample = now
	c.Changed = 0
	return nil
}

// quietBytes is larger than any record.
const quietBytes = 2 << 20

// skipQuietLines advances the cursor past a long stretch that follows the given offset and contains no items, so that
// a log with few records is not scanned again whenever it grows.
func (c *cursor) skipQuietLines(f io.ReaderAt, last int64) {
	end := c.Size - quietBytes
	if end-last < quietBytes {
		return
	}
	var head [1]byte
	if _, err := f.ReadAt(head[:], 0); err != nil || head[0] == 0x1f || head[0] >= 0xfe { // gzip or UTF-16
		return
	}
	lines := bufio.NewReader(io.NewSectionReader(f, c.Resume.Offset, end-c.Resume.Offset))
	for at := c.Resume; ; {
		line, err := lines.ReadSlice('\n')
		at.Offset += int64(len(line))
		if err == nil {
			at.Lines++
			if at.Offset > last {
				c.Resume = at
			}
		} else if !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

// take adds an item from a scan that started at the given position.
func (im *importer) take(b *parcel, source sourceID, name string, from charging.Position, item charging.Item) error {
	place := fmt.Sprintf("%s, line %d", name, item.At.Lines+1)
	switch {
	case im.Single && !im.Follow:
		place = name + ", " + item.Place
	case from.Offset == 0:
		place += ", " + item.Place
	}
	if item.Err != nil {
		b.fault(source, item.At.Offset, place, item.Err)
		return nil //nolint:nilerr // the fault is listed, and the scan continues.
	}
	item.Record.Place = place
	return b.add(item.Record)
}

func openStream(path string, stdin io.Reader) (r io.ReadCloser, name string, err error) {
	if path == "-" {
		return io.NopCloser(stdin), "standard input", nil
	}
	r, err = os.Open(path)
	return r, path, err
}

// lingering is how long a record from a stream waits so that later records can share its transaction.
const lingering = 50 * time.Millisecond

// readStream reads a pipe to its end.
func (im *importer) readStream(ctx context.Context, path string) error {
	type scanned struct {
		charging.Item

		name string
		err  error
	}
	items, done := make(chan scanned), make(chan struct{})
	defer close(done)
	go func() { // a read from a pipe cannot be interrupted, so this goroutine may outlive the call
		defer close(items)
		r, name, err := openStream(path, im.Stdin)
		all := func(yield func(charging.Item, error) bool) { yield(charging.Item{}, err) }
		if err == nil {
			defer r.Close()
			all = scan(r, charging.Position{})
		}
		for item, err := range all {
			select {
			case items <- scanned{item, name, err}:
			case <-done:
				return
			}
		}
	}()
	source, b := pathID(rand.Text()), newParcel()
	var flush <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return errors.Join(im.accept(b), ctx.Err())
		case s, more := <-items:
			if s.err != nil {
				return errors.Join(im.accept(b), fmt.Errorf("%s: %w", s.name, s.err))
			} else if !more {
				return im.accept(b)
			}
			if err := im.take(b, source, s.name, charging.Position{}, s.Item); err != nil {
				return err
			}
			if flush == nil {
				flush = time.After(lingering)
			}
			if !b.full() {
				continue
			}
		case <-flush:
		}
		if err := im.accept(b); err != nil {
			return err
		}
		flush = nil
	}
}
