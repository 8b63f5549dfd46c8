package auditor

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/audit"
	"github.com/lacre-metrology/lacre/audit/events"
	"github.com/lacre-metrology/lacre/audit/history"
	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/screen"
	"github.com/lacre-metrology/lacre/core/record"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/notified/drafting"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/view"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// eventsRun holds the flags of "events".
type eventsRun struct {
	base.ReplayRun // target, trust, ledger and block times
	kinds          []string
	subject        string
}

// NewEvents returns the command "lacre events".
func NewEvents(a *base.App) *cobra.Command { return withList(a, newEvents) }

func newEvents(a *base.App) *cobra.Command {
	var r eventsRun
	c := a.Reading(&cobra.Command{
		Use:   "events",
		Short: "List security events, such as refused modules, disagreements and new nodes",
		Long: `Lists the security events that nodes reported, and verifies that none is missing
or altered.

A node reports an event when:

  - an unapproved module is offered to an endorser
  - endorsers disagree
  - a meter signs the same counter twice
  - the sandbox's compiler and interpreter give different results
  - an authority reads evidence

Node registrations and revocations, new configurations, and changes of
responsibility and of market surveillance are listed too. Times are block times.
An event's detail is only its reporter's claim.

From record version 5, the command reads only the events. With earlier versions,
a data directory, --state or --resume, it replays the ledger. --state FILE saves
the replay state, and --resume then replays only newer blocks. Do not share the
state file with other commands.

If you may not read measurements, you get the public view: the reports without
the signed samples that prove them, and the verified statements.

` + screen.Wrap("Kinds: ", strings.Join(events.Kinds(), ", ")+".", screen.Columns) + `

Exit code: 0 on success; 1 if the ledger is invalid; 2 if no block is certified,
or the ledger ends under replaced keys.`,
		Example: `  lacre events
  lacre events --kind EVIDENCE_READ --from 2026-01-01 --json
  lacre events --subject meter/my-meter
  lacre events --subject "algorithm/speed 1.2.0"
  lacre events --kind NODE_REGISTERED --from 2026-01-01
  lacre events --ledger nodes/replica-authority/data --trust trust`,
		Args: base.Exactly(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if !strings.HasPrefix(r.subject, history.AllModules) { // a replica resolves the name of a module
				warnOfLedgerFlags(a, c, r.Ledger)
			}
			return runEvents(c.Context(), a, &r)
		},
	})
	r.Flags(c)
	f := c.Flags()
	f.StringArrayVar(&r.kinds, "kind", nil, "`kind` of event to list (repeatable; default: all)")
	f.StringVar(&r.subject, "subject", "",
		"`subject` of the event, such as meter/my-meter or algorithm/NAME, or just the part before the slash")
	r.Period(f)
	r.StateFlags(c, "lacre-events.state", "continue from the saved state")
	base.Rare(c, "state", "resume")
	return a.Summarising(c)
}

func runEvents(ctx context.Context, a *base.App, r *eventsRun) error {
	for _, kind := range r.kinds {
		if !slices.Contains(events.Kinds(), kind) {
			return base.Usage("--kind is %q, want one of %s", kind, strings.Join(events.Kinds(), ", "))
		}
	}
	o := events.Options{Kinds: r.kinds, Subject: r.subject, FromUnixNano: r.From, UntilUnixNano: r.Until}
	err := drafting.CheckPeriod(r.From, r.Until)
	if err != nil {
		return err
	}
	if module, ok := strings.CutPrefix(r.subject, history.AllModules); ok && module != "" {
		id, err := r.Approved(ctx, module)
		if err != nil {
			return err
		}
		o.Subject = record.SubjectAlgorithm(id)
	}
	if o.Trust, o.Resume, err = r.Begin(ctx); err != nil {
		return err
	}
	if list, err := r.proven(ctx, o); err != nil {
		return err
	} else if list != nil {
		return r.print(a, list)
	}
	list, report, err := base.Replayed(ctx, a, &r.ReplayRun, "no list",
		func(s, _ audit.Source, progress func(audit.Progress)) (*events.List, *audit.Report, error) {
			o.Progress = progress
			return events.Of(ctx, s, o)
		})
	switch {
	case events.ForObservers(err) && r.As == "":
		return publicEvents(ctx, a, r, o)
	case err != nil:
		return err
	}
	a.SayOpen(report)
	if err := r.print(a, list); err != nil {
		return err
	}
	return a.Both(base.ExitIfUnconfirmed(report), a.KeepState(r.State, report.State))
}

// proven lists the events using register proofs. It returns nil if the ledger must be replayed instead.
func (r *eventsRun) proven(ctx context.Context, o events.Options) (list *events.List, err error) {
	if r.State != "" {
		return nil, nil
	}
	err = r.Audited().Open(ctx, r.Ledger, func(*datadir.Archive) error { return nil },
		func(ctx context.Context, v *view.View) (err error) {
			list, err = events.Proven(ctx, v, o)
			return err
		})
	switch {
	case errors.Is(err, history.ErrRefuted):
		return nil, &base.ExitError{Code: base.ExitRefuted, Err: err}
	case errors.Is(err, history.ErrUndecided):
		return nil, base.Undecided(ctx, err)
	case errors.Is(err, follower.ErrNoRegister):
		return nil, nil
	case err == nil && list != nil && list.Unverified && r.As != "":
		return nil, nil // the replay shows why the replica refuses that key
	}
	return list, err
}

// publicEvents prints the events that can be read without access to measurements.
func publicEvents(ctx context.Context, a *base.App, r *eventsRun, o events.Options) error {
	var known *events.Public
	ledger := r.History().Trusting(o.Trust)
	err := ledger.Replica(ctx, func(ctx context.Context, client ledgerv1.LedgerServiceClient) (err error) {
		known, err = events.Told(ctx, client, o)
		return err
	})
	if err != nil {
		return err
	}
	snapshot, err := ledger.Certified(ctx, known.NetworkID.String(), known.Seen)
	if err != nil {
		return err
	}
	list, err := known.List(snapshot, snapshot.Head().Height)
	if err != nil {
		return err
	}
	return r.print(a, list)
}

func (r *eventsRun) print(a *base.App, list *events.List) error {
	return printResult(a, &r.Trust, list, escape.Fields(list).String(), summariseEvents(list))
}
