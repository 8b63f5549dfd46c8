// Package agebench measures how the cost of reading a ledger depends on its age. It builds a young ledger and an old
// one that has many times as many blocks, meters and days, runs every command that reads a ledger against both, and
// compares the bytes that each command received and the time that it took.
//
// Both ledgers are real: a replica orders, validates and certifies every block, with a simulated clock.
package agebench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/testbed/devnet"
)

// Options are the settings of a run.
type Options struct {
	Blocks int // number of blocks with a measurement in the young ledger
	Meters int // number of meters in the young ledger
	Times  int // factor by which the old ledger has more blocks, meters and days
	// SameMeters gives both ledgers the same meters, so that meters cannot explain any growth. Only the commands
	// whose cost is allowed to grow are then measured.
	SameMeters    bool
	Register      int            // number of meters to draft, sign and submit; 0 skips the registration
	RecordVersion uint32         // record version of both networks
	Programs      string         // directory of the programs to measure: lacre and the services
	Limit         time.Duration  // time after which a command is stopped; 0 means no limit
	Only          *regexp.Regexp // selects the commands; nil means all
	Dir           string         // directory in which the networks are kept; a temporary one if empty
	Progress      io.Writer
}

// Defaults compare 200 blocks and 1,000 meters with 20,000 blocks and 100,000 meters.
func Defaults() Options {
	return Options{Blocks: 200, Meters: 1000, Times: 100, Register: 10_000, RecordVersion: state.RecordVersion,
		Limit: 10 * time.Second, Progress: io.Discard}
}

// Check reports every invalid setting.
func (o Options) Check() error {
	var faults []error
	within := func(name string, n, least, most int) {
		if n < least || n > most {
			faults = append(faults, fmt.Errorf("--%s is %d, want %d to %d", name, n, least, most))
		}
	}
	within("blocks", o.Blocks, 4*youngDays, 100_000) // blocks must be closer together than the lateness bound
	within("meters", o.Meters, youngDays, 100_000)
	within("times", o.Times, 2, 500) // the approvals last ten years
	within("register", o.Register, 0, 1_000_000)
	faults = append(faults, founding.CheckRecordVersion(o.RecordVersion))
	return errors.Join(faults...)
}

func (o Options) say(format string, args ...any) {
	fmt.Fprintf(o.Progress, format+"\n", args...) //nolint:errcheck // lost progress output does not affect the result.
}

// Run builds both ledgers and measures the commands on them.
func Run(ctx context.Context, o Options) (_ *Report, err error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if o.Programs, err = findPrograms(o.Programs); err != nil {
		return nil, err
	}
	if o.Dir == "" {
		if o.Dir, err = os.MkdirTemp("", "lacre-age-"); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.Dir)) }()
	}
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return nil, err
	}
	report := &Report{RecordVersion: o.RecordVersion}
	young, err := o.measure(ctx, "young", 1, &report.Young)
	if err != nil {
		return nil, fmt.Errorf("the young ledger: %w", err)
	}
	old, err := o.measure(ctx, "old", o.Times, &report.Old)
	if err != nil {
		return nil, fmt.Errorf("the old ledger: %w", err)
	}
	for i, row := range young {
		if o.SameMeters && (row.mayGrow == everyone || row.mayGrow == holdsAll) {
			row.mayGrow = ""
		}
		report.Rows = append(report.Rows, compare(row, old[i]))
	}
	if o.Register > 0 {
		if report.Registration, err = o.register(ctx); err != nil {
			return nil, fmt.Errorf("registering %d meters: %w", o.Register, err)
		}
	}
	return report, nil
}

// measured is the cost of one step on one ledger.
type measured struct {
	step
	Cost
}

// measure builds a ledger that is times as large as the young one, starts its nodes and runs the steps.
func (o Options) measure(ctx context.Context, name string, times int, ledger *Ledger) (rows []measured, err error) {
	dir := filepath.Join(o.Dir, name)
	if !o.SameMeters {
		o.Meters *= times
	}
	o.Blocks *= times
	o.say("building the %s ledger: %d blocks, %d meters", name, o.Blocks, o.Meters)
	begun := time.Now()
	h, err := build(ctx, o, filepath.Join(dir, networkDir), youngDays*times)
	if err != nil {
		return nil, err
	}
	*ledger = Ledger{Blocks: h.height + 1, Meters: o.Meters, Days: youngDays * times,
		BuildSeconds: time.Since(begun).Seconds()}

	o.say("measuring the %s ledger", name)
	s := newStage(o, dir, h.network)
	defer func() { err = errors.Join(err, s.close()) }()
	for _, role := range devnet.Roles() {
		cost, err := s.startCounted(ctx, h.network.ByRole(role)[0])
		if err != nil {
			return nil, err
		}
		if role != recordv1.Role_ROLE_REPLICA {
			start := step{line: "a new " + devnet.Program(role) + " is ready"}
			if role == recordv1.Role_ROLE_APPROVAL {
				start.mayGrow = holdsAll
			}
			rows = append(rows, measured{start, cost})
		}
	}
	if err := s.prepare(h); err != nil {
		return nil, err
	}
	for _, step := range steps {
		selected := !step.setup && (o.Only == nil || o.Only.MatchString(step.line)) &&
			(!o.SameMeters || step.mayGrow != "")
		if !selected && !step.setup && !step.needed {
			continue
		}
		if step.stopped {
			if err := s.stop(); err != nil {
				return nil, err
			}
		}
		cost := s.run(ctx, step)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if !selected && cost.Failure != "" {
			return nil, fmt.Errorf("lacre %s: %s", step.line, cost.Failure)
		}
		if selected {
			rows = append(rows, measured{step, cost})
		}
	}
	ledger.Standing, err = s.standing(ctx)
	return rows, err
}

// standing returns the size of the files that accompany the first measurement's receipt, and whether they are
// complete.
func (s *stage) standing(ctx context.Context) (Standing, error) {
	if cost := s.run(ctx, step{line: "receipt verify first.tlog --json" + trust, into: "verified"}); cost.Failure != "" {
		return Standing{}, fmt.Errorf("the receipt of the first measurement: %s", cost.Failure)
	}
	var verified struct {
		Summary struct{ Standing *receipt.Standing }
	}
	if err := json.NewDecoder(strings.NewReader(s.values["verified"])).Decode(&verified); err != nil {
		return Standing{}, fmt.Errorf("the output of receipt verify: %w", err)
	}
	standing := Standing{Complete: verified.Summary.Standing != nil && verified.Summary.Standing.Whole}
	files, err := os.ReadDir(s.dir)
	if err != nil {
		return Standing{}, err
	}
	for _, file := range files {
		if strings.HasPrefix(file.Name(), "first.tlog.") {
			info, err := file.Info()
			if err != nil {
				return Standing{}, err
			}
			standing.Bytes += info.Size()
		}
	}
	return standing, nil
}
