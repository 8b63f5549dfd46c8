package ledger

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/peers"
	"github.com/lacre-metrology/lacre/services/ledger/internal/steps"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

const (
	askInterval = 250 * time.Millisecond
	askTimeout  = 2 * time.Second
	askGrace    = askInterval // extra wait for further answers, once there are enough for rule C7
	maxHeight   = 1 << 62     // caps reported heights, so that a false one cannot overflow a promise
)

// startup prepares a replica to take part. It asks the others for their heights and for the highest block they have
// seen it sign (rule C7), and fetches the blocks it lacks (catchup.go).
//
// A replica that runs from an outdated disk has signed blocks that it has no record of. It promises to sign nothing
// up to the highest height that those blocks may have. The promise is written to disk before the replica signs
// anything, because the others forget what they saw and its own memory does not survive a restart.
type startup struct {
	ledger     *localLedger
	peers      *peers.Peers
	addresses  *addressBook
	leftBehind bool      // the others continued without this replica, so it fetches every missing block
	reported   positions // the reports at this start
	log        *slog.Logger
}

// run implements rule C7: before this replica signs anything, it hears from n-F replicas, including itself. If one
// of them holds a cosignature of this replica above the local lock, the disk is outdated. The replica then signs
// nothing below the height that askHeights finds, which may happen after the ordering has started. No quiet
// period is needed if the lock covers everything that the others hold. A replica that lacks many blocks fetches them
// first, so that it asks the current replicas.
//
// Known hole: answers are trusted without proof, so one lying replica can keep a starting replica from signing.
func (s *startup) run(ctx context.Context) error {
	for asked := 1; ; asked++ {
		config, err := s.ledger.newestConfig()
		if err != nil {
			return err
		}
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		answers, failures := s.peers.Positions(asking, func(answers map[string]*replicav1.PositionResponse) bool {
			others := summarise(config, s.ledger.nodeID, s.confirmed(answers))
			return others.heard >= others.needed
		}, askGrace)
		cancel()
		others := summarise(config, s.ledger.nodeID, s.confirmed(answers))
		awaits, err := s.ledger.store.AwaitsDecision()
		if err != nil {
			return err
		}
		if to, ok := s.fetchTarget(config, others, answers, asked, awaits); ok {
			if err := s.catchUp(ctx, to); err != nil {
				return err
			}
			continue
		}
		if others.heard >= others.needed && !awaits {
			// Certificates that were fetched may hold later cosignatures of this replica.
			others.seen = max(others.seen, s.ledger.collector.Seen(s.ledger.signer.Name()))
			if others.seen <= config.Message.GetRecovery().GetHeight() { // those were made with a key that has ended (C8)
				others.seen = 0
			}
			s.peers.Measure(ctx, maps.Keys(answers)) // the engine starts with timeouts that suit the measured round trips
			steps.Record("start", config.Message.GetHeader().GetSequence(), others.seen, slices.Sorted(maps.Keys(answers)))
			return s.enableSigning(ctx, others)
		}
		_, offered := mostReported(answers, 1)
		if asked%maxQueryRounds == 0 && len(answers) > 0 || offered && s.ledger.machine.Head().Block.Height == 0 {
			s.addresses.requestRoster() // the silent peers may have been removed, or may not have joined yet
		}
		if asked%maxQueryRounds == 1 {
			s.log.InfoContext(ctx, "waiting for other replicas before signing",
				"answers", others.heard, "needed", others.needed, "error", failures,
				"remedy", "start the other replicas or restore connectivity to them; lacre doctor --config lists them")
		}
		if err := sleep(ctx, askInterval); err != nil {
			return err
		}
	}
}

// confirmed returns the answers without those of peers whose TLS key is newer than this replica's ledger.
func (s *startup) confirmed(answers map[string]*replicav1.PositionResponse) map[string]*replicav1.PositionResponse {
	answers = maps.Clone(answers)
	maps.DeleteFunc(answers, func(id string, _ *replicav1.PositionResponse) bool { return s.peers.Unconfirmed(id) })
	return answers
}

