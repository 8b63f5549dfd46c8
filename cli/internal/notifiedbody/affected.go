package notifiedbody

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/audit/affected"
	"github.com/lacre-metrology/lacre/audit/measurements"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/progress"
	"github.com/lacre-metrology/lacre/core/notation"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
	"github.com/lacre-metrology/lacre/internal/view"
)

// affectedRun is the command line of `affected`.
type affectedRun struct {
	base.ReplayRun // target, trust, ledger and owners
	out            string
	csv            bool
	question       affected.Question
	options        affected.Options

	changed []measurements.Change // the earlier rows of the output file that have got another assessment
	result  base.Result
}

// NewAffected returns the command "lacre affected".
func NewAffected(a *base.App) *cobra.Command {
	var r affectedRun
	c := a.Reading(&cobra.Command{
		Use:   "affected",
		Short: "List the measurements that depend on a module, meter, parameters or certificate",
		Long: `Lists every measurement that is put in doubt by a defect, a broken seal or a
wrong certificate, with its considered value and assessment. A measurement must
match all given flags. --from and --until, in UTC or in --zone, select what was
captured in the period or covers a part of it. That includes intervals and
charging sessions that were signed or imported later.

The set of meters, and the periods in which each used the module, are derived
from all statements about them, so a replica cannot hide a meter. Each row is
verified as in "lacre meter measurements". Finally, the command reports whether
the list is complete and lists any missing counters.

The ledger does not record meter owners. To add them, give --owners a file with
lines of METER,OWNER.

--csv and --json (one object per line) include all values. --out appends to
FILE, so you can repeat the command later, or after an interruption, to continue
the list. Existing rows get today's assessment, and the command reports those
whose outcome or use has changed.

--ledger is a replica's data directory, or HOST:PORT of a running replica. The
default is the network's first responding replica.

Exit code: 0 the list is complete; 1 a row is refuted; 2 something may be
missing, no replica is recent (see --stale), the trust bundle is too old to
decide, or the ledger ends under replaced keys. A counter that is still in
flight is reported, but does not count as missing. With --strict, also 1 if a
value may not be used, and 2 if that is unknown, a counter is in flight, or a
meter has not been heard from since --until.`,
		Example: `  lacre affected --module "speed 1.2.0" --from 2026-01-01 --until 2026-02-01
  lacre affected --module 1565914d --owners owners.csv --csv --out affected.csv
  lacre affected --meter my-meter --from 2026-01-31T08:00:00Z --json
  lacre affected --parameters my-meter/2
  lacre affected --certificate 2026/107 --ledger nodes/replica-authority/data --trust trust`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return runAffected(c.Context(), a, &r) },
	})
	r.Flags(c)
	r.StaleFlag(c, view.DefaultLimit)
	f := c.Flags()
	f.StringVar(&r.question.Module, "module", "",
		"`module` that computed the values: SHA-256 (or a prefix), or name and "+
			"version")
	f.StringVar(&r.question.Meter, "meter", "", "`meter` that made the measurements")
	f.StringVar(&r.question.Parameters, "parameters", "",
		"parameter `version`: METER/VERSION, or the statement's digest (or a prefix)")
	f.StringVar(&r.question.Certificate, "certificate", "",
		"verification `certificate` that covered the measurements, or the digest of its statement")
	base.MomentVar(f, &r.question.FromUnixNano, "from", "start of the period")
	base.MomentVar(f, &r.question.UntilUnixNano, "until", "end of the period, not included")
	f.StringVar(&r.Owners, "owners", "", "CSV `file` of METER,OWNER")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	f.StringVarP(&r.out, "out", "o", "", "`file` to add the rows to, with --csv or --json")
	a.StrictOnRequest(c)
	a.Summarising(c)
	base.IgnoredWith(c, "csv", "details")
	base.Rare(c, "ledger", "owners", "parameters")
	return c
}

func checkAffected(a *base.App, r *affectedRun) error {
	q := &r.question
	r.out = base.FileOrStdout(r.out)
	switch {
	case q.Module+q.Meter+q.Parameters+q.Certificate == "":
		return base.Usage("select the measurements with --module, --meter, --parameters or --certificate")
	case a.JSON && r.csv:
		return base.Usage("give --json or --csv, not both")
	case r.out != "" && !a.JSON && !r.csv:
		return base.Usage("give --csv or --json with --out: a text table cannot be continued")
	}
	if err := errors.Join(drafting.CheckPeriod(q.FromUnixNano, q.UntilUnixNano),
		base.CheckOutputs([]string{r.out}, r.Trust.File, r.Owners)); err != nil {
		return err
	}
	var err error
	if r.options.Trust, err = r.Trust.Required(&r.Target); err != nil {
		return err
	}
	if r.Owners != "" {
		r.options.Owners, err = account.ReadOwners(r.Owners)
	}
	return err
}

