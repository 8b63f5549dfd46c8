package operator

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/internal/network/foldersync"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/recovery"
)

// syncFlags is the command line of `network sync` (docs/adr/0051).
type syncFlags struct {
	target        base.Target // the network, as DIR describes it
	folderPath    string
	keys          base.Signing
	fingerprint   string
	answers       statements.Answered
	organisations []string     // given only to draft a founding
	terms         networkDraft // given only to draft a founding
	adminPorts    []string
	recovery      recoveryFlags
}

func newNetworkSync(a *base.App) *cobra.Command {
	var s syncFlags
	c := &cobra.Command{
		Use:   "sync DIR",
		Short: "Found or change a network through an untrusted shared folder",
		Long: `Does whatever is possible now for the organisation in DIR, and reports who is
awaited. It signs a draft from the folder only if you enter its fingerprint.
Run it again at any time.

To found a network, one organisation adds --organisations and the terms of
"lacre network draft". Once all have signed that draft, the command sets up your
nodes. On a running network it signs a change from
"lacre network change draft --folder", submits it once it is complete, and
updates DIR as "lacre network learn" does.

It also brings in the nodes of a joining organisation or of
"lacre node new --folder". It registers them, drafts the change that adds a
replica to the quorum, and revokes the nodes that they replace. It shows each
statement, and asks before it signs. A script needs --yes, and --revoke-gateway
to revoke a gateway. It waits up to --timeout for a new replica.

With --lost, it recovers a network without a quorum (docs/operate/incidents.md).

Exit code: 0 nothing is awaited; 1 wrong fingerprint or draft; 2 something is
awaited.`,
		Example: `  lacre network sync institute --folder shared --key /media/a/keys/institute.pem`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			s.target.Dir = args[0]
			if _, err := founding.ReadBook(args[0]); err == nil {
				a.NoEffect(c, "once the network is founded", "organisations", "name", "notified-body", "admin")
			}
			return runNetworkSync(c.Context(), a, &s)
		},
	}
	s.terms.flags(c)
	s.keys.Flags(c)
	s.recovery.declare(c)
	s.target.Patience.Flags(c)
	f := c.Flags()
	s.answers.Flags(f, statements.AboutOwnDrafts...)
	f.StringVar(&s.folderPath, "folder", "", "`folder` that the organisations share")
	f.StringSliceVar(&s.organisations, "organisations", nil, "draft a network of these organisations: ID,ID,..")
	f.StringVar(&s.fingerprint, "fingerprint", "", "40 `digits` that the drafter read out to you (default: prompt)")
	f.StringArrayVar(&s.adminPorts, "admin", nil, "ID=HOST:PORT of a node's admin port, as in \"lacre init\" (repeat)")
	base.Rare(c, choiceFlags...)
	base.Rare(c, "passphrase-file", "signer", "timeout", "admin", "revoke-gateway")
	base.OnlyWith(c, "organisations", slices.Concat(limitFlags, choiceFlags)...)
	return c
}

func runNetworkSync(ctx context.Context, a *base.App, s *syncFlags) error {
	if err := s.check(); err != nil {
		return err
	}
	run, err := foldersync.Open(newSyncDesk(a, &s.target, s.folderPath, s.keys, s.answers))
	if err != nil {
		return err
	}

	switch {
	case s.recovery.isRequested() && s.isDrafting():
		return base.Usage("--organisations founds a network, and --lost recovers one: give only one of them")
	case s.recovery.isRequested():
		err = run.Recover(ctx, foldersync.RecoveryRequest{
			Lost:        s.recovery.lost,
			LeaveOut:    s.recovery.leaveOut,
			Abandon:     s.recovery.abandon,
			Rejoin:      s.recovery.rejoin,
			Fingerprint: s.fingerprint,
		})
	default:
		err = run.Sync(ctx, foldersync.Request{
			Fingerprint: s.fingerprint,
			Founders:    s.organisations,
			Terms:       func() (founding.Terms, error) { return s.terms.terms(a) },
			AdminPorts:  func() (founding.Admin, error) { return parseAdminPorts(s.adminPorts) },
		})
	}
	if _, refused := errors.AsType[*recovery.RefusedError](err); refused {
		return &base.ExitError{Code: base.ExitRefuted, Err: err}
	}
	if err != nil {
		return err
	}
	rememberAwaited(a, s.target.Dir, s.folderPath, s.recovery.lost, run.Awaited())
	return reportAwaited(a, run.Awaited())
}

func (s *syncFlags) check() error {
	hasName := s.terms.name != ""
	hasBodies := len(s.terms.bodies) > 0
	switch {
	case s.folderPath == "":
		return base.Usage("give --folder, the folder that the organisations share")
	case s.isDrafting() && !hasName:
		return base.Usage("--organisations drafts a network, which needs a name: give --name")
	case s.isDrafting() && !hasBodies:
		return base.Usage("--organisations drafts a network, which needs a notified body: give --notified-body")
	case !s.isDrafting() && hasName:
		return base.Usage("--name is only for drafting a network: omit it, or give --organisations")
	case !s.isDrafting() && hasBodies:
		return base.Usage("--notified-body is only for drafting a network: omit it, or give --organisations")
	}
	return nil
}

// isDrafting reports whether the command line asks for a founding draft.
func (s *syncFlags) isDrafting() bool { return len(s.organisations) > 0 }

// recoveryFlags are the flags of `network sync` for a recovery.
type recoveryFlags struct {
	lost     []string // nil unless --lost is given
	leaveOut []string
	abandon  []string
	rejoin   bool
}

func (r *recoveryFlags) declare(c *cobra.Command) {
	f := c.Flags()
	f.StringSliceVar(&r.lost, "lost", nil, "recover without these replicas: `ID,ID`, or none")
	f.StringSliceVar(&r.leaveOut, "leave-out", nil, "surviving replicas that the recovery removes: `ID,ID`")
	f.StringArrayVar(&r.abandon, "abandon", nil, "`fingerprint` of a recovery that every backup lacks (repeat)")
	f.BoolVar(&r.rejoin, "rejoin", false, "if your replica's newest block differs, move its data aside")
	base.Rare(c, "leave-out", "abandon", "rejoin")
	base.OnlyWith(c, "lost", "leave-out", "abandon", "rejoin")
}

func (r *recoveryFlags) isRequested() bool { return r.lost != nil }

// reportAwaited prints what is awaited, if anything, and returns an error that sets the exit code. With --json it
// prints nothing, because the caller's JSON has that list.
func reportAwaited(a *base.App, awaited []string) error {
	if len(awaited) == 0 {
		return nil
	}
	if a.JSON {
		return base.Exit(base.ExitUndecidable)
	}
	printErr := a.Print(nil, "awaited: "+strings.Join(awaited, "; ")+"\n")
	return a.Both(base.Exit(base.ExitUndecidable), printErr)
}
