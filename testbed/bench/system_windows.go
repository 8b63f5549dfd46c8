package bench

import (
	"errors"
	"io/fs"
	"syscall"
)

// Benchmarks do not run on Windows. These functions let the commands that only read reports compile there.

func kernelRelease() string { return "" }

func signalName(signal syscall.Signal) string { return signal.String() }

func allocated(info fs.FileInfo) int64 { return info.Size() }

func measureMemory() (us float64, err error) { return 0, errors.ErrUnsupported }
