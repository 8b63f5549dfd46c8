package auditor

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/account"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/plural"
)

// accountRun holds the flags of "account".
type accountRun struct {
	base.ReplayRun
	by, per string
	csv     bool
}

const defaultAccountState = "lacre-account.state"

// NewAccount returns the command "lacre account".
func NewAccount(a *base.App) *cobra.Command { return withList(a, newAccount) }

func newAccount(a *base.App) *cobra.Command {
	var r accountRun
	c := a.Reading(&cobra.Command{
		Use:   "account",
		Short: "Count the measurements that each organisation computed",
		Long: `Verifies the ledger's blocks against their certificates, and counts each
measurement once for every organisation that endorsed it. Refused and late
measurements are included, because they cost the same work. Uncertified blocks
are not counted, and the output shows the last block that is. Times are block
times. Days, months and years are in UTC unless you give --zone.

--by organisation prints one row per organisation. The other groupings print one
column per organisation. --by site uses the parameters in force at the time of
capture. --by owner needs --owners FILE, because the ledger does not record who
owns a meter. Each line of that file is METER,OWNER, separated by a comma,
semicolon or tab. A header line is optional.

From record version 5, --from and --until limit the read to that period.
Otherwise, and with --state or --resume, the whole ledger is replayed. --state
FILE saves the replay state, and --resume then counts only newer blocks, so that
successive accounts can be added up. Do not share the state file with
"lacre audit".

--ledger is a replica's data directory, or the HOST:PORT of a running replica. A
replica that is not listed in the network directory also needs --spki. The
default is the first replica that responds.

Exit code: 0 on success; 1 if the ledger is invalid; 2 if no block is certified,
or the ledger ends under replaced keys.`,
		Example: `  lacre account
  lacre account --by period --per month --from 2026-01-01 --until 2027-01-01
  lacre account --by owner --owners owners.csv --csv
  lacre account --resume --state month.state
  lacre account --ledger nodes/replica-authority/data --trust trust --by meter --json`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if account.By(r.by) != account.Period {
				a.NoEffect(c, "without --by period", "per")
			}
			return runAccount(c.Context(), a, &r)
		},
	})
	replayFlags(a, c, &r.ReplayRun)
	f := c.Flags()
	r.Period(f)
	f.StringVar(&r.by, "by", string(account.Organisation), "`grouping` of the rows: "+joined(account.Dimensions))
	f.StringVar(&r.per, "per", "day", "`length` of a period: day, month or year")
	f.StringVar(&r.Owners, "owners", "", "CSV `file` of METER,OWNER, for --by owner")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	r.StateFlags(c, defaultAccountState, "continue from the saved state")
	a.Summarising(c)
	base.IgnoredWith(c, "csv", "details")
	base.Rare(c, "state", "resume")
	return c
}

func joined(list []account.By) string {
	names := make([]string, len(list))
	for i, by := range list {
		names[i] = string(by)
	}
	return strings.Join(names, ", ")
}

func (r *accountRun) options(ctx context.Context) (o account.Options, err error) {
	o = account.Options{By: account.By(r.by), Period: r.per}
	if !slices.Contains(account.Dimensions, o.By) {
		return o, base.Usage("--by is %q, want one of %s", r.by, joined(account.Dimensions))
	}
	if !slices.Contains([]string{"day", "month", "year"}, r.per) {
		return o, base.Usage("--per is %q, want day, month or year", r.per)
	}
	if (o.By == account.Owner) != (r.Owners != "") {
		return o, base.Usage("give --by owner and --owners FILE together: the ledger does not record who owns a meter")
	}
	o.FromUnixNano, o.UntilUnixNano = r.From, r.Until
	if err := drafting.CheckPeriod(r.From, r.Until); err != nil {
		return o, err
	}
	if r.Owners != "" {
		if o.Owners, err = account.ReadOwners(r.Owners); err != nil {
			return o, err
		}
	}
	o.Trust, o.Resume, err = r.Begin(ctx)
	return o, err
}

func runAccount(ctx context.Context, a *base.App, r *accountRun) error {
	options, err := r.options(ctx)
	if err != nil {
		return err
	}
	options.Zone = a.Zone.Given
	if a.JSON && r.csv {
		return base.Usage("give --json or --csv, not both")
	}
	counted, report, err := base.Replayed(ctx, a, &r.ReplayRun, "no account",
		func(s, _ audit.Source, progress func(audit.Progress)) (*account.Account, *audit.Report, error) {
			options.Replica, options.Progress = r.Seeker, progress
			return account.Of(ctx, s, options)
		})
	if err != nil {
		return err
	}
	if n := len(counted.Unowned); n > 0 {
		a.Say("warning: %s does not name the owner of %s: %s", r.Owners, plural.Count(n, "meter"),
			strings.Join(counted.Unowned[:min(n, 20)], ", "))
	}
	a.SayOpen(report)
	if err := r.print(a, counted); err != nil {
		return err
	}
	return a.Both(base.ExitIfUnconfirmed(report), a.KeepState(r.State, report.State))
}

// print writes the account in the form that the flags select.
func (r *accountRun) print(a *base.App, counted *account.Account) error {
	if r.csv {
		a.Say("network %s, counted up to the certified block %d of %s", counted.Network, counted.CertifiedHeight,
			counted.CertifiedTime)
		a.SayTrust(&r.Trust)
		return a.Print(counted, counted.CSV())
	}
	if err := printResult(a, &r.Trust, counted, escape.Fields(counted).String(),
		summariseAccount(counted)); err != nil {
		return err
	}
	if !a.Brief() || len(counted.Rows) == 0 {
		return nil
	}
	return a.Print(counted, "\n"+fitAccount(counted, screen.Of(a.Out).Columns))
}
