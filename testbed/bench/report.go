package bench

import (
	"fmt"
	"strings"
	"time"
)

// generatorName is the name of the load generator in lists of processes.
const generatorName = "load generator"

// Report is the result of a run.
type Report struct {
	RatePerSecond    float64     `json:"rate_per_second"` // verified receipts within the window; at most as offered
	Measurements     int64       `json:"measurements"`    // measurements within the window
	Latency          Percentiles `json:"latency"`         // of measurements begun, or due, within the window
	LatencyCorrected Percentiles `json:"latency_corrected"`
	// CPU of all processes: the sum of the next two fields
	CPUMicros     float64 `json:"cpu_us_per_measurement"`
	NetworkMicros float64 `json:"network_cpu_us_per_measurement"`
	// CPU of the load generator, which signs, sends and verifies on the same cores
	GeneratorMicros float64          `json:"generator_cpu_us_per_measurement"`
	Processes       []Process        `json:"processes"`
	Bytes           Bytes            `json:"bytes_per_measurement"`
	Losses          Losses           `json:"losses"`
	Lost            int64            `json:"lost"` // unanswered, or acknowledged and not on the ledger
	Shed            map[string]int64 `json:"shed,omitempty"`
	Refusals        map[string]int64 `json:"refusals,omitempty"`
	Reconnects      int64            `json:"reconnects"`
	LastBreak       string           `json:"last_break,omitempty"`
	Examples        []string         `json:"examples,omitempty"` // examples of failures
	// this and the next four counts include warm-up and drain
	Begun    int64 `json:"begun"`
	Verified int64 `json:"verified"`
	OnLedger int64 `json:"on_ledger"`
	// measurements with a value; the algorithm refused the others, which is also a result
	WithMeasuredValue int64    `json:"with_measured_value"`
	EndorsementSets   int      `json:"endorsement_sets"`
	Blocks            uint64   `json:"blocks"`            // blocks in the whole run
	BlocksPerSecond   float64  `json:"blocks_per_second"` // within the window
	Killed            string   `json:"killed,omitempty"`
	Backlog           *Backlog `json:"backlog,omitempty"`
	Vectors           int      `json:"vectors"` // distinct raw vectors
	SetupSeconds      float64  `json:"setup_seconds"`
	Warnings          []string `json:"warnings,omitempty"`
	Machine           Machine  `json:"machine"`
	Configuration     Options  `json:"configuration"`
}

// Failed reports whether anything was lost, refused or invalid, or nothing was measured.
func (r *Report) Failed() bool { return r.Losses.Any() || r.Verified == 0 }

// receiptsPerSecond returns the rate at which the network worked. It exceeds RatePerSecond if the backlog of an
// open loop shrank within the window.
func (r *Report) receiptsPerSecond() float64 {
	if r.Configuration.Rate == 0 || r.Configuration.Duration == 0 {
		return r.RatePerSecond
	}
	return max(r.RatePerSecond, float64(r.Measurements)/r.Configuration.Duration.Seconds())
}

// DetailedReport is a Report with the results of the options ModuleCost and NeighbourCost. The report's losses and
// totals include the neighbours, and its rate and latencies do not.
type DetailedReport struct {
	Report
	Module     *ModuleCost `json:"module,omitempty"` // nil if the clients use a built-in module
	Neighbours *Neighbours `json:"neighbours,omitempty"`
}

// Process is one process within the window.
type Process struct {
	Name         string            `json:"name"`
	Program      string            `json:"program"`
	UserMicros   float64           `json:"user_us_per_measurement"`
	SystemMicros float64           `json:"system_us_per_measurement"`
	CPUMicros    float64           `json:"cpu_us_per_measurement"`
	WrittenBytes float64           `json:"written_bytes_per_measurement"`
	PeakBytes    uint64            `json:"peak_memory_bytes"` // peak over the life of the process
	Stages       map[Stage]float64 `json:"stages_us_per_measurement,omitempty"`
}

// Bytes holds byte counts per measurement. Replicas are summed, not averaged.
type Bytes struct {
	RawVector     float64 `json:"raw_vector"`     // as encoded
	RawUnencoded  int     `json:"raw_unencoded"`  // as 16-bit integers
	Sample        float64 `json:"sample"`         // header, signature and vector, from meter to gateway
	Receipt       float64 `json:"receipt"`        // from gateway to meter
	Loopback      float64 `json:"loopback"`       // traffic between all processes, including unrelated programs
	Written       float64 `json:"written"`        // written to disk by all processes; see written()
	KeptSegments  float64 `json:"kept_segments"`  // records and raw vectors, all replicas
	KeptIndex     float64 `json:"kept_index"`     // state, tree, certificates, all replicas
	OrderLogTotal uint64  `json:"order_log_kept"` // total bytes of all replicas, not per measurement; it is bounded
}

