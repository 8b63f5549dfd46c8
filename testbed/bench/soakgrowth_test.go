package bench

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// resource is a gauge that must not grow, and the growth that counts as noise.
type resource struct {
	name, metric string
	unit, noise  float64
	heap         bool // it grows until the caches are full
	ranked       bool // the leader has more of it, so replicas are compared by rank
}

var resources = []resource{
	{name: "live heap, MiB", metric: "go_memstats_heap_alloc_bytes", unit: 1 << 20, noise: 4, heap: true},
	{name: "goroutines", metric: "go_goroutines", unit: 1, noise: 8, ranked: true},
	// The ordering log and the packing hold up to ten files.
	{name: "open files", metric: "process_open_fds", unit: 1, noise: 12},
}

// findGrowth logs a soak's readings, and describes each resource that grew in the second half.
func findGrowth(readings map[string][]float64, judgeHeaps bool, logf func(string, ...any)) (problems []string) {
	for _, of := range resources {
		series := maps.Clone(readings)
		maps.DeleteFunc(series, func(name string, _ []float64) bool { return !strings.HasSuffix(name, of.name) })
		if of.ranked {
			rankReplicas(series, of)
		}
		for _, name := range slices.Sorted(maps.Keys(series)) {
			middle, end := levels(series[name])
			logf("%-36s %6.1f %6.1f  %.0f", name, middle, end, series[name])
			if end > middle+of.noise && (!of.heap || judgeHeaps) {
				problem := fmt.Sprintf("%s grew from %.1f to %.1f in the second half", name, middle, end)
				problems = append(problems, problem)
			}
		}
	}
	return problems
}

// rankReplicas replaces the replicas' series with one for the lowest value of each reading, one for the second lowest,
// and so on. An election does not change these series, but a replica that grows raises one of them.
func rankReplicas(series map[string][]float64, of resource) {
	var byReading [soakReadings][]float64
	for name, values := range series {
		if !strings.HasPrefix(name, "replica-") {
			continue
		}
		for reading, value := range values {
			byReading[reading] = append(byReading[reading], value)
		}
		delete(series, name)
	}
	for _, values := range byReading {
		slices.Sort(values)
		for rank, value := range values {
			name := fmt.Sprintf("replica of rank %d: %s", rank+1, of.name)
			series[name] = append(series[name], value)
		}
	}
}

// levels returns the lowest of the four readings that end each half. Background work only adds to a reading.
func levels(readings []float64) (middle, end float64) {
	n := len(readings)
	return slices.Min(readings[n/2-4 : n/2]), slices.Min(readings[n-4:])
}

func TestAnElectionIsNotGrowthAndHidesNone(t *testing.T) {
	const follower, leader, leak = 114, 130, 9
	before := []float64{leader, follower, follower}
	for name, c := range map[string]struct {
		after    []float64
		problems int
	}{
		"an election":              {[]float64{follower, leader, follower}, 0},
		"the leader leaks":         {[]float64{leader + leak, follower, follower}, 1},
		"a follower leaks":         {[]float64{leader, follower + leak, follower}, 1},
		"the new leader leaks":     {[]float64{follower, leader + leak, follower}, 1},
		"the old leader keeps all": {[]float64{leader, leader, follower}, 1},
		"every replica leaks":      {[]float64{follower + leak, leader + leak, follower + leak}, 3},
	} {
		readings := make(map[string][]float64)
		for i := range before {
			firstHalf := slices.Repeat([]float64{before[i]}, soakReadings/2)
			secondHalf := slices.Repeat([]float64{c.after[i]}, soakReadings/2)
			readings[fmt.Sprintf("replica-%d: goroutines", i)] = slices.Concat(firstHalf, secondHalf)
		}
		if problems := findGrowth(readings, true, t.Logf); len(problems) != c.problems {
			t.Errorf("%s: got %q, want %d problems", name, problems, c.problems)
		}
	}
}