// positions summarises what the other replicas in the configuration report about themselves and this one.
type positions struct {
	heard, needed int    // replicas that answered, and how many are needed; both include this replica
	applied       uint64 // highest block that any of them has applied
	seen          uint64 // highest block for which any of them has a cosignature from this replica
}

func summarise(config *state.Config, self string, answers map[string]*replicav1.PositionResponse) positions {
	n := len(config.Message.GetReplicas())
	p := positions{needed: n - tlog.MaxFaulty(n)}
	if config.Replica(self) != nil {
		p.heard = 1
	}
	for id, a := range answers {
		if config.Replica(id) == nil || id == self {
			continue // any node can be registered as a replica; only those in the configuration count
		}
		p.heard++
		p.applied, p.seen = max(p.applied, a.GetAppliedHeight()), max(p.seen, a.GetSeenHeight())
	}
	return p
}

// signFrom returns the height from which this replica may sign, given the others' reports, its lock, and its current
// promise not to sign. A new promise is needed if the others saw more than the lock and the promise cover, or if a
// restore has marked the disk as outdated. The new promise covers the blocks that the others applied and those that
// may be uncertified above them.
func (p positions) signFrom(lock, promised uint64, head fsm.Head) uint64 {
	if promised != storage.QuietUntilHeard && (p.seen <= lock || p.seen < promised) {
		return promised
	}
	return min(max(p.applied, p.seen, head.Block.Height), maxHeight) + uint64(head.MaxUncertified) + 1
}

// enableSigning lets the signer sign what rule C7 allows.
func (s *startup) enableSigning(ctx context.Context, others positions) error {
	lock, promised := s.ledger.store.Lock().Height, s.ledger.store.Quiet()
	s.reported = others
	if others.signFrom(lock, promised, s.ledger.machine.Head()) != promised {
		promised = storage.QuietUntilHeard
	}
	if err := s.promise(ctx, promised); err != nil {
		return err
	}
	return s.askHeights(ctx)
}

// askHeights finds the height from which a replica with an outdated disk may sign, if it is not known yet. That takes
// reports from a quorum of other replicas that sign: only then does an honest one have the newest certified block. The
// ledger cannot advance without such a quorum anyway.
func (s *startup) askHeights(ctx context.Context) error {
	if s.ledger.store.Quiet() != storage.QuietUntilHeard {
		return nil
	}
	config, err := state.GetConfig(s.ledger.store)
	if err != nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	quorum := int(config.Message.GetQuorum())
	heights := s.peers.Signing(asking, config.Message.GetReplicas(), quorum)
	if len(heights) < quorum {
		return nil
	}
	others := s.reported
	for _, height := range heights {
		others.applied = max(others.applied, height)
	}
	return s.ledger.machine.WhileInForce(config.Digest, func() error {
		first := others.signFrom(0, storage.QuietUntilHeard, s.ledger.machine.Head())
		steps.Record("promise", others.applied, first, slices.Sorted(maps.Keys(heights)))
		return s.promise(ctx, first)
	})
}

// keepAsking repeats askHeights until ctx ends, and then returns nil.
func (s *startup) keepAsking(ctx context.Context) (err error) {
	for err == nil && sleep(ctx, askInterval) == nil {
		err = s.askHeights(ctx)
	}
	return err
}

func (s *startup) promise(ctx context.Context, first uint64) error {
	switch {
	case first == storage.QuietUntilHeard:
		s.log.InfoContext(ctx, "this replica's disk is outdated: waiting for a quorum of other replicas that sign")
	case first > 0:
		s.log.WarnContext(ctx, "this replica's disk is older than what it has signed: signing is suspended",
			"lock", s.ledger.store.Lock().Height, "seen", s.reported.seen, "signs_from", first,
			"remedy", "do not restart another replica until that block is certified; an idle network makes empty "+
				"blocks up to it")
	}
	return s.ledger.machine.Promise(first)
}
