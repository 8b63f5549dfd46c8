package citizen

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/internal/portable"
	"github.com/lacre-metrology/lacre/platform/durable"
)

// A notice's code gives access to the measurement's raw signals, so a notice's files are not world-readable.
const (
	noticeDirMode  = 0o750
	noticeFileMode = 0o640
)

// Names in a notice's folder.
const (
	codeFile     = "code.txt"
	caseFile     = "case.zip"
	bundleFile   = receiptcheck.CaseBundle
	standingFile = receiptcheck.CaseStanding
	registerFile = receiptcheck.CaseRegister
	renewalFile  = receiptcheck.CaseRenewal
)

// evidenceExtensions is fixed so that file names depend neither on the machine nor on text that a meter chose.
var evidenceExtensions = map[string]string{"image/jpeg": ".jpg", "image/png": ".png", "image/webp": ".webp",
	"image/tiff": ".tif", "video/mp4": ".mp4", "video/webm": ".webm"}

// folder returns the name of a valid row's folder. Ids contain no underscore, so names are unique. Dots are replaced
// because Windows reserves names such as "con.1".
func (l listed) folder() string {
	return fmt.Sprintf("%s_%d", strings.ReplaceAll(l.meter, ".", "_"), l.counter)
}

// noticeFolder is the path of a notice's folder. The folder has that name only while it is complete and not withdrawn.
type noticeFolder string

func (f noticeFolder) withdrawn() string { return string(f) + ".withdrawn" }

func (f noticeFolder) partial() string {
	return filepath.Join(filepath.Dir(string(f)), "."+filepath.Base(string(f))+".partial")
}

// isWithdrawn reports whether the notice was withdrawn. That is permanent, even if the objection is lifted.
func (f noticeFolder) isWithdrawn() bool {
	_, err := os.Stat(f.withdrawn())
	return err == nil
}

// withdraw renames the folder. If there is none, it creates an empty withdrawn one, so that no later run writes it.
func (f noticeFolder) withdraw() error {
	err := move(string(f), f.withdrawn())
	if errors.Is(err, fs.ErrNotExist) {
		err = cmp.Or(os.MkdirAll(f.withdrawn(), noticeDirMode), durable.SyncDir(filepath.Dir(string(f))))
	}
	return cmp.Or(err, os.RemoveAll(f.partial()))
}

// existing returns the path under which an earlier run left the folder, or "". It fails if that folder has another
// code, because its evidence then belongs to a measurement of another network.
func (f noticeFolder) existing(code string) (string, error) {
	for _, dir := range []string{string(f), f.withdrawn(), f.partial()} {
		switch had, err := os.ReadFile(filepath.Join(dir, codeFile)); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return "", err
		case strings.TrimSpace(string(had)) != code:
			return "", fmt.Errorf("%s has the notice of another measurement; use a separate --out for each network", dir)
		default:
			return dir, nil
		}
	}
	return "", nil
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
