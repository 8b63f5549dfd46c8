package feeder

// This file tests the feeder against bad sources. It reads no statements, so withheld reveals do not concern it.

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// feederOf opens a feeder without a follower, which asks a replica of each ledger.
func (n *followedNetwork) feederOf(ledgers ...*ledgertest.Ledger) *Feeder {
	config := n.config
	config.Replicas = nil
	for _, l := range ledgers {
		replica := l.Serve(n.t, "replica")
		n.follow.Replicas = []follower.Endpoint{{Address: replica.Address, SPKI: replica.SPKI}}
		config.Replicas = append(config.Replicas, Replica{Name: replica.Address, Client: n.client()})
	}
	return n.open(config)
}

// wantWitnessed runs a round, and checks that the witnesses have cosigned the newest block of the sound ledger.
func (n *followedNetwork) wantWitnessed(f *Feeder) {
	n.t.Helper()
	round, err := f.Feed(n.t.Context())
	n.must(err)
	f.noteProblems(round, nil)
	n.served.Do(func(s *statetest.Network) {
		if !round.Reached || round.Root != s.Store.Head().Root {
			n.t.Errorf("%+v, want the sound ledger witnessed", round)
		}
	})
}

// untilTomorrow makes a ledger's certificates recent for the rest of the test.
func untilTomorrow(s *statetest.Network) { s.NowUnix = time.Now().Add(24 * time.Hour).Unix() }

func TestAFeederReportsThatItsReplicasAreCutOff(t *testing.T) {
	n := newFollowedNetwork(t)
	f := n.feederOf(n.served)
	n.wantWitnessed(f)
	if got := strings.Join(f.Problems(), "\n"); !strings.Contains(got, "has not heard from a quorum") {
		t.Errorf("problems %q, want the age of the checkpoint", got)
	}
}

func TestAFeederPassesOverAnOldReplica(t *testing.T) {
	for name, blocks := range map[string]int{"cut off from an idle ledger": 0, "behind": 2} {
		t.Run(name, func(t *testing.T) {
			n := newFollowedNetwork(t)
			old := n.served.Backup(t)
			n.served.Do(emptyBlocks(blocks))
			n.served.Do(untilTomorrow)
			f := n.feederOf(old, n.served)
			n.wantWitnessed(f)
			if got := f.Problems(); len(got) > 0 {
				t.Errorf("problems %q, want none", got)
			}
		})
	}
}

func TestB6_AFeederSignsNothingUnderReplacedKeys(t *testing.T) {
	n := newFollowedNetwork(t)
	n.served.Do(func(s *statetest.Network) { n.config.Trust = s.RetiredTrust() })
	f := n.feederOf(n.served)
	if round, err := f.Feed(t.Context()); !errors.Is(err, trust.ErrReplaced) || f.signed != nil {
		t.Errorf("%+v, %v; want nothing signed", round, err)
	}
}

func TestC8_AFeederPassesOverAReplicaFromBeforeARecovery(t *testing.T) {
	for _, reversed := range []bool{false, true} {
		n := newFollowedNetwork(t)
		dropped := n.served.Backup(t)
		dropped.Do(emptyBlocks(4))
		n.served.Do(func(s *statetest.Network) { s.Recover() })
		ledgers := []*ledgertest.Ledger{dropped, n.served}
		if reversed {
			slices.Reverse(ledgers)
		}
		n.wantWitnessed(n.feederOf(ledgers...))
	}
}
