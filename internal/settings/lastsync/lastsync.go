// Package lastsync keeps what "lacre network sync" has left to do in an organisation's directory, so that "lacre
// status" can name unfinished work without the shared folder.
//
// Invariant: its files are only reminders. No procedure reads them.
package lastsync

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/platform/userfile"
)

const (
	fileName = "unfinished.json"
	maxBytes = 1 << 20
)

// Unfinished describes a run that ended while it was waiting.
type Unfinished struct {
	At      time.Time `json:"at"`
	Folder  string    `json:"folder"`
	Lost    []string  `json:"lost,omitempty"` // the value of --lost; nil unless the procedure is a recovery
	Awaited []string  `json:"awaited"`
}

// Record stores a run in dir. A run that awaits nothing removes the record.
func Record(dir string, run Unfinished) error {
	path := filepath.Join(dir, fileName)
	if len(run.Awaited) == 0 {
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			return nil // a read-only file system refuses to remove even a missing file
		}
		return os.Remove(path)
	}
	text, err := json.Marshal(run)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, append(text, '\n'), 0o644)
}

// Read returns the run that Record stored, or nil if there is none.
func Read(dir string) (*Unfinished, error) {
	path := filepath.Join(dir, fileName)
	text, err := userfile.Read(path, maxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	run := new(Unfinished)
	if err := json.Unmarshal(text, run); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return run, nil
}
