package foldersync

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/reading/recoveries"
	"github.com/lacre-metrology/lacre/internal/settings/lastsync"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/recovery"
	"github.com/lacre-metrology/lacre/operate/signers"
	"github.com/lacre-metrology/lacre/operate/statement"
	"github.com/lacre-metrology/lacre/platform/durable"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// This file recovers a network through the shared folder (docs/adr/0013). Each survivor publishes its lock. The first
// survivor in the order of rankLocks drafts, and every organisation publishes a signed copy. The last survivor in that
// order then publishes the final copy, which all survivors apply.

// noneLost is the value of --lost for replicas that are split.
const noneLost = "none"

// A RecoveryRequest holds the arguments of [Run.Recover].
type RecoveryRequest struct {
	// Lost has the ids of the lost replicas, or only the word "none".
	Lost []string
	// LeaveOut has the ids of the survivors that the recovery removes.
	LeaveOut []string
	// Rejoin allows a survivor whose newest block differs to move its data aside.
	Rejoin bool
	// Abandon has the fingerprints of the finished recoveries that the continued ledger lacks.
	Abandon []string
	// Fingerprint chooses the draft to sign. If it is empty, the user is asked when a signature is due.
	Fingerprint string
}

// removal returns the replicas that the request names.
func (r RecoveryRequest) removal() (removal, error) {
	named := removal{
		Lost:    slices.Compact(slices.Sorted(slices.Values(r.Lost))),
		LeftOut: slices.Compact(slices.Sorted(slices.Values(r.LeaveOut))),
	}
	if slices.Equal(named.Lost, []string{noneLost}) {
		named.Lost = nil
	} else if len(named.Lost) == 0 || slices.Contains(named.Lost, "") || slices.Contains(named.Lost, noneLost) {
		return removal{}, usage("give --lost either the ids of the lost replicas, or the word none")
	}
	for _, id := range named.LeftOut {
		if slices.Contains(named.Lost, id) {
			return removal{}, usage("--leave-out is for survivors, but --lost names %s too: name it once", id)
		}
	}
	return named, nil
}

// A recoveryRun is a run of an organisation that recovers a network.
type recoveryRun struct {
	*Run
	request RecoveryRequest
	named   removal // what this organisation agrees to

	past      *past
	abandoned []*state.Config // the recoveries that the request names

	before  *signers.Basis          // the configuration that the recovery replaces
	own     *localReplica           // nil unless the directory has a surviving replica
	ownLock *envelope.Envelope      // nil if own is nil
	locks   map[string]verifiedLock // the newest lock of each survivor
}

// Recover takes the next steps of a recovery. If the survivors' locks forbid one, the error is a
// [recovery.RefusedError].
func (r *Run) Recover(ctx context.Context, request RecoveryRequest) error {
	named, err := request.removal()
	if err != nil {
		return err
	}
	if err := advanceRecovery(ctx, r, request, named); err != nil {
		return err
	}
	return r.folder.publishAddresses(r.dir) // the new machines will need them
}

// advanceRecovery publishes the organisation's lock, makes or signs the draft, and applies the final copy, as far as
// the folder allows. named has the replicas that request names.
func advanceRecovery(ctx context.Context, run *Run, request RecoveryRequest, named removal) error {
	r := &recoveryRun{Run: run, request: request, named: named}
	replicas, err := r.dir.replicasExcept(r.named.Lost)
	if err != nil {
		return err
	}
	// This step is first, because a replica that is halfway through a recovery must not make another lock.
	if resumed, err := r.resume(ctx, replicas); resumed || err != nil {
		return err
	}

	if err := r.findBasis(replicas); err != nil {
		return err
	}
	if err := r.abandon(ctx); err != nil {
		return err
	}
	if err := r.publishLock(ctx); err != nil {
		return err
	}
	r.past.addFolder(r.folder) // the note of that lock has the ledger's configurations
	if later := r.findUnspentLaterLock(r.before.Config); later != nil {
		r.awaitLater(later, replicas)
		return nil
	}
	if err := r.readLocks(); err != nil {
		return cmp.Or(r.checkNoFork(), err) // a restored disk conflicts with its lock in a finished recovery
	}

	if final := r.findFinal(); final != nil {
		if r.request.Fingerprint != "" && !isFingerprintOf(r.request.Fingerprint, final.digest()) {
			return &usererr.MismatchError{Err: errors.New("nothing was done: the folder has a complete recovery " +
				"with another fingerprint; check the 40 digits with the drafter")}
		}
		return r.conclude(final)
	}

	if r.own != nil { // any other directory learns from the draft which ledger continues
		if err := r.checkNoFork(); err != nil {
			return err
		}
	}
	ownDraft, err := r.draftIfDue(ctx)
	if err != nil {
		return err
	}
	if ownDraft != nil && r.request.Fingerprint == "" {
		err = r.confirmAndSign(ctx, ownDraft)
	} else {
		err = r.chooseAndSign(ctx)
	}
	if err != nil {
		return err
	}
	return r.finishOrAwait()
}