// account computes the processes' usage from two readings.
func (r *Report) account(before, after map[string]usage, programs map[string]string, order []string,
	stages map[string]map[Stage]int64) {
	n := max(float64(r.Measurements), 1)
	micros := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 / n }
	for _, name := range order {
		b, a := before[name], after[name]
		p := Process{
			Name: name, Program: programs[name], UserMicros: micros(a.user - b.user),
			SystemMicros: micros(a.system - b.system),
			CPUMicros:    micros(a.cpu() - b.cpu()), WrittenBytes: float64(a.writtenBytes-b.writtenBytes) / n,
			PeakBytes: a.peakBytes,
		}
		if own := stages[name]; own != nil {
			p.Stages = make(map[Stage]float64)
			profiled := 0.0
			for stage, nanos := range own {
				p.Stages[stage] = micros(time.Duration(nanos))
				profiled += p.Stages[stage]
			}
			if rest := p.CPUMicros - profiled; rest > 0 {
				p.Stages[stageUnprofiled] = rest
			}
		}
		r.CPUMicros += p.CPUMicros
		if name == generatorName {
			r.GeneratorMicros += p.CPUMicros
		} else {
			r.NetworkMicros += p.CPUMicros
		}
		r.Bytes.Written += p.WrittenBytes
		r.Processes = append(r.Processes, p)
	}
}

// roles are the groups of the table of stages, by program.
var roles = []struct{ program, title string }{
	{"lacre-ledger", "replicas"}, {"lacre-compute", "endorsers"}, {"lacre-ingest", "gateway"},
	{"lacre-approval", "approval"}, {"lacre", "load"},
}

// byRole adds up the processes of a program: their number, their CPU time, and their CPU time by stage.
func (r *Report) byRole(program string) (n int, micros float64, stages map[Stage]float64) {
	stages = make(map[Stage]float64)
	for _, p := range r.Processes {
		if p.Program != program {
			continue
		}
		n++
		micros += p.CPUMicros
		for s, v := range p.Stages {
			stages[s] += v
		}
	}
	return n, micros, stages
}

// Text returns the human-readable report.
func (r *Report) Text() string { return (&DetailedReport{Report: *r}).Text() }

// Text returns the human-readable report.
func (r *DetailedReport) Text() string {
	var b strings.Builder
	c := r.Configuration
	loop := fmt.Sprintf("closed loop, %d clients", c.Clients)
	if c.Rate > 0 {
		loop = fmt.Sprintf("open loop, %g/s from %d clients", c.Rate, c.Clients)
	}
	if c.Gateways > 1 {
		loop += fmt.Sprintf(", %d gateways", c.Gateways)
	}
	if c.EndorsersEach > 1 {
		loop += fmt.Sprintf(", %d x %d endorsers", c.Network.Endorsers, c.EndorsersEach)
	}
	if c.EndorserCPU > 0 {
		loop += fmt.Sprintf(", %g cores for each endorser", c.EndorserCPU)
	}
	if c.Delay > 0 {
		loop += fmt.Sprintf(", %s between organisations", c.Delay)
	}
	fmt.Fprintf(&b, "%s, %s, %d x %d samples (%s), %d endorsements, %s, ordered by %s\n", loop, c.measuring(),
		c.Channels, c.Samples, c.Encoding, c.Endorsements, c.Duration, c.Network.Ordering.Title())
	fmt.Fprintf(&b, "%s\n\n", r.Machine.text())
	if r.Module != nil {
		fmt.Fprintf(&b, "module      %s\n", r.Module.text())
	}
	fmt.Fprintf(&b, "warm-up     %.1f s\n", c.Warmup.Seconds())
	fmt.Fprintf(&b, "rate        %.1f/s: %d measurements with a verified receipt in the window\n", r.RatePerSecond,
		r.Measurements)
	fmt.Fprintf(&b, "blocks      %.1f/s in the window\n", r.BlocksPerSecond)
	fmt.Fprintf(&b, "CPU         %.0f us for each measurement: the network %.0f, the load generator %.0f\n",
		r.CPUMicros, r.NetworkMicros, r.GeneratorMicros)
	latency := func(name string, p Percentiles) {
		fmt.Fprintf(&b, "%s  p50 %.1f  p90 %.1f  p99 %.1f  p99.9 %.1f  max %.1f ms\n", name, p.P50Ms, p.P90Ms, p.P99Ms,
			p.P999Ms, p.MaxMs)
	}
	latency("latency   ", r.Latency)
	if c.Rate == 0 {
		latency("corrected ", r.LatencyCorrected)
	}
	if c := r.Backlog; c != nil {
		fmt.Fprintf(&b, "backlog     %d clients had %d outages of %s each, and then sent %d measurements\n", c.Clients,
			c.Outages, r.Configuration.Outage, c.Measurements)
		if c.CatchUp.Count > 0 {
			latency("catching up", c.CatchUp)
		}
	}
	if n := r.Neighbours; n != nil {
		fmt.Fprintf(&b, "neighbours  %s\n", n.Module.text())
		fmt.Fprintf(&b, "            receipts for %d samples at %g/s and %d of a burst of %d; %d lost, %d refused\n",
			n.Steady.Count, c.NeighbourRate, n.Burst.Count, c.NeighbourBurst, n.Losses.Unanswered+n.Losses.NotOnLedger,
			n.Losses.Refused)
		latency("  steady  ", n.Steady)
		latency("  burst   ", n.Burst)
	}
	fmt.Fprintf(&b,
		"bytes       %.0f of raw vector (%d unencoded), sample %.0f, receipt %.0f, loopback %.0f, written to disk %.0f\n",
		r.Bytes.RawVector, r.Bytes.RawUnencoded, r.Bytes.Sample, r.Bytes.Receipt, r.Bytes.Loopback, r.Bytes.Written)
	fmt.Fprintf(&b,
		"kept        %.0f in segments and %.0f in the index, for each measurement by all replicas; ordering logs %.1f MiB in all\n",
		r.Bytes.KeptSegments, r.Bytes.KeptIndex, float64(r.Bytes.OrderLogTotal)/(1<<20))
	fmt.Fprintf(&b,
		"batches     %d endorsement sets, %d blocks, %d measurements in all, %d of them with a measured value\n\n",
		r.EndorsementSets, r.Blocks, r.Verified, r.WithMeasuredValue)
	r.processTable(&b)
	r.stageTable(&b)
	r.outcome(&b)
	return b.String()
}

