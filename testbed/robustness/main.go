// Command robustness runs a network as separate processes of the real programs, with a proxy on every connection
// between two nodes. It injects faults derived from a seed while meters submit samples and readers fetch receipts. It
// then heals all faults, waits until every sample is answered, stops the network, and compares the clients' responses
// with the replicas' disks.
//
// Source: docs/testing.md, "Whole networks under faults". The structure (model, traffic, faults, validation) follows
// etcd's robustness tests.
//
// Five meters submit samples, and one of them signs every counter twice. Two organisations must endorse, and each
// runs two endorsers. Even seeds use BFT, and odd seeds Raft. For 12 seconds, each seed injects one or both of:
//
//   - Crash faults: kills at any step of a block, pauses, partitions, delays, duplicated messages, failing disks,
//     flipped bits, and clock jumps of up to a day. They also strike while replicas join or leave. One endorser, or
//     all of an organisation, is killed, paused, or cut off from the gateway or the replicas.
//   - A lying leader. With BFT, it equivocates, censors, stays silent, or sends invalid messages, cosignatures,
//     refusals or receipts. The network must recover without an operator.
//
// With -limping, a seed instead has one lasting fault that leaves a quorum able to make progress (limping.go), and
// three meters of the SDK run too (fleet.go). Every sample must get its receipt before that fault is healed.
//
// The flag -loss simulates loss by a further delay, unlike `make links`.
//
// Invariants, each checked after every seed:
//   - No measurement with a receipt is missing or altered. No counter appears in two leaves. Every receipt verifies,
//     both when it is returned and at the end.
//   - The replicas' blocks are identical, byte for byte, and no two certificates of the same size have different
//     roots.
//   - The clients' history is linearizable.
//   - The model of certification allows every step of an honest replica.
//   - After the last fault, every submitted sample is answered and all replicas agree.
//   - No process exits unexpectedly.
//   - Every submission gets a response within 90 s, and every process stops within 20 s of SIGTERM.
//   - A replica with altered files exits with code 4. With Raft, so does one to which the leader sent divergent
//     entries.
//   - A replica that signed conflicting blocks is identified.
//   - A change of replicas completes, and the removed replica exits with code 6.
//   - After such a change or a recovery, a meter with only the founding trust bundle gets all its receipts.
//   - The schedule is a pure function of seed and duration.
//
// All processes that the command starts end with it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/testbed/devnet"
	certification "github.com/lacre-metrology/lacre/testbed/robustness/internal/model"
)

func main() {
	var o options
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "first seed; later seeds count up from it")
	flag.IntVar(&o.seeds, "seeds", 0, "number of seeds; 0 means as many as fit into -duration")
	flag.DurationVar(&o.duration, "duration", time.Minute, "total duration, if -seeds is 0")
	flag.DurationVar(&o.each, "each", 12*time.Second, "duration of the faults of one seed")
	flag.StringVar(&o.bin, "bin", "", "directory of the programs")
	flag.StringVar(&o.dir, "dir", "", "directory of the runs; a temporary one by default")
	flag.Func("ordering", "engine for all seeds, raft or bft; default: chosen by seed", func(text string) (err error) {
		o.ordering = new(notation.Engine)
		*o.ordering, err = notation.ParseEngine(text)
		return err
	})
	flag.StringVar(&o.lineup, "lineup", "", "run only the seeds with this line-up: "+strings.Join(lineupNames, ", "))
	flag.IntVar(&o.layout.replicas, "replicas", devnet.DefaultShape().Replicas,
		"replicas at the founding, 4 or 7; over bft, two of seven lie")
	flag.IntVar(&o.layout.endorsersEach, "endorsers-each", 2, "endorsers in each endorsing organisation")
	flag.DurationVar(&o.layout.roundTrip, "round-trip", 0, "round-trip time between organisations, handshakes included")
	flag.Float64Var(&o.layout.loss, "loss", 0, "share of the writes between organisations that need a retransmission")
	flag.StringVar(&o.report, "report", "", "append a line of JSON for each seed to this file")
	flag.StringVar(&o.scenario, "scenario", "", "one fault at the leader instead of a schedule: "+scenarios)
	flag.BoolVar(&o.layout.limping, "limping", false,
		"check progress while a fault lasts; each seed runs on both engines, and -seeds defaults to 10")
	flag.IntVar(&o.jobs, "jobs", 5, "number of limping histories that run at a time")
	flag.BoolVar(&o.plan, "plan", false, "print the seed's schedule and exit")
	flag.BoolVar(&o.verbose, "v", false, "print each fault")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := o.run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "robustness:", err)
		os.Exit(1)
	}
}

// options are the flags.
type options struct {
	seed             uint64
	seeds, jobs      int
	duration, each   time.Duration
	bin, dir, report string
	scenario         string
	ordering         *notation.Engine // nil if each seed selects the engine
	lineup           string
	layout           layout
	plan, verbose    bool
}

var errViolations = errors.New("invariants were violated")

// setupTimeout limits the time for founding a network.
const setupTimeout = 2 * time.Minute

