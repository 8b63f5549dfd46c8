package ledger

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
)

// standsStillAfter is how long a replica may be silent, and how long a block may wait for its certificate. A running
// replica cosigns every second.
const standsStillAfter = 5 * time.Second

// stalledAfter is the time limit for three conditions: there is no leader, submissions wait while nothing is ordered,
// or a replica leaves new blocks unsigned. A leader change between continents takes less time.
const stalledAfter = 10 * time.Second

// standstill detects when certification has stopped, and which replicas are missing. It compares only local times,
// never the clocks of different replicas. The newest certificate's time does not show a standstill. It advances as
// long as some replicas sign, because their cosignatures are combined with the last ones of the replicas that are
// gone.
type standstill struct {
	log    *slog.Logger
	link   func(id string) ledgerv1.Participation // returns the result of the probes; nil means that all succeed
	begun  time.Time
	stamps map[string]stamp

	height   uint64 // the newest certified block
	moved    time.Time
	grown    time.Time // when height last changed
	reported bool
	spare    atomic.Pointer[int64] // signing replicas minus the quorum; nil while unknown
	stands   atomic.Bool

	index      uint64    // the newest applied entry
	ordered    time.Time // when ordering last advanced, or had a leader and no backlog
	stalled    bool      // whether the time in the previous field is too long ago
	cutOffFrom []string  // replicas that fail their probes; set only if the others do not form a quorum
	judged     atomic.Pointer[map[string]ledgerv1.Participation]
}

// stamp is the newest time stamp received from a replica.
type stamp struct {
	unix    uint64
	arrived time.Time // zero for a stamp from before this process started

	// unsignedHeight is the height of a block that the replica has not signed, although it was heard from while the
	// block was certified. It is 0 if there is no such block.
	unsignedHeight uint64
	since          time.Time
	behind         bool // the replica had still not signed that block when another was certified stalledAfter later
}

// assess updates the stamp from a replica's newest cosignature, and returns the replica's participation. The flag
// (grown) reports whether the certified height has just changed.
func (s *stamp) assess(c *ledgerv1.Cosigner, certified uint64, grown bool, now time.Time) ledgerv1.Participation {
	if s.unix != c.GetTimestampUnix() {
		s.unix, s.arrived = c.GetTimestampUnix(), now
	}
	silent := s.arrived.IsZero() || now.Sub(s.arrived) > standsStillAfter
	if silent || c.GetHeight() >= s.unsignedHeight {
		s.unsignedHeight, s.behind = 0, false
	}
	switch {
	case silent:
		return ledgerv1.Participation_PARTICIPATION_SILENT
	case grown && s.unsignedHeight == 0 && c.GetHeight() < certified:
		s.unsignedHeight, s.since = certified, now
	case grown && s.unsignedHeight > 0:
		s.behind = now.Sub(s.since) > stalledAfter
	}
	if s.behind {
		return ledgerv1.Participation_PARTICIPATION_BEHIND
	}
	return ledgerv1.Participation_PARTICIPATION_ACTIVE
}

// participation returns the newest assessment of a replica.
func (s *standstill) participation(id string) ledgerv1.Participation {
	if judged := s.judged.Load(); judged != nil {
		if p, ok := (*judged)[id]; ok {
			return p
		}
	}
	return ledgerv1.Participation_PARTICIPATION_UNKNOWN
}

// observeOrdering records whether a leader is known, whether submissions are waiting here, and the newest applied
// entry.
func (s *standstill) observeOrdering(led, waiting bool, index uint64) {
	now := time.Now()
	if s.ordered.IsZero() || index != s.index || led && !waiting {
		s.index, s.ordered = index, now
	}
	s.stalled = now.Sub(s.ordered) > stalledAfter
}

// observe records the newest applied and certified heights, the state of the cosigners, and the quorum size. It
// returns the missing replicas.
func (s *standstill) observe(ctx context.Context, applied, certified uint64, heard []*ledgerv1.Cosigner,
	quorum int) (missing []string) {
	now := time.Now()
	if s.begun.IsZero() {
		s.begun, s.stamps = now, make(map[string]stamp)
	}
	grown := certified != s.height
	if grown {
		s.height, s.grown = certified, now
	}
	if grown || applied == certified {
		s.moved = now
	}
	judged := make(map[string]ledgerv1.Participation, len(heard))
	s.cutOffFrom = nil
	for _, c := range heard {
		id := c.GetNodeId()
		last, known := s.stamps[id]
		if !known {
			last.unix = c.GetTimestampUnix()
		}
		judged[id] = last.assess(c, certified, grown, now)
		s.stamps[id] = last
		if s.link != nil {
			if p := s.link(id); p != ledgerv1.Participation_PARTICIPATION_ACTIVE {
				judged[id], s.cutOffFrom = p, append(s.cutOffFrom, id)
			}
		}
		if judged[id] != ledgerv1.Participation_PARTICIPATION_ACTIVE {
			missing = append(missing, id)
		}
	}
	if len(heard)-len(s.cutOffFrom) >= quorum {
		s.cutOffFrom = nil
	}
	if now.Sub(s.begun) <= standsStillAfter {
		return nil // a process that has just started has not heard from any replica yet
	}
	spare := int64(len(heard) - len(missing) - quorum)
	s.spare.Store(&spare)
	s.judged.Store(&judged)
	stands := spare < 0 && now.Sub(s.grown) > standsStillAfter || now.Sub(s.moved) > standsStillAfter || s.stalled
	s.stands.Store(stands)
	switch {
	case stands && !s.reported:
		s.log.ErrorContext(ctx, "certification has stalled and meters get no receipts",
			"signing", len(heard)-len(missing), "needed", quorum, "missing", strings.Join(missing, ", "),
			"applied", applied, "certified", certified, "remedy", "run lacre status for the cause and remedy")
	case !stands && s.reported:
		s.log.InfoContext(ctx, "certification has resumed", "certified", certified)
	}
	s.reported = stands
	return missing
}

// signsFrom returns the height at which this replica resumes signing, while rule C7 forbids it to sign. It returns 0
// if the replica is signing or is not in the configuration.
func (l *localLedger) signsFrom() uint64 {
	first := l.signer.First()
	if first <= min(l.machine.Head().Block.Height, l.collector.Newest().Block.Height+1) {
		return 0
	}
	if config, err := state.GetConfig(l.store); err != nil || config.Replica(l.nodeID) == nil {
		return 0
	}
	return first
}

// silent reports whether this replica may already have signed at the height that it would sign now (rule C7).
func (l *localLedger) silent() bool { return l.signer.First() > l.collector.Newest().Block.Height }

// reasons holds the reasons why a replica is not ready, for its operator.
type reasons struct{ list atomic.Pointer[[]string] }

func (r *reasons) set(list []string) {
	if old := r.list.Load(); old == nil || !slices.Equal(*old, list) {
		r.list.Store(&list)
	}
}

func (r *reasons) get() []string {
	if list := r.list.Load(); list != nil {
		return *list
	}
	return nil
}