func (r *Report) processTable(b *strings.Builder) {
	fmt.Fprintf(b, "%-22s %12s %10s %10s %14s %12s %8s\n", "process", "CPU us each", "user", "system",
		"written B each", "peak MiB", "cores")
	for _, p := range r.Processes {
		cores := p.CPUMicros * r.receiptsPerSecond() / 1e6
		fmt.Fprintf(b, "%-22s %12.1f %10.1f %10.1f %14.0f %12.1f %8.3f\n", p.Name, p.CPUMicros, p.UserMicros,
			p.SystemMicros, p.WrittenBytes, float64(p.PeakBytes)/(1<<20), cores)
	}
	fmt.Fprintf(b, "%-22s %12.1f %10s %10s %14.0f\n\n", "all", r.CPUMicros, "", "", r.Bytes.Written)
}

// stageTable shows CPU for each measurement by stage and kind of process.
func (r *Report) stageTable(b *strings.Builder) {
	type column struct {
		title  string
		micros float64
		stages map[Stage]float64
	}
	var columns []column
	total := column{title: "all", stages: make(map[Stage]float64)}
	for _, role := range roles {
		n, micros, stages := r.byRole(role.program)
		if len(stages) == 0 {
			continue
		}
		title := role.title
		if n > 1 {
			title = fmt.Sprintf("%d %s", n, role.title)
		}
		columns = append(columns, column{title, micros, stages})
		total.micros += micros
		for s, v := range stages {
			total.stages[s] += v
		}
	}
	if len(columns) == 0 {
		return
	}
	columns = append(columns, total)
	fmt.Fprintf(b, "%-36s", "us for each measurement")
	for _, c := range columns {
		fmt.Fprintf(b, " %12s", c.title)
	}
	b.WriteByte('\n')
	for _, s := range Stages {
		if total.stages[s] < 0.05 {
			continue
		}
		fmt.Fprintf(b, "%-36s", s)
		for _, c := range columns {
			fmt.Fprintf(b, " %12.1f", c.stages[s])
		}
		b.WriteByte('\n')
	}
	fmt.Fprintf(b, "%-36s", "all")
	for _, c := range columns {
		fmt.Fprintf(b, " %12.1f", c.micros)
	}
	b.WriteString("\n\n")
}

func (r *Report) outcome(b *strings.Builder) {
	if r.Killed != "" {
		fmt.Fprintf(b, "killed      %s, as requested\n", r.Killed)
	}
	for reason, n := range r.Shed {
		fmt.Fprintf(b, "shed        %d times %s; sent again\n", n, reason)
	}
	if r.Reconnects > 0 {
		fmt.Fprintf(b, "broken      %d calls or streams, whose samples were sent again; the last: %s\n", r.Reconnects,
			r.LastBreak)
	}
	writeLines(b, "warning", r.Warnings)
	l := r.Losses
	if r.Verified == 0 {
		fmt.Fprintf(b, "FAILED      none of %d measurements was verified\n", r.Begun)
	}
	if !r.Failed() {
		fmt.Fprintf(b, "lost        nothing: %d begun, %d verified, %d on the ledger, counters without gaps\n", r.Begun,
			r.Verified, r.OnLedger)
		return
	}
	fmt.Fprintf(b,
		"LOST        %d unanswered, %d acknowledged but not on the ledger, %d gaps, %d differing, %d not verified, %d refused, %d unsent\n",
		l.Unanswered, l.NotOnLedger, l.Gaps, l.Differing, l.NotVerified, l.Refused, l.Unsent)
	writeLines(b, "", r.Examples)
}

// writeLines writes each line after a label, in the columns of a report.
func writeLines(b *strings.Builder, label string, lines []string) {
	for _, line := range lines {
		fmt.Fprintf(b, "%-11s %s\n", label, line)
	}
}