// findBasis sets r.own and r.before. A survivor relies only on its ledger. Any other directory may be many
// configurations old, so it also accepts a newer configuration that a draft proves.
func (r *recoveryRun) findBasis(replicas []*localReplica) error {
	saved, err := signers.FromDirectory(r.dir.path)
	if err != nil {
		return err
	}
	if saved == nil {
		return usage("%s has no genesis file: copy it from another organisation, and compare its SHA-256",
			r.dir.path)
	}
	r.own, err = findSurvivor(replicas, saved.Config)
	if err != nil {
		return err
	}
	known, err := r.readPast(saved.Config, replicas)
	if err != nil {
		return err
	}
	if r.own != nil {
		later := r.findUnspentLaterLock(r.own.inForce)
		mismatchErr := r.named.checkAgainst(r.own.inForce)
		if later == nil && mismatchErr != nil { // the flags may repeat a finished recovery of a later configuration
			later = r.folder.findLaterLock(r.own.inForce, r.named.Lost, nil)
		}
		if later == nil && mismatchErr != nil {
			return mismatchErr
		}
		if later != nil && later.inForce.Replica(r.own.config.NodeID) == nil { // it has left the quorum since
			r.own = nil
		}
	}
	if r.own == nil {
		r.before = r.folder.newestProven(&signers.Basis{Config: known})
		return nil
	}
	r.before = &signers.Basis{Config: r.own.inForce}
	return nil
}

// publishLock publishes the lock of the organisation's survivor, if any, and sets r.ownLock.
func (r *recoveryRun) publishLock(ctx context.Context) (err error) {
	if r.own == nil {
		return nil
	}
	r.ownLock, err = LockReplica(r.user, r.own.config, "name it in --lost")
	if err != nil {
		return err
	}
	note, err := r.noteOfLock(ctx)
	if err != nil {
		return err
	}
	file, err := batch.Batch{r.ownLock}.EncodeWith([]*batch.Note{note})
	if err != nil {
		return err
	}
	return r.folder.publish(r.own.config.NodeID+".lock", file)
}

// readLocks sets r.locks, and checks that the organisation's survivor, if any, has the disk of its newest lock.
func (r *recoveryRun) readLocks() (err error) {
	r.locks, err = r.folder.newestLocks(r.before.Config, r.named.Lost)
	if err != nil || r.own == nil {
		return err
	}
	if id := r.own.config.NodeID; r.locks[id].signed.Digest() != r.ownLock.Digest() {
		return remedy.With(fmt.Errorf("the folder has a lock of %s that is newer than its disk", id),
			"use its newest disk; otherwise it has forgotten signatures, and all must name it in --lost")
	}
	return nil
}

// missingLocks returns the survivors whose locks the folder lacks.
func (r *recoveryRun) missingLocks() []string {
	return slices.DeleteFunc(replicaIDs(r.before.Config.Message), func(id string) bool {
		_, found := r.locks[id]
		return found || slices.Contains(r.named.Lost, id)
	})
}

// drafter returns the lock of the survivor that drafts. r.locks must not be empty.
func (r *recoveryRun) drafter() verifiedLock { return rankLocks(r.locks, r.named.LeftOut)[0] }

