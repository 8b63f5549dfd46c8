package foldersync

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/internal/text/warn"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/operate/signers"
)

// This file verifies what a shared folder has about a recovery: locks, drafts and final copies.

// typeFinalCopy is the payload type of a finalCopy. The payload is the recovery's record.
const typeFinalCopy = "application/vnd.lacre.recovery-final.v1+protobuf"

// finalRecoveryFile is the name under which a final copy is published.
const finalRecoveryFile = "recovery.final"

// A sharedRecoveryFile is a lock or a final copy. Its signature has not been verified.
type sharedRecoveryFile struct {
	sharedFile
	statement *envelope.Envelope
}

func isRecoveryFile(e *envelope.Envelope) bool {
	return e.PayloadType == record.TypeRecoveryLock || e.PayloadType == typeFinalCopy
}

// A removal lists the replicas that a recovery removes, in ascending order.
type removal struct {
	Lost    []string `json:"lost"`
	LeftOut []string `json:"left_out"`
}

func (r removal) equal(other removal) bool {
	return slices.Equal(r.Lost, other.Lost) && slices.Equal(r.LeftOut, other.LeftOut)
}

// String returns the flags that name r.
func (r removal) String() string {
	text := "--lost " + cmp.Or(strings.Join(r.Lost, ","), noneLost)
	if len(r.LeftOut) > 0 {
		text += " --leave-out " + strings.Join(r.LeftOut, ",")
	}
	return text
}

// withLost returns r with further lost replicas.
func (r removal) withLost(ids ...string) removal {
	return removal{
		Lost:    slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Lost, ids)))),
		LeftOut: slices.DeleteFunc(slices.Clone(r.LeftOut), func(id string) bool { return slices.Contains(ids, id) }),
	}
}

// checkAgainst checks that r names only replicas of config, and not all of them.
func (r removal) checkAgainst(config *state.Config) error {
	all := replicaIDs(config.Message)
	removed := slices.Concat(r.Lost, r.LeftOut)
	for _, id := range removed {
		if !slices.Contains(all, id) {
			return usage("the quorum has no replica %q: choose from %s", id, strings.Join(all, ", "))
		}
	}
	if len(removed) == len(all) {
		return usage("no replica would continue: name fewer in --leave-out")
	}
	return nil
}

// replicaIDs returns the ids of the replicas in ascending order.
func replicaIDs(config *recordv1.NetworkConfig) []string {
	var ids []string
	for _, member := range config.GetReplicas() {
		ids = append(ids, member.GetNodeId())
	}
	slices.Sort(ids)
	return ids
}

// A verifiedLock is a lock that its replica signed under the configuration in force. The replica may have run since.
type verifiedLock struct {
	*recordv1.RecoveryLock
	signed *envelope.Envelope
}

func verifyLock(signed *envelope.Envelope, inForce *state.Config) (verifiedLock, error) {
	lock, err := state.ParseRecoveryLock(signed)
	if err != nil {
		return verifiedLock{}, err
	}
	if err := checkOnlySigner(signed, inForce.Replica(lock.GetNodeId()).GetCosignerKey()); err != nil {
		return verifiedLock{}, err
	}
	if !bytes.Equal(lock.GetConfig(), inForce.Digest.Bytes()) {
		return verifiedLock{}, errOtherConfiguration
	}
	return verifiedLock{RecoveryLock: lock, signed: signed}, nil
}

var errOtherConfiguration = errors.New("it was made under another configuration")

func checkOnlySigner(e *envelope.Envelope, encodedKey []byte) error {
	key, err := signature.ParseKey(encodedKey)
	if err != nil {
		return err
	}
	if len(e.Signatures) != 1 {
		return fmt.Errorf("it has %d signatures, want 1", len(e.Signatures))
	}
	return e.Verify(signature.Direct{}, key)
}

// compareProgress orders two locks of one replica by age, the older first.
func compareProgress(a, b verifiedLock) int {
	return cmp.Or(
		cmp.Compare(a.GetLocked().GetHeight(), b.GetLocked().GetHeight()),
		cmp.Compare(a.GetHead().GetHeight(), b.GetHead().GetHeight()),
		cmp.Compare(a.GetCertified().GetSize(), b.GetCertified().GetSize()),
		cmp.Compare(a.GetAppliedIndex(), b.GetAppliedIndex()),
	)
}

