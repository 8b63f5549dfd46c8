package command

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
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/trust"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// replayRun is what the command line of every command says that replays a ledger.
type replayRun struct {
	target
	trust          trustFlags
	ledger         string // a directory or an address; empty for the network's own replicas
	from, until    int64  // Unix nanoseconds; 0: not given
	owners         string // file of the meters' owners
	state          string
	stateByDefault string // with --resume
	resume         bool
	// seeker is the open ledger, for readers that can answer from a period. It is nil if the user wants the state of
	// a replay.
	seeker ledgerv1.LedgerServiceClient
}

func (r *replayRun) flags(c *cobra.Command) {
	r.target.flags(c)
	r.trust.flags(c)
	ledgerVar(c.Flags(), &r.ledger)
}

// period are --from and --until.
func (r *replayRun) period(f *pflag.FlagSet) {
	momentVar(f, &r.from, "from", "earliest block time")
	momentVar(f, &r.until, "until", "end of the period, not included")
	alias(f, "until", "to")
}

// stateFlags are --state and --resume.
func (r *replayRun) stateFlags(c *cobra.Command, byDefault, resume string) {
	r.stateByDefault = byDefault
	c.Flags().StringVar(&r.state, "state", "", "file to save the state in (default with --resume: "+byDefault+")")
	c.Flags().BoolVar(&r.resume, "resume", false, resume)
}

// resumed is the state to go on from; nil for the genesis block.
func (r *replayRun) resumed() (*audit.State, error) {
	if r.resume && r.state == "" {
		r.state = r.stateByDefault
	}
	if err := checkOutputs([]string{r.state}, r.trust.file, r.owners); err != nil || !r.resume {
		return nil, err
	}
	return readState(r.state)
}

// begin is what a replay begins with: the trust bundle, with the configurations that a replica proves, and the state
// to go on from, nil for the genesis block.
func (r *replayRun) begin(ctx context.Context) (bundle *trust.Bundle, from *audit.State, err error) {
	if bundle, err = r.trust.required(&r.target); err != nil {
		return nil, nil, err
	}
	if from, err = r.resumed(); err != nil {
		return nil, nil, err
	}
	bundle, err = r.newer(ctx, r.ledger, bundle)
	return bundle, from, err
}

// readState reads a kept state; nil when there is none yet: the first replay
// begins at the genesis block.
func readState(path string) (*audit.State, error) {
	b, err := readKept(path)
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

// readKept reads a file whole only if it begins as a kept state does, for a state has
// no largest size; of any other it gives the beginning, which ParseState refuses.
func readKept(path string) ([]byte, error) {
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

// sayOpen says what a replay left open, so that nobody takes a part for the whole.
func (a *app) sayOpen(report *audit.Report) {
	if report.Verdict == receipt.Undecidable {
		a.say("this does not cover the whole ledger: %s", report.Conclusion)
	}
}

// keepState keeps the state of a replay, if all of it is certified: only from
// such a one can an account go on, and one rule for all is enough.
func (a *app) keepState(path string, s *audit.State) error {
	switch {
	case path == "":
		return nil
	case s == nil || !s.Settled():
		a.say("the newest blocks are not certified yet, so no state was saved; %s is unchanged", path)
		return nil
	}
	if err := writeWhole(path, s.Bytes(), 0o600); err != nil {
		return fmt.Errorf("the result is complete, but its state could not be saved: %w", err)
	}
	a.say("state saved in %s; --resume continues at block %d", path, s.Next())
	return nil
}

// ledgerVar makes --ledger, which says where a ledger is read.
func ledgerVar(f *pflag.FlagSet, into *string) {
	f.StringVar(into, "ledger", "", "a replica's data directory, or HOST:PORT of a running one")
}

// at makes a replica the node to use that --ledger names, and that is no directory.
func (t *target) at(ledger string) error {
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
	t.server = address
	return nil
}

// open gives the ledger that --ledger names to one of the two: the data directory of a replica, or a running replica;
// without --ledger that is the first of the network that answers.
func (t *target) open(ctx context.Context, ledger string, directory func(*datadir.Archive) error,
	running func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	if info, err := os.Stat(ledger); ledger != "" && err == nil && info.IsDir() {
		archive, err := datadir.OpenArchive(ledger)
		if err != nil {
			return fmt.Errorf("%w\n       Remedy: give the data directory of a replica, and stop the replica or copy the "+
				"directory first", err)
		}
		return errors.Join(directory(archive), archive.Close())
	}
	if err := t.at(ledger); err != nil {
		return err
	}
	return t.replica(ctx, running)
}

// ask is open for questions that a directory answers as a replica does.
func (t *target) ask(ctx context.Context, ledger string,
	f func(context.Context, ledgerv1.LedgerServiceClient) error) error {
	return t.open(ctx, ledger, func(archive *datadir.Archive) error {
		client, err := archive.Client()
		if err != nil {
			return err
		}
		return f(ctx, client)
	}, f)
}

// read opens the ledger and gives it to f without its raw vectors and with them,
// and the number of its blocks.
func (r *replayRun) read(ctx context.Context, f func(s, full audit.Source, blocks uint64) error) (err error) {
	return r.open(ctx, r.ledger, func(archive *datadir.Archive) error {
		if client, err := archive.Client(); err == nil && r.state == "" { // otherwise the replay says what is wrong
			r.seeker = client
		}
		all := source.Directory(archive)
		return f(all, all, archive.Blocks())
	}, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		status, err := client.GetStatus(ctx, &ledgerv1.GetStatusRequest{})
		if err != nil {
			return err
		}
		if r.state == "" {
			r.seeker = client
		}
		return f(source.Records(client), source.Replica(client), status.GetCertifiedHeight()+1)
	})
}

// replayed is what f makes of a ledger, with the report of the replay; a bar shows how far that is. Of a ledger that
// is invalid or not certified f makes nothing: then the user reads what is missing, and the error is the verdict's
// exit code.
func replayed[T any](ctx context.Context, a *app, r *replayRun, missing string,
	f func(s, full audit.Source, progress func(audit.Progress)) (T, *audit.Report, error)) (answer T,
	report *audit.Report, err error) {
	bar := progress.New(a.err, "blocks")
	err = r.read(ctx, func(s, full audit.Source, blocks uint64) (err error) {
		answer, report, err = f(s, full,
			func(p audit.Progress) { bar.Set(int(min(p.Height+1, blocks)), int(blocks)) })
		return err
	})
	bar.Stop()
	if err == nil && (report.Verdict == receipt.Refuted || !report.Certified) {
		a.say("%s: the ledger is invalid, or no part of it is certified\n%s", missing, report)
		err = exit(exitOf(report.Verdict))
	}
	return answer, report, err
}