func (r *recoveryRun) isOwn(id string) bool { return r.own != nil && r.own.config.NodeID == id }

// continues reports whether the organisation has a replica in the recovered network.
func (r *recoveryRun) continues() bool {
	return r.own != nil && !slices.Contains(r.named.LeftOut, r.own.config.NodeID)
}

// isCurrent reports whether no survivor is known to have run since p was drafted.
func (r *recoveryRun) isCurrent(p *proposal) bool {
	for id, drafted := range p.locks {
		newest, found := r.locks[id]
		if !found || newest.signed.Digest() == drafted.signed.Digest() {
			continue
		}
		if r.isOwn(id) || compareProgress(newest, drafted) >= 0 {
			return false
		}
	}
	return true
}

// currentDrafts returns the current drafts in the folder, whichever replicas they remove.
func (r *recoveryRun) currentDrafts() []*proposal {
	return slices.DeleteFunc(r.folder.proposals(r.before), func(p *proposal) bool { return !r.isCurrent(p) })
}

// agreedDrafts returns the current drafts that remove the replicas that the request names.
func (r *recoveryRun) agreedDrafts() []*proposal {
	return slices.DeleteFunc(r.currentDrafts(), func(p *proposal) bool { return !p.removal.equal(r.named) })
}

// draftIfDue drafts, shows and publishes the recovery if that is this organisation's part. Otherwise it returns nil.
func (r *recoveryRun) draftIfDue(ctx context.Context) (*proposal, error) {
	if r.own == nil || len(r.missingLocks()) > 0 || !r.isOwn(r.drafter().GetNodeId()) {
		return nil, nil
	}
	drafted, file, err := r.draft(ctx)
	if failure, cannotDraft := errors.AsType[*draftError](err); cannotDraft {
		if len(r.agreedDrafts()) > 0 { // another survivor has followed the remedy
			r.user.Say(warn.Operation+"this replica cannot draft: %v", err)
			return nil, nil
		}
		return nil, remedy.With(err, failure.advice())
	}
	if err != nil {
		return nil, err
	}
	unsigned, err := statement.ParseDraft(file)
	if err != nil {
		return nil, err
	}
	if err := r.folder.publish("recovery.json", file); err != nil {
		return nil, err
	}
	if err := r.user.Print(nil, drafted.String()); err != nil {
		return nil, err
	}
	AnnounceFingerprint(r.user, unsigned.Digest())
	for _, p := range r.agreedDrafts() {
		if p.digest() == unsigned.Digest() {
			return p, nil // it has the signatures from the folder
		}
	}
	return parseProposal(unsigned, r.before)
}

// A draftError reports that this replica's ledger yields no draft. The ledger of another survivor may yield one.
type draftError struct{ err error }

func (e *draftError) Error() string { return e.err.Error() }
func (e *draftError) Unwrap() error { return e.err }

// advice returns how another survivor drafts instead.
func (e *draftError) advice() string {
	if _, refused := errors.AsType[*recovery.RefusedError](e.err); refused {
		return `run "lacre recovery draft" on a replica that has the block, with --out in the shared folder`
	}
	return `on another replica, run "lacre recovery draft" with --out in the shared folder`
}

// draft returns the recovery from r.locks, and its file. The file is the stored one unless the recovery has changed.
func (r *recoveryRun) draft(ctx context.Context) (*recovery.Recovery, []byte, error) {
	archive, err := r.own.openArchive(r.user)
	if err != nil {
		return nil, nil, err
	}
	defer archive.Close() //nolint:errcheck // only read from.
	if err := r.checkRegistered(archive); err != nil {
		return nil, nil, err
	}
	var locks []*envelope.Envelope
	for _, id := range slices.Sorted(maps.Keys(r.locks)) {
		locks = append(locks, r.locks[id].signed)
	}
	drafted, err := recovery.Draft(archive, locks, recovery.Order{LeaveOut: r.named.LeftOut}, time.Now())
	if err != nil {
		return nil, nil, &draftError{err}
	}
	file, err := r.dir.storedDraftOf(drafted.Configuration)
	if file != nil || err != nil {
		return drafted, file, err
	}
	notes, err := NotesOfDraft(ctx, r.user, archive, drafted)
	if err != nil {
		return nil, nil, err
	}
	file, _, err = batch.DraftWith([]proto.Message{drafted.Configuration}, notes)
	if err != nil {
		return nil, nil, err
	}
	return drafted, file, durable.WriteFile(r.dir.pathOf(draftedRecoveryFile), file, 0o644)
}

