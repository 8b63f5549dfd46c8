package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/keyuse"
)

// keyUsesRun is the command line of `key uses`.
type keyUsesRun struct {
	replayRun // target, trust, ledger and state
	since     int64
	csv       bool
}

func newKeyUses(a *app) *cobra.Command {
	var r keyUsesRun
	c := a.reading(&cobra.Command{
		Use:   "uses KEY|NODE|METER|NOTIFIED-BODY",
		Short: "List what a key signed on the ledger, such as one that was stolen",
		Long: `Verifies the ledger's blocks with their certificates, and lists what the keys of an endorser,
a replica, a meter, a notified body or an organisation signed: statements, security events,
endorsement sets with the measurements under them, cosignatures, samples and heartbeats.
Times are block times.

KEY is a key's id, as "lacre meter history" shows it, or its public key, or the first 8 digits
of either. Where a node and a meter have the same name, write node/NAME or meter/NAME; the
others are notified-body/NAME and organisation/NAME.

The text lists statements and events, and counts the rest; --csv and --json (one object per
line) list everything. Blocks carry as many cosignatures as a quorum needs, and no others.

With --from it reads only that period, from record version 5. Otherwise, and with --state
or --resume, it replays the whole ledger.

--state FILE saves the state of the replay; --resume then replays only newer blocks. Use a
separate file for each command.

Exit code: 0 listed, 1 the ledger is invalid, 2 no part of it is certified.`,
		Example: `  lacre key uses endorser-university --from 2026-01-31
  lacre key uses 1a2b3c4d --from 2026-01-31T08:00:00Z --csv >signed.csv
  lacre key uses my-meter --json
  lacre key uses inspection --ledger nodes/replica-authority/data --trust trust`,
		Args: exactly(1),
		RunE: func(c *cobra.Command, args []string) error { return a.runKeyUses(c.Context(), &r, args[0]) },
	})
	r.flags(c)
	f := c.Flags()
	momentVar(f, &r.since, "from", "earliest block time")
	alias(f, "from", "since")
	f.BoolVar(&r.csv, "csv", false, "print CSV instead of text")
	r.stateFlags(c, "lacre-key-uses.state", "continue from the saved state")
	return c
}

func (a *app) runKeyUses(ctx context.Context, r *keyUsesRun, name string) (err error) {
	if a.json && r.csv {
		return usage("give --json or --csv, not both")
	}
	o := keyuse.Options{Name: name, SinceUnixNano: r.since}
	if o.Trust, o.Resume, err = r.begin(ctx); err != nil {
		return err
	}
	flush := func() error { return nil }
	out := &plainWriter{out: a.out}
	switch {
	case a.json:
		o.Each = keyuse.JSON(a.out)
	case r.csv:
		o.Each, flush = keyuse.CSV(out)
	default:
		o.Each = func(u *keyuse.Use) error {
			if u.Kind != keyuse.Statement && u.Kind != keyuse.Event {
				return nil
			}
			_, err := fmt.Fprintf(out, "%s  record %d, block of %s, by key %.8s.. of %s\n  %s: %s\n", u.Kind, u.Record, u.BlockTime,
				u.Key, u.Holder, u.Subject, u.Detail)
			return err
		}
	}
	keys, report, err := replayed(ctx, a, &r.replayRun, "do not use this list",
		func(s, _ audit.Source, progress func(audit.Progress)) (*keyuse.Keys, *audit.Report, error) {
			o.Replica, o.Progress = r.seeker, progress
			return keyuse.Of(ctx, s, o)
		})
	if err := a.both(err, flush()); err != nil {
		return err
	}
	a.sayOpen(report)
	if a.json || r.csv {
		a.say("%s", keys)
	} else if _, err := fmt.Fprint(out, keys); err != nil {
		return err
	}
	return a.keepState(r.state, report.State)
}
