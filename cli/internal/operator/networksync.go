package operator

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/operate/founding"
)

const (
	readOut = "fingerprint %s\nread it out to every signer, and never put it into the folder"
	// signedFile has the founding draft that the organisation signed last, an empty line, and its signatures. They cover
	// neither addresses nor the other organisations' registrations, so only this copy of the draft is ever installed.
	signedFile = "founding.signed"
)

// syncing is the command line and the state of `network sync` (docs/adr/0051).
type syncing struct {
	folder
	learning
	keys                          base.Signing
	terms                         networkDraft
	organisations, admin, awaited []string
	fingerprint                   string
	me                            *founding.Member
	repeatsFounding               bool // the fingerprint is that of the founding, which is complete
}

func newNetworkSync(a *base.App) *cobra.Command {
	s := &syncing{folder: folder{a: a}}
	c := &cobra.Command{
		Use:   "sync DIR",
		Short: "Found or change a network through an untrusted shared folder",
		Long: `Does whatever is possible now for the organisation in DIR, and reports who is awaited.
It signs only the draft whose fingerprint you enter. Run it again at any time.

To found a network, one organisation adds --organisations and the terms of "lacre
network draft". Once all have signed that draft, the command sets up your nodes.
On a running network it signs a change from "lacre network change draft --folder",
submits it once it is complete, and updates DIR as "lacre network learn" does.

Exit code: 0 nothing is awaited; 1 wrong fingerprint or draft; 2 something is awaited.`,
		Example: `  lacre network sync institute --folder shared --key /media/a/keys/institute.pem`,
		Args:    base.Exactly(1),
		RunE: func(c *cobra.Command, args []string) error {
			s.from.Dir = args[0]
			if err := s.run(c.Context()); err != nil || len(s.awaited) == 0 {
				return err
			}
			return a.Both(base.Exit(base.ExitUndecidable), a.Print(nil, "awaited: "+strings.Join(s.awaited, "; ")+"\n"))
		},
	}
	s.terms.flags(c)
	s.keys.Flags(c)
	s.from.Patience.Flags(c)
	f := c.Flags()
	f.StringVar(&s.path, "folder", "", "folder that the organisations share")
	f.StringSliceVar(&s.organisations, "organisations", nil, "draft a network of these organisations: ID,ID,..")
	f.StringVar(&s.fingerprint, "fingerprint", "", "40 digits that the drafter read out to you (default: prompt)")
	f.StringArrayVar(&s.admin, "admin", nil, "ID=HOST:PORT of a node's admin port, as in \"lacre init\" (repeat)")
	return c
}

func (s *syncing) run(ctx context.Context) (err error) {
	drafts, own := len(s.organisations) > 0, s.glob("*.member")
	if s.path == "" || len(own) != 1 || drafts != (s.terms.name != "") || drafts != (len(s.terms.bodies) > 0) {
		return base.Usage("give the directory of one \"lacre init\" and --folder; to draft a network, also give " +
			"--organisations, --name and --notified-body")
	}
	if s.me, _, err = founding.ReadMember(own[0]); err == nil {
		err = s.read(s.from.Dir)
	}
	if err != nil {
		return err
	}
	signed, err := s.republish()
	for _, path := range append(s.glob("nodes/*/*.member"), own[0]) {
		err = errors.Join(err, s.publishMember(path))
	}
	if err != nil {
		return err
	}
	if len(s.glob(founding.BookFile)) == 0 {
		return s.found(ctx, signed)
	}
	s.repeatsFounding = signed != nil && drafting.CheckFingerprint(s.fingerprint, digest.Plain(signed.Bytes())) == nil
	return s.change(ctx)
}

// withRoot returns the keys on the command line, or else the root key in the organisation's directory.
func (s *syncing) withRoot() base.Signing {
	keys := s.keys
	if len(keys.Keys)+len(keys.Programs) == 0 {
		keys.Keys = s.glob("keys/" + s.me.Organisation + ".pem")
	}
	return keys
}
