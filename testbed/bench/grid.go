package bench

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"

	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// GridOptions are the settings of a smart-grid run. Of the embedded Options, it uses those that describe the network,
// and the seed.
type GridOptions struct {
	Options
	Households int `json:"households"` // one interval meter each
	// Direct is how many of the meters open a TLS connection for each sample. The others use site controllers.
	Direct int `json:"direct"`
	// Shuffle makes the meters send in a scattered order instead of the order of their ids.
	Shuffle bool `json:"shuffle"`
	// Join ends the run with a replica that loses its disk and joins from a snapshot.
	Join bool `json:"join,omitempty"`
}

// GridDefaults returns the settings for 10,000 meters on four replicas.
func GridDefaults() GridOptions {
	o := GridOptions{Options: Defaults(), Households: 10_000, Direct: 1000}
	o.Instrument, o.Stages = "interval", false
	return o
}

const (
	maxHouseholds = 99_999_999 // ids have eight digits
	// maxDirect keeps the connections of a run within the 28,000 ephemeral ports of Linux, because a closed connection
	// holds its port for a minute.
	maxDirect = 5000
)

// Check reports every invalid setting.
func (o GridOptions) Check() error {
	var faults []error
	if o.Households < 1 || o.Households > maxHouseholds {
		faults = append(faults, fmt.Errorf("%d meters, want 1 to %d", o.Households, maxHouseholds))
	} else if most := min(o.Households-1, maxDirect); o.Direct < 0 || o.Direct > most {
		faults = append(faults, fmt.Errorf("%d of %d meters connect directly, want 0 to %d", o.Direct, o.Households, most))
	}
	if o.Join && o.Network.Replicas < 4 {
		faults = append(faults, fmt.Errorf("one of %d replicas cannot lose its disk, want 4 or more", o.Network.Replicas))
	}
	return errors.Join(append(faults, o.Options.Check())...)
}

// grid is a smart-grid run.
type grid struct {
	run        *run
	options    GridOptions
	households *households
	report     *GridReport
	stored     Stored        // the first replica's disk after the previous phase
	blocksRead atomic.Uint64 // by the billing, which returns no bill until it has read all blocks
}

// Grid founds a network, registers interval meters, has each deliver the previous day, restarts two nodes, and bills
// every meter for that day. It writes each phase's figures to o.Progress when the phase ends. If a phase fails, Grid
// returns the error together with a report of the earlier phases.
func Grid(ctx context.Context, o GridOptions) (report *GridReport, err error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	o.noClients, o.segmentBytes = true, segmentBytesFor(o.Households*samplesPerDay, 0)
	err = within(ctx, o.Options, func(ctx context.Context, r *run) (err error) {
		o.Options = r.Options
		report = &GridReport{Configuration: o, Machine: r.machine}
		g := &grid{run: r, options: o, report: report, households: newHouseholds(o, r.networkID)}
		failure := g.phases(ctx)
		report.Machine.LoadAfter, err = loadAverage()
		return errors.Join(failure, err)
	})
	return report, err
}

func (g *grid) phases(ctx context.Context) (err error) {
	all, direct := g.options.Households, g.options.Direct
	if g.stored, err = measureStored(g.run.network, g.firstReplica()); err != nil {
		return err
	}
	if err := g.addControllers(ctx); err != nil {
		return fmt.Errorf("register the site controllers: %w", err)
	}
	if err := g.phase(ctx, phaseRegister, "meter", all, g.register); err != nil {
		return err
	}
	if err := g.phase(ctx, phaseDeliver, "sample", (all-direct)*samplesPerDay, g.deliver); err != nil {
		return err
	}
	g.report.Costs = g.costs(g.report.Phases[0], g.report.Phases[1])
	g.run.say("%s\n", g.report.Costs.text())
	if direct > 0 {
		if err := g.phase(ctx, phaseDirect, "sample", direct*samplesPerDay, g.deliverDirectly); err != nil {
			return err
		}
	}
	if err := g.restarts(ctx); err != nil {
		return err
	}
	if err := g.phase(ctx, phaseBill, "meter", all, g.bill); err != nil || !g.options.Join {
		return err
	}
	return g.join(ctx, g.run.network.ByRole(recordv1.Role_ROLE_REPLICA)[g.options.Network.Replicas-1])
}

func (g *grid) firstReplica() string { return g.run.network.ByRole(recordv1.Role_ROLE_REPLICA)[0].ID }

// restarts restarts the gateway and the last replica, one after the other.
func (g *grid) restarts(ctx context.Context) error {
	replicas := g.run.network.ByRole(recordv1.Role_ROLE_REPLICA)
	for _, node := range []devnet.Node{g.gateway(), replicas[len(replicas)-1]} {
		restart, err := g.run.restart(ctx, node, syscall.SIGTERM)
		if err != nil {
			return fmt.Errorf("restart %s: %w", node.ID, err)
		}
		restart.Measurements = g.run.tally.verified.Load()
		g.report.Restarts = append(g.report.Restarts, restart)
		g.run.say("%s", restart.text())
	}
	return nil
}

func (g *grid) gateway() devnet.Node { return g.run.network.ByRole(recordv1.Role_ROLE_GATEWAY)[0] }
