package operator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/cli/internal/base"
	"github.com/lacre-metrology/lacre/cli/internal/drafting"
	"github.com/lacre-metrology/lacre/cli/internal/statements"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/remedy"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file changes a running network. A change is a draft of the next configuration, which "lacre network change
// draft" puts into the folder. It is pending while its predecessor is in force. Each organisation publishes a signed
// copy, and the first run that finds enough signatures submits the change.

// advanceChanges takes the next step of a pending change and of the organisation's new nodes, and updates the
// organisation's directory. foundingDraft is the founding draft that the organisation signed, or nil.
func (s *syncCommand) advanceChanges(ctx context.Context, foundingDraft *founding.Draft) (err error) {
	s.ledger, err = readLedgerView(ctx, &s.target)
	if base.Unreached(err) {
		s.app.SayError(remedy.With(err, `your nodes are set up; start them, or run "lacre doctor"`))
		s.await("a running replica")
		return nil
	}
	if err != nil {
		return err
	}
	if len(s.plan.Nodes) > 0 { // a new replica needs its peers' addresses to fetch the ledger
		if err := s.updateDirectory(ctx); err != nil {
			return err
		}
	}

	// Drafting comes first, because it may wait for a new replica, and no key is open yet.
	inForce := &signers.Basis{Config: s.ledger.Config}
	pending := s.folder.pendingChanges(inForce)
	drafted, err := s.draftQuorumChange(ctx, inForce, pending)
	if err != nil {
		return err
	}
	if drafted != nil {
		pending = append(pending, drafted)
	}
	if i := slices.IndexFunc(pending, s.isOwnChange); i >= 0 {
		announceFingerprint(s.app, pending[i].Digest())
	}

	desk := statements.NewDesk(s.app, &s.target, statements.Answered{})
	shouldSign, err := s.shouldSignChange(inForce, pending, foundingDraft)
	if err != nil {
		return err
	}
	if shouldSign {
		if err := s.chooseAndSignChange(ctx, desk, inForce, pending); err != nil {
			return err
		}
	}

	// The directory is updated even if a submission fails, because the ledger may have changed in other ways.
	submitErr := s.submitSignedChange(ctx, desk, inForce, pending)
	nodesErr := s.advanceNodes(ctx)
	if err := s.updateDirectory(ctx); err != nil {
		return errors.Join(submitErr, nodesErr, err)
	}
	for _, id := range s.learnt.Gone {
		if node, _ := s.ledger.node(id); node.Ended && s.dir.hasNode(id) {
			s.app.Say("%s has ended: systemctl disable --now %s", id, unitOf(node.Role, id))
		}
	}
	return errors.Join(submitErr, nodesErr, printLesson(s.app, &s.learnt))
}

// shouldSignChange reports whether the signer must choose a change to sign: either an incomplete change needs a
// signature from this organisation, or --fingerprint asks for one.
func (s *syncCommand) shouldSignChange(inForce *signers.Basis, pending []*envelope.Envelope,
	foundingDraft *founding.Draft) (bool, error) {
	signatureDue := false
	for _, change := range pending {
		_, due, err := s.keysFor(inForce, change)
		if err != nil {
			return false, err
		}
		if due && !s.isOwnChange(change) && len(missingSignatures(inForce, change)) > 0 {
			signatureDue = true
		}
	}

	// A repeated command line may have the fingerprint of a draft that has taken effect. That asks for no signature.
	repeatsChange := isFingerprintOf(s.fingerprint, inForce.Config.Digest)
	if repeatsChange {
		return false, nil
	}
	repeatsFounding := foundingDraft != nil && isFingerprintOf(s.fingerprint, foundingDigest(foundingDraft))
	requested := s.fingerprint != "" && !repeatsFounding
	return signatureDue || requested, nil
}

// chooseAndSignChange adds the organisation's signatures to the element of pending that the signer chooses, if any,
// and publishes that change.
func (s *syncCommand) chooseAndSignChange(ctx context.Context, desk *drafting.Desk, inForce *signers.Basis,
	pending []*envelope.Envelope) error {
	desk.Authority.Online = true // the effects of a change are judged against the certified ledger
	show := func(change *envelope.Envelope) error { return s.showPendingChange(ctx, desk, change) }
	change, err := chooseDraft(s, pending, (*envelope.Envelope).Digest, show)
	if err != nil {
		return err
	}
	if change == nil {
		return nil
	}

	keys, due, err := s.keysFor(inForce, change)
	if err != nil {
		return err
	}
	// A copy is never published unsigned. If there is no key, Sign tells the user to give one.
	if due || len(change.Signatures) == 0 {
		if err := keys.Sign(ctx, s.app, inForce, change); err != nil {
			return err
		}
	}
	if err := s.folder.publishSigned(s.dir.organisation()+".dsse", change); err != nil {
		return err
	}
	s.app.Say("signed for %s", s.dir.organisation())
	return nil
}

