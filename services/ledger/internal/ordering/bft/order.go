package bft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// order logs and applies decisions, and tracks the membership.
type order struct {
	config   *Config
	self     uint64
	log      *voteLog
	entries  *entries
	peers    *peers
	requests *requests
	fail     func(error) error // stops the engine and returns the error
	others   func()            // called when the members have changed

	members  atomic.Pointer[members]
	applying sync.Mutex    // held while a decision is logged and applied
	decided  atomic.Uint64 // the last sequence that was logged and applied
	applies  ordering.Latency
}

// open opens the log, and applies the decisions that the Applier is missing.
func (o *order) open() (err error) {
	o.members.Store(noMembers())
	if o.log, err = openLog(o.config.Dir, o.config.LogBytes, o.config.Timing.Write, o.config.Fatal); err != nil {
		return err
	}
	if len(o.log.order) > 0 {
		present, err := parseMembers(o.log.order)
		if err != nil {
			return reason.New(reason.DataLoss, "invalid membership in the ordering log: %v", err)
		}
		o.members.Store(present)
	}
	if err := o.nameFirst(o.members.Load().since); err != nil {
		return err
	}
	if err := o.replay(); err != nil {
		return err
	}
	return o.nameFirst(o.decided.Load())
}

// close waits for a decision that is being applied.
func (o *order) close() error {
	o.applying.Lock()
	defer o.applying.Unlock()
	o.requests.end()
	if o.log == nil {
		return nil
	}
	return o.log.close()
}

// decide logs a decision and then applies it. After a crash between the two steps, the next start applies it from the
// log.
func (o *order) decide(ctx context.Context, by *members, d decision) error {
	o.applying.Lock()
	defer o.applying.Unlock()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	last := o.decided.Load()
	if d.seq <= last {
		return o.same(d)
	}
	if d.seq != last+1 || by != o.members.Load() {
		return fmt.Errorf("decision %d of the members since %d does not follow decision %d", d.seq, by.since, last)
	}
	entries, err := o.entriesOf(ctx, d.requests)
	if err != nil {
		return err
	}
	if err := o.log.decide(d, entries); err != nil {
		return o.fail(err)
	}
	return o.apply(d, entries)
}

// same checks that a repeated decision matches the logged one (rule R2).
func (o *order) same(d decision) error {
	message, _, ok, err := o.log.at(d.seq)
	if err != nil || !ok {
		return err
	}
	kept, err := parseDecision(message)
	if err == nil && !slices.Equal(kept.requests, d.requests) {
		err = reason.New(reason.DataLoss, "conflicting decisions at sequence %d: logged %s, got %s", d.seq,
			kept.Proposal.Digest(), d.Proposal.Digest())
	}
	if err != nil {
		return o.fail(err)
	}
	return nil
}

// apply passes decided entries to the Applier, skipping those that it has already applied.
func (o *order) apply(d decision, entries []named) error {
	data := make(map[digest.Digest][]byte, len(entries))
	for _, entry := range entries {
		data[entry.digest] = entry.data
	}
	applied := make([]ordering.Applied, len(d.requests))
	var batch []ordering.Entry
	for i, r := range d.requests {
		index := indexOf(d.seq, i)
		applied[i].Index = index
		if r.entry() == digest.Zero || r.changes() {
			continue // a barrier or a change of members
		}
		if index > o.config.Applier.AppliedIndex() {
			batch = append(batch, ordering.Entry{Index: index, Data: data[r.entry()], Digest: r.entry()})
		} else if kept, ok := o.config.Applier.AppliedDigest(index); ok && kept != r.entry() {
			return o.fail(reason.New(reason.DataLoss, "conflicting entries at index %d: decided %s, applied %s", index,
				r.entry().Short(), kept.Short()))
		}
	}
	if len(batch) > 0 {
		end := o.applies.Begin()
		responses, err := o.config.Applier.ApplyBatch(batch)
		end()
		if err != nil {
			return o.fail(err)
		}
		for i, entry := range batch {
			applied[entry.Index-indexOf(d.seq, 0)].Response = responses[i]
		}
	}
	if d.seq%placeEvery == 0 {
		if err := o.name(d.seq); err != nil {
			return err
		}
	}
	if d.requests[0].changes() {
		if err := o.adopt(d, entries); err != nil {
			return err
		}
	}
	o.decided.Store(d.seq)
	for i, r := range d.requests {
		o.entries.remove(r.entry())
		o.requests.settle(r, applied[i])
	}
	return nil
}