func (o options) run(ctx context.Context) (err error) {
	if err := o.layout.check(); err != nil {
		return err
	}
	if o.layout.limping && o.lineup+o.scenario != "" {
		return errors.New("-limping has its own faults: leave out -lineup and -scenario")
	}
	if o.plan {
		faults := schedule(o.seed, o.each, o.layout.nodes(), o.engine(o.seed))
		if o.layout.limping {
			faults = limpingSchedule(o.seed, o.layout.nodes())
		}
		for _, f := range faults {
			fmt.Println(f)
		}
		return nil
	}
	if o.lineup != "" && !slices.Contains(lineupNames, o.lineup) {
		return fmt.Errorf("unknown line-up %q, want one of %s", o.lineup, strings.Join(lineupNames, ", "))
	}
	if (o.scenario == locks || o.scenario == killedJoin) && o.engine(o.seed) == notation.BFT {
		return fmt.Errorf("the scenario %s works only over raft: use -ordering raft", o.scenario)
	}
	if o.bin == "" {
		return errors.New("-bin is missing: run make robustness, which builds the programs and sets it")
	}
	if err := certification.CheckInstalled(); err != nil {
		return err
	}
	if o.dir == "" {
		if o.dir, err = os.MkdirTemp("", "lacre-robustness-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, o.tidy(err)) }()
	} else if err := os.MkdirAll(o.dir, 0o700); err != nil {
		return err
	}
	started := time.Now()
	run := o.runSeeds
	if o.layout.limping {
		run = o.runLimping
	}
	all, err := run(ctx)
	if err != nil {
		return err
	}
	summarise(all, time.Since(started))
	total := len(all)
	if bad := slices.DeleteFunc(all, func(r *result) bool { return len(r.Violations) == 0 }); len(bad) > 0 {
		return fmt.Errorf("%w in %d of %d seeds; their files are in %s", errViolations, len(bad), total, o.dir)
	}
	return nil
}

// runSeeds runs one seed after another, on one network for each engine.
func (o options) runSeeds(ctx context.Context) (all []*result, err error) {
	started := time.Now()
	networks := make(map[notation.Engine]*network)
	defer func() {
		for _, n := range networks {
			err = errors.Join(err, n.close())
		}
	}()
	for seed := o.seed; o.seeds > 0 && len(all) < o.seeds ||
		o.seeds == 0 && (len(all) == 0 || time.Since(started) < o.duration-o.each); seed++ {
		if o.lineup != "" && lineupOf(seed).String() != o.lineup {
			continue
		}
		n, err := o.network(ctx, networks, o.engine(seed))
		if err != nil {
			return nil, err
		}
		faults := schedule(seed, o.each, n.layout.nodes(), n.ordering)
		if o.scenario != "" {
			if faults, err = scenario(o.scenario, o.each); err != nil {
				return nil, err
			}
		}
		r, err := n.one(ctx, seed, faults, o.each, o.sayer(""))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("seed %d: %w", seed, err), n.keep(seed))
		}
		all = append(all, r)
		if len(r.Violations) > 0 {
			if err := n.keep(seed); err != nil {
				return nil, err
			}
		}
		r.print()
		if err := o.note(r); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// sayer returns a function that prints a line after a prefix, if -v is set.
func (o options) sayer(prefix string) func(string, ...any) {
	return func(format string, args ...any) {
		if o.verbose {
			fmt.Printf("  "+prefix+format+"\n", args...)
		}
	}
}

// engine returns the ordering engine for a seed. A scenario uses Raft unless -ordering is set.
func (o options) engine(seed uint64) notation.Engine {
	switch {
	case o.ordering != nil:
		return *o.ordering
	case o.scenario != "":
		return notation.Raft
	}
	return engineOf(seed)
}

// network returns the network for an engine, founding it on first use.
func (o options) network(ctx context.Context, founded map[notation.Engine]*network, engine notation.Engine) (*network,
	error) {
	if n := founded[engine]; n != nil {
		return n, nil
	}
	began := time.Now()
	setup, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	n, err := found(setup, o.bin, filepath.Join(o.dir, engine.String()), engine, o.layout)
	if err != nil {
		return nil, err
	}
	founded[engine] = n
	fmt.Printf("founded a network over %s in %.1f s\n", engine, time.Since(began).Seconds())
	return n, nil
}

// keep saves a copy of a seed's files.
func (n *network) keep(seed uint64) error {
	return copyTree(n.live(), filepath.Join(n.dir, fmt.Sprintf("seed-%d", seed)))
}

// tidy removes the temporary directory unless the run failed.
func (o options) tidy(err error) error {
	if err != nil {
		return nil //nolint:nilerr // the directory is kept for debugging.
	}
	return os.RemoveAll(o.dir)
}

// note appends a result to the report file.
func (o options) note(r *result) error {
	if o.report == "" {
		return nil
	}
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return appendTo(o.report, append(line, '\n'))
}

func appendTo(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644) //nolint:gosec // not secret.
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close())
}
