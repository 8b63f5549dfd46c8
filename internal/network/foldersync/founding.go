package foldersync

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/internal/text/escape"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/operate/founding"
)

// This file founds a network. Every organisation publishes its member file, and one of them makes a draft from those
// files. Then each signs the draft, and installs the network once all have signed.

// foundingDraftFile is the name under which a founding draft is published.
const foundingDraftFile = "network.draft"

// foundingDigest returns the digest behind a founding's fingerprint. It covers the whole draft file, because the
// network id covers neither the nodes' registrations nor their addresses.
func foundingDigest(draft *founding.Draft) digest.Digest { return digest.Plain(draft.Bytes()) }

// A foundingRun is a run of an organisation that founds a network.
type foundingRun struct {
	*Run
	request Request
}

// advanceFounding makes or signs a draft, and installs the network once all founders have signed the same one.
// signedDraft is the draft that the organisation signed in an earlier run, or nil.
func advanceFounding(ctx context.Context, run *Run, request Request, signedDraft *founding.Draft) error {
	r := &foundingRun{Run: run, request: request}
	if request.isDrafting() {
		return r.draftFounding()
	}

	firstSignatureDue := signedDraft == nil && len(r.folder.foundingDrafts) > 0
	switch {
	case firstSignatureDue || request.Fingerprint != "": // --fingerprint can also replace signedDraft
		chosen, err := r.chooseAndSignFounding(ctx)
		if err != nil {
			return err
		}
		if chosen == nil {
			r.await("your signature")
			return nil
		}
		signedDraft = chosen
	case signedDraft == nil:
		r.await("a draft, which one organisation makes with --organisations")
		return nil
	case len(r.folder.foundingDrafts) > 1:
		r.user.Say("the folder has other drafts than the one that you signed; to sign one instead, give its " +
			"--fingerprint")
	}

	signatures, err := r.collectSignatures(signedDraft)
	if err != nil {
		return err
	}
	if len(signatures) < len(signedDraft.Members) {
		return nil // the others are awaited
	}
	return r.installNetwork(signedDraft, signatures)
}

// draftFounding publishes a draft once the folder has the member files of all founders.
func (r *foundingRun) draftFounding() error {
	terms, err := r.request.Terms()
	if err != nil {
		return err
	}
	// The draft bears the date of the drafter's member file, so that repeating the command gives the same draft.
	info, err := os.Stat(r.dir.memberFile)
	if err != nil {
		return err
	}
	terms.IssuedAtUnixNano = min(terms.IssuedAtUnixNano, info.ModTime().UnixNano())

	founders, complete := r.collectFounders()
	if !complete {
		return nil
	}
	var memberFiles [][]byte
	replicas := 0
	for _, file := range founders {
		memberFiles = append(memberFiles, file.content)
		replicas += file.member.Replicas()
	}
	if terms.Quorum == 0 {
		terms.Quorum = founding.DefaultQuorum(replicas)
	}
	draft, err := founding.NewDraft(terms, memberFiles...)
	if err != nil {
		return err
	}

	// The drafter sees the draft even if it cannot be published.
	publishErr := r.folder.publish(foundingDraftFile, draft.Bytes())
	printErr := r.desk.Display.Founding(draft)
	if err := errors.Join(publishErr, printErr); err != nil {
		return err
	}
	AnnounceFingerprint(r.user, foundingDigest(draft))

	// The drafter signs last. The folder cannot prove whose member file is whose, but an organisation signs only a
	// draft that has its own. So this run only reports whose signatures are awaited.
	if _, err := r.collectSignatures(draft); err != nil {
		return err
	}
	r.await("your signature, once all others have told you that they signed")
	return nil
}

// collectFounders prints and returns the member files of the requested founders. It awaits the missing
// files, and reports whether every organisation has one.
func (r *foundingRun) collectFounders() (founders []sharedMember, complete bool) {
	complete = true
	for _, id := range r.request.Founders {
		files := r.folder.membersOf(id)
		if len(files) == 0 {
			r.await("the member file of " + id)
			complete = false
		}
		for _, file := range files { // founding.NewDraft refuses several; the drafter must see which to remove
			r.user.Say("%q: %s, root key %x", file.name, id, file.member.RootKey.Raw())
		}
		founders = append(founders, files...)
	}
	return founders, complete
}