// adopt puts a decided change of members into force starting with the next decision. The caller holds the applying
// mutex.
func (o *order) adopt(d decision, entries []named) error {
	next, err := parseMembers(entries[0].data)
	if err != nil {
		return o.fail(reason.New(reason.DataLoss, "invalid change of members at sequence %d: %v", d.seq, err))
	}
	if next.since != o.members.Load().since {
		return nil // it was adopted before the last restart
	}
	next.since = d.seq
	if err := o.replace(next); err != nil {
		return err
	}
	return o.name(d.seq)
}

// replace logs a membership and then puts it into force.
func (o *order) replace(next *members) error {
	if err := o.log.members(next); err != nil {
		return o.fail(err)
	}
	before := o.members.Swap(next)
	close(before.ended)
	o.others()
	o.config.Log.Info("ordering: the members have changed", "since", next.since, "from", before.ids, "to", next.ids)
	return nil
}

// replay applies the logged decisions that the Applier is missing. The Applier's last decision may be only partly
// applied, because a build stops at a record version that it does not support.
func (o *order) replay() error {
	since := o.members.Load().since
	o.decided.Store(since)
	last, ok := o.log.newest()
	if !ok {
		return nil
	}
	for seq := max(since+1, min(placeOf(o.config.Applier.AppliedIndex()), last.seq)); seq <= last.seq; seq++ {
		message, entries, ok, err := o.log.at(seq)
		if err != nil {
			return err
		}
		if !ok {
			return reason.New(reason.DataLoss, "entries up to %d are applied, but the ordering log begins later and ends at %d",
				o.config.Applier.AppliedIndex(), last.seq)
		}
		d, err := parseDecision(message)
		if err != nil {
			return err
		}
		if err := o.apply(d, entries); err != nil {
			return err
		}
	}
	return nil
}

// follows reports whether this replica must follow the others without voting. That is the case if it is not a member,
// if its log is missing an applied decision or the last decision, or if it is forbidden to vote.
func (o *order) follows() bool {
	m, decided := o.members.Load(), o.decided.Load()
	last, _ := o.log.newest()
	return !m.include(o.self) || decided < placeOf(o.config.Applier.AppliedIndex()) ||
		decided != m.since && decided != last.seq || o.config.Silent()
}

// latest returns the last decision of a membership, or the zero value if it has made none.
func (o *order) latest(among *members) decision {
	if last, ok := o.log.newest(); ok && last.since == among.since {
		return last
	}
	return decision{}
}

// entryHere returns an entry from memory or from the log, or nil if this replica does not have it.
func (o *order) entryHere(d digest.Digest) ([]byte, error) {
	if entry, _, ok := o.entries.get(d); ok {
		return entry, nil
	}
	return o.log.entry(d)
}

// entriesHere returns the entries of the given requests, omitting any that this replica does not have.
func (o *order) entriesHere(requests []request) (list []named, err error) {
	for _, r := range requests {
		entry, err := o.entryHere(r.entry())
		if err != nil {
			return nil, err
		}
		if entry != nil {
			list = append(list, named{r.entry(), entry})
		}
	}
	return list, nil
}

// entriesOf returns the entries of requests; barriers have none. It keeps asking the other replicas for missing
// entries until ctx ends.
func (o *order) entriesOf(ctx context.Context, requests []request) (list []named, err error) {
	for _, r := range requests {
		if r.entry() == digest.Zero {
			continue
		}
		entry, err := o.entryOf(ctx, r.entry())
		if err != nil {
			return nil, err
		}
		list = append(list, named{r.entry(), entry})
	}
	return list, nil
}

func (o *order) entryOf(ctx context.Context, wanted digest.Digest) ([]byte, error) {
	for {
		if entry, err := o.entryHere(wanted); entry != nil || err != nil {
			return entry, err
		}
		for _, id := range o.peers.quickest(o.members.Load()) {
			o.fetchEntry(ctx, id, wanted)
			if entry, _, ok := o.entries.get(wanted); ok {
				return entry, nil
			}
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("cannot fetch entry %s from any replica", wanted.Short()), ctx.Err())
		case <-time.After(askAgain):
		}
	}
}

// fetchEntry asks one replica for an entry, and adds it to entries if the replica has it.
func (o *order) fetchEntry(ctx context.Context, id string, wanted digest.Digest) {
	err := o.peers.ask(ctx, id, part{partWanted, wanted.Bytes()}, func(p part) (bool, error) {
		if p.kind != partEntry {
			return true, nil
		}
		if d := digest.Of(digest.Entry, p.content); d != wanted {
			return true, fmt.Errorf("got entry %s, want %s", d.Short(), wanted.Short())
		}
		o.entries.add(numberOf(id), p.content)
		return true, nil
	})
	if err != nil {
		o.config.Log.Debug("ordering: cannot fetch an entry from a replica", "peer", id, "error", err)
	}
}

// askAgain is the pause between rounds of asking all replicas.
const askAgain = 20 * time.Millisecond
