package bench

import (
	"context"
	"fmt"
	"os"

	"google.golang.org/grpc"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// gauge measures the resources used within the window.
type gauge struct {
	run           *run
	before, after map[string]usage
	loopback      [2]uint64
	heights       [2]uint64 // certified heights at the start and the end of the window
	spaceBefore   Stored    // before the first measurement
	profiles      *profiles
}

// begin reads the counters at the window's beginning.
func (g *gauge) begin(ctx context.Context) (err error) {
	// Usage is read first, as at the end, so that it covers the same time as the receipts.
	if g.before, g.loopback[0], err = g.read(); err != nil {
		return err
	}
	if g.run.Stages || g.run.ProfileDir != "" {
		g.profiles = startProfiles(ctx, g.run)
	}
	g.heights[0] = g.height(ctx)
	return nil
}

// end reads the counters at the end of the window.
func (g *gauge) end(ctx context.Context) (err error) {
	g.after, g.loopback[1], err = g.read()
	g.heights[1] = g.height(ctx)
	if g.profiles != nil {
		g.profiles.end()
	}
	return err
}

// height returns the highest certified block that a running replica reports.
func (g *gauge) height(ctx context.Context) (highest uint64) {
	for _, connection := range g.run.sets.connections {
		call, cancel := context.WithTimeout(ctx, answerTimeout)
		// A replica that was killed counts as 0.
		status, _ := ledgerv1.NewLedgerServiceClient(connection).GetStatus(call, &ledgerv1.GetStatusRequest{},
			grpc.WaitForReady(false))
		cancel()
		highest = max(highest, status.GetCertifiedHeight())
	}
	return highest
}

func (g *gauge) read() (map[string]usage, uint64, error) {
	readings := make(map[string]usage)
	var err error
	for _, p := range g.run.fleet.live() {
		used, err := readUsage(p.PID())
		if err != nil && p.asked.Load() {
			continue // it was just killed
		}
		if err != nil {
			return nil, 0, fmt.Errorf("node %s: %w", p.node.ID, err)
		}
		readings[p.node.ID] = used
	}
	if readings[generatorName], err = readUsage(os.Getpid()); err != nil {
		return nil, 0, err
	}
	carried, err := loopbackBytes()
	return readings, carried, err
}

// stages returns the CPU time by stage, if profiles were taken.
func (g *gauge) stages() (map[string]map[Stage]int64, error) {
	if g.profiles == nil {
		return nil, nil
	}
	return g.profiles.finish()
}

// fill puts everything into the report.
func (g *gauge) fill(report *Report) error {
	stages, err := g.stages()
	if err != nil {
		report.Warnings = append(report.Warnings, err.Error())
	}
	programs := map[string]string{generatorName: "lacre"}
	var order []string
	for _, p := range g.run.fleet.processes {
		if _, both := g.after[p.node.ID]; !both {
			continue // it was killed meanwhile
		}
		programs[p.node.ID] = p.program
		order = append(order, p.node.ID)
	}
	report.account(g.before, g.after, programs, append(order, generatorName), stages)
	report.BlocksPerSecond = float64(less(g.heights[1], g.heights[0])) / g.run.Duration.Seconds()
	after, err := measureReplicas(g.run.network)
	if err != nil {
		return err
	}
	kept := after.minus(g.spaceBefore)
	t := g.run.tally
	all := max(float64(t.verified.Load()), 1)
	inWindow := max(float64(report.Measurements), 1)
	b := &report.Bytes
	b.RawVector, b.RawUnencoded = g.run.vectors.meanBytes(), g.run.rawBytes()
	b.Sample, b.Receipt = float64(t.sentBytes.Load())/max(float64(t.begun.Load()),
		1), float64(t.receiptBytes.Load())/all
	b.Loopback = float64(g.loopback[1]-g.loopback[0]) / inWindow
	b.KeptSegments, b.KeptIndex = float64(max(kept.segments(), 0))/all, float64(max(kept.Index, 0))/all
	b.OrderLogTotal = uint64(after.Order)
	return nil
}

// less returns a-b, or 0 if that is negative.
func less(a, b uint64) uint64 { return max(a, b) - b }
