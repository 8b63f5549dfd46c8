package foldersync

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/governance"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/review/configdiff"
	"github.com/lacre-metrology/lacre/operate/signers"
)

// This file recognises what finished recoveries have left in a shared folder (docs/adr/0077).

// A past has the verified configurations of a network. They form a tree, because a recovery can continue from before
// another one. A recovery in it is finished: it is certified, or has a final copy.
type past struct {
	networkID digest.Digest
	configs   map[digest.Digest]*state.Config
}

func newPast(networkID digest.Digest) *past {
	return &past{networkID: networkID, configs: make(map[digest.Digest]*state.Config)}
}

// add adds a verified configuration.
func (p *past) add(config *state.Config) { p.configs[config.Digest] = config }

// addHistory adds the configurations of a verified history.
func (p *past) addHistory(history *governance.History) {
	for _, c := range history.Configurations {
		p.add(&state.Config{NetworkID: history.NetworkID, Digest: c.Digest, Message: c.Message, Index: c.Index})
	}
}

// addFolder adds the histories in the notes of locks and drafts, and the recoveries of the final copies.
func (p *past) addFolder(f *SharedFolder) {
	histories := make(map[string]bool)
	for _, file := range f.recoveryFiles {
		histories[string(file.note().Configurations)] = true
	}
	for _, file := range f.configurations {
		histories[string(file.note().Configurations)] = true
	}
	for encoded := range histories {
		if history := verifyHistory([]byte(encoded), p.networkID); history != nil {
			p.addHistory(history)
		}
	}

	for added := true; added; { // one final copy may follow another
		added = false
		for _, file := range f.recoveryFiles {
			added = p.addFinal(file.statement) || added
		}
	}
}

// verifyHistory returns an encoded history of a network, or nil if it is not valid.
func verifyHistory(encoded []byte, networkID digest.Digest) *governance.History {
	parsed, err := governance.Parse(encoded)
	if err != nil {
		return nil
	}
	history, err := governance.VerifyFrom(parsed, networkID)
	if err != nil {
		return nil
	}
	return history
}

// addFinal adds the recovery of a valid final copy that follows a known configuration. It reports whether that is new.
func (p *past) addFinal(wrapper *envelope.Envelope) bool {
	signed, err := unwrapFinal(wrapper)
	if err != nil || p.configs[signed.Digest()] != nil {
		return false
	}
	message, err := configdiff.ConfigurationOf(signed)
	if err != nil {
		return false
	}
	before := p.predecessor(message)
	if before == nil {
		return false
	}
	if _, err := verifyFinal(wrapper, &signers.Basis{Config: before}); err != nil {
		return false
	}
	p.add(&state.Config{NetworkID: p.networkID, Digest: signed.Digest(), Message: message})
	return true
}

// predecessor returns the configuration that message follows, or nil if that is unknown.
func (p *past) predecessor(message *recordv1.NetworkConfig) *state.Config {
	id, err := digest.FromBytes(message.GetHeader().GetPredecessor())
	if err != nil {
		return nil
	}
	return p.configs[id]
}

// lineage returns config and its known predecessors, the newest first.
func (p *past) lineage(config *state.Config) []*state.Config {
	var line []*state.Config
	for ; config != nil; config = p.predecessor(config.Message) {
		line = append(line, config)
	}
	return line
}

// includes reports whether earlier is config or is known to precede it.
func (p *past) includes(config, earlier *state.Config) bool {
	return slices.ContainsFunc(p.lineage(config), func(c *state.Config) bool { return c.Digest == earlier.Digest })
}

// lacks reports whether the ledger of config is known not to have other. Neither this nor includes is true if a
// configuration between the two is unknown.
func (p *past) lacks(config, other *state.Config) bool {
	line := p.lineage(config)
	oldest := line[len(line)-1]
	return sequenceOf(oldest) <= sequenceOf(other) && !p.includes(config, other)
}

func sequenceOf(config *state.Config) uint64 { return config.Message.GetHeader().GetSequence() }
func issuedAt(config *state.Config) int64    { return config.Message.GetHeader().GetIssuedAtUnixNano() }
func isRecovery(config *state.Config) bool   { return config.Message.GetRecovery() != nil }

