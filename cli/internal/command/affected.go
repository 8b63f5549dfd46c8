package command

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/affected"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// inFlightPatience is how long `affected` waits for a counter that may be in flight.
const inFlightPatience = 3 * time.Second

// affectedRun is the command line of `affected`.
type affectedRun struct {
	target
	trust               trustFlags
	ledger, owners, out string
	csv                 bool
	question            affected.Question
	options             affected.Options
}

func newAffected(a *app) *cobra.Command {
	var r affectedRun
	c := a.reading(&cobra.Command{
		Use:   "affected",
		Short: "List the measurements that rest on a module, a meter, its parameters or a certificate",
		Long: `Lists every measurement that a defect, a broken seal or a wrong certificate puts in doubt,
with its considered value and its assessment. Several flags narrow the list. Times
are capture times, in UTC or in --zone.

Which meters there are, and when each was under the module, is read from all statements on
them, so a replica can hide none. Each row is verified as in "lacre meter measurements".
At the end the command says whether the list is complete, and names missing counters.

The ledger does not record who owns a meter: --owners FILE, with lines of METER,OWNER, adds it.

--csv and --json (one object per line) have all values. --out FILE adds to FILE: after an
interruption, or a week later, run the same command again, and it continues. Rows in FILE
are never changed; the command names those that have since been contested or corrected.

--ledger is a replica's data directory, or HOST:PORT of a running replica. Without it the
first replica of the network that answers is asked.

Exit code: 0 complete, 1 a row is refuted, 2 something may be missing, or the trust bundle is
too old to tell. A counter that is still in flight is named, but is not missing.`,
		Example: `  lacre affected --module "speed 1.2.0" --from 2026-01-01 --until 2026-02-01
  lacre affected --module 1565914d --owners owners.csv --csv --out affected.csv
  lacre affected --meter my-meter --from 2026-01-31T08:00:00Z --json
  lacre affected --parameters my-meter/2
  lacre affected --certificate 2026/107 --ledger nodes/replica-authority/data --trust trust`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return a.runAffected(c.Context(), &r) },
	})
	r.flags(c)
	r.trust.flags(c)
	f := c.Flags()
	f.StringVar(&r.question.Module, "module", "", "module that computed the values: its SHA-256 or the beginning of it, or its name and version")
	f.StringVar(&r.question.Meter, "meter", "", "meter that measured them")
	f.StringVar(&r.question.Parameters, "parameters", "",
		"version of a meter's parameters: METER/VERSION, or the digest of the statement or the beginning of it")
	f.StringVar(&r.question.Certificate, "certificate", "",
		"certificate of the verification that covered them, or the digest of the statement that has it")
	momentVar(f, &r.question.FromUnixNano, "from", "earliest capture time")
	momentVar(f, &r.question.UntilUnixNano, "until", "end of the time, not included")
	alias(f, "until", "to")
	ledgerVar(f, &r.ledger)
	alias(f, "ledger", "data")
	f.StringVar(&r.owners, "owners", "", "CSV file of METER,OWNER")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	f.StringVar(&r.out, "out", "", "file to add the rows to, with --csv or --json")
	return c
}

func (a *app) checkAffected(r *affectedRun) error {
	q := &r.question
	r.out = fileOrStdout(r.out)
	switch {
	case q.Module+q.Meter+q.Parameters+q.Certificate == "":
		return usage("give what the measurements rest on: --module, --meter, --parameters or --certificate")
	case a.json && r.csv:
		return usage("give --json or --csv, not both")
	case r.out != "" && !a.json && !r.csv:
		return usage("give --csv or --json with --out: a table for people cannot be continued")
	}
	if err := errors.Join(checkPeriod(q.FromUnixNano, q.UntilUnixNano), checkOutputs([]string{r.out}, r.trust.file,
		r.owners)); err != nil {
		return err
	}
	var err error
	if r.options.Trust, err = r.trust.required(&r.target); err != nil {
		return err
	}
	if r.owners != "" {
		r.options.Owners, err = account.ReadOwners(r.owners)
	}
	return err
}

func (a *app) runAffected(ctx context.Context, r *affectedRun) error {
	if err := a.checkAffected(r); err != nil {
		return err
	}
	var total *affected.Total
	err := r.ask(ctx, r.ledger, func(ctx context.Context, client ledgerv1.LedgerServiceClient) error {
		newest, err := client.GetCheckpoint(ctx, &ledgerv1.GetCheckpointRequest{})
		if err != nil {
			return err
		}
		r.options.Start = measurements.Start{UnixNano: time.Now().UnixNano(), Patience: inFlightPatience}
		if certificate, err := tlog.ParseCertificate(newest.GetCertificate()); err == nil { // Read verifies the ledger
			r.options.Start.TreeSize = certificate.Checkpoint.Size
		}
		of := int(newest.GetHeight()) + 1
		bar := progress.New(a.err, "blocks")
		replica := present(client)
		replica.Progress = func(height uint64) { bar.Set(min(int(height)+1, of), of) }
		register, err := affected.Read(ctx, replica, r.options.Trust, r.question)
		bar.Stop()
		if err != nil {
			return err
		}
		scope, err := affected.Find(register, r.question)
		if err != nil {
			return err
		}
		total, err = a.listAffected(ctx, r, scope, client)
		return err
	})
	switch {
	case errors.Is(err, affected.ErrNothing):
		a.say("no measurement is affected: %v", err)
		return nil
	case errors.Is(err, history.ErrRefuted):
		return &exitError{code: ExitRefuted, err: err}
	case errors.Is(err, history.ErrUndecided):
		return undecided(ctx, err)
	case err != nil:
		return judgedRow(err)
	}
	if n := len(total.Unowned); n > 0 {
		a.say("warning: %s does not name the owner of %d meters: %s", r.owners, n, strings.Join(total.Unowned[:min(n, 20)],
			", "))
	}
	total.Zone = a.zone.given
	a.sayStale(r.out, total.Stale)
	a.say("%s", strings.TrimSuffix(total.String(), "\n"))
	if !total.Complete {
		return exit(ExitUndecidable)
	}
	return nil
}

// listAffected writes the rows.
func (a *app) listAffected(ctx context.Context, r *affectedRun, scope *affected.Scope,
	client ledgerv1.LedgerServiceClient) (total *affected.Total, err error) {
	bar := progress.New(a.err, "meters")
	if len(scope.Parts) == 1 {
		bar = progress.New(a.err, "counters")
	}
	defer bar.Stop()
	if r.out != "" || !progress.Scrolls(a.out) {
		r.options.Progress = bar.Set
	}
	reader := scope.Reader(client, r.options)
	var out measurements.Writer
	done := func() error { return out.Flush() }
	switch {
	case r.out != "":
		file, err := measurements.OpenMany(r.out, a.json, scope.Fields, reader.Have)
		if err != nil {
			return nil, err
		}
		out, done = file, file.Close
	case a.json:
		out = measurements.NewJSON(a.out)
	case r.csv:
		out = measurements.NewCSVOfMany(&plainWriter{out: a.out}, scope.Fields)
	default:
		out = a.rowTable()
	}
	for row, err := range reader.Rows(ctx) {
		if err == nil {
			err = out.Write(row)
		}
		if err != nil {
			return nil, errors.Join(err, done())
		}
	}
	return &reader.Total, done()
}
