package testmemory

import (
	"runtime"
	"runtime/debug"
	"slices"
)

// Allocated returns the bytes that the process allocates while f runs, so no test may run in parallel. It returns 0
// under the race detector, which discards pooled buffers at random.
func Allocated(f func()) int {
	build, ok := debug.ReadBuildInfo()
	if ok && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		f()
		return 0
	}
	runtime.GC() // twice, to empty the pools of buffers that earlier calls filled
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}
