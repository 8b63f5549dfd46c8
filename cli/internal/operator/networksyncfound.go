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
	"reflect"
	"slices"

	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/platform/durable"
)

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