// recoveries returns the finished recoveries, the oldest first.
func (p *past) recoveries() []*state.Config {
	all := slices.SortedFunc(maps.Values(p.configs), func(a, b *state.Config) int {
		return cmp.Or(cmp.Compare(issuedAt(a), issuedAt(b)), bytes.Compare(a.Digest[:], b.Digest[:]))
	})
	return slices.DeleteFunc(all, func(c *state.Config) bool { return !isRecovery(c) })
}

// supersederOf returns the first of candidates that is a later recovery whose ledger lacks earlier, or nil. The
// signers of that recovery have abandoned earlier.
func (p *past) supersederOf(earlier *state.Config, candidates []*state.Config) *state.Config {
	for _, later := range candidates {
		if isRecovery(later) && issuedAt(later) > issuedAt(earlier) && p.lacks(later, earlier) {
			return later
		}
	}
	return nil
}

// forkedBy returns the recoveries that a ledger which continues from config would newly abandon.
func (p *past) forkedBy(config *state.Config) []*state.Config {
	return slices.DeleteFunc(p.recoveries(), func(finished *state.Config) bool {
		return !p.lacks(config, finished) || p.supersederOf(finished, p.lineage(config)) != nil
	})
}

// locksOf returns the locks in a recovery, without verifying them.
func locksOf(recovery *recordv1.NetworkConfig) []*recordv1.RecoveryLock {
	var locks []*recordv1.RecoveryLock
	for _, signed := range recovery.GetRecovery().GetLocks() {
		if lock, err := state.ParseRecoveryLock(record.ToEnvelope(signed)); err == nil {
			locks = append(locks, lock)
		}
	}
	return locks
}

// isSpent reports whether one of the recoveries has a lock with the same new keys. A replica offers the same keys in
// every lock until it applies a recovery, so this also finds the locks of earlier attempts at those recoveries.
func isSpent(lock *recordv1.RecoveryLock, recoveries []*state.Config) bool {
	for _, finished := range recoveries {
		for _, used := range locksOf(finished.Message) {
			if bytes.Equal(used.GetCosignerKey(), lock.GetCosignerKey()) {
				return true
			}
		}
	}
	return false
}

// forget removes the locks, drafts and final copies of abandoned recoveries from memory, and also those that were made
// on their ledgers. The files stay in the folder.
func (f *SharedFolder) forget(p *past, abandoned []*state.Config) {
	isLeftOver := func(lock *recordv1.RecoveryLock) bool {
		id, _ := digest.FromBytes(lock.GetConfig()) // a malformed digest names no configuration
		return isSpent(lock, abandoned) || p.includesAny(p.configs[id], abandoned)
	}
	hasLeftOverLock := func(e *envelope.Envelope) bool {
		message, err := configdiff.ConfigurationOf(e)
		return err == nil && slices.ContainsFunc(locksOf(message), isLeftOver)
	}
	f.configurations = slices.DeleteFunc(f.configurations, func(file sharedConfiguration) bool {
		return hasLeftOverLock(file.statement)
	})
	f.recoveryFiles = slices.DeleteFunc(f.recoveryFiles, func(file sharedRecoveryFile) bool {
		if signed, err := unwrapFinal(file.statement); err == nil {
			return hasLeftOverLock(signed)
		}
		lock, err := state.ParseRecoveryLock(file.statement)
		return err == nil && isLeftOver(lock)
	})
}

// includesAny is like includes for several earlier configurations. config may be nil.
func (p *past) includesAny(config *state.Config, earlier []*state.Config) bool {
	return slices.ContainsFunc(earlier, func(c *state.Config) bool { return p.includes(config, c) })
}

// forgetAbandonedStatements removes the node statements that were issued for the ledger of an abandoned recovery from
// memory. The ledger would accept them, although they may revoke the very nodes that were restored.
func (f *SharedFolder) forgetAbandonedStatements(networkID digest.Digest) {
	p := newPast(networkID)
	p.addFolder(f)
	finished := p.recoveries()
	for _, abandoned := range finished {
		later := p.supersederOf(abandoned, finished)
		if later == nil {
			continue
		}
		f.nodeStatements = slices.DeleteFunc(f.nodeStatements, func(n *nodeStatement) bool {
			issued := n.header.GetIssuedAtUnixNano()
			return issued >= issuedAt(abandoned) && issued < issuedAt(later)
		})
	}
}
