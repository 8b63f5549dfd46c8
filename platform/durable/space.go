package durable

import (
	"fmt"

	"github.com/lacre-metrology/lacre/internal/system/portable"
)

// Space returns the bytes available to this process on a directory's file system, and the file system's total size.
func Space(dir string) (freeBytes, totalBytes uint64, err error) {
	freeBytes, totalBytes, err = portable.Space(dir)
	if err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	return freeBytes, totalBytes, nil
}
