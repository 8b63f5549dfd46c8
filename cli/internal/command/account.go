package command

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/account"
)

// accountRun is the command line of `account`.
type accountRun struct {
	replayRun
	by, per string
	csv     bool
}

const defaultAccountState = "lacre-account.state"

func newAccount(a *app) *cobra.Command {
	var r accountRun
	c := a.reading(&cobra.Command{
		Use:   "account",
		Short: "Count the measurements that each organisation computed",
		Long: `Verifies the ledger's blocks with their certificates, and counts the measurements: each
once for every organisation that endorsed it. Refused and late measurements count too,
because they cost the same work. Blocks without a certificate do not count; the account
shows up to which block it counts. Times are block times. Days, months and years are those
of UTC, or of --zone.

--by organisation counts computations; the others show one column for each organisation.
The ledger does not record who owns a meter: --by owner needs --owners FILE with lines of
METER,OWNER, separated by commas, semicolons or tabs; the first line may name the columns.
--by site uses the parameters in force when the sample was captured.

With --from or --until it reads only that period, from record version 5. Otherwise, and with
--state or --resume, it replays the whole ledger.

--state FILE saves the state of the replay; --resume then reads and counts only newer
blocks, so that you can add the accounts up. Use a separate file for "lacre audit".

--ledger is a replica's data directory, or HOST:PORT of a running replica (with --spki,
unless it is in the network's directory). Without it the first replica of the network that
answers is used.

Exit code: 0 counted, 1 the ledger is invalid, 2 no part of it is certified.`,
		Example: `  lacre account
  lacre account --by period --per month --from 2026-01-01 --until 2027-01-01
  lacre account --by owner --owners owners.csv --csv
  lacre account --resume --state month.state
  lacre account --ledger nodes/replica-authority/data --trust trust --by meter --json`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return a.runAccount(c.Context(), &r) },
	})
	r.flags(c)
	f := c.Flags()
	r.period(f)
	f.StringVar(&r.by, "by", string(account.Organisation), "what each row is about: "+joined(account.Dimensions))
	f.StringVar(&r.per, "per", "day", "length of a period: day, month or year")
	f.StringVar(&r.owners, "owners", "", "CSV file of METER,OWNER, for --by owner")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	r.stateFlags(c, defaultAccountState, "continue from the saved state")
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
		return o, usage("--by is %q, want one of %s", r.by, joined(account.Dimensions))
	}
	if !slices.Contains([]string{"day", "month", "year"}, r.per) {
		return o, usage("--per is %q, want day, month or year", r.per)
	}
	if (o.By == account.Owner) != (r.owners != "") {
		return o, usage("give --by owner and --owners FILE together: the ledger does not record who owns a meter")
	}
	o.FromUnixNano, o.UntilUnixNano = r.from, r.until
	if err := checkPeriod(r.from, r.until); err != nil {
		return o, err
	}
	if r.owners != "" {
		if o.Owners, err = account.ReadOwners(r.owners); err != nil {
			return o, err
		}
	}
	o.Trust, o.Resume, err = r.begin(ctx)
	return o, err
}

func (a *app) runAccount(ctx context.Context, r *accountRun) error {
	options, err := r.options(ctx)
	if err != nil {
		return err
	}
	options.Zone = a.zone.given
	if a.json && r.csv {
		return usage("give --json or --csv, not both")
	}
	counted, report, err := replayed(ctx, a, &r.replayRun, "no account",
		func(s, _ audit.Source, progress func(audit.Progress)) (*account.Account, *audit.Report, error) {
			options.Replica, options.Progress = r.seeker, progress
			return account.Of(ctx, s, options)
		})
	if err != nil {
		return err
	}
	if n := len(counted.Unowned); n > 0 {
		a.say("warning: %s does not name the owner of %d meters: %s", r.owners, n, strings.Join(counted.Unowned[:min(n, 20)],
			", "))
	}
	a.sayOpen(report)
	text := counted.String()
	if r.csv {
		a.say("network %s, counted up to the certified block %d of %s", counted.Network, counted.CertifiedHeight,
			counted.CertifiedTime)
		text = counted.CSV()
	}
	if err := a.print(counted, text); err != nil {
		return err
	}
	return a.keepState(r.state, report.State)
}