// confirmAndSign asks the drafter whether to sign its own draft.
func (r *recoveryRun) confirmAndSign(ctx context.Context, p *proposal) error {
	if !r.isDue(p) {
		return nil
	}
	if err := r.show(ctx, p); err != nil {
		return err
	}
	agreed, err := r.desk.Agrees([]statement.Question{r.signingQuestion()})
	if err != nil {
		return err
	}
	if !agreed {
		r.user.Say("not signed")
		return nil
	}
	return r.sign(ctx, p)
}

// chooseAndSign signs the draft whose fingerprint the signer enters, if any.
func (r *recoveryRun) chooseAndSign(ctx context.Context) error {
	drafts := r.currentDrafts()
	if r.request.Fingerprint == "" && !slices.ContainsFunc(drafts, r.isDue) {
		return nil
	}
	show := func(p *proposal) error { return r.show(ctx, p) }
	p, err := chooseDraft(r.user, r.request.Fingerprint, drafts, (*proposal).digest, show)
	if p == nil || err != nil {
		return err
	}
	if !p.removal.equal(r.named) {
		return &usererr.MismatchError{Err: fmt.Errorf("not signed: the draft has %s, but you gave %s. Ask the owner "+
			"of each replica whether it is lost, because blocks that only lost replicas have are dropped",
			p.removal, r.named)}
	}
	if !r.isDue(p) {
		return nil
	}
	return r.sign(ctx, p)
}

// show prints a draft, but not its digest.
func (r *recoveryRun) show(ctx context.Context, p *proposal) error {
	for _, id := range p.removal.LeftOut { // its keys do not sign, so nothing else shows that its lock is current
		r.user.Say(warn.Operation+"%s is left out; ask its owner whether it is stopped, and its newest block is %d",
			id, p.locks[id].GetHead().GetHeight())
	}
	return r.desk.Display.Change(ctx, p.statement, r.before, r.folder.notesOf(p)...)
}

// isDue reports whether p lacks a signature that this run can add.
func (r *recoveryRun) isDue(p *proposal) bool {
	return !r.dueKeys(p).isEmpty()
}

// dueKeys returns the available keys whose signatures p lacks. A survivor can continue without its root key.
func (r *recoveryRun) dueKeys(p *proposal) KeyList {
	var keys KeyList
	authorised := r.before.Keys(p.statement)
	if lacksSignature(p.statement, authorised, r.before.Config.Organisation(r.dir.organisation()).GetRootKey()) {
		keys = r.givenKeysOrRoot()
	}
	if r.own == nil {
		return keys
	}
	for path, public := range r.own.keysIn(p.config) {
		if lacksSignature(p.statement, authorised, public) {
			keys = keys.withFile(datadir.NextKeyFile(path))
		}
	}
	return keys
}

func (r *recoveryRun) sign(ctx context.Context, p *proposal) error {
	if err := r.checkNoFork(); err != nil {
		return err
	}
	if err := r.signWith(ctx, r.dueKeys(p), r.before, p.statement); err != nil {
		return err
	}
	return r.folder.publishSigned("recovery-"+r.dir.organisation()+".dsse", p.statement)
}

// finishOrAwait makes and applies the final copy if that is this organisation's part, or else notes what is awaited.
func (r *recoveryRun) finishOrAwait() error {
	drafts := r.agreedDrafts()
	if len(drafts) == 0 {
		r.awaitDraft()
		return nil
	}
	var awaited []string
	for _, p := range drafts {
		missing := missingSignatures(r.before, p.statement)
		switch {
		case len(missing) > 0:
			awaited = append(awaited, missing...)
		case r.isOwn(p.finisher().GetNodeId()):
			final, err := r.own.makeFinal(p)
			if err != nil {
				return err
			}
			return r.conclude(final)
		default:
			awaited = append(awaited, "the final copy from "+p.finisher().GetNodeId())
		}
	}
	r.await(awaited...)
	return nil
}

