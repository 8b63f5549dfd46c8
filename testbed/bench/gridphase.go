package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// The phases of a smart-grid run.
const (
	phaseRegister = "register"
	phaseDeliver  = "deliver"
	phaseDirect   = "direct"
	phaseBill     = "bill"
)

// GridReport is the result of a smart-grid run.
type GridReport struct {
	Phases        []GridPhase    `json:"phases"`
	Restarts      []Restart      `json:"restarts"`
	JoinSeconds   float64        `json:"join_seconds,omitempty"`        // see GridOptions.Join
	ImportedMWh   int64          `json:"billed_import_milliwatt_hours"` // the sum of all bills
	Costs         *IntervalCosts `json:"costs,omitempty"`               // for the capacity model
	Machine       Machine        `json:"machine"`
	Configuration GridOptions    `json:"configuration"`
}

// GridPhase reports the time and resources of one phase of a smart-grid run.
type GridPhase struct {
	Name          string  `json:"name"`
	Unit          string  `json:"unit"` // what Count counts
	Count         int64   `json:"count"`
	Seconds       float64 `json:"seconds"`
	RatePerSecond float64 `json:"rate_per_second"`
	Blocks        uint64  `json:"blocks"`
	// Nodes includes the work of packing the phase's segments, which may continue after Seconds.
	Nodes  []GridNode `json:"nodes"`
	Stored Stored     `json:"stored"` // added to the first replica
}

// GridNode reports the resources that one process used in a phase.
type GridNode struct {
	Name         string  `json:"name"`
	Program      string  `json:"program"`
	CPUMicros    float64 `json:"cpu_us_each"`
	WrittenBytes float64 `json:"written_bytes_each"`
	// PeakAnonymousBytes is the highest RssAnon that was sampled: resident memory apart from mapped files.
	PeakAnonymousBytes uint64 `json:"peak_anonymous_bytes"`
}

const (
	memoryInterval   = 100 * time.Millisecond
	progressInterval = 10 * time.Second
	// stallTimeout ends a phase that makes no progress, because clients retry transient refusals without limit.
	stallTimeout = 10 * time.Minute
)

// observed is a process during a phase.
type observed struct {
	GridNode
	pid         int
	first, last usage
}

func (o *observed) read() (err error) {
	if o.last, err = readUsage(o.pid); err != nil {
		return fmt.Errorf("%s: %w", o.Name, err)
	}
	o.PeakAnonymousBytes = max(o.PeakAnonymousBytes, o.last.anonymousBytes)
	return nil
}

// phase runs and measures work, which adds to its second argument as it completes each of count units.
func (g *grid) phase(ctx context.Context, name, unit string, count int,
	work func(context.Context, *atomic.Int64) error) error {
	p := GridPhase{Name: name, Unit: unit, Count: int64(count)}
	var processes []*observed
	for _, live := range g.run.fleet.live() {
		processes = append(processes, &observed{GridNode: GridNode{Name: live.node.ID, Program: live.program},
			pid: live.PID()})
	}
	processes = append(processes, &observed{GridNode: GridNode{Name: generatorName, Program: "lacre"}, pid: os.Getpid()})
	for _, o := range processes {
		if err := o.read(); err != nil {
			return err
		}
		o.first = o.last
	}
	heights := gauge{run: g.run}
	first := heights.height(ctx)

	var done atomic.Int64
	working, stop := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		stop(g.watch(working, p, &done, processes))
	}()
	began := time.Now()
	err := work(working, &done)
	p.Seconds = time.Since(began).Seconds()
	var stored Stored
	if err == nil {
		stored, err = g.run.atRest(working, g.firstReplica())
	}
	if err != nil {
		err = because(working, err)
	}
	stop(nil)
	<-watched
	if err != nil {
		return fmt.Errorf("%s, after %d of %d %ss: %w", name, done.Load(), count, unit, err)
	}

	p.RatePerSecond, p.Blocks = float64(count)/p.Seconds, less(heights.height(ctx), first)
	p.Stored, g.stored = stored.minus(g.stored), stored
	for _, o := range processes {
		if err := o.read(); err != nil {
			return err
		}
		o.CPUMicros = float64((o.last.cpu() - o.first.cpu()).Microseconds()) / float64(count)
		o.WrittenBytes = float64(o.last.writtenBytes-o.first.writtenBytes) / float64(count)
		p.Nodes = append(p.Nodes, o.GridNode)
	}
	g.report.Phases = append(g.report.Phases, p)
	g.run.say("\n%s", p.text())
	return nil
}

