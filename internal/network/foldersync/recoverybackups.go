package foldersync

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/operate/batch"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// This file finds the survivors that are too old to continue, as after a restore from backups of different ages. It
// relies on the notes of locks, which are not signed. A false note can delay a recovery, but cannot choose its block.

// noteOfLock returns the note that accompanies the lock of the organisation's survivor.
func (r *recoveryRun) noteOfLock(ctx context.Context) (*batch.Note, error) {
	key, err := identity.Load(r.own.config.TLSKey)
	if err != nil {
		return nil, err
	}
	archive, err := r.own.openArchive(r.user)
	if err != nil {
		return nil, err
	}
	defer archive.Close() //nolint:errcheck // only read from.
	spki := key.SPKI()
	return &batch.Note{Configurations: proofOfSigners(ctx, r.user, archive), TLSKey: spki[:]}, nil
}

// A laterLock is a lock under a configuration that follows the one that the organisation knows.
type laterLock struct {
	verifiedLock
	file    string
	inForce *state.Config
}

// findLaterLock returns the later lock with the newest block, or nil. It ignores the locks of lost replicas, and
// those that one of the finished recoveries has spent.
func (f *SharedFolder) findLaterLock(known *state.Config, lost []string, finished []*state.Config) *laterLock {
	var newest *laterLock
	for _, file := range f.recoveryFiles {
		inForce := provenSuccessor(known, file.note().Configurations)
		if inForce == nil {
			continue
		}
		lock, err := verifyLock(file.statement, inForce)
		if err != nil || slices.Contains(lost, lock.GetNodeId()) || isSpent(lock.RecoveryLock, finished) {
			continue
		}
		if newest == nil || lock.GetHead().GetHeight() > newest.GetHead().GetHeight() {
			newest = &laterLock{verifiedLock: lock, file: file.name, inForce: inForce}
		}
	}
	return newest
}

// findUnspentLaterLock returns a later lock that a replica offers now, or nil.
func (r *recoveryRun) findUnspentLaterLock(known *state.Config) *laterLock {
	return r.folder.findLaterLock(known, r.named.Lost, r.past.recoveries())
}

// provenSuccessor returns the newest configuration of an encoded history, or nil unless that one follows known.
func provenSuccessor(known *state.Config, encoded []byte) *state.Config {
	history := verifyHistory(encoded, known.NetworkID)
	if history == nil {
		return nil
	}
	earlier := history.Configurations[:len(history.Configurations)-1]
	if !slices.ContainsFunc(earlier, func(c governance.Configuration) bool { return c.Digest == known.Digest }) {
		return nil
	}
	return history.InForce()
}

// awaitLater explains that the organisation can only sign a draft that follows the later lock's configuration.
func (r *recoveryRun) awaitLater(later *laterLock, replicas []*localReplica) {
	sequence := later.inForce.Message.GetHeader().GetSequence()
	for _, local := range replicas {
		if id := local.config.NodeID; later.inForce.Replica(id) != nil {
			r.user.Say("%s counts as lost, because its ledger predates configuration %d: tell all to give %s",
				id, sequence, r.named.withLost(id))
			r.user.Say("%s has that configuration, and block %d; only if its ledger is gone too, delete %q instead",
				later.GetNodeId(), later.GetHead().GetHeight(), later.file)
		}
	}
	r.await(fmt.Sprintf("the draft of a survivor that has configuration %d", sequence))
}

// adviseOnEarlierLocks names the awaited survivors of which the folder has a lock from before the configuration in
// force. Such a lock may also remain from an unfinished recovery, so only the replica's owner knows.
func (r *recoveryRun) adviseOnEarlierLocks(missing []string) {
	var earlier []string
	for _, file := range r.folder.recoveryFiles {
		lock, err := state.ParseRecoveryLock(file.statement)
		isAwaited := err == nil && slices.Contains(missing, lock.GetNodeId())
		if isAwaited && !isSpent(lock, r.past.recoveries()) && lock.GetHead().GetHeight() < r.before.Config.Height {
			earlier = append(earlier, lock.GetNodeId())
		}
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(earlier))) {
		r.user.Say("the folder has a lock of %s from before the configuration in force; ask its owner. A replica "+
			"whose ledger or backup is that old counts as lost: all then give %s", id, r.named.withLost(earlier...))
	}
}

// checkRegistered checks that the survivors will accept each other's TLS keys on the drafter's ledger. Otherwise the
// recovered network might never reach the quorum that is needed to register a key.
func (r *recoveryRun) checkRegistered(archive *datadir.Archive) error {
	continuing := slices.DeleteFunc(slices.Sorted(maps.Keys(r.locks)), func(id string) bool {
		return slices.Contains(r.named.LeftOut, id)
	})
	if len(continuing) == 1 {
		return nil
	}
	var refused []string
	for _, id := range continuing {
		node, err := archive.Node(id)
		if err != nil {
			return err
		}
		key := r.folder.tlsKeyBeside(r.locks[id])
		if r.own.inForce.Lapsed(node) != nil || key != nil && !bytes.Equal(key, node.GetTlsSpki()) {
			refused = append(refused, id)
		}
	}
	if len(refused) == 0 {
		return nil
	}
	cause := fmt.Errorf("the newest ledger does not accept the TLS key of %s, which was renewed or revoked after a "+
		"backup", strings.Join(refused, " and "))
	own := r.own.config.NodeID
	if !slices.Contains(refused, own) {
		return remedy.With(cause, fmt.Sprintf("such a replica counts as lost: all give %s",
			r.named.withLost(refused...)))
	}
	others := slices.DeleteFunc(continuing, func(id string) bool { return id == own })
	return remedy.With(cause, fmt.Sprintf("%s has that ledger, so it must continue alone: all give %s",
		own, r.named.withLost(others...)))
}

// tlsKeyBeside returns the TLS key in the note of a lock, or nil if it has none.
func (f *SharedFolder) tlsKeyBeside(lock verifiedLock) []byte {
	for _, file := range f.recoveryFiles {
		if key := file.note().TLSKey; key != nil && file.statement.Digest() == lock.signed.Digest() {
			return key
		}
	}
	return nil
}

// note returns the note of the file's first statement, which is empty if the file has none.
func (f sharedFile) note() *batch.Note {
	_, notes, err := batch.ParseNoted(f.content)
	if err != nil || len(notes) == 0 || notes[0] == nil {
		return new(batch.Note)
	}
	return notes[0]
}
