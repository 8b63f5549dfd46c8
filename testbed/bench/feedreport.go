package bench

import (
	"context"
	"fmt"
	"strings"
	"syscall"
)

// FeedReport is the performance of one replica under a feed.
type FeedReport struct {
	RatePerSecond float64    `json:"rate_per_second"`
	CPUMicros     float64    `json:"cpu_us_per_measurement"` // the replica's CPU time
	Intervals     []Interval `json:"intervals"`
	// rate of the last interval divided by that of the second; the first is warm-up
	RateRatio     float64     `json:"rate_last_to_first"`
	CPURatio      float64     `json:"cpu_last_to_first"`
	KeptSegments  float64     `json:"kept_segments"` // bytes for each measurement, on the disk
	KeptIndex     float64     `json:"kept_index"`
	Restarts      []Restart   `json:"restarts"`
	Machine       Machine     `json:"machine"`
	Configuration FeedOptions `json:"configuration"`

	// WaitedSeconds is how long submissions waited for moves to cold storage. The rates include this time.
	WaitedSeconds float64 `json:"waited_for_moves_seconds,omitempty"`

	Sizes []FeedSize `json:"sizes"` // at RestartAt, if it is set, and at the end
	// The remaining fields compare the two sizes. They are 0 without RestartAt.
	AddedLocalBytes float64 `json:"added_local_bytes_per_measurement,omitempty"`
	AddedIndexBytes float64 `json:"added_index_bytes_per_measurement,omitempty"` // part of AddedLocalBytes
	AddedColdBytes  float64 `json:"added_cold_bytes_per_measurement,omitempty"`
	RestartRatio    float64 `json:"restart_large_to_small,omitempty"`
}

// FeedSize is the replica's disk at one size of its ledger, after its background work has finished.
type FeedSize struct {
	Measurements int64  `json:"measurements"`
	Stored       Stored `json:"stored"`
}

// Interval is a part of a feed.
type Interval struct {
	Until          int64   `json:"until"` // measurements fed by its end
	RatePerSecond  float64 `json:"rate_per_second"`
	CPUMicros      float64 `json:"cpu_us_per_measurement"` // the replica's CPU time
	WrittenBytes   float64 `json:"written_bytes_per_measurement"`
	ResidentBytes  uint64  `json:"resident_bytes"`  // at the end of the interval, including mapped file pages
	AnonymousBytes uint64  `json:"anonymous_bytes"` // at the end of the interval, excluding mapped file pages
}

func newInterval(from, to reading) Interval {
	n := float64(max(to.fed-from.fed, 1))
	return Interval{
		Until: to.fed, RatePerSecond: n / to.at.Sub(from.at).Seconds(),
		CPUMicros:     float64((to.usage.cpu() - from.usage.cpu()).Microseconds()) / n,
		WrittenBytes:  float64(to.usage.writtenBytes-from.usage.writtenBytes) / n,
		ResidentBytes: to.usage.residentBytes, AnonymousBytes: to.usage.anonymousBytes,
	}
}

// report adds up the readings.
func (f *feed) report() (*FeedReport, error) {
	r := &FeedReport{Machine: f.run.machine, Configuration: f.options, WaitedSeconds: f.waited.Seconds()}
	for i := 1; i < len(f.reading); i++ {
		r.Intervals = append(r.Intervals, newInterval(f.reading[i-1], f.reading[i]))
	}
	whole := newInterval(f.reading[0], f.reading[len(f.reading)-1])
	r.RatePerSecond, r.CPUMicros = whole.RatePerSecond, whole.CPUMicros
	if n := len(r.Intervals); n > 2 {
		first, last := r.Intervals[1], r.Intervals[n-1]
		r.RateRatio, r.CPURatio = last.RatePerSecond/first.RatePerSecond, last.CPUMicros/max(first.CPUMicros, 0.001)
	}
	kept, err := measureReplicas(f.run.network)
	if err != nil {
		return nil, err
	}
	fed := float64(whole.Until)
	r.KeptSegments, r.KeptIndex = float64(kept.segments())/fed, float64(kept.Index)/fed
	r.Machine.LoadAfter, err = loadAverage()
	return r, err
}

