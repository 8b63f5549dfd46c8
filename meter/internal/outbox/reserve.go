package outbox

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// spareNames are the files of the reserve. They are in the top directory, because a new directory needs space.
var spareNames = []string{"reserve-0", "reserve-1", "reserve-2", "reserve-3"}

// spareBytes is the size of a spare file. A receipt of four replicas has about 2 KiB.
const spareBytes = 8 << 10

// A priority is the number of spare files that a write must leave for more urgent ones.
type priority int

const (
	forRelease priority = iota // a write that releases a sample, whose file then replaces a spare file
	forHead                    // any other write of the chain's head
	forOther
)

// reserve holds disk space in spare files, for the writes that empty the queue.
//
// Another program may take every block as soon as it is free. So the reserve does not free a spare file to make room.
// It overwrites the file in place and renames it, and the next file that the outbox releases becomes a spare file.
type reserve struct {
	files Files

	mu       sync.Mutex // guards the rest, and the spare files
	unsynced string     // the directory of a file whose move into the reserve may not be durable, or ""
	complete bool       // every spare file has its full size
}

// fill completes the reserve.
func (r *reserve) fill() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.complete {
		return nil
	}
	spares, err := r.list()
	if err != nil {
		return err
	}
	for _, name := range spareNames {
		if slices.Contains(spares, File{Name: name, Size: spareBytes}) {
			continue
		}
		if err := r.files.Overwrite(name, padding()); err != nil {
			return fmt.Errorf("reserve space for receipts: %w", err)
		}
	}
	if len(spares) < len(spareNames) {
		if err := r.files.SyncDir("."); err != nil {
			return fmt.Errorf("reserve space for receipts: %w", err)
		}
	}
	r.complete = true
	return nil
}

// padding returns the content of a spare file. It is random, so that a file system cannot compress it.
func padding() []byte {
	b := make([]byte, spareBytes)
	rand.Read(b)
	return b
}

// list returns the spare files that hold any space, largest first. They may be overwritten, because none of them can
// return to its earlier name after a power cut.
func (r *reserve) list() ([]File, error) {
	if r.unsynced != "" {
		if err := r.files.SyncDir(r.unsynced); err != nil {
			return nil, err
		}
		r.unsynced = ""
	}
	files, err := r.files.List(".")
	files = slices.DeleteFunc(files, func(f File) bool { return f.Size == 0 || !slices.Contains(spareNames, f.Name) })
	slices.SortStableFunc(files, func(a, b File) int { return cmp.Compare(b.Size, a.Size) })
	return files, err
}

// rescue takes the result of writing a file. If the disk was full, it writes the file durably from the reserve.
func (r *reserve) rescue(writeErr error, p priority, name string, parts ...[]byte) error {
	if !portable.IsDiskFull(writeErr) {
		return writeErr
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	content := bytes.Join(parts, nil)
	stored, err := r.files.Read(name)
	if err == nil && bytes.Equal(stored, content) && !strings.HasSuffix(name, temporary) {
		// An interrupted attempt has already stored this content. A file with its final name is complete.
		return r.files.SyncDir(dirOf(name))
	}
	spares, err := r.list()
	if err != nil {
		return err
	}

	for usable := len(spares) - int(p); usable > 0; usable-- {
		r.complete = false
		err := r.files.Overwrite(spares[0].Name, content)
		if err == nil {
			err = move(r.files, spares[0].Name, name)
		}
		if !portable.IsDiskFull(err) || usable == 1 {
			return err
		}
		// The content is larger than the spare file, a directory must grow, or the file system copies on write.
		if err := r.files.Remove(spares[usable-1].Name); err != nil {
			return err
		}
	}
	return writeErr
}

// release removes a file, or keeps it as a spare file if one is missing. The removal may not be durable.
func (r *reserve) release(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.complete {
		return ignoreNotExist(r.files.Remove(name))
	}
	spares, err := r.list()
	if err != nil {
		return err
	}
	for _, spare := range spareNames {
		if slices.ContainsFunc(spares, func(f File) bool { return f.Name == spare }) {
			continue
		}
		err := move(r.files, name, spare)
		if err != nil {
			r.unsynced = dirOf(name)
		}
		if !portable.IsDiskFull(err) {
			return ignoreNotExist(err)
		}
		break
	}
	return ignoreNotExist(r.files.Remove(name))
}

// reservedFiles is a directory whose Write falls back on the reserve.
type reservedFiles struct {
	Files
	reserve *reserve
}

func (f reservedFiles) Write(name string, parts ...[]byte) error {
	return MarkFull(f.reserve.rescue(f.Files.Write(name, parts...), forOther, name, parts...))
}

// Files returns the outbox's directory, for other small files that the meter must be able to write on a full disk.
// They must change rarely, because each such write uses up a part of the reserve.
func (o *Outbox) Files() Files { return reservedFiles{Files: o.files, reserve: o.reserve} }

// WriteBeside calls write, which stores a small file outside the outbox in path. If the disk is full and no meter has
// the outbox open, WriteBeside frees a spare file and calls write again. A meter that cannot start would never release
// the samples that fill its disk.
func WriteBeside(path string, write func() error) error {
	err := write()
	if portable.IsDiskFull(err) && freeSpare(path) {
		err = write()
	}
	return MarkFull(err)
}

// freeSpare removes a spare file that no more urgent write needs, and reports whether it did.
func freeSpare(path string) bool {
	if _, err := os.Stat(path); err != nil {
		return false // OpenDir would create it
	}
	dir, err := OpenDir(path)
	if err != nil {
		return false
	}
	defer dir.Close() //nolint:errcheck // it only releases the lock.

	r := reserve{files: dir}
	spares, err := r.list()
	if err != nil || len(spares) <= int(forOther) {
		return false
	}
	return dir.Remove(spares[0].Name) == nil
}

// MarkFull makes an error that reports a full disk match ErrFull. It returns any other error unchanged.
func MarkFull(err error) error {
	if !portable.IsDiskFull(err) || errors.Is(err, ErrFull) {
		return err
	}
	return remedy.With(fmt.Errorf("%w: %w", ErrFull, err), "let the meter deliver its samples, or free space on its "+
		"disk; --max-receipts (Config.MaxReceipts) limits the receipts that it keeps")
}

// IgnoreFull returns nil if err reports a full disk, and otherwise err. It is for writes that can wait.
func IgnoreFull(err error) error {
	if portable.IsDiskFull(err) {
		return nil
	}
	return err
}