// rankLocks orders the locks of different replicas, starting with the one that has the newest block.
func rankLocks(locks map[string]verifiedLock, leftOut []string) []verifiedLock {
	return slices.SortedFunc(maps.Values(locks), func(a, b verifiedLock) int {
		return cmp.Or(
			cmp.Compare(b.GetHead().GetHeight(), a.GetHead().GetHeight()),
			cmp.Compare(slices.Index(leftOut, a.GetNodeId()), slices.Index(leftOut, b.GetNodeId())),
			cmp.Compare(a.GetNodeId(), b.GetNodeId()),
		)
	})
}

// newestLocks returns the newest lock of each replica that is not lost. Older locks remain from abandoned recoveries.
func (f *SharedFolder) newestLocks(inForce *state.Config, lost []string) (map[string]verifiedLock, error) {
	newest := make(map[string]verifiedLock)
	var seen []verifiedLock
	var names []string // of the files in seen
	for _, file := range f.recoveryFiles {
		lock, err := verifyLock(file.statement, inForce)
		if errors.Is(err, errOtherConfiguration) {
			f.user.Say("ignored the lock %q: %v", file.name, err)
		}
		if err != nil {
			continue // such as a lock of an earlier recovery, whose key has been replaced
		}
		id := lock.GetNodeId()
		if slices.Contains(lost, id) {
			f.user.Say(warn.Operation+"you name %s as lost, but the folder has a lock of it; ask its owner", id)
			continue
		}
		for i, other := range seen {
			if conflict := conflictOf(lock, other); conflict != "" {
				return nil, fmt.Errorf("replica %s %s: keep %q and %q as evidence, and either name it in --lost or "+
					"move the wrong lock out of the folder", id, conflict, names[i], file.name)
			}
		}
		seen = append(seen, lock)
		names = append(names, file.name)
		if known, found := newest[id]; !found || compareProgress(lock, known) > 0 {
			newest[id] = lock
		}
	}
	return newest, nil
}

// hasLockSince reports whether a replica has signed a lock under config, or under a configuration that follows it.
func (f *SharedFolder) hasLockSince(config *state.Config) bool {
	for _, file := range f.recoveryFiles {
		if _, err := verifyLock(file.statement, config); err == nil {
			return true
		}
	}
	return f.findLaterLock(config, nil, nil) != nil
}

// conflictOf describes why two locks of one replica cannot be an older and a newer one. Otherwise it returns "".
func conflictOf(a, b verifiedLock) string {
	if a.GetNodeId() != b.GetNodeId() || a.signed.Digest() == b.signed.Digest() {
		return ""
	}
	x := a.GetLocked()
	y := b.GetLocked()
	if x != nil && y != nil && x.GetHeight() == y.GetHeight() && !bytes.Equal(x.GetHeader(), y.GetHeader()) {
		return fmt.Sprintf("is a DOUBLE SIGNER at height %d", x.GetHeight())
	}
	if compareProgress(a, b) == 0 {
		return "has two different locks"
	}
	return ""
}

// newestProven returns the newest configuration that a recovery's draft proves, or known if there is no newer one.
func (f *SharedFolder) newestProven(known *signers.Basis) *signers.Basis {
	var newestDraft uint64
	for _, file := range f.configurations {
		config, err := configdiff.ConfigurationOf(file.statement)
		if err != nil || config.GetRecovery() == nil {
			continue
		}
		newestDraft = max(newestDraft, config.GetHeader().GetSequence())
		proven, err := signers.FromHistory(file.note().Configurations, known.Config.NetworkID)
		if err == nil && !known.Supersedes(proven) {
			known = proven
		}
	}
	if newestDraft > known.Config.Message.GetHeader().GetSequence()+1 {
		f.user.Say(warn.Operation + "a draft in the folder does not prove who may sign it; if the drafter confirms this, " +
			`use "lacre statement sign", with --out in the folder`)
	}
	return known
}

// A proposal is a draft of a recovery whose locks and signatures are valid. Signatures may be missing.
type proposal struct {
	statement *envelope.Envelope
	config    *recordv1.NetworkConfig
	locks     map[string]verifiedLock
	removal   removal
}

