package foldersync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
)

// This file changes a running network. A change is a draft of the next configuration, which "lacre network change
// draft" puts into the folder. It is pending while its predecessor is in force. Each organisation publishes a signed
// copy, and the first run that finds enough signatures submits the change.

// A changeRun is a run of an organisation whose directory has a network.
type changeRun struct {
	*Run
	fingerprint string // of the change to sign, or ""
	ledger      *ledgerView
	book        *bookUpdater
}

// advanceChange takes the next step of a pending change and of the organisation's new nodes, and updates the
// organisation's directory. foundingDraft is the founding draft that the organisation signed, or nil.
func advanceChange(ctx context.Context, run *Run, fingerprint string, foundingDraft *founding.Draft) error {
	ledger, err := readLedgerView(ctx, run.desk.Ledger, run.desk.Nodes)
	if run.desk.Ledger.Unreached(err) {
		run.user.SayError(remedy.With(err, `your nodes are set up; start them, or run "lacre doctor"`))
		run.await("a running replica")
		return nil
	}
	if err != nil {
		return err
	}
	r := &changeRun{Run: run, fingerprint: fingerprint, ledger: ledger, book: newBookUpdater(run, ledger)}
	if len(r.plan.Nodes) > 0 { // a new replica needs its peers' addresses to fetch the ledger
		if err := r.book.update(ctx); err != nil {
			return err
		}
	}

	// Drafting comes first, because it may wait for a new replica, and no key is open yet.
	inForce := &signers.Basis{Config: r.ledger.Config}
	pending := r.folder.pendingChanges(inForce)
	drafted, err := r.draftQuorumChange(ctx, inForce, pending)
	if err != nil {
		return err
	}
	if drafted != nil {
		pending = append(pending, drafted)
	}
	if i := slices.IndexFunc(pending, r.isOwnChange); i >= 0 {
		AnnounceFingerprint(r.user, pending[i].Digest())
	}

	shouldSign, err := r.shouldSignChange(inForce, pending, foundingDraft)
	if err != nil {
		return err
	}
	if shouldSign {
		if err := r.chooseAndSignChange(ctx, inForce, pending); err != nil {
			return err
		}
	}

	for i, change := range pending { // others may have signed during this run
		pending[i] = r.folder.withSignatures(change, inForce)
	}

	// The directory is updated even if a submission fails, because the ledger may have changed in other ways.
	submitErr := r.submitSignedChange(ctx, inForce, pending)
	nodesErr := advanceNodes(ctx, run, ledger)
	r.adviseBackup(inForce.Config)
	if err := r.book.update(ctx); err != nil {
		return errors.Join(submitErr, nodesErr, err)
	}
	for _, id := range r.book.learnt.Gone {
		if node, _ := r.ledger.node(id); node.Ended && r.dir.hasNode(id) {
			r.user.Say("%s has ended: systemctl disable --now %s", id, unitOf(node.Role, id))
		}
	}
	return errors.Join(submitErr, nodesErr, r.desk.Display.Learnt(&r.book.learnt))
}

// shouldSignChange reports whether the signer must choose a change to sign: either an incomplete change needs a
// signature from this organisation, or --fingerprint asks for one.
func (r *changeRun) shouldSignChange(inForce *signers.Basis, pending []*envelope.Envelope,
	foundingDraft *founding.Draft) (bool, error) {
	signatureDue := false
	for _, change := range pending {
		_, due, err := r.keysFor(inForce, change)
		if err != nil {
			return false, err
		}
		if due && !r.isOwnChange(change) && len(missingSignatures(inForce, change)) > 0 {
			signatureDue = true
		}
	}

	// A repeated command line may have the fingerprint of a draft that has taken effect. That asks for no signature.
	repeatsChange := isFingerprintOf(r.fingerprint, inForce.Config.Digest)
	if repeatsChange {
		return false, nil
	}
	repeatsFounding := foundingDraft != nil && isFingerprintOf(r.fingerprint, foundingDigest(foundingDraft))
	requested := r.fingerprint != "" && !repeatsFounding
	return signatureDue || requested, nil
}

