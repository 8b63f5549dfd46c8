package operator

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/signature"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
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

func (s *syncing) at(name string) string { return filepath.Join(s.from.Dir, name) }

func (s *syncing) glob(pattern string) []string {
	names, _ := fs.Glob(os.DirFS(s.from.Dir), pattern) // the patterns are well formed
	for i, name := range names {
		names[i] = s.at(name)
	}
	return names
}

// choose shows the draft whose fingerprint the signer enters and returns its index, or -1 if the signer enters none.
// Only a lone draft is shown before the question, because one draft could spell out the fingerprint of another.
func (s *syncing) choose(drafts []digest.Digest, show func(i int) error) (i int, err error) {
	typed, lone := s.fingerprint, len(drafts) == 1
	if lone {
		err = show(0)
	}
	if err == nil && typed == "" {
		const prompt = "drafts in the folder: %d. To sign, type the fingerprint that the drafter read out:\n"
		typed, err = s.a.Ask(fmt.Sprintf(prompt, len(drafts)))
	}
	i = slices.IndexFunc(drafts, func(d digest.Digest) bool { return drafting.CheckFingerprint(typed, d) == nil })
	if i < 0 && typed != "" && err == nil {
		err = &drafting.MismatchError{Err: errors.New("not signed: no current draft in the folder has this fingerprint; " +
			"check its 40 digits with the drafter, who may have to draft again")}
	} else if i >= 0 && !lone {
		err = show(i)
	}
	return i, err
}

// withRoot returns the keys on the command line, or else the root key in the organisation's directory.
func (s *syncing) withRoot() base.Signing {
	keys := s.keys
	if len(keys.Keys)+len(keys.Programs) == 0 {
		keys.Keys = s.glob("keys/" + s.me.Organisation + ".pem")
	}
	return keys
}

