package receiptcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/receiptcheck"
	"github.com/lacre-metrology/lacre/audit/receiptfile"
	"github.com/lacre-metrology/lacre/audit/runner"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/view"
)

// todayFlags hold --today and the replica to ask.
type todayFlags struct {
	base.Target
	ask     bool
	implied bool // ask is set although the user did not give --today
}

func (t *todayFlags) flags(c *cobra.Command) {
	c.Flags().BoolVar(&t.ask, "today", false,
		"ask a replica for later statements, and to prove that today's ledger has the record (default: if a network or "+
			"a replica is named)")
	t.Flags(c)
	c.Flag("network").Usage = "network `directory`, for its trust bundle and for --today (default: $" +
		base.NetworkVariable + ")"
	t.staleFlag(c)
}

func (t *todayFlags) staleFlag(c *cobra.Command) {
	t.StaleFlag(c, 10*time.Minute)
}

// unknown returns the exit status of a command that got no answer about today's ledger.
func (t *todayFlags) unknown(ctx context.Context, what string, cause error) error {
	if t.implied {
		what += " (--today=false checks only the files)"
	}
	return base.Undecided(ctx, fmt.Errorf("%s: %w", what, cause))
}

// verifyInSandbox verifies file, and recomputes its result if the module is available.
func verifyInSandbox(ctx context.Context, file receiptcheck.File,
	o receiptfile.Options) (*receiptfile.Verified, error) {
	if !receiptcheck.IsBundle(file.Content) { // a receipt has nothing to run
		return receiptcheck.Verify(file, o)
	}
	engine, err := runner.New(ctx)
	if err != nil {
		return nil, err
	}
	defer engine.Close() //nolint:errcheck // all results are already computed.
	o.Runner = engine
	return receiptcheck.Verify(file, o)
}

// verify verifies file with the sandbox. With --today, it recomputes a bundle that lacks its module.
func (t *todayFlags) verify(ctx context.Context, a *base.App, file receiptcheck.File,
	o receiptfile.Options) (*receiptfile.Verified, error) {
	checked, err := verifyInSandbox(ctx, file, o)
	if err != nil || !t.ask {
		return checked, err
	}
	module := t.fetchModule(ctx, a, checked)
	if module == nil {
		return checked, nil
	}
	o.Module = func(digest.Digest) ([]byte, error) { return module, nil }
	return verifyInSandbox(ctx, file, o)
}

// fetchModule returns the public module that a verified bundle lacks, or nil.
func (t *todayFlags) fetchModule(ctx context.Context, a *base.App, checked *receiptfile.Verified) []byte {
	if checked.Verdict != receipt.Verified || !checked.Bundle || !needsModule(checked.Contents) {
		return nil
	}
	return t.PublicModules(a)(ctx, checked.Receipt.Claim.Algorithm)
}

// consult compares a verified file with today's ledger and, if the ledger has it, updates its standing. It sets
// x.todayErr if either remains unknown.
func (t *todayFlags) consult(ctx context.Context, x *examination) error {
	r := x.checked.Receipt
	seen := history.ForReceipt(r)
	trusted := x.trust
	var current receiptcheck.Current
	var standing *receipt.Standing
	var statementsErr error // such as an unknown meter, which must not hide that the file is forged
	err := t.Present().Trusting(trusted).View(ctx, func(ctx context.Context, v *view.View) error {
		trusted = v.Trust
		snapshot, err := v.State(ctx, seen)
		if err != nil {
			return err
		}
		x.Today, standing, statementsErr = history.Since(snapshot, seen, r, time.Now().UnixNano())
		if statementsErr == nil {
			standing, statementsErr = withEquivocations(ctx, v, snapshot.Head(), r, x.Today.Lives)
		}
		current, err = history.Current(ctx, v, snapshot, x.checked.Sizes())
		return err
	})
	if behind, ok := errors.AsType[*history.BehindError](statementsErr); ok {
		err = fmt.Errorf("%w; ask another one with --server", behind)
	}
	x.todayErr = x.checked.Confirm(trusted, current, err)
	x.Report = x.checked.Report
	switch {
	case x.todayErr != nil || x.Verdict != receipt.Verified:
		x.Today = nil
	case statementsErr != nil:
		x.Today = nil
		x.todayErr = statementsErr
		if x.Summary.Standing != nil {
			x.Summary.Standing.Whole = false
		}
	default:
		return receiptfile.Learn(ctx, x.checked, standing, x.Today.Lives)
	}
	return nil
}

// withEquivocations adds the meter's equivocations up to a block to lives, and returns the resulting standing.
func withEquivocations(ctx context.Context, v *view.View, head state.BlockRef, r *receipt.Receipt,
	lives *receipt.Lives) (*receipt.Standing, error) {
	all, err := v.Equivocations(ctx, head)
	if err != nil {
		return nil, err
	}
	lives.Equivocations = all.Of(r.Sample.MeterID)
	return receipt.StandingOf(r.Measurement, r.Proof.Index, lives)
}
