package operator

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// syncCommand is one run of `network sync` (docs/adr/0051).
//
// A run never waits for another organisation. It does what the shared folder and the organisation's directory allow
// now, and notes with await what it lacks. The user repeats the command, so every step must be safe to repeat.
type syncCommand struct {
	app *base.App

	// The command line.
	target        base.Target // the network, as DIR describes it
	folderPath    string
	keys          base.Signing
	fingerprint   string
	organisations []string     // given only to draft a founding
	terms         networkDraft // given only to draft a founding
	adminPorts    []string
	recovery      recoveryFlags

	// The state of the run.
	dir     *organisationDir
	folder  *sharedFolder
	plan    *nodePlan
	ledger  *ledgerView // nil until the ledger is read
	learnt  founding.Lesson
	awaited []string
}

func newNetworkSync(a *base.App) *cobra.Command {
	s := &syncCommand{app: a}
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
statement, and signs after "yes". It waits up to --timeout for a new replica.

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
			return s.run(c.Context())
		},
	}
	s.terms.flags(c)
	s.keys.Flags(c)
	s.recovery.declare(c)
	s.target.Patience.Flags(c)
	f := c.Flags()
	f.StringVar(&s.folderPath, "folder", "", "`folder` that the organisations share")
	f.StringSliceVar(&s.organisations, "organisations", nil, "draft a network of these organisations: ID,ID,..")
	f.StringVar(&s.fingerprint, "fingerprint", "", "40 `digits` that the drafter read out to you (default: prompt)")
	f.StringArrayVar(&s.adminPorts, "admin", nil, "ID=HOST:PORT of a node's admin port, as in \"lacre init\" (repeat)")
	base.Rare(c, choiceFlags...)
	base.Rare(c, "passphrase-file", "signer", "timeout", "admin")
	base.OnlyWith(c, "organisations", slices.Concat(limitFlags, choiceFlags)...)
	return c
}

func (s *syncCommand) run(ctx context.Context) error {
	if err := s.checkFlags(); err != nil {
		return err
	}
	if err := s.open(); err != nil {
		return err
	}
	if s.recovery.isRequested() {
		return s.runRecovery(ctx)
	}
	signedDraft, err := s.publishOwnFiles()
	if err != nil {
		return err
	}

	switch {
	case s.dir.hasNetwork():
		err = s.advanceChanges(ctx, signedDraft)
	case s.isDrafting():
		err = s.draftFounding()
	case s.isJoining(signedDraft):
		err = s.advanceJoin(ctx)
	default:
		err = s.advanceFounding(ctx, signedDraft)
	}
	if err != nil {
		return err
	}
	return s.reportAwaited()
}

// open reads the organisation's directory and the shared folder.
func (s *syncCommand) open() (err error) {
	s.dir, err = openOrganisationDir(s.target.Dir)
	if err != nil {
		return err
	}
	s.plan, err = s.dir.readPlan()
	if err != nil {
		return err
	}
	s.folder, err = readSharedFolder(s.app, s.folderPath, s.dir.path)
	return err
}

func (s *syncCommand) checkFlags() error {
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
func (s *syncCommand) isDrafting() bool { return len(s.organisations) > 0 }

// hasGivenKeys reports whether the command line has --key or --signer.
func (s *syncCommand) hasGivenKeys() bool { return len(s.keys.Keys)+len(s.keys.Programs) > 0 }

// givenKeysOrRoot returns the keys on the command line, or else the root key if the organisation's directory has it.
func (s *syncCommand) givenKeysOrRoot() base.Signing {
	keys := s.keys
	if !s.hasGivenKeys() {
		keys.Keys = s.dir.rootKeyFiles()
	}
	return keys
}

// publishOwnFiles publishes those of the organisation's files that the folder lacks, so that deleting them from the
// folder only causes a delay. A file that fails does not hold back the others. It returns the founding draft that the
// organisation has signed, or nil.
func (s *syncCommand) publishOwnFiles() (*founding.Draft, error) {
	var failures []error
	signedDraft, err := s.publishSignedFounding()
	if err != nil {
		failures = append(failures, err)
	}
	for _, path := range s.dir.memberFiles() {
		if err := s.folder.publishMember(path); err != nil {
			failures = append(failures, err)
		}
	}
	failures = append(failures, s.folder.publishAddresses(s.dir), s.publishPlan())
	return signedDraft, errors.Join(failures...)
}

// await notes what a later run needs, such as "the signature of institute".
func (s *syncCommand) await(what ...string) {
	for _, item := range what {
		if !slices.Contains(s.awaited, item) {
			s.awaited = append(s.awaited, item)
		}
	}
}

// reportAwaited prints what is awaited, if anything, and returns an error that sets the exit code.
func (s *syncCommand) reportAwaited() error {
	if len(s.awaited) == 0 {
		return nil
	}
	printErr := s.app.Print(nil, "awaited: "+strings.Join(s.awaited, "; ")+"\n")
	return s.app.Both(base.Exit(base.ExitUndecidable), printErr)
}
