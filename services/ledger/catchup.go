package ledger

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

const (
	// fetchAbove is the largest number of missing blocks that a replica leaves to the ordering engine. If the engine's
	// log no longer has their entries, the engine makes the replica fetch them.
	fetchAbove = 1024
	// maxQueryRounds is the number of unsuccessful rounds of queries after which a replica assumes that its
	// configuration is outdated. The wait is also logged once per that many rounds.
	maxQueryRounds = 40
)

// syncPoint is a certified block and the ordering index of its entry.
type syncPoint struct{ height, index uint64 }

// fetchTarget returns the sync point up to which this replica should fetch blocks before it takes part in ordering. A
// replica that is a member of the configuration it knows, and lacks few blocks, fetches nothing: the ordering engine
// delivers them. A replica that holds blocks without raw vectors keeps fetching until it has the expiry decision that
// covers those vectors.
func (s *startup) fetchTarget(
	config *state.Config, others positions, answers map[string]*replicav1.PositionResponse, asked int, awaits bool,
) (syncPoint, bool) {
	to, ok := s.reportedPoint(config, answers)
	head := s.ledger.machine.Head().Block.Height
	if !ok || to.height <= head {
		return syncPoint{}, false
	}
	maxFaulty := tlog.MaxFaulty(len(config.Message.GetReplicas()))
	member := config.Replica(s.ledger.nodeID) != nil && !excluded(answers, maxFaulty)
	unanswered := others.heard < others.needed && asked > maxQueryRounds
	newKeys := len(s.confirmed(answers)) < len(answers)
	outdated := awaits || head == 0 || s.leftBehind || !member || s.ledger.machine.Restoring() || unanswered || newKeys
	return to, outdated || to.height-head > fetchAbove
}

// reportedPoint returns the sync point that enough peers report. config is the newest one that this replica knows.
func (s *startup) reportedPoint(
	config *state.Config, answers map[string]*replicav1.PositionResponse,
) (syncPoint, bool) {
	recovery := config.Message.GetRecovery()
	if recovery != nil && s.ledger.machine.Head().Block.Height == recovery.GetHeight() {
		// This replica rejoins. A lost replica that returns may have blocks that the recovery drops.
		answers = answersOf(ordering.NodeIDs(ordering.Replicas(config)), answers)
	}
	// After a recovery, fewer replicas may exist than the known configuration requires reports from. If fewer peers
	// than that are current members, all of them must agree.
	current := s.addresses.current()
	needed := reportsNeeded(config)
	if len(current) >= needed {
		return mostReported(answers, needed)
	}
	return mostReported(answersOf(current, answers), len(current))
}

// answersOf returns the answers of the given replicas.
func answersOf(ids []string, answers map[string]*replicav1.PositionResponse) map[string]*replicav1.PositionResponse {
	answers = maps.Clone(answers)
	maps.DeleteFunc(answers, func(id string, _ *replicav1.PositionResponse) bool { return !slices.Contains(ids, id) })
	return answers
}

// reportsNeeded returns how many replicas must report a sync point before this replica trusts it. With a wrong index
// this replica would skip entries and become unusable. Over Raft, the leader can cause the same harm anyway.
func reportsNeeded(config *state.Config) int {
	if config.Message.GetOrdering() == recordv1.Ordering_ORDERING_BFT {
		return tlog.MaxFaulty(len(config.Message.GetReplicas())) + 1
	}
	return 1
}

// mostReported returns the certified sync point that most answers report, preferring the highest in a tie. A sync
// point with fewer reports than the given minimum is ignored.
func mostReported(answers map[string]*replicav1.PositionResponse, least int) (best syncPoint, ok bool) {
	votes := make(map[syncPoint]int)
	for _, a := range answers {
		if a.GetCertifiedIndex() > 0 {
			votes[syncPoint{a.GetCertifiedHeight(), a.GetCertifiedIndex()}]++
		}
	}
	for p, n := range votes {
		if n < least {
			continue
		}
		if !ok || n > votes[best] || n == votes[best] && p.height > best.height {
			best, ok = p, true
		}
	}
	return best, ok
}

// excluded reports whether more than f replicas answer that their configuration does not name this replica.
func excluded(answers map[string]*replicav1.PositionResponse, f int) bool {
	without := 0
	for _, a := range answers {
		if !a.GetMember() {
			without++
		}
	}
	return without > f
}

// catchUp fetches the blocks up to a sync point. If fetching from the peers fails, it pauses and returns nil, so
// that the caller retries with a fresh sync point. It returns only this replica's own errors.
func (s *startup) catchUp(ctx context.Context, to syncPoint) error {
	s.leftBehind = false // if fetching fails, the ordering engine may still deliver the missing blocks
	err := s.ledger.machine.CatchUp(ctx, to.height, to.index)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case reason.Of(dataLoss(err)) == reason.DataLoss:
		return err
	}
	s.log.WarnContext(ctx, "not all missing blocks could be fetched; trying again",
		"height", s.ledger.machine.Head().Block.Height, "to", to.height, "error", err)
	if ended := sleep(ctx, askInterval); ended != nil {
		return errors.Join(ended, err)
	}
	return nil
}
