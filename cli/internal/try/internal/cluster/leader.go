package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/system/sleep"
	"github.com/lacre-metrology/lacre/internal/text/remedy"
)

// Leader is the name under which Kill accepts the leading replica.
const Leader = "leader"

// electionTimeout bounds the wait for a leader. It is generous, for busy machines.
const electionTimeout = time.Minute

// findLeader waits until more than half of the replicas name the same running replica as their leader. One replica's
// answer is not enough, because it may still name a leader that has been replaced.
func (s *Supervisor) findLeader(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	replicas := s.Network.ByRole(recordv1.Role_ROLE_REPLICA)
	for {
		var running []string
		for _, replica := range replicas {
			if s.process(replica.ID).running() {
				running = append(running, replica.ID)
			}
		}
		if len(running) <= len(replicas)/2 {
			err := fmt.Errorf("no replica can lead with %d of %d running", len(running), len(replicas))
			return "", remedy.With(err, "name the node to kill")
		}

		votes := make(map[string]int)
		for _, id := range running {
			leader := s.leaderKnownTo(ctx, id)
			votes[leader]++
			if votes[leader] > len(replicas)/2 && slices.Contains(running, leader) {
				return leader, nil
			}
		}
		if err := sleep.For(ctx, 100*time.Millisecond); err != nil {
			return "", fmt.Errorf("the replicas have not agreed on a leader: %w", err)
		}
	}
}

// leaderKnownTo returns the leader that a replica names. It returns "" if the replica knows none or does not answer.
func (s *Supervisor) leaderKnownTo(ctx context.Context, replica string) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	connection, err := s.Network.Dial(replica, nil)
	if err != nil {
		return ""
	}
	defer connection.Close() //nolint:errcheck // it only reads.
	status, err := ledgerv1.NewLedgerServiceClient(connection).GetStatus(ctx, &ledgerv1.GetStatusRequest{})
	if err != nil {
		return ""
	}
	return status.GetLeader()
}