// chooseAndSignChange adds the organisation's signatures to the element of pending that the signer chooses, if any,
// and publishes that change.
func (r *changeRun) chooseAndSignChange(ctx context.Context, inForce *signers.Basis,
	pending []*envelope.Envelope) error {
	show := func(change *envelope.Envelope) error {
		err := r.desk.Display.ChangeWithEffects(ctx, change)
		r.warnOfNewcomers(change)
		return err
	}
	change, err := chooseDraft(r.user, r.fingerprint, pending, (*envelope.Envelope).Digest, show)
	if err != nil {
		return err
	}
	if change == nil {
		return nil
	}

	keys, due, err := r.keysFor(inForce, change)
	if err != nil {
		return err
	}
	// A copy is never published unsigned. If there is no key, the error tells the user to give one.
	if due || len(change.Signatures) == 0 {
		if err := r.signWith(ctx, keys, inForce, change); err != nil {
			return err
		}
	}
	if err := r.folder.publishSigned(r.dir.organisation()+".dsse", change); err != nil {
		return err
	}
	r.user.Say("signed for %s", r.dir.organisation())
	return nil
}

// warnOfNewcomers reminds the signer that the folder cannot prove whose key a new root key is.
func (r *changeRun) warnOfNewcomers(change *envelope.Envelope) {
	config, _ := configdiff.ConfigurationOf(change) // pendingChanges has checked the change
	for _, id := range state.NewRootKeys(r.ledger.Config.Message, config) {
		if id != r.dir.organisation() {
			r.user.Say("sign only after %s has told you by telephone that it has signed this fingerprint", id)
		}
	}
}

// keysFor returns the keys with which to sign change: those that the user has named, and the organisation's keys whose
// signatures change lacks. due reports whether there is any such key, even a root key that is kept elsewhere and is
// therefore not in keys.
func (r *changeRun) keysFor(inForce *signers.Basis,
	change *envelope.Envelope) (keys KeyList, due bool, err error) {
	keys = r.desk.Keys.Given()
	due = !keys.isEmpty()
	authorised := inForce.Keys(change)

	if lacksSignature(change, authorised, r.dir.rootKeyIn(inForce.Config)) {
		keys = r.givenKeysOrRoot()
		due = true
	}

	for _, path := range r.dir.replicaKeyFiles() {
		private, err := r.desk.Keys.Open(path)
		if errors.Is(err, context.Canceled) { // at the prompt for the key's passphrase
			return KeyList{}, false, err
		}
		if err != nil {
			r.user.Say(warn.Operation+"%v", err)
			continue
		}
		public, err := statement.VerifierKey(private.Public())
		if err != nil {
			continue // this kind of key cannot sign a statement
		}
		if lacksSignature(change, authorised, public.Bytes()) {
			keys = keys.withFile(path)
			due = true
		}
	}
	return keys, due, nil
}

// submitSignedChange submits the fully signed changes in turn, until the ledger certifies one. If it certifies none,
// the missing signatures are awaited, and the error is that of the last submission.
func (r *changeRun) submitSignedChange(ctx context.Context, inForce *signers.Basis,
	pending []*envelope.Envelope) error {
	var awaited []string
	var submitErr error
	for _, change := range pending {
		missing := missingSignatures(inForce, change)
		if len(missing) > 0 {
			awaited = append(awaited, missing...)
			continue
		}
		submitErr = r.submit(ctx, change)
		if submitErr == nil {
			r.user.Say("the change is certified")
			// The other changes are no longer pending, so their signatures are not awaited.
			return r.ledger.rereadUntil(ctx, func() bool { return r.ledger.Config.Index > inForce.Config.Index })
		}
	}
	r.await(awaited...)
	return submitErr
}

// submit submits a change. It also succeeds if another organisation has just submitted the same one.
func (r *changeRun) submit(ctx context.Context, change *envelope.Envelope) error {
	err := r.desk.Ledger.Submit(ctx, change)
	if reason.Of(err) != reason.OutOfSequence {
		return err
	}
	before := r.ledger.Config.Index
	rereadErr := r.ledger.rereadUntil(ctx, func() bool { return r.ledger.Config.Index > before })
	if rereadErr == nil && r.ledger.Config.Digest == change.Digest() {
		return nil
	}
	return err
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

// PrepareChange readies a folder for a new draft that follows inForce. It warns of competing drafts, and publishes the
// addresses that a joining organisation needs. dir is the network directory of the drafter.
func PrepareChange(folder Folder, user User, dir string, inForce *signers.Basis) error {
	shared, err := ReadSharedFolder(folder, user, dir)
	if err != nil {
		return err
	}
	if n := len(shared.pendingChanges(inForce)); n > 0 {
		user.Say(warn.Operation+"the folder has other drafts (%d); only the first that is fully signed takes effect", n)
	}
	if own, err := openOrganisationDir(dir); err == nil { // any network directory can draft
		return shared.publishAddresses(own)
	}
	return nil
}
