package auditor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerblocks "github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/failover"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/sandbox"
)

// auditRun holds the flags of "audit".
type auditRun struct {
	base.ReplayRun
	tiles   string
	save    string // directory for a copy of the tiles
	cold    string // cold storage of a data directory
	since   uint64
	sample  float64 // fraction of the measurements to recompute
	seed    uint64
	repeat  string // when to repeat a computation on the interpreter
	modules []string
	sampled bool // --sample was given
}

const defaultAuditState = "lacre-audit.state"

// NewAudit returns the command "lacre audit".
func NewAudit(a *base.App) *cobra.Command {
	var r auditRun
	c := a.Reading(&cobra.Command{
		Use:   "audit",
		Short: "Replay a ledger, recompute its measurements and report any findings",
		Long: `Replays every block under the same rules as the replicas, checks the tree
against the certificates and the trust bundle, and reruns the approved modules
on the raw vectors. Each finding names who is responsible: the endorsers of a
wrong result, or the cosigners of a wrong tree.

--ledger is the HOST:PORT of a running replica, or the data directory of a
stopped replica or a copy of it. A replica that is not listed in the network
directory also needs --spki. In a data directory, every stored byte is also
re-hashed, and the audit stops at the first damaged data. The default is the
first replica that responds.

--tiles reads the records as static files (C2SP tlog-tiles) from a replica's
HTTP port, a mirror or a directory. Tiles contain no raw vectors, so results are
recomputed only if --ledger also names a source for them. If the network
restricts access to measurements, only observers may read the records (--as). If
a file is invalid, the report names it so that you can try another mirror.
--save-tiles DIR keeps a copy of the files, which any web server can serve to
other auditors.

--state FILE saves the audit's state, and --resume continues from it. Earlier
findings and skipped checks remain in the report; to check them again, start a
new audit. An audit that is interrupted or loses its connection reports how many
blocks it checked, and saves its state even without --state.

Each result is computed twice, by compiled code and by an interpreter, so that a
compiler bug is never blamed on an endorser. This takes most of the time.
--cross-check budgeted limits the interpreter to 5 % of the machine's time, as
on an endorser, and makes the audit about twenty times as fast.

A public module that is not built in is fetched from the network's endorsers, and
runs only on the interpreter. Give its file with --module to use the compiler
too. The audit of a data directory fetches nothing, and needs that file.

If an approval withholds its module, pass the copy that you were lent with
--module. No other copy is used. Without it, a MODULE_WITHHELD finding lists
what was not checked.

Exit code: 0 if there are no findings; 1 if there are findings; 2 if something
could not be checked, or the ledger ends under replaced keys. It is also 2 if a
result was not recomputed, unless its raw vector has expired; --strict=false
accepts that, as an audit of a sample needs.`,
		Example: `  lacre audit
  lacre audit --ledger nodes/replica-authority/data --trust trust --module escrow.wasm
  lacre audit --ledger nodes/replica-authority/data --trust trust --cross-check budgeted
  lacre audit --ledger 127.0.0.1:7401 --spki HEX --trust trust --sample 1% --strict=false
  lacre audit --tiles https://ledger.example --trust trust --strict=false
  lacre audit --tiles https://ledger.example --trust trust --strict=false --save-tiles mirror
  lacre audit --ledger .lacre/dev/nodes/replica-authority/data --trust .lacre/dev/trust --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			r.sampled = c.Flags().Changed("sample")
			r.warnOfFlags(a, c)
			return runAudit(c.Context(), a, &r)
		},
	})
	r.Flags(c)
	f := c.Flags()
	f.StringVar(&r.tiles, "tiles", "", "`URL` or directory of static files to read the records from")
	f.StringVar(&r.save, "save-tiles", "", "with --tiles: `directory` to save a copy of the files in")
	f.StringVar(&r.cold, "cold", "",
		"with a data directory: its cold `storage`, as given by cold.store in the replica's configuration")
	f.Uint64Var(&r.since, "from-block", 0,
		"first `block` whose raw vectors are checked and whose results are recomputed")
	base.ShareVar(f, &r.sample, "sample", 1, "share of measurements to recompute, such as 1%, in steps of 0.1%")
	f.Uint64Var(&r.seed, "seed", 0, "`number` that selects the sample (default: random, shown in the report)")
	f.StringVar(&r.repeat, "cross-check", "always",
		"`when` the interpreter repeats a computation: always, budgeted or never")
	f.StringArrayVar(&r.modules, "module", nil,
		"`file` of a module, to use instead of fetching it, or your copy of a withheld one (repeatable)")
	r.StateFlags(c, defaultAuditState, "continue from the saved state")
	c.AddCommand(newAuditReport(a))
	base.Rare(c, "save-tiles", "cold", "from-block", "seed", "state", "cross-check")
	a.StrictFlag(c)
	return a.Summarising(c)
}

// warnOfFlags warns of the flags that have no effect with the chosen sources and sample.
func (r *auditRun) warnOfFlags(a *base.App, c *cobra.Command) {
	if r.tiles == "" {
		warnOfLedgerFlags(a, c, r.Ledger)
	} else {
		a.NoEffect(c, "with --tiles; --ledger names a replica for the raw vectors", "server")
	}
	if !isDirectory(r.Ledger) {
		a.NoEffect(c, "unless --ledger is a data directory", "cold")
	}
	switch {
	case r.tiles != "" && r.Ledger == "":
		a.NoEffect(c, "with --tiles alone, which recomputes nothing",
			"sample", "seed", "from-block", "cross-check", "module")
	case !r.sampled && !r.Resume: // a resumed audit may inherit a sample
		a.NoEffect(c, "without --sample", "seed")
	}
}

func runAudit(ctx context.Context, a *base.App, r *auditRun) error {
	options, err := r.options(ctx, a)
	if err != nil {
		return err
	}
	bar := progress.New(a.Err, "blocks")
	defer bar.Stop()
	follow := func(done, of uint64) { bar.Set(int(done), int(of)) }
	outcome := new(source.Audited)
	var ended error // why the audit stopped early
	switch {
	case r.tiles != "":
		outcome.Report, ended = r.copied(ctx, a, options, follow)
	case isDirectory(r.Ledger):
		// The view only states the time of an old directory. The audit reports whatever is wrong with it.
		ledger := r.Audit().Trusting(options.Trust)
		_ = ledger.Ask(ctx, r.Ledger, func(context.Context, *view.View) error { return nil })
		rehashed := progress.New(a.Err, "blocks re-hashed")
		outcome, ended = source.AuditDirectory(ctx, r.Ledger, r.cold, options,
			func(done, of uint64) { rehashed.Set(int(done), int(of)) }, func(done, of uint64) {
				rehashed.Stop()
				follow(done, of)
			})
		rehashed.Stop()
		ended = base.WithoutCold(ended, r.cold)
	default:
		ended = r.atReplica(ctx, a, options.Trust, func(ctx context.Context, v *view.View) (err error) {
			options.Trust = v.Trust
			outcome, err = source.AuditReplica(ctx, v, options, follow)
			return err
		})
	}
	bar.Stop()
	if r.State == "" && ended != nil && outcome.Report != nil && outcome.State != nil {
		r.State = spareState(a, defaultAuditState)
	}
	return concludeAudit(a, &r.Trust, options.Trust.Origin(), r.State, outcome, ended)
}

// spareState returns the default state file, for a replay that was run without --state and stopped early. It returns
// "" if that file already exists.
func spareState(a *base.App, byDefault string) string {
	if _, err := os.Lstat(byDefault); !errors.Is(err, fs.ErrNotExist) {
		a.Say("the state was not saved, because %s already exists: give --state FILE next time", byDefault)
		return ""
	}
	return byDefault
}

// concludeAudit prints the report and saves the state, even if the audit stopped early.
func concludeAudit(a *base.App, trust *base.TrustFlags, origin, state string, outcome *source.Audited,
	ended error) error {
	if ended != nil && outcome.Report == nil {
		return ended
	}
	if r := outcome.Report; r != nil {
		r.Verdict, r.Conclusion = ledgerblocks.Qualify(r.Verdict, r.Conclusion, r.Unconfirmed)
		if r.Findings == nil {
			r.Findings = []audit.Finding{} // an empty list in JSON
		}
	}
	if ended != nil {
		outcome.Ended = ended.Error()
		if errors.Is(ended, context.Canceled) {
			outcome.Ended = base.ErrInterrupted.Error()
		}
	}
	if err := printAudit(a, trust, origin, outcome, ended); err != nil {
		return err
	}
	var written error
	if state != "" && outcome.Report != nil && outcome.State != nil {
		if written = base.WriteWhole(state, outcome.State.Bytes(), 0o600); written != nil {
			written = fmt.Errorf("the report is complete, but the audit's state could not be saved: %w", written)
		} else {
			a.Say("state saved in %s; --resume continues at block %d", state, outcome.State.Next())
		}
	}
	result := &base.Result{NotRecomputed: whyNotRecomputed(outcome.Report)}
	verdict := a.Judge(result, base.ExitOf(outcome.Judgement()))
	switch {
	case ended == nil || outcome.Judgement() == receipt.Refuted:
	case errors.Is(ended, context.Canceled):
		verdict = ended
	default:
		verdict = &base.ExitError{Code: base.ExitUndecidable, Err: ended}
	}
	return a.Both(verdict, written)
}

// whyNotRecomputed returns "" if an audit, whose report may be nil, recomputed every result that has a raw vector.
func whyNotRecomputed(r *audit.Report) string {
	switch {
	case r == nil:
		return ""
	case r.ReExecuted+r.Expired.RawVectors < r.Measurements:
		return fmt.Sprintf("only %d of %d results were recomputed; --strict=false accepts that", r.ReExecuted,
			r.Measurements)
	case r.FromHeight > 0 && r.SamplePermille < 1000:
		return "the audit that was resumed did not recompute every result; --strict=false accepts that"
	}
	return ""
}

func printAudit(a *base.App, trust *base.TrustFlags, origin string, outcome *source.Audited, ended error) error {
	if reason.Of(ended) == reason.PermissionDenied && outcome.Records == 0 {
		return a.Print(outcome, "") // a report on zero blocks adds nothing to the error
	}
	s := summariseAudit(outcome)
	s.Warn(tlog.Development(origin))
	return printResult(a, trust, outcome, escape.Fields(outcome).String(), s)
}

// options converts the flags to audit options.
func (r *auditRun) options(ctx context.Context, a *base.App) (o audit.Options, err error) {
	o = audit.Options{Since: r.since, Seed: r.seed, Whole: true}
	if o.Engine.CrossCheck, err = sandbox.ParseCrossCheck(r.repeat); err != nil {
		return o, base.Usage("--%v", err)
	}
	if r.sampled { // otherwise audit all measurements, or the same share as the audit being resumed
		if o.SamplePermille = int(math.Round(r.sample * 1000)); o.SamplePermille < 1 {
			return o, base.Usage("--sample is %s, want a share from 0.1%% to 100%%", notation.Share(r.sample))
		}
	}
	if r.save != "" && r.tiles == "" {
		return o, base.Usage("--save-tiles needs --tiles, which names the files to copy")
	}
	if o.Trust, err = r.Trust.Required(&r.Target); err != nil {
		return o, err
	}
	given, err := base.ReadModules(r.modules)
	if err != nil {
		return o, err
	}
	o.Modules = r.Modules(ctx, a, given)
	o.Escrow = given.Find
	o.InterpreterOnly = given.Lacks
	o.Resume, err = r.Resumed(r.modules...)
	return o, err
}

// atReplica calls f with the replica that --ledger names, or with the network's replicas. It prints which replica
// serves the ledger and why another failed. A replica that reports damage ends the audit.
func (r *auditRun) atReplica(ctx context.Context, a *base.App, pinned *trust.Bundle,
	f func(context.Context, *view.View) error) (damage error) {
	if err := r.At(r.Ledger); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	serving := r.Server
	r.Watch = func(address string, err error) {
		switch {
		case reason.Of(err) == reason.DataLoss:
			damage = fmt.Errorf("replica %s: %w", address, err)
			stop()
		case failover.Failed(err) && r.Server == "" && ctx.Err() == nil:
			a.Say("replica %s failed: %v", address, err)
		case err == nil && address != serving:
			serving = address
			a.Say("reading from replica %s", address)
		}
	}
	err := r.Audit().Trusting(pinned).View(ctx, f)
	return cmp.Or(damage, err)
}