// chooseAndSignFounding signs, publishes and returns the draft that the signer chooses. It returns nil if the signer
// chooses none.
func (r *foundingRun) chooseAndSignFounding(ctx context.Context) (*founding.Draft, error) {
	drafts := r.folder.foundingDrafts
	draft, err := chooseDraft(r.user, r.request.Fingerprint, drafts, foundingDigest, r.desk.Display.Founding)
	if err != nil {
		return nil, err
	}
	if draft == nil {
		return nil, nil
	}
	isOwn := func(member *founding.Member) bool { return reflect.DeepEqual(member, r.dir.member) }
	if !slices.ContainsFunc(draft.Members, isOwn) {
		return nil, &usererr.MismatchError{Err: fmt.Errorf("not signed: the draft lacks your member file, so "+
			"someone else may appear in it as %s. Tell the other organisations not to sign it", r.dir.organisation())}
	}
	if err := r.signFounding(ctx, draft); err != nil {
		return nil, err
	}
	r.user.Say("signed for %s", r.dir.organisation())
	return r.publishSignedFounding() // after a crash here, the next run publishes the stored signatures
}

// signFounding signs draft with the root key, and stores the draft and the signatures in the organisation's directory.
func (r *foundingRun) signFounding(ctx context.Context, draft *founding.Draft) error {
	organisation := r.dir.organisation()

	// Signing twice might give different signatures, which collectSignatures refuses. So earlier ones are reused.
	earlier := r.folder.foundingSignatures(draft)[organisation]
	if len(earlier) > 0 {
		return r.dir.writeSignedFounding(draft, earlier[0].Text)
	}

	return r.desk.Keys.Each(ctx, r.givenKeysOrRoot(), func(keyName string, root crypto.Signer) error {
		owner, signatures, err := founding.Sign(draft, root, nil)
		if err != nil {
			return err
		}
		if owner != organisation {
			return fmt.Errorf("%s is the root key of %s, not of %s", keyName, owner, organisation)
		}
		return r.dir.writeSignedFounding(draft, signatures)
	})
}

// publishSignedFounding publishes the draft and the signatures that signFounding stored, and returns the draft. It
// returns nil if the organisation has signed none.
func (r *Run) publishSignedFounding() (*founding.Draft, error) {
	draft, signatures, err := r.dir.readSignedFounding()
	if err != nil {
		return nil, err
	}
	if draft == nil {
		return nil, nil
	}
	draftErr := r.folder.publish(foundingDraftFile, draft.Bytes())
	signaturesErr := r.folder.publish(r.dir.organisation()+".sig", signatures)
	return draft, errors.Join(draftErr, signaturesErr)
}

// collectSignatures returns one signature file for each founder that has signed draft, and awaits the others.
func (r *foundingRun) collectSignatures(draft *founding.Draft) ([]founding.Signatures, error) {
	byOrganisation := r.folder.foundingSignatures(draft)
	var collected []founding.Signatures
	for _, member := range draft.Members {
		id := member.Organisation
		files := byOrganisation[id]
		switch len(files) {
		case 0:
			r.await("the signature of " + id)
		case 1:
			collected = append(collected, files[0])
		default: // each file would give a different genesis
			return nil, fmt.Errorf("%s has signed this draft in two ways: draft again with other terms", id)
		}
	}
	return collected, nil
}

// installNetwork assembles the network in DIR/founded, and sets up the organisation's nodes from it.
func (r *foundingRun) installNetwork(draft *founding.Draft, signatures []founding.Signatures) error {
	network, err := founding.Assemble(draft, signatures...)
	if err != nil {
		return err
	}
	networkDir := r.dir.pathOf("founded")
	if err := os.RemoveAll(networkDir); err != nil { // an earlier run may have stopped halfway
		return err
	}
	if err := network.Write(networkDir); err != nil {
		return err
	}
	if err := r.dir.admitServices(); err != nil {
		return err
	}

	adminPorts, err := r.request.AdminPorts()
	if err != nil {
		return err
	}
	book, report, err := founding.Join(r.dir.path, networkDir, draft.NetworkID().String(), adminPorts)
	if err != nil {
		if report != nil {
			r.user.Say("%s", escape.Block(escape.Fields(report).Text()))
		}
		return err
	}
	if err := r.desk.Display.Installed(book, report); err != nil {
		return err
	}
	return r.folder.publishAddresses(r.dir) // it shows a later member that the founding is over
}