func parseProposal(e *envelope.Envelope, before *signers.Basis) (*proposal, error) {
	config, err := configdiff.ConfigurationOf(e)
	if err != nil {
		return nil, err
	}
	if config.GetRecovery() == nil || len(config.GetReplicas()) == 0 {
		return nil, errors.New("it is not a recovery")
	}
	if !bytes.Equal(config.GetHeader().GetPredecessor(), before.Config.Digest.Bytes()) {
		return nil, errOtherConfiguration
	}
	if _, err := before.Parties(e); err != nil {
		return nil, err
	}
	p := &proposal{statement: e, config: config, locks: make(map[string]verifiedLock)}
	for _, signed := range config.GetRecovery().GetLocks() {
		lock, err := verifyLock(record.ToEnvelope(signed), before.Config)
		if err != nil {
			return nil, err
		}
		p.locks[lock.GetNodeId()] = lock
	}
	for _, member := range config.GetReplicas() {
		lock := p.locks[member.GetNodeId()]
		sameCosigner := bytes.Equal(member.GetCosignerKey(), lock.GetCosignerKey())
		if lock.signed == nil || !sameCosigner || !bytes.Equal(member.GetLogKey(), lock.GetLogKey()) {
			return nil, errors.New("a replica's keys are not those in its lock")
		}
	}
	continuing := replicaIDs(config)
	for _, id := range replicaIDs(before.Config.Message) {
		if _, survives := p.locks[id]; !survives {
			p.removal.Lost = append(p.removal.Lost, id)
		} else if !slices.Contains(continuing, id) {
			p.removal.LeftOut = append(p.removal.LeftOut, id)
		}
	}
	return p, nil
}

func (p *proposal) digest() digest.Digest { return p.statement.Digest() }

// finisher returns the lock of the survivor that makes the final copy. Any fixed choice would be safe. Choosing one
// that did not draft saves a run, because it can sign last and finish at once.
func (p *proposal) finisher() verifiedLock {
	continuing := slices.DeleteFunc(rankLocks(p.locks, nil), func(lock verifiedLock) bool {
		return slices.Contains(p.removal.LeftOut, lock.GetNodeId())
	})
	return continuing[len(continuing)-1]
}

// proposals returns the recoveries that follow before. Each appears once, with the signatures of all its valid copies.
func (f *SharedFolder) proposals(before *signers.Basis) []*proposal {
	var merged []*envelope.Envelope
	for _, file := range f.configurations {
		if _, err := parseProposal(file.statement, before); err == nil {
			merged = mergeChange(merged, file.statement)
		}
	}
	var list []*proposal
	for _, e := range merged {
		if p, err := parseProposal(e, before); err == nil {
			list = append(list, p)
		}
	}
	return list
}

// notesOf returns the notes of all copies of a draft.
func (f *SharedFolder) notesOf(p *proposal) []*batch.Note {
	var notes []*batch.Note
	for _, file := range f.configurations {
		if file.statement.Digest() == p.digest() {
			notes = append(notes, file.note())
		}
	}
	return notes
}

// A finalCopy is a fully signed recovery with a fixed set of signatures. The signatures are part of the recovery's
// block, so survivors that applied different sets would cosign conflicting blocks.
type finalCopy struct {
	*proposal
	wrapper *envelope.Envelope // signed with the new cosigner key of the finisher
}

// unwrapFinal returns the recovery in a final copy, without verifying either.
func unwrapFinal(wrapper *envelope.Envelope) (*envelope.Envelope, error) {
	if wrapper.PayloadType != typeFinalCopy {
		return nil, errors.New("it is not the final copy of a recovery")
	}
	leaf, err := record.Parse(wrapper.Payload)
	if err != nil {
		return nil, err
	}
	if leaf.GetStatement() == nil {
		return nil, errors.New("the final copy has no statement")
	}
	return record.ToEnvelope(leaf.GetStatement()), nil
}

func verifyFinal(wrapper *envelope.Envelope, before *signers.Basis) (*finalCopy, error) {
	signed, err := unwrapFinal(wrapper)
	if err != nil {
		return nil, err
	}
	p, err := parseProposal(signed, before)
	if err != nil {
		return nil, err
	}
	if len(missingSignatures(before, signed)) > 0 {
		return nil, errors.New("the final copy lacks signatures")
	}
	if err := checkOnlySigner(wrapper, p.finisher().GetCosignerKey()); err != nil {
		return nil, err
	}
	return &finalCopy{proposal: p, wrapper: wrapper}, nil
}