// showPendingChange prints change and its effects, but not its digest. If the ledger cannot be read, it prints the
// change alone and returns the error.
func (s *syncCommand) showPendingChange(ctx context.Context, desk *drafting.Desk, change *envelope.Envelope) error {
	certified, ledgerErr := desk.Signers(ctx, change)
	warnOfLossIn(ctx, s.app, &s.target, change, certified)
	showErr := showChange(ctx, s.app, change, certified, "")
	s.warnOfNewcomers(change)
	return errors.Join(ledgerErr, showErr)
}

// warnOfNewcomers reminds the signer that the folder cannot prove whose key a new root key is.
func (s *syncCommand) warnOfNewcomers(change *envelope.Envelope) {
	config, _ := drafting.ConfigurationOf(change) // pendingChanges has checked the change
	for _, id := range state.NewRootKeys(s.ledger.Config.Message, config) {
		if id != s.dir.organisation() {
			s.app.Say("sign only after %s has told you by telephone that it has signed this fingerprint", id)
		}
	}
}

// keysFor returns the keys with which to sign change: those on the command line, and the organisation's keys whose
// signatures change lacks. due reports whether there is any such key, even a root key that is kept elsewhere and is
// therefore not in keys.
func (s *syncCommand) keysFor(inForce *signers.Basis,
	change *envelope.Envelope) (keys base.Signing, due bool, err error) {
	keys = s.keys
	due = s.hasGivenKeys()
	authorised := inForce.Keys(change)

	if lacksSignature(change, authorised, s.dir.rootKeyIn(inForce.Config)) {
		keys = s.givenKeysOrRoot()
		due = true
	}

	for _, path := range s.dir.replicaKeyFiles() {
		private, err := s.app.OpenKey(path, "")
		if errors.Is(err, context.Canceled) { // at the prompt for the key's passphrase
			return base.Signing{}, false, err
		}
		if err != nil {
			s.app.Say("warning: %v", err)
			continue
		}
		public, err := statement.VerifierKey(private.Public())
		if err != nil {
			continue // this kind of key cannot sign a statement
		}
		if lacksSignature(change, authorised, public.Bytes()) {
			keys.Keys = slices.Concat(keys.Keys, []string{path}) // append could write to the array of s.keys
			due = true
		}
	}
	return keys, due, nil
}

// submitSignedChange submits the fully signed changes in turn, until the ledger certifies one. If it certifies none,
// the missing signatures are awaited, and the error is that of the last submission.
func (s *syncCommand) submitSignedChange(ctx context.Context, desk *drafting.Desk, inForce *signers.Basis,
	pending []*envelope.Envelope) error {
	var awaited []string
	var submitErr error
	for _, change := range pending {
		missing := missingSignatures(inForce, change)
		if len(missing) > 0 {
			awaited = append(awaited, missing...)
			continue
		}
		_, submitErr = desk.Submit(ctx, change)
		if submitErr == nil {
			s.app.Say("the change is certified")
			// The other changes are no longer pending, so their signatures are not awaited.
			return s.rereadUntil(ctx, func() bool { return s.ledger.Config.Index > inForce.Config.Index })
		}
	}
	s.await(awaited...)
	return submitErr
}

// missingSignatures describes the signatures that a pending change lacks, with one element for each party. A party is
// a set of keys of which a certain number must sign.
func missingSignatures(inForce *signers.Basis, change *envelope.Envelope) []string {
	parties, _ := inForce.Parties(change) // pendingChanges has checked the change
	var missing []string
	for _, party := range parties {
		if party.Missing <= 0 {
			continue
		}
		text := fmt.Sprintf("%d more of %s", party.Missing, party.Who)
		for _, organisation := range inForce.Config.Message.GetOrganisations() {
			if lacksSignature(change, party.Keys, organisation.GetRootKey()) {
				text += ", not yet " + organisation.GetId()
			}
		}
		missing = append(missing, text)
	}
	return missing
}

// lacksSignature reports whether encodedKey is among the authorised keys, and has not signed change.
func lacksSignature(change *envelope.Envelope, authorised []signature.Key, encodedKey []byte) bool {
	for _, key := range authorised {
		if bytes.Equal(key.Bytes(), encodedKey) {
			return change.Verify(signature.Direct{}, key) != nil
		}
	}
	return false
}
