// Package counterproof runs a second module over the recorded raw vectors and reports where its results differ from
// the ledger's. Anyone who may read the recordings can use it for redundant measurement.
//
// Sources: the paper, section VI (public surveillance by redundant measurements); "further apart than both
// uncertainties" is an E_n score above 1, https://itl.nist.gov/div898/software/dataplot/refman2/auxillar/enscore.htm.
//
// Invariants:
//   - Every block is certified, and each raw vector is the one that its meter signed.
//   - Both modules get the same input bytes, so any difference is due to the software.
//   - A report is a function of the ledger, the module and the options. It contains only differences, never measured
//     values.
package counterproof

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/algorithms/abi"
	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/internal/period"
	"github.com/lacre-metrology/lacre/core/approval"
	"github.com/lacre-metrology/lacre/core/claim"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/sandbox"
)

// Options selects what is compared. Trust, Module and Schema are required.
type Options struct {
	Trust         *trust.Bundle
	Module        []byte           // the second module, to compare with the recorded results
	Schema        *approval.Schema // schema of Module
	Name, Version string           // name and version of Module
	FuelLimit     uint64           // fuel for one run; 0 means the limit of the recorded claim
	Meter         string           // compare only this meter; "" means all meters
	// FromUnixNano and UntilUnixNano bound the capture times. The end is exclusive, and 0
	// means no bound.
	FromUnixNano, UntilUnixNano int64
	// Replica, if set, serves the same ledger as the source. From record version 5, only the blocks of the period are
	// then read from it. Later blocks are read where the replica lists a LATE measurement of the period.
	Replica  ledgerv1.LedgerServiceClient
	Progress func(audit.Progress)
}

// run is one comparison.
type run struct {
	Options
	module digest.Digest
	queue  chan job
	wait   sync.WaitGroup
	known  map[digest.Digest]*approval.Approval // by module

	mu     sync.Mutex // guards the fields below
	tally  *tally
	failed error
}

// job is one recording.
type job struct {
	*receipt.Measurement
	index uint64
	input []byte
	terms *approval.Approval // approval of the module that computed the recorded result
}

// Of compares the recordings of a ledger. The Report is nil if a check fails or nothing is certified; the audit report
// then gives the reason.
func Of(ctx context.Context, source audit.Source, o Options) (*Report, *audit.Report, error) {
	engine, err := sandbox.NewEngine(ctx, sandbox.Config{CrossCheck: sandbox.CrossCheckAlways})
	if err != nil {
		return nil, nil, err
	}
	defer engine.Close(context.WithoutCancel(ctx)) //nolint:errcheck // all results are already computed.
	program, err := engine.Load(ctx, o.Module)
	if err != nil {
		return nil, nil, fmt.Errorf("the module cannot be run: %w", err)
	}
	if o.FromUnixNano == 0 && o.UntilUnixNano == 0 {
		o.Replica = nil
	}
	return period.Answer(ctx, o.Replica, o.Trust, func(l *period.Ledger) (*Report, error) {
		r := start(program, o)
		if err := r.stop(r.read(l)); err != nil {
			return nil, err
		}
		return r.report(l.NetworkID, l.Head), nil
	}, func() (*Report, *audit.Report, error) {
		r := start(program, o)
		report, err := audit.Run(ctx, source, audit.Options{Trust: o.Trust, Replayed: r.block, Progress: o.Progress})
		if err := r.stop(err); err != nil || report.Verdict == receipt.Refuted || !report.Certified {
			return nil, report, err
		}
		return r.report(report.Network, report.State.Head()), report, nil
	})
}

// start starts the workers of a comparison.
func start(program *sandbox.Program, o Options) *run {
	r := &run{Options: o, module: digest.Plain(o.Module), queue: make(chan job, 64),
		known: map[digest.Digest]*approval.Approval{}, tally: newTally(o.Schema)}
	for range runtime.GOMAXPROCS(0) {
		r.wait.Go(func() {
			for j := range r.queue {
				r.compare(program, j)
			}
		})
	}
	return r
}

// stop waits for the workers. It returns err, or else the first failure of the comparison.
func (r *run) stop(err error) error {
	close(r.queue)
	r.wait.Wait()
	return cmp.Or(err, r.failed)
}

