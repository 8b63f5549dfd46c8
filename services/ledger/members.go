package ledger

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/state"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/daemon"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// ErrRemoved is returned when a replica stops because the certified configuration no longer names it. Its directory
// is left unchanged.
var ErrRemoved = daemon.Retired("the certified configuration no longer names this replica")

const (
	// memberTimeout bounds one change of the engine's members. After that the configuration is reread, because it
	// may have changed.
	memberTimeout = 20 * time.Second
	// leaveTimeout is how long a removed replica keeps running if it does not learn that the ordering engine has
	// dropped it.
	leaveTimeout = 30 * time.Second
)

// membership keeps the ordering engine's members in line with the certified configuration (rule C6), and stops a
// replica that is removed or left behind.
type membership struct {
	ledger     *localLedger
	addresses  *addressBook
	leaderless leaderless // owned by follow
	log        *slog.Logger
}

// follow keeps the ordering engine's roster current (rule C6), and closes the connections of replicas that are no
// longer registered (R5). It returns ErrRemoved once both the configuration and the engine have dropped this replica,
// and errLeftBehind once the other replicas appear to have continued without it.
func (m *membership) follow(ctx context.Context, engine ordering.Orderer) error {
	var known [2]digest.Digest
	var roster ordering.Roster
	var leave time.Time // zero while this replica is not removed
	for {
		changed := m.ledger.collector.Changed()
		if _, led := engine.Leader(); m.leaderless.long(led, time.Now()) && m.leftBehind(ctx) {
			return errLeftBehind
		}
		// The roster changes only when an administrative record is applied or certified.
		now := [2]digest.Digest{m.ledger.collector.Newest().Block.Admin, m.ledger.machine.Head().Block.Admin}
		if now != known {
			engine.Recheck()
			var err error
			if roster, err = m.roster(); err != nil {
				m.log.ErrorContext(ctx, "the registrations cannot be read", "error", err)
			} else {
				known = now
			}
		}
		if now == known {
			if err := m.setRoster(ctx, engine, roster); err != nil && ctx.Err() == nil {
				m.log.WarnContext(ctx, "the ordering engine does not have the configuration's members yet; trying again",
					"error", err)
			}
		}
		if gone, err := m.removed(); err == nil && gone && !engine.IsLeader() {
			if leave.IsZero() {
				leave = time.Now().Add(leaveTimeout)
			}
			// While the engine still includes this replica, the others may need its vote.
			if !engine.Includes(m.ledger.nodeID) || time.Now().After(leave) {
				return m.logRemoval(ctx)
			}
		}
		select {
		case <-changed:
		case <-time.After(refreshInterval):
		case <-ctx.Done():
			return nil
		}
	}
}

func (m *membership) setRoster(ctx context.Context, engine ordering.Orderer, roster ordering.Roster) error {
	changing, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	return engine.Follow(changing, roster)
}

// logRemoval logs why this replica stops and returns ErrRemoved.
func (m *membership) logRemoval(ctx context.Context) error {
	config, err := state.GetConfig(m.ledger.store)
	if err != nil {
		return err
	}
	m.log.WarnContext(ctx, "this replica was removed from the network and is stopping permanently; its directory can "+
		"still be audited",
		"configuration", config.Message.GetHeader().GetSequence(), "block", config.Height)
	return ErrRemoved
}

// removed reports whether a certified configuration omits this replica, although it has cosigned before, and the
// replica has not been registered again.
func (m *membership) removed() (bool, error) {
	config, err := m.ledger.certifiedConfig()
	if err != nil || config == nil || config.Replica(m.ledger.nodeID) != nil || m.ledger.store.Lock().IsZero() {
		return false, err
	}
	joining, err := m.joining()
	return !slices.Contains(joining, m.ledger.nodeID), err
}

// joining lists the replicas that are waiting for a configuration to name them. They are not revoked, and were
// registered after the configuration in force. A replica that was registered earlier was skipped or removed by that
// configuration. Joining replicas receive the entries, so that they hold the block of their configuration and can
// cosign it.
func (m *membership) joining() ([]string, error) {
	config, err := m.ledger.certifiedConfig()
	if err != nil || config == nil {
		return nil, err
	}
	since, _, err := m.ledger.store.Block(config.Height)
	if err != nil {
		return nil, err
	}
	certified := m.ledger.collector.Newest().Block.Size
	registered, err := m.ledger.registered()
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, id := range registered {
		node, err := state.GetNode(m.ledger.store, id)
		if err != nil {
			return nil, err
		}
		at := node.GetRegistrationIndex()
		registeredSince := at >= since.Size && at < certified && config.Ended(node) == nil
		if registeredSince && node.GetRole() == int32(recordv1.Role_ROLE_REPLICA) && config.Replica(id) == nil {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// newestConfig returns the newest applied configuration. For a survivor that rejoins, it returns the recovery's until
// the replica has that block, because most replicas of the earlier configurations may be gone (rule C8).
func (l *localLedger) newestConfig() (*state.Config, error) {
	awaited, err := l.awaitedRecovery()
	if err != nil {
		return nil, err
	}
	if awaited != nil {
		return awaited.config, nil
	}
	return state.GetConfig(l.store)
}

// roster returns the participants according to the newest configuration.
func (m *membership) roster() (ordering.Roster, error) {
	config, err := m.ledger.newestConfig()
	if err != nil {
		return ordering.Roster{}, err
	}
	roster := ordering.Roster{
		Replicas: ordering.Replicas(config), Certified: config.Height <= m.ledger.collector.Newest().Block.Height,
	}
	if roster.Joining, err = m.joining(); err != nil {
		return ordering.Roster{}, err
	}
	registered, err := m.ledger.registered()
	if err != nil {
		return ordering.Roster{}, err
	}
	for _, id := range registered {
		waits, err := m.mayWait(config, id)
		if err != nil {
			return ordering.Roster{}, err
		}
		if waits {
			roster.Waiting = append(roster.Waiting, id)
		}
	}
	return roster, nil
}

// mayWait reports whether a node that already receives entries may keep receiving them. It must be a registered
// replica that the last change of configuration did not remove.
func (m *membership) mayWait(config *state.Config, id string) (bool, error) {
	before := state.Config{Message: config.Previous}
	if config.Previous != nil && before.Replica(id) != nil {
		return false, nil
	}
	node, err := state.GetNode(m.ledger.store, id)
	if err != nil || node == nil {
		return false, err
	}
	return config.Lapsed(node) == nil && node.GetRole() == int32(recordv1.Role_ROLE_REPLICA), nil
}
