package ledger

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/tlog"
	replicav1 "github.com/lacre-metrology/lacre/gen/lacre/replica/v1"
)

// errLeftBehind stops a replica after the others have continued without it. The replica was cut off while it was
// removed, or while a replica unknown to it joined and became the leader. The ordering engine no longer delivers the
// blocks that record the change, so the replica fetches them when it is reopened.
var errLeftBehind = errors.New("the other replicas continue with blocks that this one does not have")

// leaderlessBound is how long a replica may be without a leader before it asks the others whether it is still a
// member. It is also the interval between such queries.
const leaderlessBound = 5 * time.Second

// leaderless measures how long this replica has been without a leader.
type leaderless struct {
	bound time.Duration
	since time.Time // zero while there is a leader
}

// long reports whether there has been no leader for the duration bound. It returns true once per such period.
func (l *leaderless) long(led bool, now time.Time) bool {
	switch {
	case led:
		l.since = time.Time{}
	case l.since.IsZero():
		l.since = now
	case now.Sub(l.since) >= l.bound:
		l.since = now
		return true
	}
	return false
}

// leftBehind asks the others whether they continue without this replica.
func (m *membership) leftBehind(ctx context.Context) bool {
	config, err := state.GetConfig(m.ledger.store)
	if err != nil {
		return false
	}
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers, _ := m.addresses.peers.Positions(asking, nil, 0) // a replica that does not answer is not counted
	why := whyLeftBehind(config, m.ledger.nodeID, m.ledger.machine.Head().Block.Height, answers)
	if why != "" {
		m.log.WarnContext(ctx, "this replica has no leader and the others continue without it: restarting to fetch the "+
			"missing blocks", "because", why)
	}
	return why != ""
}

// whyLeftBehind returns the evidence that more than F replicas continue without this one, or "" if there is none.
// Either their configuration does not name this replica although the local one does, or they have certified blocks
// that it lacks and can fetch after a restart. Only replicas in the local configuration count, and their answers can
// only cause a restart.
func whyLeftBehind(
	config *state.Config, self string, head uint64, answers map[string]*replicav1.PositionResponse,
) string {
	if config.Replica(self) == nil {
		return ""
	}
	count := make(map[string]*replicav1.PositionResponse)
	ahead := 0
	for id, a := range answers {
		if config.Replica(id) == nil || id == self {
			continue
		}
		count[id] = a
		if a.GetCertifiedHeight() > head {
			ahead++
		}
	}
	f := tlog.MaxFaulty(len(config.Message.GetReplicas()))
	to, fetchable := mostReported(count, reportsNeeded(config)) // the point up to which the next start will fetch
	switch {
	case excluded(count, f):
		return fmt.Sprintf("their configuration does not name it, though configuration %d, the newest here, does",
			config.Message.GetHeader().GetSequence())
	case ahead > f && fetchable && to.height > head:
		return fmt.Sprintf("%d of them have certified blocks above %d, the newest here", ahead, head)
	}
	return ""
}