// read compares the recordings of the period's blocks, and of later blocks that have a LATE one.
func (r *run) read(l *period.Ledger) error {
	onTime, err := l.Captured(r.FromUnixNano, r.UntilUnixNano)
	if err != nil {
		return err
	}
	if l.Whole(onTime) {
		return period.ErrReplay
	}
	late, err := l.Late(period.Selection{Meter: r.Meter, FromUnixNano: r.FromUnixNano, UntilUnixNano: r.UntilUnixNano},
		onTime.Until)
	if err != nil {
		return err
	}
	l.Progress = r.Progress
	for _, some := range append([]period.Range{onTime}, late...) {
		if err := l.Visit(some, blocks.RawVectors, func(b *audit.Block, after state.View) error {
			r.block(b, after)
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) report(network digest.Digest, head state.BlockRef) *Report {
	made := r.tally.report(r.Schema)
	made.Network, made.Module = network.String(), Module{r.Name, r.Version, r.module.String()}
	made.From = text(r.FromUnixNano)
	made.Until = text(r.UntilUnixNano)
	made.Meter = r.Meter
	made.Checkpoint = Checkpoint{Height: head.Height, Size: head.Size, Root: head.Root.String(),
		BlockTime: text(head.BlockTimeUnixNano)}
	return made
}

func text(unixNano int64) string {
	if unixNano == 0 {
		return ""
	}
	return time.Unix(0, unixNano).UTC().Format(time.RFC3339)
}

func (r *run) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed == nil {
		r.failed = fmt.Errorf("counterproof: %w", err)
	}
}

// block queues the recordings of a replayed block.
func (r *run) block(b *audit.Block, after state.View) {
	ref, _, err := after.Block(b.Height)
	if err != nil {
		r.fail(err)
		return
	}
	for i, leaf := range b.Leaves {
		if record.Kind(leaf) != record.KindMeasurement {
			continue
		}
		m, err := receipt.ParseMeasurement(leaf)
		if err == nil && r.wanted(m) {
			err = r.recording(after, m, b.Raw[i], ref.FirstIndex+uint64(i))
		}
		if err != nil {
			r.fail(err)
			return
		}
	}
}

func (r *run) wanted(m *receipt.Measurement) bool {
	at := m.Sample.CapturedAtUnixNano
	return (r.Meter == "" || m.Sample.MeterID == r.Meter) && at >= r.FromUnixNano &&
		(r.UntilUnixNano == 0 || at < r.UntilUnixNano)
}

// recording queues one recording if the module can process it.
func (r *run) recording(view state.View, m *receipt.Measurement, raw []byte, index uint64) error {
	terms, err := r.approved(view, m.Claim.Algorithm)
	if err != nil {
		return err
	}
	var defaults []int64
	fits := terms != nil && sameValue(&terms.Schema, r.Schema)
	if fits {
		defaults, fits = appended(&terms.Schema, r.Schema)
	}
	if !fits {
		r.count(func(t *tally) { t.Other++ })
		return nil
	}
	if len(raw) == 0 {
		r.count(func(t *tally) { t.Expired++ })
		return nil
	}
	meter, err := state.GetEnrolled(view, m.Sample.MeterID)
	if err != nil {
		return err
	}
	parameters, err := state.GetParameters(view, meter, m.Sample.CapturedAtUnixNano)
	if err != nil {
		return err
	}
	adapted := *parameters
	if adapted.Values, fits = adapt(parameters.Values, defaults, len(r.Schema.Parameters)); !fits {
		r.count(func(t *tally) { t.Other++ })
		return nil
	}
	input, err := claim.Input(&adapted, m.Sample, raw)
	if err != nil {
		return nil //nolint:nilerr // the audit finds that the recording is not the signed one, and there is no report.
	}
	r.queue <- job{m, index, input, terms}
	return nil
}

// sameValue reports whether two modules measure the same quantity.
func sameValue(a, b *approval.Schema) bool {
	return len(a.Values) > 0 && len(b.Values) > 0 && a.Values[0] == b.Values[0]
}

func (r *run) approved(view state.View, module digest.Digest) (*approval.Approval, error) {
	if terms, known := r.known[module]; known {
		return terms, nil
	}
	value, err := state.GetAlgorithm(view, module)
	if err != nil || value == nil {
		return nil, err
	}
	terms, err := approval.ParseAccepted(value.GetApprovalPayload())
	r.known[module] = terms
	return terms, err
}

func (r *run) count(change func(*tally)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(r.tally)
}

// compare runs the module on one recording.
func (r *run) compare(program *sandbox.Program, j job) {
	limit := cmp.Or(r.FuelLimit, j.Claim.FuelLimit)
	result, err := program.Run(j.input, limit)
	if err != nil {
		r.fail(err)
		return
	}
	found, err := claim.ParseResult(result.Output)
	if err != nil || found.Code == abi.CodeValid && len(found.Values) != len(r.Schema.Values) {
		found = abi.Output{Code: abi.CodeExecutionFailed} // the output does not match the schema
	}
	r.count(func(t *tally) { t.add(j, found, r.Schema) })
}

// String formats the report for display.
func (r *Report) String() string {
	var b strings.Builder
	percent := func(n uint64) string { return fmt.Sprintf("%.2f %%", 100*float64(n)/float64(max(1, r.Compared))) }
	fmt.Fprintf(&b, "%s %s recomputed %s\n", r.Module.Name, r.Module.Version, plural.Count(r.Compared, "recording"))
	fmt.Fprintf(&b, "  %-52s %10d  %s\n", "the same result", r.Same, percent(r.Same))
	fmt.Fprintf(&b, "  %-52s %10d  %s\n", "a different value", r.Differ, percent(r.Differ))
	fmt.Fprintf(&b, "  %-52s %10d  %s\n", "  of these, further apart than both uncertainties",
		r.Beyond, percent(r.Beyond))
	fmt.Fprintf(&b, "  %-52s %10d  %s\n", "it refuses where the ledger has a value", r.RefusedHere,
		percent(r.RefusedHere))
	fmt.Fprintf(&b, "  %-52s %10d  %s\n", "it measures where the ledger has a refusal", r.RefusedThere,
		percent(r.RefusedThere))
	if r.Expired+r.Other > 0 {
		fmt.Fprintf(&b, "not compared: %s, %d of another instrument\n",
			plural.Count(r.Expired, "expired recording"), r.Other)
	}
	for _, c := range r.Cases[:min(5, len(r.Cases))] {
		fmt.Fprintf(&b, "  %s %d: %s\n", c.Meter, c.Counter, c.What())
	}
	return b.String()
}
