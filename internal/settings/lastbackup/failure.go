package lastbackup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/platform/durable"
)

const failureName = "last-backup-failure"

// Failure describes a backup that failed or was incomplete.
type Failure struct {
	At     time.Time `json:"at"`
	Cause  string    `json:"cause"`
	Remedy string    `json:"remedy,omitempty"`
	// Unfinished marks a backup that began at At, and is still running or was killed. It has no Cause.
	Unfinished bool `json:"unfinished,omitempty"`
}

func failurePath(nodeDir string) string { return filepath.Join(nodeDir, failureName) }

// RecordFailure stores a failure in the directory of a node's configuration. It needs nothing from that configuration,
// which may be the cause. An unfinished backup does not replace an earlier failure.
func RecordFailure(nodeDir string, failure Failure) error {
	if failure.Unfinished {
		if earlier, _ := ReadFailure(nodeDir); earlier != nil { // an unreadable record is replaced
			return nil
		}
	}
	text, err := json.Marshal(failure)
	if err != nil {
		return err
	}
	return durable.WriteFile(failurePath(nodeDir), append(text, '\n'), 0o644)
}

// ClearFailure removes the recorded failure, if there is one.
func ClearFailure(nodeDir string) error {
	// A read-only file system refuses to remove even a missing file.
	if _, err := os.Lstat(failurePath(nodeDir)); err != nil {
		return ignoreMissing(err)
	}
	return os.Remove(failurePath(nodeDir))
}

// ReadFailure returns the recorded failure, or nil if there is none.
func ReadFailure(nodeDir string) (*Failure, error) {
	text, err := os.ReadFile(failurePath(nodeDir))
	if err != nil {
		return nil, ignoreMissing(err)
	}
	failure := new(Failure)
	if err := json.Unmarshal(text, failure); err != nil {
		return nil, fmt.Errorf("%s: %w", failurePath(nodeDir), err)
	}
	return failure, nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
