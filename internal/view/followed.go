package view

// This file dates the snapshots of a follower, for the services that keep answering without a quorum.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/platform/follower"
)

// Followed is a network whose blocks a follower reads. A follower hears of new blocks only, so it cannot tell an idle
// ledger from a replica that is cut off. Followed can, by the replicas' renewed certificates. It is safe for
// concurrent use.
type Followed struct {
	*Network
	follower *follower.Follower

	mu       sync.Mutex
	newest   map[string]Checkpoint // the last verified checkpoint of each replica, by name
	rejected map[string]bool       // the replicas whose last answer was not verified
}

// Follow returns the network of a follower. pinned may be nil.
func Follow(f *follower.Follower, pinned *trust.Bundle) *Followed {
	known := func() digest.Digest { return KnownTo(f) }
	network := New(Config{Trust: pinned, NetworkID: f.NetworkID(), Known: known})
	return &Followed{Network: network, follower: f, newest: make(map[string]Checkpoint),
		rejected: make(map[string]bool)}
}

// KnownTo returns the newest configuration that a follower has verified, or zero. f may be nil.
func KnownTo(f *follower.Follower) digest.Digest {
	if f == nil {
		return digest.Zero
	}
	snapshot, err := f.Snapshot()
	if err != nil {
		return digest.Zero
	}
	return snapshot.Config().Digest
}

// Replicas returns the follower's replicas.
func (f *Followed) Replicas() []Replica {
	var replicas []Replica
	for _, c := range f.follower.Contacts() {
		replicas = append(replicas, Replica{Name: c.Endpoint.Address, Client: c.Client})
	}
	return replicas
}

// Candidates is like Replicas, but omits those whose last checkpoint was rejected, unless that leaves none. After a
// recovery, their heights could exceed those of the sound replicas.
func (f *Followed) Candidates() []Replica {
	all := f.Replicas()
	f.mu.Lock()
	defer f.mu.Unlock()
	candidates := slices.DeleteFunc(slices.Clone(all), func(r Replica) bool { return f.rejected[r.Name] })
	if len(candidates) == 0 {
		return all
	}
	return candidates
}

// Poll is like Checkpoints, and keeps the verified results for the other methods.
func (f *Followed) Poll(ctx context.Context, timeout time.Duration, replicas ...Replica) []Checkpoint {
	all := f.Checkpoints(ctx, timeout, replicas...)
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, r := range replicas {
		c := all[i]
		name := r.Name
		switch {
		case c.Response == nil: // its earlier checkpoint is still true
		case c.Err == nil:
			f.newest[name] = c
			delete(f.rejected, name)
		default:
			f.rejected[name] = true
			delete(f.newest, name)
		}
	}
	return all
}

// Newest returns a replica's newest checkpoint. It asks the replica only if no earlier answer has reached size
// records.
func (f *Followed) Newest(ctx context.Context, timeout time.Duration, r Replica, size uint64) Checkpoint {
	f.mu.Lock()
	last, ok := f.newest[r.Name]
	f.mu.Unlock()
	if ok && last.Certificate.Checkpoint.Size >= size {
		return last
	}
	return f.Poll(ctx, timeout, r)[0]
}

// HasRecent reports whether some replica has shown a recent certificate.
func (f *Followed) HasRecent() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.newest {
		if IsRecent(c.AsOf) {
			return true
		}
	}
	return false
}

// IsRecent reports whether a ledger that is known until asOf may be presented as today's.
func IsRecent(asOf time.Time) bool { return Present(DefaultLimit).CheckAge(asOf) == nil }

// AsOf returns the latest time at which, according to a verified certificate, a snapshot's block was the newest one.
// The error wraps trust.ErrReplaced if later configurations have replaced the keys that certified that block.
func (f *Followed) AsOf(snapshot *follower.Snapshot) (time.Time, error) {
	head := snapshot.Head()
	if f.knowledge().hasReplaced(snapshot) {
		return time.Time{}, fmt.Errorf("block %d: %w", head.Height, trust.ErrReplaced)
	}
	own, err := tlog.ParseCertificate(snapshot.Certificate()) // the follower has verified it
	if err != nil {
		return time.Time{}, fmt.Errorf("certificate of block %d: %w", head.Height, err)
	}
	asOf := time.Unix(0, max(head.BlockTimeUnixNano, own.MedianTimeUnixNano()))

	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.newest {
		if c.Certificate.Checkpoint == own.Checkpoint && c.AsOf.After(asOf) {
			asOf = c.AsOf
		}
	}
	return asOf, nil
}

// hasReplaced reports whether a snapshot is from an epoch that has ended, and lacks a current certificate (rule B6).
func (k knowledge) hasReplaced(snapshot *follower.Snapshot) bool {
	head := snapshot.Head()
	if k.trust == nil || k.inForce(head.Config) {
		return false
	}
	policy, err := k.trust.Policy(head.Size)
	inClosedEpoch := err == nil && policy != k.trust.Newest().Policy
	if !inClosedEpoch && !k.has(head.Config) {
		return false // the follower has verified a configuration that is not known here yet
	}
	return !blocks.Current(k.trust, snapshot.Certificate())
}
