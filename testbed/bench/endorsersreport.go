package bench

import (
	"fmt"
	"strings"
)

// EndorsersReport is the performance of endorsers without a ledger.
type EndorsersReport struct {
	// claims per second in verified answers, summed over all endorsers
	RatePerSecond float64         `json:"rate_per_second"`
	Claims        int64           `json:"claims"`  // claims within the window
	Latency       Percentiles     `json:"latency"` // latency of a batch
	Endorsers     []Endorsing     `json:"endorsers"`
	Generator     Process         `json:"generator"` // signs the samples, and verifies the answers
	Failures      int64           `json:"failures"`  // calls and samples that were refused, answers that did not verify
	Examples      []string        `json:"examples,omitempty"`
	Warnings      []string        `json:"warnings,omitempty"`
	Machine       Machine         `json:"machine"`
	Configuration EndorserOptions `json:"configuration"`
}

// Endorsing holds one endorser's figures within the window. CPU is per claim of that endorser.
type Endorsing struct {
	Process
	Claims      int64   `json:"claims"`
	RatePerCore float64 `json:"rate_per_core"` // claims per second on one core of this machine: 1e6 / CPU us
}

// Failed reports whether anything was refused or invalid, or nothing was endorsed.
func (r *EndorsersReport) Failed() bool { return r.Failures > 0 || r.Claims == 0 }

// report divides each process's resource usage by the claims that it handled.
func (e *endorserLoad) report(g *gauge) (*EndorsersReport, error) {
	r := &EndorsersReport{Failures: e.failures.Load(), Examples: e.run.tally.examples, Machine: e.run.machine,
		Configuration: e.options, Latency: percentiles(e.latencies.take())}
	r.Warnings = r.Machine.warnings()
	stages, err := g.stages()
	if err != nil {
		r.Warnings = append(r.Warnings, err.Error())
	}
	// Report.account divides by the number of measurements, so each process gets a separate Report.
	usagePerClaim := func(name, program string, claims int64) Process {
		alone := &Report{Measurements: claims}
		alone.account(g.before, g.after, map[string]string{name: program}, []string{name}, stages)
		return alone.Processes[0]
	}
	for _, one := range e.endorsers {
		claims := one.claims.Load()
		p := usagePerClaim(one.node.ID, "lacre-compute", claims)
		r.Endorsers = append(r.Endorsers,
			Endorsing{Process: p, Claims: claims, RatePerCore: 1e6 / max(p.CPUMicros, 0.001)})
		r.Claims += claims
	}
	r.RatePerSecond = float64(r.Claims) / e.options.Duration.Seconds()
	r.Generator = usagePerClaim(generatorName, "lacre", r.Claims)
	r.Machine.LoadAfter, err = loadAverage()
	return r, err
}

// Text returns the human-readable report.
func (r *EndorsersReport) Text() string {
	var b strings.Builder
	c := r.Configuration
	fmt.Fprintf(&b, "endorsers alone, %s, %d x %d samples (%s), batches of %d, %d in flight to each, %s\n",
		c.measuring(), c.Channels, c.Samples, c.Encoding, c.Batch, c.InFlight, c.Duration)
	fmt.Fprintf(&b, "%s\n\n", r.Machine.text())
	fmt.Fprintf(&b,
		"rate        %.0f/s: %d claims in answers that verified; %d cores for endorsers and load generator\n",
		r.RatePerSecond, r.Claims, r.Machine.Cores)
	fmt.Fprintf(&b, "batch       p50 %.1f  p99 %.1f  max %.1f ms\n\n", r.Latency.P50Ms, r.Latency.P99Ms,
		r.Latency.MaxMs)
	fmt.Fprintf(&b, "%-22s %14s %14s %12s\n", "process", "CPU us each", "rate per core", "peak MiB")
	for _, e := range r.Endorsers {
		fmt.Fprintf(&b, "%-22s %14.1f %14.0f %12.1f\n", e.Name, e.CPUMicros, e.RatePerCore,
			float64(e.PeakBytes)/(1<<20))
	}
	fmt.Fprintf(&b, "%-22s %14.1f %14s %12.1f\n\n", r.Generator.Name, r.Generator.CPUMicros, "",
		float64(r.Generator.PeakBytes)/(1<<20))
	// stageTable adds up the processes. Each endorser's CPU is per claim of that endorser, so a sum over several
	// endorsers would be meaningless.
	if len(r.Endorsers) == 1 {
		endorser := r.Endorsers[0].Process
		endorser.Program = "lacre-compute"
		(&Report{Processes: []Process{r.Generator, endorser}}).stageTable(&b)
	}
	writeLines(&b, "warning", r.Warnings)
	if r.Failed() {
		fmt.Fprintf(&b, "FAILED      %d failures, %d claims\n", r.Failures, r.Claims)
		writeLines(&b, "", r.Examples)
	}
	return b.String()
}