// republish returns the founding draft that the organisation signed, or nil. It publishes that draft and the
// signatures if the folder lacks them.
func (s *syncing) republish() (*founding.Draft, error) {
	text, err := founding.ReadFile(s.at(signedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	draft, signatures, _ := bytes.Cut(text, []byte("\n\n"))
	d, malformed := founding.ParseDraft(draft)
	if err := cmp.Or(err, malformed); err != nil {
		return nil, fmt.Errorf("%s: %w", s.at(signedFile), err)
	}
	return d, errors.Join(s.publish("network.draft", d.Bytes()), s.publish(s.me.Organisation+".sig", signatures))
}

// found advances the founding. The argument is the draft that the organisation has signed, or nil.
func (s *syncing) found(ctx context.Context, d *founding.Draft) (err error) {
	if len(s.organisations) > 0 {
		return s.draft()
	}
	if d == nil && len(s.drafts) == 0 && s.fingerprint == "" {
		s.awaited = append(s.awaited, "a draft, which one organisation makes with --organisations")
		return nil
	}
	if d == nil || s.fingerprint != "" {
		if d, err = s.signFounding(ctx); err != nil || d == nil {
			s.awaited = append(s.awaited, "your signature")
			return err
		}
	} else if len(s.drafts) > 1 {
		s.a.Say("the folder has other drafts than the one that you signed; to sign one instead, give its --fingerprint")
	}
	files, err := s.collect(d)
	if err != nil || len(s.awaited) > 0 {
		return err
	}
	return s.install(d, files)
}

// collect returns the signature files of a founding draft, and notes those that are awaited.
func (s *syncing) collect(d *founding.Draft) (files []founding.Signatures, err error) {
	by := s.signatures(d)
	for _, m := range d.Members {
		if files = append(files, by[m.Organisation]...); len(by[m.Organisation]) == 0 {
			s.awaited = append(s.awaited, "the signature of "+m.Organisation)
		} else if len(by[m.Organisation]) > 1 { // each would give a different genesis
			return nil, fmt.Errorf("%s has signed this draft in two ways: draft again with other terms", m.Organisation)
		}
	}
	return files, nil
}

// draft publishes a draft once all member files are there. The draft bears the date of the drafter's member file, so
// that repeating the command gives the same draft.
func (s *syncing) draft() error {
	terms, err := s.terms.terms()
	info, failed := os.Stat(s.glob("*.member")[0])
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	var files [][]byte
	replicas := 0
	for _, id := range s.organisations {
		before := len(files)
		for _, m := range s.members {
			if m.value.Organisation == id {
				s.a.Say("%q: %s, root key %x", m.name, id, m.value.RootKey.Raw())
				files, replicas = append(files, m.content), replicas+m.value.Replicas()
			}
		}
		if len(files) == before {
			s.awaited = append(s.awaited, "the member file of "+id)
		}
	}
	if len(s.awaited) > 0 {
		return nil
	}
	terms.Quorum = cmp.Or(terms.Quorum, founding.DefaultQuorum(replicas))
	terms.IssuedAtUnixNano = min(terms.IssuedAtUnixNano, info.ModTime().UnixNano())
	d, err := founding.NewDraft(terms, files...)
	if err == nil {
		err = errors.Join(s.publish("network.draft", d.Bytes()), printDraft(s.a, d))
	}
	if err == nil {
		s.a.Say(readOut, drafting.Fingerprint(digest.Plain(d.Bytes())))
		_, err = s.collect(d)
		s.awaited = append(s.awaited, "your signature, once all others have told you that they signed")
	}
	return err
}

// signFounding signs the draft whose fingerprint the signer enters. It returns nil if the signer enters none.
func (s *syncing) signFounding(ctx context.Context) (*founding.Draft, error) {
	var digests []digest.Digest
	for _, d := range s.drafts {
		digests = append(digests, digest.Plain(d.Bytes()))
	}
	i, err := s.choose(digests, func(i int) error { return printDraft(s.a, s.drafts[i]) })
	if err != nil || i < 0 {
		return nil, err
	}
	d, keys := s.drafts[i], s.withRoot()
	if !slices.ContainsFunc(d.Members, func(m *founding.Member) bool { return reflect.DeepEqual(m, s.me) }) {
		return nil, &drafting.MismatchError{Err: fmt.Errorf("not signed: the draft lacks your member file, so someone "+
			"else may appear in it as %s. Tell the other organisations not to sign it", s.me.Organisation)}
	}
	keep := func(text []byte) error {
		return durable.WriteFile(s.at(signedFile), slices.Concat(d.Bytes(), []byte("\n"), text), 0o644)
	}
	if earlier := s.signatures(d)[s.me.Organisation]; len(earlier) > 0 { // a second signature might differ
		err = keep(earlier[0].Text)
	} else {
		err = keys.Each(ctx, s.a, func(name string, root crypto.Signer) error {
			who, text, err := founding.Sign(d, root, nil)
			if err != nil || who != s.me.Organisation {
				return cmp.Or(err, fmt.Errorf("%s is the root key of %s, not of %s", name, who, s.me.Organisation))
			}
			return keep(text)
		})
	}
	if err != nil {
		return nil, err
	}
	s.a.Say("signed for %s", s.me.Organisation)
	return s.republish()
}

// install assembles the network in DIR/founded, and sets up the organisation's nodes from it.
func (s *syncing) install(d *founding.Draft, files []founding.Signatures) error {
	f, err := founding.Assemble(d, files...)
	if err != nil {
		return err
	}
	i := &initialise{network: s.at("founded"), networkID: d.NetworkID().String(), admin: s.admin}
	//nolint:gosec // the user of each service must reach its node's directory.
	if err := errors.Join(os.RemoveAll(i.network), f.Write(i.network), os.Chmod(s.at("nodes"), 0o711)); err != nil {
		return err
	}
	return i.join(s.a, s.from.Dir)
}

// change advances the changes in the folder, and updates the organisation's directory.
func (s *syncing) change(ctx context.Context) error {
	_, history, err := s.from.VerifiedHistory(ctx, &s.trust, "")
	if base.Unreached(err) {
		s.a.Say("%v\n       Remedy: your nodes are set up; start them, or run \"lacre doctor\"", err)
		s.awaited = append(s.awaited, "a running replica")
		return nil
	} else if err != nil {
		return err
	}
	basis := &signers.Basis{Config: history.InForce()}
	desk, pending := statements.NewDesk(s.a, &s.from, statements.Answered{}), s.pending(basis)
	if err := s.signChange(ctx, desk, basis, pending); err != nil {
		return err
	}
	for _, e := range pending {
		if missing := missingFrom(basis, e); len(missing) > 0 {
			s.awaited = append(s.awaited, missing...)
		} else if _, err = desk.Submit(ctx, e); err == nil {
			s.a.Say("the change is certified; every organisation now runs this command again")
			s.awaited = nil // no other draft can follow it
			break
		}
	}
	return errors.Join(err, s.learnMembers(ctx))
}

// missingFrom describes the signatures that a pending change lacks.
func missingFrom(basis *signers.Basis, e *envelope.Envelope) (missing []string) {
	parties, _ := basis.Parties(e) // pending has checked it
	for _, p := range parties {
		who := p.Who
		for _, o := range basis.Config.Message.GetOrganisations() {
			if lacks(e, p.Keys, o.GetRootKey()) {
				who += ", not yet " + o.GetId()
			}
		}
		if p.Missing > 0 {
			missing = append(missing, fmt.Sprintf("%d more of %s", p.Missing, who))
		}
	}
	return missing
}

// lacks reports whether an encoded key is among the given keys, and has not signed e.
func lacks(e *envelope.Envelope, keys []signature.Key, encoded []byte) bool {
	i := slices.IndexFunc(keys, func(k signature.Key) bool { return bytes.Equal(k.Bytes(), encoded) })
	return i >= 0 && e.Verify(signature.Direct{}, keys[i]) != nil
}

// keysFor returns the keys on the command line, and the root key and the local replicas' keys that a change lacks.
// It also reports whether there is any such key, even if the root key is elsewhere.
func (s *syncing) keysFor(basis *signers.Basis, e *envelope.Envelope) (keys base.Signing, wanted bool) {
	keys, wanted = s.keys, len(s.keys.Keys)+len(s.keys.Programs) > 0
	if lacks(e, basis.Keys(e), basis.Config.Organisation(s.me.Organisation).GetRootKey()) {
		keys, wanted = s.withRoot(), true
	}
	for _, path := range append(s.glob("nodes/*/cosigner.pem"), s.glob("nodes/*/log.pem")...) {
		if private, err := s.a.OpenKey(path, ""); err != nil {
			s.a.Say("warning: %v", err)
		} else if key, err := statement.VerifierKey(private.Public()); err == nil && lacks(e, basis.Keys(e), key.Bytes()) {
			keys.Keys, wanted = append(slices.Clip(keys.Keys), path), true
		}
	}
	return keys, wanted
}

// signChange signs and publishes the pending change whose fingerprint the signer enters.
func (s *syncing) signChange(ctx context.Context, desk *drafting.Desk, basis *signers.Basis, list batch.Batch) error {
	var digests []digest.Digest
	ask := s.fingerprint != "" && !s.repeatsFounding
	for _, e := range list {
		_, wanted := s.keysFor(basis, e)
		digests, ask = append(digests, e.Digest()), ask || wanted && len(missingFrom(basis, e)) > 0
	}
	if !ask || drafting.CheckFingerprint(s.fingerprint, basis.Config.Digest) == nil { // that change is in force already
		return nil
	}
	desk.Authority.Online = true
	i, err := s.choose(digests, func(i int) error {
		known, err := desk.Signers(ctx, list[i])
		warnOfLossIn(ctx, s.a, &s.from, list[i], known)
		return errors.Join(err, showChange(ctx, s.a, list[i], known, ""))
	})
	if err != nil || i < 0 {
		return err
	}
	if keys, wanted := s.keysFor(basis, list[i]); wanted || len(list[i].Signatures) == 0 {
		err = keys.Sign(ctx, s.a, basis, list[i])
	}
	signed, failed := list[i].Encode()
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	return s.publish(s.me.Organisation+".dsse", signed)
}

// learnMembers is like "network learn". It takes an address from the folder only for a node that has none, and only
// from a member file that the node's registered TLS key and its organisation's root key in force have signed.
func (s *syncing) learnMembers(ctx context.Context) error {
	ledger, err := s.askLedger(ctx)
	basis, failed := signers.FromDirectory(s.from.Dir)
	book, unread := founding.ReadBook(s.from.Dir)
	if err := cmp.Or(err, failed, unread); err != nil {
		return err
	}
	news := founding.News{Ledger: ledger}
	for _, f := range s.members {
		m := *f.value
		m.Nodes = slices.DeleteFunc(slices.Clone(m.Nodes), func(n founding.MemberNode) bool {
			r := founding.Registered{ID: n.ID, Organisation: m.Organisation, Role: recordv1.Role(n.Role), SPKI: n.SPKI}
			return !slices.Contains(ledger, r) || slices.ContainsFunc(book.Nodes, func(known founding.Node) bool {
				ended := slices.ContainsFunc(ledger, func(r founding.Registered) bool { return r.ID == known.ID && r.Ended })
				return known.ID == n.ID || known.Address == n.Address && !ended
			})
		})
		if bytes.Equal(m.RootKey.Bytes(), basis.Config.Organisation(m.Organisation).GetRootKey()) {
			news.Members = append(news.Members, &m)
		}
	}
	lesson, err := founding.LearnNews(s.from.Dir, news)
	if err != nil {
		return err
	}
	return printLesson(s.a, lesson)
}
