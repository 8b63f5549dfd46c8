package foldersync

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/notation"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/fingerprint"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
	"github.com/lacre-metrology/lacre/internal/text/usererr"
	"github.com/lacre-metrology/lacre/operate/change"
	"github.com/lacre-metrology/lacre/operate/founding"
	"github.com/lacre-metrology/lacre/operate/recovery"
	"github.com/lacre-metrology/lacre/services/ledger/datadir"
)

// This file has the conditions for continuing from before a finished recovery, which forks from it (docs/adr/0077).

// readPast sets r.past and r.abandoned, and makes the folder forget the abandoned recoveries. It returns the newest
// configuration of saved's lineage that no abandoned recovery precedes.
func (r *recoveryRun) readPast(saved *state.Config, replicas []*localReplica) (*state.Config, error) {
	r.past = newPast(saved.NetworkID)
	kept, err := change.Kept(r.dir.path)
	if err != nil {
		return nil, err
	}
	if kept != nil {
		r.past.addHistory(kept)
	}
	r.past.add(saved)
	var ledgers []*state.Config
	for _, local := range replicas {
		if local.openErr == nil {
			r.past.add(local.inForce)
			ledgers = append(ledgers, local.inForce)
		}
	}
	r.past.addFolder(r.folder)

	finished := r.past.recoveries()
	for _, typed := range r.request.Abandon {
		i := slices.IndexFunc(finished, func(c *state.Config) bool { return isFingerprintOf(typed, c.Digest) })
		if i < 0 {
			return nil, &usererr.MismatchError{Err: fmt.Errorf("nothing was done: no finished recovery has the "+
				"fingerprint %.80q; run this command without --abandon to see which ones must be named", typed)}
		}
		r.abandoned = append(r.abandoned, finished[i])
	}

	ended := slices.Clone(r.abandoned)
	for _, earlier := range finished {
		hasIt := func(ledger *state.Config) bool { return r.past.includes(ledger, earlier) }
		if r.isSuperseded(earlier) && !slices.ContainsFunc(ledgers, hasIt) {
			ended = append(ended, earlier)
		}
	}
	r.folder.forget(r.past, ended)
	for _, config := range r.past.lineage(saved) {
		if !r.past.includesAny(config, ended) {
			return config, nil
		}
	}
	return saved, nil
}

func (r *recoveryRun) isAbandoned(finished *state.Config) bool {
	return slices.ContainsFunc(r.abandoned, func(c *state.Config) bool { return c.Digest == finished.Digest })
}

// isSuperseded reports whether a finished recovery that the request does not abandon has abandoned an earlier one.
func (r *recoveryRun) isSuperseded(earlier *state.Config) bool {
	return r.past.supersederOf(earlier, slices.DeleteFunc(r.past.recoveries(), r.isAbandoned)) != nil
}

// abandon checks that the recoveries that the request names may be abandoned, and gives up the organisation's keys in
// them.
func (r *recoveryRun) abandon(ctx context.Context) error {
	for _, finished := range r.abandoned {
		if r.own != nil && r.past.includes(r.own.inForce, finished) {
			cause := fmt.Errorf("the ledger of %s has %s, so that recovery need not be abandoned",
				r.own.config.NodeID, describeRecovery(finished))
			return remedy.With(&recovery.RefusedError{Err: cause}, "all omit --abandon; replicas with older ledgers "+
				"then count as lost")
		}
		if r.isSuperseded(finished) { // the replicas that answer now are those of the later recovery
			continue
		}
		if err := r.checkSilent(ctx, finished); err != nil {
			return err
		}
	}
	return r.setKeysAside()
}

// checkSilent returns an error if a replica of a finished recovery answers, or one that may have joined after it. It
// asks at the addresses in the organisation's book and in the folder. A false address file can only cause a refusal.
func (r *recoveryRun) checkSilent(ctx context.Context, finished *state.Config) error {
	var known []founding.Node
	if r.dir.hasNetwork() {
		book, err := founding.ReadBook(r.dir.path)
		if err != nil {
			return err
		}
		known = book.ByRole(recordv1.Role_ROLE_REPLICA)
	}
	for _, file := range r.folder.addressFilesOf(finished.NetworkID.String()) {
		known = append(known, file.Book.ByRole(recordv1.Role_ROLE_REPLICA)...)
	}
	for _, id := range replicaIDs(finished.Message) {
		if !slices.ContainsFunc(known, func(node founding.Node) bool { return node.ID == id }) {
			return remedy.With(fmt.Errorf("cannot check whether %s answers, because its address is unknown", id),
				"repeat this command after an organisation whose "+founding.BookFile+" lists it has run it")
		}
	}

	suspects := make(map[founding.Node]bool)
	for _, node := range known {
		wasRemoved := finished.Replica(node.ID) == nil && r.before.Config.Replica(node.ID) != nil
		if !wasRemoved {
			suspects[node] = true
		}
	}
	answering := r.askAll(ctx, slices.Collect(maps.Keys(suspects)))
	if len(answering) == 0 {
		return ctx.Err()
	}
	cause := fmt.Errorf("%s cannot be abandoned while a replica answers: %s", describeRecovery(finished),
		strings.Join(answering, ", "))
	return remedy.With(&recovery.RefusedError{Err: cause}, "ask its owner. If it has the ledger of that recovery, "+
		"all omit --abandon and continue from that ledger. If it was restored from an older backup, stop it")
}