// examine waits for the replica's background work, restarts it after a graceful stop and after a kill, and measures
// its disk. The time and the resources that this takes are left out of the intervals.
func (f *feed) examine(ctx context.Context) error {
	before, err := f.takeReading()
	if err != nil {
		return err
	}
	if _, err := f.run.atRest(ctx, f.replica.ID); err != nil {
		return err
	}
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		restart, err := f.run.restart(ctx, f.replica, signal)
		if err != nil {
			return err
		}
		restart.Measurements = f.fed
		f.restarts = append(f.restarts, restart)
		f.run.say("%s", restart.text())
	}
	size := FeedSize{Measurements: f.fed}
	if size.Stored, err = measureStored(f.run.network, f.replica.ID); err != nil { // a start may compact the index
		return err
	}
	f.sizes = append(f.sizes, size)
	f.run.say("%s", size.text())
	after, err := f.takeReading()
	if err != nil {
		return err
	}
	f.paused += after.at.Sub(before.at)
	f.carried.user += before.usage.user - after.usage.user
	f.carried.system += before.usage.system - after.usage.system
	f.carried.writtenBytes += before.usage.writtenBytes - after.usage.writtenBytes
	return nil
}

// compareSizes adds the replica's disk and restarts at each size to the report.
func (f *feed) compareSizes(r *FeedReport) {
	r.Sizes, r.Restarts = f.sizes, f.restarts
	if len(f.sizes) < 2 {
		return
	}
	small, large := f.sizes[0], f.sizes[1]
	added := large.Stored.minus(small.Stored)
	n := float64(large.Measurements - small.Measurements)
	r.AddedLocalBytes, r.AddedColdBytes = float64(added.local())/n, float64(added.Cold)/n
	r.AddedIndexBytes = float64(added.Index) / n
	seconds := make(map[int64]float64)
	for _, restart := range f.restarts {
		seconds[restart.Measurements] += restart.ServingSeconds
	}
	r.RestartRatio = seconds[large.Measurements] / seconds[small.Measurements]
}

func (s FeedSize) text() string {
	return fmt.Sprintf("at rest     %d measurements: %s; the bounded ordering log has another %s", s.Measurements,
		s.Stored.text(s.Measurements, "measurement"), byteSize(float64(s.Stored.Order)))
}

// Text returns the human-readable report.
func (r *FeedReport) Text() string {
	var b strings.Builder
	c := r.Configuration
	fmt.Fprintf(&b,
		"one replica fed %d measurements of %d %s, %d x %d samples (%s), submissions of %d, %d in flight\n",
		c.Measurements, c.Clients, c.measuring(), c.Channels, c.Samples, c.Encoding, c.Batch, c.InFlight)
	fmt.Fprintf(&b, "%s\n\n", r.Machine.text())
	fmt.Fprintf(&b, "%10s %10s %12s %16s %14s %14s\n", "fed", "rate/s", "CPU us each", "written B each", "resident MiB",
		"heap MiB")
	for _, i := range r.Intervals {
		fmt.Fprintf(&b, "%10d %10.0f %12.1f %16.0f %14.1f %14.1f\n", i.Until, i.RatePerSecond, i.CPUMicros,
			i.WrittenBytes,
			float64(i.ResidentBytes)/(1<<20), float64(i.AnonymousBytes)/(1<<20))
	}
	fmt.Fprintf(&b, "%10s %10.0f %12.1f\n\n", "all", r.RatePerSecond, r.CPUMicros)
	fmt.Fprintf(&b, "last tenth  %.2f of the second's rate, %.2f of its CPU; the generator signs on the same cores\n",
		r.RateRatio, r.CPURatio)
	fmt.Fprintf(&b, "kept        %.0f B in segments and %.0f B in the index for each measurement\n", r.KeptSegments,
		r.KeptIndex)
	if r.WaitedSeconds > 0 {
		fmt.Fprintf(&b, "waited      %.0f s for moves to cold storage, which the rates include\n", r.WaitedSeconds)
	}
	for _, s := range r.Sizes {
		fmt.Fprintln(&b, s.text())
	}
	for _, s := range r.Restarts {
		fmt.Fprintln(&b, s.text())
	}
	if len(r.Sizes) > 1 {
		fmt.Fprintf(&b, "growth      from %d to %d measurements, each added %.1f local bytes (%.1f in the index) and "+
			"%.1f in cold storage, and a restart took %.2f times as long\n", r.Sizes[0].Measurements,
			r.Sizes[1].Measurements, r.AddedLocalBytes, r.AddedIndexBytes, r.AddedColdBytes, r.RestartRatio)
	}
	fmt.Fprintln(&b, "assumed     the replica's files are in the page cache when it restarts")
	writeLines(&b, "warning", r.Machine.warnings())
	return b.String()
}
