// Package dropfolder reads a folder through which signers exchange files: an office's inbox, or the folder that
// organisations share.
//
// Anyone may have written to such a folder, so the package keeps these invariants:
//   - It reads only regular files, within limits. It never reads through a link or waits for a pipe.
//   - The names that [ShortName] returns cannot spell out a fingerprint.
package dropfolder

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The subfolders that an office creates. [Read] omits them.
const (
	Done    = "done"    // receives the files that were submitted or put aside
	Reports = "reports" // contains each report under its digest
)

// maxFiles is the number of entries above which a folder is refused.
const maxFiles = 1000

// A Skip is the reason why a file was not read. It is empty if the file was read.
type Skip string

// The reasons to skip a file.
const (
	Unreadable Skip = "unreadable"
	Special    Skip = "special" // not a regular file
	Large      Skip = "large"
)

var (
	// savedName matches the names that NewName returns for statements.
	savedName = regexp.MustCompile(`^20\d\d[01]\d[0-3]\d-[0-2]\d[0-5]\d[0-5]\d-[a-z2-7]{8}\.(json|dsse)$`)
	numeral   = regexp.MustCompile(`\pN`)
)

// NewName returns a name for a new file, made of the current time and random characters.
func NewName(extension string) string {
	return time.Now().UTC().Format("20060102-150405-") + strings.ToLower(rand.Text()[:8]) + extension
}

// ShortName returns a file's name for display. Unless the name has the form that [NewName] gives, its digits are
// hidden and it is truncated, so that the names of a forger's files cannot spell out a fingerprint.
func ShortName(name string) string {
	const most = 36
	if savedName.MatchString(name) {
		return name
	}
	name = numeral.ReplaceAllString(name, "#")
	if runes := []rune(name); len(runes) > most {
		return string(runes[:most]) + "…"
	}
	return name
}

// Read calls visit for each entry of the folder at path, with its content or the reason why it was not read.
func Read(path string, fileBytes, totalBytes int64, visit func(name string, content []byte, why Skip)) error {
	root, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // it was only read.
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	defer dir.Close() //nolint:errcheck // as above.
	names, err := dir.Readdirnames(maxFiles + 1)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if len(names) > maxFiles {
		return fmt.Errorf("%s has more than %d files: move some away", path, maxFiles)
	}
	slices.Sort(names)
	for _, name := range names { // hidden files include those that are being written
		if name != Done && name != Reports && !strings.HasPrefix(name, ".") {
			content, why := ReadFile(root, name, min(totalBytes, fileBytes))
			totalBytes -= int64(len(content))
			visit(name, content, why)
		}
	}
	return nil
}

// ReadFile reads a regular file, or returns the reason why it cannot. It does not read through a link or wait for a
// pipe, even if one of these replaces the file during the call.
func ReadFile(root *os.Root, name string, limitBytes int64) (content []byte, why Skip) {
	before, err := root.Lstat(name)
	switch {
	case err != nil:
		return nil, Unreadable
	case !before.Mode().IsRegular():
		return nil, Special
	case before.Size() > limitBytes:
		return nil, Large
	}
	file, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, Unreadable
	}
	defer file.Close() //nolint:errcheck // it was only read.
	if opened, err := file.Stat(); err != nil || !opened.Mode().IsRegular() || !os.SameFile(before, opened) {
		return nil, Special
	}
	if content, err = io.ReadAll(io.LimitReader(file, before.Size())); err != nil {
		return nil, Unreadable
	}
	return content, ""
}