func runAffected(ctx context.Context, a *base.App, r *affectedRun) error {
	if err := checkAffected(a, r); err != nil {
		return err
	}
	var total *affected.Total
	var opened *view.View
	ledger := r.Present().OrReplaced().Trusting(r.options.Trust)
	err := ledger.Ask(ctx, r.Ledger, func(ctx context.Context, v *view.View) error {
		opened = v
		r.options.Trust = v.Trust
		r.options.Start = base.StartOfList(v.Ledger.Head.Size)
		of := int(v.Ledger.Head.Height) + 1
		bar := progress.New(a.Err, "blocks")
		replica := v.Statements()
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
		if a.Strict && r.out != "" {
			if err := r.result.NoteEquivocations(ctx, v); err != nil {
				return err
			}
		}
		total, err = listAffected(ctx, a, r, scope, v)
		return err
	})
	if errors.Is(err, affected.ErrNothing) {
		a.SayTrust(&r.Trust)
		if opened.Replaced {
			unconfirmed := errors.New(blocks.Unconfirmed) //nolint:staticcheck // a notice that has its own line.
			return base.Undecided(ctx, errors.Join(err, unconfirmed))
		}
		a.Say("no measurement is affected as of %s: %v", notation.Second(opened.Ledger.AsOfUnixNano), err)
		return nil
	}
	if err != nil {
		return base.Judged(ctx, err)
	}
	if n := len(total.Unowned); n > 0 {
		a.Say("warning: %s does not name the owner of %s: %s", r.Owners, plural.Count(n, "meter"),
			strings.Join(total.Unowned[:min(n, 20)], ", "))
	}
	total.Zone = a.Zone.Given
	a.SayChanged(r.out, r.changed)
	if err := r.printTotal(a, total); err != nil {
		return err
	}
	switch {
	case !total.Complete:
		return a.Judge(&r.result, base.ExitUndecidable)
	case len(total.InFlight) > 0:
		r.result.Incomplete = "counters are still in flight"
	case total.Coming > 0 && r.question.UntilUnixNano != 0:
		r.result.Incomplete = plural.Count(total.Coming, "meter") + " may have measured more in this period"
	}
	return a.Judge(&r.result, base.ExitOK)
}

// printTotal prints the conclusion. It follows the rows, where it stays on the screen.
func (r *affectedRun) printTotal(a *base.App, total *affected.Total) error {
	if !a.Brief() || r.csv {
		a.SayTrust(&r.Trust)
		a.Say("%s", escape.Block(strings.TrimSuffix(escape.Fields(total).String(), "\n")))
		return nil
	}
	s := summariseAffected(total)
	a.NameTrust(&s, &r.Trust)
	warnOfDevelopment(&s, r.options.Trust.Origin())
	return a.PrintSummary(s)
}

// listAffected writes the rows.
func listAffected(ctx context.Context, a *base.App, r *affectedRun, scope *affected.Scope,
	client ledgerv1.LedgerServiceClient) (total *affected.Total, err error) {
	bar := progress.New(a.Err, "meters")
	if len(scope.Parts) == 1 {
		bar = progress.New(a.Err, "counters")
	}
	defer bar.Stop()
	if r.out != "" || !progress.Scrolls(a.Out) {
		r.options.Progress = bar.Set
	}
	reader := scope.Reader(client, r.options)
	var out measurements.Writer
	done := func() error { return out.Flush() }
	switch {
	case r.out != "":
		file, err := measurements.OpenMany(r.out, a.JSON, scope.Fields, reader.Have)
		if err != nil {
			return nil, err
		}
		out, done = file, file.Close
		defer func() { r.changed = file.Changed }()
	case a.JSON:
		out = measurements.NewJSON(a.Out)
	case r.csv:
		out = measurements.NewCSVOfMany(&base.PlainWriter{Out: a.Out}, scope.Fields)
	case a.Brief():
		out = a.NewNarrowTable()
	default:
		out = a.RowTable()
	}
	for row, err := range reader.Rows(ctx) {
		if err == nil {
			r.result.AddRow(row.Meter, row.Counter, &row.Assessment)
			err = out.Write(row)
		}
		if err != nil {
			return nil, errors.Join(err, done())
		}
	}
	return &reader.Total, done()
}
