package noticecmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/internal/system/portable"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// A notice's code gives access to the measurement's raw signals, so a notice's files are not world-readable.
const (
	noticeDirMode    = 0o750
	noticeFileMode   = 0o640
	evidenceFileMode = 0o600
)

// Names in a notice's folder.
const (
	codeFile      = "code.txt"
	cancelledFile = "cancelled.txt" // in the original's withdrawn folder, after --withdraw
	caseFile      = "case.zip"
	bundleFile    = receiptcheck.CaseBundle
	standingFile  = receiptcheck.CaseStanding
	registerFile  = receiptcheck.CaseRegister
	renewalFile   = receiptcheck.CaseRenewal
	tableFile     = receiptcheck.CaseTable
)

// evidenceExtensions is fixed so that file names depend neither on the machine nor on text that a meter chose.
var evidenceExtensions = map[string]string{"image/jpeg": ".jpg", "image/png": ".png", "image/webp": ".webp",
	"image/tiff": ".tif", "video/mp4": ".mp4", "video/webm": ".webm"}

// folder returns the name of a valid row's folder. Ids contain no underscore, so names are unique. Dots are replaced
// because Windows reserves names such as "con.1".
func (l listRow) folder() string {
	return fmt.Sprintf("%s_%d", strings.ReplaceAll(l.meter, ".", "_"), l.counter)
}

// noticeFolder is the path of a notice's folder. The folder has that name only while it is complete and not withdrawn.
type noticeFolder string

func (f noticeFolder) withdrawn() string { return string(f) + ".withdrawn" }

func (f noticeFolder) partial() string {
	return filepath.Join(filepath.Dir(string(f)), "."+filepath.Base(string(f))+".partial")
}

// isIssued reports whether the notice is complete and not withdrawn.
func (f noticeFolder) isIssued() bool { return exists(string(f)) }

// isWithdrawn reports whether the notice was withdrawn. That is permanent, even if the objection is lifted.
func (f noticeFolder) isWithdrawn() bool { return exists(f.withdrawn()) }

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// withdraw renames the folder. If there is none, it creates an empty withdrawn one, so that no later run writes it.
func (f noticeFolder) withdraw() error {
	err := move(string(f), f.withdrawn())
	if errors.Is(err, fs.ErrNotExist) {
		err = f.createWithdrawn()
	}
	discardErr := f.discardPartial() // even after a failure, because it may contain decrypted evidence
	if err != nil {
		return err
	}
	return discardErr
}

// createWithdrawn durably creates the withdrawn folder, unless it exists.
func (f noticeFolder) createWithdrawn() error {
	if err := os.MkdirAll(f.withdrawn(), noticeDirMode); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(string(f)))
}

// discardPartial removes an incomplete folder, unless it has the mark of a canary. The mark lets a later run withhold
// the notice even without the evidence key.
func (f noticeFolder) discardPartial() error {
	entries, _ := os.ReadDir(f.partial()) // RemoveAll reports an unreadable folder
	for _, entry := range entries {
		if isMarked(filepath.Join(f.partial(), entry.Name())) {
			return nil
		}
	}
	return os.RemoveAll(f.partial())
}

// noticeFolders locates all notices of one measurement. The original has the certified value, and each correction can
// have a reissued notice. At most one of them is not withdrawn.
type noticeFolders struct {
	original    noticeFolder
	corrections []uint64 // the records of the corrections that have a folder, newest first
}

var reissuedName = regexp.MustCompile(`^\.?([^.]+)\.reissued-(\d+)(?:\.withdrawn|\.partial)?$`)

// findReissued returns the corrections that have a folder in dir, newest first, by the name of the original's folder.
func findReissued(dir string) (map[string][]uint64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	found := make(map[string][]uint64)
	for _, entry := range entries {
		parts := reissuedName.FindStringSubmatch(entry.Name())
		if parts == nil {
			continue
		}
		if correction, err := strconv.ParseUint(parts[2], 10, 64); err == nil {
			found[parts[1]] = append(found[parts[1]], correction)
		}
	}
	for _, corrections := range found {
		slices.Sort(corrections)
		slices.Reverse(corrections)
	}
	return found, nil
}

func (f noticeFolders) reissued(correction uint64) noticeFolder {
	return noticeFolder(fmt.Sprintf("%s.reissued-%d", f.original, correction))
}

// all returns the notices, newest first.
func (f noticeFolders) all() (all []noticeFolder) {
	for _, correction := range f.corrections {
		all = append(all, f.reissued(correction))
	}
	return append(all, f.original)
}

// copies returns the paths of the files with the given name that earlier runs left, newest first.
func (f noticeFolders) copies(name string) (paths []string) {
	for _, folder := range f.all() {
		for _, dir := range []string{string(folder), folder.withdrawn(), folder.partial()} {
			path := filepath.Join(dir, name)
			if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// checkCode fails if a folder has another code, because its evidence then belongs to a measurement of another network.
func (f noticeFolders) checkCode(code string) error {
	for _, path := range append(f.copies(codeFile), f.copies(bundleFile)...) {
		dir := filepath.Dir(path)
		had, err := os.ReadFile(filepath.Join(dir, codeFile))
		if err != nil {
			return fmt.Errorf("cannot tell which measurement %s belongs to: %w; restore that file from the folder's "+
				"bundle with \"lacre receipt code\"", dir, err)
		}
		if strings.TrimSpace(string(had)) != code {
			return fmt.Errorf("%s has the notice of another measurement; use a separate --out for each network", dir)
		}
	}
	return nil
}

// withdrawExcept withdraws every issued notice except keep, which may be empty.
func (f noticeFolders) withdrawExcept(keep noticeFolder) (err error) {
	for _, folder := range f.all() {
		switch {
		case folder == keep:
		case folder.isIssued():
			err = errors.Join(err, folder.withdraw())
		default:
			err = errors.Join(err, folder.discardPartial())
		}
	}
	return err
}

// cancellation returns the path of the file that prevents a reissue.
func (f noticeFolders) cancellation() string {
	return filepath.Join(f.original.withdrawn(), cancelledFile)
}

// cancel withdraws all notices on request, including those for later corrections.
func (f noticeFolders) cancel() error {
	// A failure with one notice must not leave the others ready to send.
	originalErr := f.original.withdraw()
	reissuedErr := f.withdrawExcept(f.original)
	if err := errors.Join(originalErr, reissuedErr); err != nil {
		return err
	}
	if exists(f.cancellation()) {
		return nil
	}
	const text = "This notice was withdrawn on request. It is not reissued while this file exists.\n"
	return durable.WriteFile(f.cancellation(), []byte(text), noticeFileMode)
}

// move renames a folder durably, unless both names are the same.
func move(from, to string) error {
	if from == to {
		return nil
	}
	if err := portable.Rename(from, to); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(to))
}