// watch samples the memory of the processes and prints the progress of a phase, until ctx ends or the phase stalls.
func (g *grid) watch(ctx context.Context, p GridPhase, done *atomic.Int64, processes []*observed) error {
	began := time.Now()
	said := began
	advanced := began
	before := int64(0)
	blocks := uint64(0)
	for devnet.Pause(ctx, memoryInterval) == nil {
		largest := processes[0]
		for _, o := range processes {
			_ = o.read() // the fleet reports a process that has ended, with its log
			if o.last.anonymousBytes > largest.last.anonymousBytes {
				largest = o
			}
		}
		now, n := time.Now(), done.Load()
		if now.Sub(said) < progressInterval {
			continue
		}
		detail := g.run.tally.retries()
		if read := g.blocksRead.Load(); read > blocks {
			blocks = read
			advanced = now
			detail = fmt.Sprintf("; %d blocks read", read)
		}
		g.run.say("%-9s %5.0f s  %9d of %d %ss  %6.0f/s  most memory: %s, %d MiB%s", p.Name, now.Sub(began).Seconds(),
			n, p.Count, p.Unit, float64(n-before)/now.Sub(said).Seconds(), largest.Name, largest.last.anonymousBytes>>20,
			detail)
		if n > before || n == p.Count {
			advanced = now
		} else if now.Sub(advanced) > stallTimeout {
			return errors.New("no progress for " + stallTimeout.String())
		}
		said, before = now, n
	}
	return nil
}

func (p GridPhase) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-11s %d %ss in %.1f s: %.0f/s, in %d blocks\n", p.Name, p.Count, p.Unit, p.Seconds, p.RatePerSecond,
		p.Blocks)
	fmt.Fprintf(&b, "  %-22s %12s %15s %17s\n", "", "CPU us each", "written B each", "peak RssAnon MiB")
	for _, n := range p.Nodes {
		fmt.Fprintf(&b, "  %-22s %12.1f %15.0f %17d\n", n.Name, n.CPUMicros, n.WrittenBytes, n.PeakAnonymousBytes>>20)
	}
	if p.Name == phaseRegister || p.Name == phaseDeliver {
		fmt.Fprintf(&b, "  a replica stores %s more: %s\n", byteSize(float64(p.Stored.local())),
			p.Stored.text(p.Count, p.Unit))
		fmt.Fprintf(&b, "  its ordering log, which keeps a bounded number of blocks, grew by %s\n",
			byteSize(float64(p.Stored.Order)))
	}
	return b.String()
}

// Text returns the human-readable report.
func (r *GridReport) Text() string {
	var b strings.Builder
	c := r.Configuration
	fmt.Fprintf(&b, "a smart grid of %d interval meters; replicas: %d (%v), endorsers: %d, "+
		"of which %d sign each result\n",
		c.Households, c.Network.Replicas, c.Network.Ordering, c.Network.Endorsers, c.Endorsements)
	fmt.Fprintf(&b, "%s\n\n", r.Machine.text())
	for _, p := range r.Phases {
		fmt.Fprintln(&b, p.text())
	}
	for _, restart := range r.Restarts {
		fmt.Fprintln(&b, restart.text())
	}
	if r.JoinSeconds > 0 {
		fmt.Fprintf(&b, "join        a replica that joins from a snapshot signs %.1f s after its start\n", r.JoinSeconds)
	}
	if n := len(r.Phases); n > 0 && r.Phases[n-1].Name == phaseBill {
		fmt.Fprintf(&b, "billed      %.3f kWh imported; all %d bills are complete and match what the meters counted\n",
			float64(r.ImportedMWh)/1e6, c.Households)
	}
	if r.Costs != nil {
		fmt.Fprintln(&b, r.Costs.text())
	}
	order := "in the order of their ids"
	if c.Shuffle {
		order = "in a scattered order"
	}
	fmt.Fprintf(&b, "assumed     %d meters send through %d site controllers, %s; the controllers verify the receipts\n",
		c.Households-c.Direct, controllers, order)
	fmt.Fprintf(&b, "            %d meters open a TLS connection for each sample (phase %q)\n", c.Direct, phaseDirect)
	fmt.Fprintf(&b,
		"            each meter sends %d samples of 24 quarter hours, and all send one before any sends the next\n",
		samplesPerDay)
	fmt.Fprintf(&b, "            the %s signs statements and samples, verifies receipts and computes the bills\n",
		generatorName)
	writeLines(&b, "warning", r.Machine.warnings())
	return b.String()
}