// askAll describes those of the nodes that answer, in ascending order.
func (r *recoveryRun) askAll(ctx context.Context, nodes []founding.Node) []string {
	answering := make([]string, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() {
			if r.desk.Nodes.Answers(ctx, node.Address, node.SPKI) {
				answering[i] = node.ID + " at " + node.Address
			}
		})
	}
	asking.Wait()
	slices.Sort(answering)
	return slices.DeleteFunc(slices.Compact(answering), func(text string) bool { return text == "" })
}

// setKeysAside renames the new keys that the organisation's survivor offered to an abandoned recovery which it never
// applied. Its next lock then has other keys, and is not taken for a lock of that recovery.
func (r *recoveryRun) setKeysAside() error {
	if r.own == nil {
		return nil
	}
	for _, finished := range r.abandoned {
		for _, lock := range locksOf(finished.Message) {
			offered := map[string][]byte{
				datadir.NextKeyFile(r.own.config.CosignerKey): lock.GetCosignerKey(),
				datadir.NextKeyFile(r.own.config.LogKey):      lock.GetLogKey(),
			}
			for path, public := range offered {
				if !isKeyFileOf(path, public) {
					continue
				}
				if err := os.Rename(path, path+".before-recovery-"+finished.Digest.Short()); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// checkNoFork returns an error if a recovery from r.before would abandon one that the request does not name.
func (r *recoveryRun) checkNoFork() error {
	forked := r.past.forkedBy(r.before.Config)
	if !slices.ContainsFunc(forked, func(c *state.Config) bool { return !r.isAbandoned(c) }) {
		return nil
	}
	var described, flags []string
	for _, finished := range forked {
		described = append(described, describeRecovery(finished))
		flags = append(flags, "--abandon "+strings.ReplaceAll(fingerprint.Of(finished.Digest), " ", "-"))
	}
	cause := fmt.Errorf("the ledger to continue, with configuration %d, lacks %s", sequenceOf(r.before.Config),
		strings.Join(described, " and "))
	var err error = &recovery.RefusedError{Err: cause}
	for _, finished := range forked {
		if r.canApply(finished) {
			err = remedy.With(err, "your replica has not applied that recovery: to do so, give the --lost and "+
				"--leave-out with which it was signed")
		}
	}
	err = remedy.With(err, "ask every organisation for a disk or a backup from after "+
		"that recovery. If there is one, its owner runs this command first, and older ledgers count as lost")
	return remedy.With(err, "if there is none, all add "+strings.Join(flags, " ")+" to give up everything since. "+
		"Meters that followed that recovery then stop until each is visited "+
		"(docs/operate/incidents.md#every-backup-predates-a-recovery)")
}

// dropsConfiguration reports whether a recovery from r.before gives up a configuration that meters may know: an
// abandoned recovery, a certified successor, or a fully signed change, which may have been certified.
func (r *recoveryRun) dropsConfiguration() bool {
	for _, known := range r.past.configs {
		isNext := bytes.Equal(known.Message.GetHeader().GetPredecessor(), r.before.Config.Digest.Bytes())
		if isNext && !isRecovery(known) {
			return true
		}
	}
	isSigned := func(change *envelope.Envelope) bool { return len(missingSignatures(r.before, change)) == 0 }
	return len(r.abandoned) > 0 || slices.ContainsFunc(r.folder.pendingChanges(r.before), isSigned)
}

// canApply reports whether a finished recovery has the lock that the organisation's survivor has now.
func (r *recoveryRun) canApply(finished *state.Config) bool {
	isOwn := func(lock *recordv1.Envelope) bool { return bytes.Equal(lock.GetPayload(), r.ownLock.Payload) }
	return r.own != nil && slices.ContainsFunc(finished.Message.GetRecovery().GetLocks(), isOwn)
}

func describeRecovery(finished *state.Config) string {
	return fmt.Sprintf("the recovery of %s (block %d, with %s)", notation.Second(issuedAt(finished)),
		finished.Message.GetRecovery().GetHeight()+1, strings.Join(replicaIDs(finished.Message), ", "))
}