func (r *recoveryRun) awaitDraft() {
	for _, p := range r.currentDrafts() {
		r.user.Say(warn.Operation+"a draft in the folder has %s, but you gave %s", p.removal, r.named)
	}
	if r.own == nil { // r.before may be too old to name the survivors
		r.await("the draft of a survivor")
		return
	}
	missing := r.missingLocks()
	for _, id := range missing {
		r.await("the lock of " + id)
	}
	if len(missing) > 0 {
		r.adviseOnEarlierLocks(missing)
		return
	}
	drafter := r.drafter()
	r.user.Say("the recovery will continue from block %d, the newest, which %s has",
		drafter.GetHead().GetHeight(), drafter.GetNodeId())
	if r.continues() && !proto.Equal(drafter.GetHead(), r.locks[r.own.config.NodeID].GetHead()) {
		r.user.Say("your newest block differs from that of %s, so you will need --rejoin", drafter.GetNodeId())
	}
	r.await("the draft of " + drafter.GetNodeId())
}

// findFinal returns the final copy of a current recovery that removes the named replicas, or nil. A continuing survivor
// has confirmed that recovery, because its new keys have signed.
func (r *recoveryRun) findFinal() *finalCopy {
	for _, file := range r.folder.recoveryFiles {
		final, err := verifyFinal(file.statement, r.before)
		if err != nil || !final.removal.equal(r.named) {
			continue
		}
		if r.isCurrent(final.proposal) {
			return final
		}
		r.user.Say(warn.Operation+
			"ignored %q: a survivor has run since that recovery was signed. If another survivor has "+
			"applied it, give that survivor's %s to \"lacre recovery apply\"", file.name, signedRecoveryFile)
	}
	return nil
}

// conclude applies the final copy to the organisation's replica, if it has one that continues.
func (r *recoveryRun) conclude(final *finalCopy) error {
	// An older release may have drafted it. Applying it would fail too, but only after it is stored and published.
	if err := recoveries.CheckProvable(r.before.Config, final.config); err != nil {
		return &recovery.RefusedError{Err: err}
	}
	if !r.continues() {
		return r.user.Print(nil, "the recovery is fully signed; you have no replica to start\n")
	}
	own := r.locks[r.own.config.NodeID].GetHead()
	stored := &storedRecovery{
		Removal: r.named,
		Rejoins: !bytes.Equal(own.GetHeader(), final.config.GetRecovery().GetHeader()),
	}
	if r.dropsConfiguration() {
		if err := lastsync.MarkDropped(r.dir.path); err != nil {
			return err
		}
	}
	// The copy is stored before it is published, so that a crash cannot lead to a second, different one.
	if err := r.dir.storeRecovery(stored, final); err != nil {
		return err
	}
	if err := r.folder.publish(finalRecoveryFile, stored.Final); err != nil {
		return err
	}
	return r.apply(r.own, stored)
}

// resume handles a recovery that an earlier run has applied, or has begun to apply. It reports whether it did so.
func (r *recoveryRun) resume(ctx context.Context, replicas []*localReplica) (bool, error) {
	stored, err := r.dir.readRecovery()
	if stored == nil || err != nil {
		return false, err
	}
	isRepeat := stored.Removal.equal(r.named)
	if isRepeat {
		if err := r.folder.publish(finalRecoveryFile, stored.Final); err != nil {
			return false, err
		}
	}
	for _, local := range replicas {
		isHalfway := local.isHalfwayThrough(stored.config)
		switch {
		case isHalfway && !isRepeat:
			return true, usage("%s has not finished the recovery with %s: repeat that command first",
				local.config.NodeID, stored.Removal)
		case isHalfway:
			if err := r.checkFingerprint(stored); err != nil {
				return true, err
			}
			return true, r.apply(local, stored)
		case isRepeat && local.hasApplied(stored.config) && !r.beginsAnother(local, stored):
			return true, r.repeatApplied(ctx, local, stored)
		}
	}
	return false, nil
}

