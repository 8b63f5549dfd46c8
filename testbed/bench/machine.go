package bench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/lacre-metrology/lacre/platform/version"
)

// Machine describes the machine of a run.
type Machine struct {
	CPU         string  `json:"cpu"`
	Cores       int     `json:"cores"`
	MemoryBytes uint64  `json:"memory_bytes"`
	Kernel      string  `json:"kernel"`
	Go          string  `json:"go"`
	Commit      string  `json:"commit"`
	FsyncP50Ms  float64 `json:"fsync_p50_ms"` // time to sync 4 KiB appended to a file
	FsyncP99Ms  float64 `json:"fsync_p99_ms"`
	// time of the first access to a 4 KiB page, measured before the run
	MemoryPageUs float64 `json:"memory_page_us"`
	// one-minute load average; above 0.5, something else was running
	LoadBefore    float64 `json:"load_average_before"`
	LoadAfter     float64 `json:"load_average_after"`
	StartedAtUnix int64   `json:"started_at_unix"`
}

func describeMachine(dir string) (Machine, error) {
	m := Machine{Cores: runtime.NumCPU(), Go: runtime.Version(), Commit: version.String(),
		StartedAtUnix: time.Now().Unix()}
	if cpuinfo, err := os.ReadFile("/proc/cpuinfo"); err == nil { // package procfs would not build on other systems
		for line := range strings.Lines(string(cpuinfo)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				m.CPU = strings.TrimSpace(value)
				break
			}
		}
	}
	if proc, err := procfs.NewDefaultFS(); err == nil {
		if memory, err := proc.Meminfo(); err == nil && memory.MemTotalBytes != nil {
			m.MemoryBytes = *memory.MemTotalBytes
		}
	}
	m.Kernel = kernelRelease()
	var err error
	if m.LoadBefore, err = loadAverage(); err != nil {
		return m, err
	}
	if m.MemoryPageUs, err = measureMemory(); err != nil {
		return m, err
	}
	m.FsyncP50Ms, m.FsyncP99Ms, err = measureFsync(dir)
	return m, err
}

func (m Machine) text() string {
	return fmt.Sprintf(
		"%s, %d cores, load average %.2f before and %.2f after, fsync %.2f ms (median), a new page of memory %.0f us, %s, %s",
		m.CPU, m.Cores, m.LoadBefore, m.LoadAfter, m.FsyncP50Ms, m.MemoryPageUs, m.Go, m.Commit)
}

// warnings lists the reasons to doubt a run's figures.
func (m Machine) warnings() []string {
	if m.LoadBefore > 0.5 {
		return []string{
			fmt.Sprintf(
				"the load average was %.2f before the run: something else uses this machine, so the measured rate is too low",
				m.LoadBefore)}
	}
	return nil
}

// loadAverage returns the one-minute load average.
func loadAverage() (float64, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	load, err := proc.LoadAvg()
	if err != nil {
		return 0, err
	}
	return load.Load1, nil
}

// measureFsync appends and syncs a file in the directory of the network.
func measureFsync(dir string) (p50, p99 float64, err error) {
	const times, size = 100, 4096
	file, err := os.Create(filepath.Join(dir, "fsync.tmp"))
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	block := make([]byte, size)
	took := make([]float64, times)
	for i := range took {
		if _, err := file.Write(block); err != nil {
			return 0, 0, err
		}
		start := time.Now()
		if err := file.Sync(); err != nil {
			return 0, 0, err
		}
		took[i] = float64(time.Since(start).Microseconds()) / 1000
	}
	slices.Sort(took)
	return took[times/2], took[times-1], nil
}
