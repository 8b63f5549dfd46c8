// Package inplace detects that a file was deleted or replaced while a replica uses it. On Unix, writes to such a file
// still succeed, and are lost when the process ends. Windows refuses to delete or replace an open file.
//
// Invariant: only a missing or different file is DATA_LOSS. A path that cannot be examined is an ordinary error.
package inplace

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"syscall"

	"github.com/lacre-metrology/lacre/core/reason"
)

// Exists returns DATA_LOSS if nothing is at path.
func Exists(path string) error {
	_, err := stat(path)
	return err
}

// Same returns DATA_LOSS unless path still names the file that opened describes. That file must be open, because a
// file system may otherwise reuse or change its number.
func Same(path string, opened fs.FileInfo) error {
	found, err := stat(path)
	if err != nil {
		return err
	}
	// On Windows, SameFile opens the path again, and takes any failure for a difference.
	if runtime.GOOS != "windows" && !os.SameFile(opened, found) {
		return reason.New(reason.DataLoss, "%s was replaced while the replica was running", path)
	}
	return nil
}

func stat(path string) (fs.FileInfo, error) {
	found, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, reason.New(reason.DataLoss, "%s was deleted or moved while the replica was running", path)
	}
	if err != nil {
		return nil, fmt.Errorf("check a data file: %w", err)
	}
	return found, nil
}
