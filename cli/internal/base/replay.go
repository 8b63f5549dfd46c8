package base

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/source"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// ReplayRun holds the flags common to all commands that replay a ledger.
type ReplayRun struct {
	Target
	Trust          TrustFlags
	Ledger         string // a directory or an address; empty for the network's own replicas
	From, Until    int64  // Unix nanoseconds; 0: not given
	Owners         string // file of the meters' owners
	State          string
	stateByDefault string // state file that --resume uses
	Resume         bool
	// Seeker is a client of the open ledger, for readers that need only the blocks of a period. It is nil if the user
	// asked for a saved state, which needs a replay.
	Seeker ledgerv1.LedgerServiceClient

	pinned *trust.Bundle // set by Begin
}

// Flags declares --ledger and the flags of Target and TrustFlags.
func (r *ReplayRun) Flags(c *cobra.Command) {
	r.Target.Flags(c)
	r.Trust.Flags(c)
	c.Flags().StringVar(&r.Ledger, "ledger", "", "a replica's data `directory`, or HOST:PORT of a running one")
}

// Period declares --from and --until.
func (r *ReplayRun) Period(f *pflag.FlagSet) {
	MomentVar(f, &r.From, "from", "earliest block time")
	MomentVar(f, &r.Until, "until", "end of the period, not included")
}

// StateFlags declares --state and --resume.
func (r *ReplayRun) StateFlags(c *cobra.Command, byDefault, resume string) {
	r.stateByDefault = byDefault
	c.Flags().StringVar(&r.State, "state", "", "`file` to save the state in (default with --resume: "+byDefault+")")
	c.Flags().BoolVar(&r.Resume, "resume", false, resume)
}

// Resumed returns the state to resume from, or nil to start at the genesis block. The state must not overwrite the
// trust bundle, the list of owners or one of the given inputs.
func (r *ReplayRun) Resumed(inputs ...string) (*audit.State, error) {
	if r.Resume && r.State == "" {
		r.State = r.stateByDefault
	}
	inputs = append([]string{r.Trust.File, r.Owners}, inputs...)
	if err := CheckOutputs([]string{r.State}, inputs...); err != nil || !r.Resume {
		return nil, err
	}
	return ReadState(r.State)
}

// Begin returns the inputs of a replay: the trust bundle and the state to resume from. The bundle is extended with the
// configurations that a replica proves. The state is nil if the replay starts at the genesis block.
func (r *ReplayRun) Begin(ctx context.Context) (bundle *trust.Bundle, from *audit.State, err error) {
	if r.pinned, err = r.Trust.Required(&r.Target); err != nil {
		return nil, nil, err
	}
	if from, err = r.Resumed(); err != nil {
		return nil, nil, err
	}
	bundle, err = r.Newer(ctx, r.Ledger, r.pinned)
	return bundle, from, err
}

