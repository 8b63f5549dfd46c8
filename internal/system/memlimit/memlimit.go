// Package memlimit fits a process into the memory that its cgroup allows. Go's runtime does not read that limit.
//
// Source: the Linux manual pages cgroups(7), cgroup_namespaces(7) and proc_pid_mountinfo(5); the kernel's guides
// "Control Group v2" and "Memory Resource Controller".
//
// Invariant: without a readable limit, nothing changes.
//
// Known holes: the limit is read once. Processes that share a cgroup each assume the whole limit. Version 2 hides the
// limits above a container's own cgroup.
package memlimit

import (
	"math"
	"os"
	"runtime/debug"
	"sync"
)

const (
	unlimited = math.MaxInt64
	// fullSizeBytes is the memory for which the sizes of caches were chosen.
	fullSizeBytes = 1 << 30
)

var allowed = sync.OnceValue(func() int64 { return cgroupLimit(os.DirFS("/")) })

// Runtime returns the bytes that Go's runtime may use, or math.MaxInt64. A quarter of the cgroup's limit is left for
// the program's code, mapped files, the kernel's buffers and allocations during a collection.
func Runtime() int64 {
	if allowed() == unlimited {
		return unlimited
	}
	return allowed() / 4 * 3
}

// Apply lowers the garbage collector's limit to [Runtime], unless GOMEMLIMIT is set.
func Apply() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(min(debug.SetMemoryLimit(-1), Runtime()))
	}
}

// Cache returns a cache's size, reduced in proportion if the cgroup allows less than a gibibyte.
func Cache(fullSize int) int {
	return int(int64(fullSize) * min(allowed(), fullSizeBytes) / fullSizeBytes)
}
