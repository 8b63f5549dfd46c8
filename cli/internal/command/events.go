package command

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// eventsRun is the command line of `events`.
type eventsRun struct {
	replayRun // target, trust, ledger and block times
	kinds     []string
	subject   string
}

func newEvents(a *app) *cobra.Command {
	var r eventsRun
	c := a.reading(&cobra.Command{
		Use:   "events",
		Short: "List security events, such as refused modules, disagreements and new nodes",
		Long: `Lists what nodes reported, and verifies that no event is missing or changed: an
unapproved module was offered to an endorser, endorsers disagreed, a meter signed one
counter twice, the compiler and the interpreter of the sandbox gave different results, an
authority read evidence. It also lists registrations and revocations of nodes, and new
configurations. Times are block times. The detail of a report is what its reporter claims.

From record version 5 the command reads only the events. Below that version, from a data
directory, or with --state or --resume, it replays the ledger. --state FILE saves the state
of the replay; --resume then replays only newer blocks. Use a separate file for each command.

If you may not read the measurements, you get what a replica tells everybody: the reports
without the signed samples that prove them, and the changes of nodes and configurations,
which are verified.

Kinds: ` + strings.Join(events.Kinds(), ", ") + `.

Exit code: 0 listed, 1 the ledger is invalid, 2 no part of it is certified.`,
		Example: `  lacre events
  lacre events --kind EVIDENCE_READ --from 2026-01-01 --json
  lacre events --subject meter/my-meter
  lacre events --subject "algorithm/speed 1.2.0"
  lacre events --kind NODE_REGISTERED --from 2026-01-01
  lacre events --ledger nodes/replica-authority/data --trust trust`,
		Args: exactly(0),
		RunE: func(c *cobra.Command, _ []string) error { return a.runEvents(c.Context(), &r) },
	})
	r.flags(c)
	f := c.Flags()
	f.StringArrayVar(&r.kinds, "kind", nil, "kind of event (repeat; default: all)")
	f.StringVar(&r.subject, "subject", "",
		"what the event is about, such as meter/my-meter or algorithm/NAME, or only the part before the slash")
	r.period(f)
	r.stateFlags(c, "lacre-events.state", "continue from the saved state")
	return c
}

func (a *app) runEvents(ctx context.Context, r *eventsRun) error {
	for _, kind := range r.kinds {
		if !slices.Contains(events.Kinds(), kind) {
			return usage("--kind is %q, want one of %s", kind, strings.Join(events.Kinds(), ", "))
		}
	}
	o := events.Options{Kinds: r.kinds, Subject: r.subject, FromUnixNano: r.from, UntilUnixNano: r.until}
	err := checkPeriod(r.from, r.until)
	if err != nil {
		return err
	}
	if module, ok := strings.CutPrefix(r.subject, history.AllModules); ok && module != "" {
		id, err := r.approved(ctx, module)
		if err != nil {
			return err
		}
		o.Subject = record.SubjectAlgorithm(id)
	}
	if o.Trust, o.Resume, err = r.begin(ctx); err != nil {
		return err
	}
	if list, err := r.proven(ctx, o); err != nil {
		return err
	} else if list != nil {
		return a.print(list, plain(list.String()))
	}
	list, report, err := replayed(ctx, a, &r.replayRun, "no list",
		func(s, _ audit.Source, progress func(audit.Progress)) (*events.List, *audit.Report, error) {
			o.Progress = progress
			return events.Of(ctx, s, o)
		})
	switch {
	case events.ForObservers(err) && r.as == "":
		return a.publicEvents(ctx, r, o)
	case err != nil:
		return err
	}
	a.sayOpen(report)
	if err := a.print(list, plain(list.String())); err != nil {
		return err
	}
	return a.keepState(r.state, report.State)
}

// proven lists the events by proofs of the register. It returns nil if a replay must answer instead.
func (r *eventsRun) proven(ctx context.Context, o events.Options) (list *events.List, err error) {
	if r.state != "" {
		return nil, nil
	}
	err = r.open(ctx, r.ledger, func(*datadir.Archive) error { return nil },
		func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
			list, err = events.Proven(ctx, client, o)
			return err
		})
	switch {
	case errors.Is(err, history.ErrRefuted):
		return nil, &exitError{code: ExitRefuted, err: err}
	case errors.Is(err, history.ErrUndecided):
		return nil, undecided(ctx, err)
	case errors.Is(err, follower.ErrNoRegister):
		return nil, nil
	case err == nil && list != nil && list.Unverified && r.as != "":
		return nil, nil // the replay shows why the replica refuses that key
	}
	return list, err
}

// publicEvents lists what everybody may know.
func (a *app) publicEvents(ctx context.Context, r *eventsRun, o events.Options) error {
	var known *events.Public
	err := r.replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		known, err = events.Told(ctx, client, o)
		return err
	})
	if err != nil {
		return err
	}
	snapshot, err := r.certified(ctx, known.NetworkID.String(), known.Seen)
	if err != nil {
		return err
	}
	list, err := known.List(snapshot, snapshot.Head().Height)
	if err != nil {
		return err
	}
	return a.print(list, plain(list.String()))
}