// ReadState reads a saved state. It returns nil if the file does not exist yet.
func ReadState(path string) (*audit.State, error) {
	b, err := ReadKept(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s, err := audit.ParseState(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// ReadKept reads a saved state. States have no size limit, so it reads the whole file only if it starts like a state.
// Otherwise it returns the first bytes, which ParseState rejects.
func ReadKept(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // opened for reading.
	b, err := io.ReadAll(io.LimitReader(f, 64))
	if err != nil || !bytes.HasPrefix(b, []byte("lacre/")) {
		return b, err
	}
	rest, err := io.ReadAll(f)
	return append(b, rest...), err
}

// SayOpen warns if a replay did not cover the whole ledger.
func (a *App) SayOpen(report *audit.Report) {
	if report.Verdict == receipt.Undecidable {
		a.Say("this does not cover the whole ledger: %s", report.Conclusion)
	}
}

// KeepState saves the state of a replay if it is fully certified. Accounts can resume only from such a state, and all
// commands follow the same rule for simplicity.
func (a *App) KeepState(path string, s *audit.State) error {
	switch {
	case path == "":
		return nil
	case s == nil || !s.Settled():
		a.Say("the newest blocks are not certified yet, so no state was saved; %s is unchanged", path)
		return nil
	}
	if err := WriteWhole(path, s.Bytes(), 0o600); err != nil {
		return fmt.Errorf("the result is complete, but its state could not be saved: %w", err)
	}
	a.Say("state saved in %s; --resume continues at block %d", path, s.Next())
	return nil
}

// At selects the replica at the address given by --ledger. The value must not be a directory.
func (t *Target) At(ledger string) error {
	if ledger == "" {
		return nil
	}
	if strings.ContainsRune(ledger, os.PathSeparator) && !strings.Contains(ledger, "://") {
		return fmt.Errorf("--ledger: %s is not a directory", ledger)
	}
	address, err := nodeAddress(ledger)
	if err != nil {
		return fmt.Errorf("--ledger is neither a directory nor an address: %w", err)
	}
	t.Server = address
	return nil
}

// Open opens the ledger given by --ledger, and calls one of two callbacks, depending on whether it is a data directory
// or a running replica. Without --ledger it uses the network's replicas.
func (l Ledger) Open(ctx context.Context, ledger string, directory func(*datadir.Archive) error,
	running func(context.Context, *view.View) error) error {
	if info, err := os.Stat(ledger); ledger != "" && err == nil && info.IsDir() {
		archive, err := datadir.OpenArchive(ledger)
		if err != nil {
			return remedy.With(err, "give the data directory of a replica, and stop the replica or copy the "+
				"directory first")
		}
		if err = directory(archive); reason.Of(err) == reason.NotReady { // the data is in cold storage
			err = remedy.With(err, "give --ledger a running replica, or a backup made with --cold")
		}
		return errors.Join(err, archive.Close())
	}
	if err := l.At(ledger); err != nil {
		return err
	}
	return l.View(ctx, running)
}

// Ask is like Open for queries that a directory and a replica answer through the same interface.
func (l Ledger) Ask(ctx context.Context, ledger string, f func(context.Context, *view.View) error) error {
	return l.Open(ctx, ledger, func(archive *datadir.Archive) error {
		v, err := l.openArchive(ctx, ledger, archive)
		if err != nil {
			return err
		}
		return f(ctx, v)
	}, f)
}

// openArchive opens a view of a data directory. The user chose the directory, so it may have any age.
func (l Ledger) openArchive(ctx context.Context, name string, archive *datadir.Archive) (*view.View, error) {
	client, err := archive.Client()
	if err != nil {
		return nil, err
	}
	config, err := l.viewConfig(digest.Zero)
	if err != nil {
		return nil, err
	}
	l.need = l.need.OfArchive()
	return l.open(ctx, view.New(config), view.Replica{Name: name, Client: client})
}

// Audited returns the ledger as an audit reads it, under the trust bundle that Begin has read.
func (r *ReplayRun) Audited() Ledger { return r.Audit().Trusting(r.pinned) }

// Read opens the ledger and calls f with the number of blocks and two sources: one omits the raw vectors and the other
// includes them.
func (r *ReplayRun) Read(ctx context.Context, f func(s, full audit.Source, blocks uint64) error) (err error) {
	ledger := r.Audited()
	return ledger.Open(ctx, r.Ledger, func(archive *datadir.Archive) error {
		// If the view cannot be opened, the replay reports the cause.
		if v, err := ledger.openArchive(ctx, r.Ledger, archive); err == nil && r.State == "" {
			r.Seeker = v
		}
		all := source.Directory(archive)
		return f(all, all, archive.Blocks())
	}, func(ctx context.Context, v *view.View) error {
		status, err := v.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		if err != nil {
			return err
		}
		if r.State == "" {
			r.Seeker = v
		}
		return f(source.Records(v), source.Replica(v), status.GetCertifiedHeight()+1)
	})
}

// Replayed replays a ledger with f, showing a progress bar, and returns f's result and the replay report. If the
// ledger is invalid or uncertified there is no result: Replayed prints the given message and returns the verdict's
// exit code.
func Replayed[T any](ctx context.Context, a *App, r *ReplayRun, missing string,
	f func(s, full audit.Source, progress func(audit.Progress)) (T, *audit.Report, error)) (answer T,
	report *audit.Report, err error) {
	bar := progress.New(a.Err, "blocks")
	err = r.Read(ctx, func(s, full audit.Source, blocks uint64) (err error) {
		answer, report, err = f(s, full,
			func(p audit.Progress) { bar.Set(int(min(p.Height+1, blocks)), int(blocks)) })
		return err
	})
	bar.Stop()
	if err == nil && (report.Verdict == receipt.Refuted || !report.Certified) {
		a.Say("%s: the ledger is invalid, or no part of it is certified\n%s", missing, escape.Report(report))
		err = Exit(ExitOf(report.Verdict))
	} else if err == nil && report.Unconfirmed != "" {
		a.Say("%s", report.Unconfirmed)
	}
	return answer, report, err
}

// ExitIfUnconfirmed returns exit code 2 if only replaced keys certify a replayed ledger (rule B6), and otherwise nil.
// [Replayed] has already printed the notice.
func ExitIfUnconfirmed(report *audit.Report) error {
	if report.Unconfirmed == "" {
		return nil
	}
	return Exit(ExitUndecidable)
}

// WithoutCold attaches a remedy to err if a data directory was read without access to its cold storage. named is the
// value of --cold. The remedy replaces that of NOT_READY, because there is no other node to try.
func WithoutCold(err error, named string) error {
	switch {
	case reason.Of(err) != reason.NotReady:
		return err
	case named != "":
		return remedy.Instead(err, "check that --cold is cold.store of the replica's configuration, and can be reached")
	}
	return remedy.Instead(err, "give the cold storage with --cold, as in cold.store of the replica's configuration")
}