// checkFingerprint returns an error if the request has a fingerprint that is not that of the stored recovery.
func (r *recoveryRun) checkFingerprint(stored *storedRecovery) error {
	if r.request.Fingerprint == "" || isFingerprintOf(r.request.Fingerprint, stored.statement.Digest()) {
		return nil
	}
	return &usererr.MismatchError{Err: errors.New("nothing was done: your last recovery has another fingerprint; " +
		"check the 40 digits with the drafter")}
}

// beginsAnother reports whether the flags of an applied recovery now ask for a new one, as after a second split.
//
// Flags do not identify a recovery, because --lost none fits every configuration. Without the fingerprint, such flags
// name the applied recovery only if no survivor has a lock that follows it, and the replica either runs or is as that
// recovery left it.
func (r *recoveryRun) beginsAnother(local *localReplica, applied *storedRecovery) bool {
	if isFingerprintOf(r.request.Fingerprint, applied.statement.Digest()) {
		return false
	}
	recovered := applied.inForce()
	hasRunSince := local.openErr == nil && local.height > recovered.Height
	if hasRunSince {
		return r.named.checkAgainst(local.inForce) == nil
	}
	if r.named.checkAgainst(recovered) != nil {
		return false
	}

	switch {
	case r.folder.hasLockSince(recovered):
		return true
	case local.hasLostLedger():
		return true // findSurvivor reports the error
	case local.runs():
		return false
	case local.inForce.Digest != recovered.Digest:
		return false // it has yet to fetch the ledger, or repeatApplied reports an outdated disk
	}
	// Applying a recovery ends the ban on signing (rule C7), and a restore imposes it again.
	isQuiet, err := datadir.KeepsQuiet(local.config)
	return isQuiet || err != nil // publishLock reports the error
}

// repeatApplied answers a request for the recovery that the replica has applied.
func (r *recoveryRun) repeatApplied(ctx context.Context, local *localReplica, applied *storedRecovery) error {
	if err := r.checkFingerprint(applied); err != nil {
		return err
	}
	if err := r.checkLedgerHas(ctx, local, applied); err != nil {
		return err
	}
	if err := keepReplicaOwner(local.config); err != nil { // the earlier run may have been killed before this
		return err
	}

	r.user.Say("this recovery was applied earlier")
	switch {
	case local.runs():
		r.user.Say("the replica runs, so its ledger was not checked on disk but by asking it; to begin another " +
			"recovery, stop it first")
	case r.named.checkAgainst(applied.inForce()) == nil: // the same flags fit another recovery
		r.user.Say(`to begin another recovery, run "lacre recovery lock" with --out in the shared folder`)
	}
	return r.reportApplied(local, applied)
}

func (r *recoveryRun) apply(local *localReplica, stored *storedRecovery) error {
	if stored.Rejoins && !r.request.Rejoin {
		return remedy.With(fmt.Errorf("not applied: the recovery continues from a block %d that is not the newest "+
			"block of %s", stored.config.GetRecovery().GetHeight(), local.config.NodeID),
			"add --rejoin: the replica then moves its data aside, and fetches the ledger from the others")
	}
	if _, err := ApplyRecovery(local.config, stored.statement, stored.Rejoins); err != nil {
		return fmt.Errorf("%s: %w", local.config.DataDir, err)
	}
	return r.reportApplied(local, stored)
}

func (r *recoveryRun) reportApplied(local *localReplica, stored *storedRecovery) error {
	applied := struct {
		NodeID string `json:"node_id"`
		Height uint64 `json:"height"`
	}{local.config.NodeID, stored.config.GetRecovery().GetHeight() + 1}
	defer r.adviseBackupAfterRecovery() // it follows the advice to start the replica
	return r.user.Print(applied, fmt.Sprintf("%s has applied the recovery, which is block %d. Unless it runs, "+
		"start it:\n  systemctl start lacre-ledger@%[1]s\n", applied.NodeID, applied.Height))
}
