package auditor

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/keyuse"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/internal/text/escape"
)

// keyUsesRun holds the flags of "key uses".
type keyUsesRun struct {
	base.ReplayRun // target, trust, ledger and state
	since          int64
	csv            bool
}

// NewKeyUses returns the command "lacre key uses".
func NewKeyUses(a *base.App) *cobra.Command {
	var r keyUsesRun
	c := a.Reading(&cobra.Command{
		Use:   "uses KEY|NODE|METER|NOTIFIED-BODY",
		Short: "List everything that a key signed on the ledger, for example after a theft",
		Long: `Verifies the ledger's blocks against their certificates, and lists what the keys
of an endorser, replica, meter, notified body or organisation signed:
statements, security events, endorsement sets with their measurements,
cosignatures, samples and heartbeats. Times are block times.

KEY is a key id as shown by "lacre meter history", a public key, or the first 8
digits of either. If a name is ambiguous, write node/NAME, meter/NAME,
notified-body/NAME, surveillance/NAME or organisation/NAME.

At a terminal, the command prints only counts. With --details or to a pipe, it
also lists the statements and events. --csv and --json (one object per line)
list everything.

A block carries only the cosignatures needed for a quorum, so a replica may have
signed more than is listed.

From record version 5, --from limits the read to that period. Otherwise, and
with --state or --resume, the whole ledger is replayed. --state FILE saves the
replay state, and --resume then replays only newer blocks. Do not share the
state file with other commands.

Exit code: 0 on success; 1 if the ledger is invalid; 2 if no block is certified,
or the ledger ends under replaced keys.`,
		Example: `  lacre key uses endorser-university --from 2026-01-31
  lacre key uses 1a2b3c4d --from 2026-01-31T08:00:00Z --csv >signed.csv
  lacre key uses my-meter --json
  lacre key uses inspection --ledger nodes/replica-authority/data --trust trust`,
		Args: base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return runKeyUses(c.Context(), a, &r, args[0]) },
	})
	replayFlags(a, c, &r.ReplayRun)
	f := c.Flags()
	base.MomentVar(f, &r.since, "from", "earliest block time")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	r.StateFlags(c, "lacre-key-uses.state", "continue from the saved state")
	a.Summarising(c)
	base.IgnoredWith(c, "csv", "details")
	base.Rare(c, "state", "resume")
	return c
}

func runKeyUses(ctx context.Context, a *base.App, r *keyUsesRun, name string) (err error) {
	if a.JSON && r.csv {
		return base.Usage("give --json or --csv, not both")
	}
	o := keyuse.Options{Name: name, SinceUnixNano: r.since}
	if o.Trust, o.Resume, err = r.Begin(ctx); err != nil {
		return err
	}
	flush := func() error { return nil }
	out := &base.PlainWriter{Out: a.Out}
	switch {
	case a.JSON:
		o.Each = keyuse.JSON(a.Out)
	case r.csv:
		o.Each, flush = keyuse.CSV(out)
	case a.Brief():
		o.Each = func(*keyuse.Use) error { return nil }
	default:
		o.Each = func(u *keyuse.Use) error {
			if u.Kind != keyuse.Statement && u.Kind != keyuse.Event {
				return nil
			}
			text := escape.Sprintf("%s  record %d, block of %s, by key %.8s.. of %s\n  %s: %s\n",
				u.Kind, u.Record, u.BlockTime, u.Key, u.Holder, u.Subject, u.Detail)
			_, err := io.WriteString(out, text)
			return err
		}
	}
	keys, report, err := base.Replayed(ctx, a, &r.ReplayRun, "do not use this list",
		func(s, _ audit.Source, progress func(audit.Progress)) (*keyuse.Keys, *audit.Report, error) {
			o.Replica, o.Progress = r.Seeker, progress
			return keyuse.Of(ctx, s, o)
		})
	if err := a.Both(err, flush()); err != nil {
		return err
	}
	a.SayOpen(report)
	if a.JSON || r.csv {
		a.Say("%s", escape.Report(keys))
		a.SayTrust(&r.Trust)
	} else if err := printResult(a, &r.Trust, keys, escape.Fields(keys).String(), summariseKeyUses(keys)); err != nil {
		return err
	}
	return a.Both(base.ExitIfUnconfirmed(report), a.KeepState(r.State, report.State))
}
