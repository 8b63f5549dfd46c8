//go:build unix

package bench

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// kernelRelease returns the version of the kernel, or "" if it is unknown.
func kernelRelease() string {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return ""
	}
	return unix.ByteSliceToString(name.Release[:])
}

func signalName(signal syscall.Signal) string { return unix.SignalName(signal) }

// allocated returns the disk space of a file, as du counts it.
func allocated(info fs.FileInfo) int64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Blocks * 512 // the unit of st_blocks (stat(2))
	}
	return info.Size()
}

// measureMemory returns the time, in microseconds, of the first access to a 4 KiB page. A virtual machine shares
// memory with others, and when first accesses are slow, so is the whole run (docs/performance.md). It maps memory
// outside Go's heap, whose size depends on the load.
func measureMemory() (us float64, err error) {
	const size, page = 128 << 20, 4 << 10
	memory, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return 0, fmt.Errorf("128 MiB of memory to measure: %w", err)
	}
	defer func() { err = errors.Join(err, unix.Munmap(memory)) }()
	start := time.Now()
	for at := 0; at < size; at += page {
		memory[at] = 1
	}
	return float64(time.Since(start).Microseconds()) / (size / page), nil
}
