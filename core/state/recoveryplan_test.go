package state_test

import (
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/envelope"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
)

// Replica 4 has replaced replica 3 on two chains. Replica 0 is lost, and replica 1 holds the other chain, on which
// replicas 0, 1 and 3 may have certified a block before the change.
func TestC8_ADraftCountsThePreviousReplicasUntilAChangeIsCertified(t *testing.T) {
	n := statetest.New(t, statetest.Options{})
	n.Replicas[3] = joined(t, n)
	head := n.Store.Head()
	other := elsewhere(head.Height+1, head.Size+3)
	for name, c := range map[string]struct {
		first, second func(*recordv1.RecoveryLock)
		refused       bool
	}{
		"cosigned":  {func(l *recordv1.RecoveryLock) { l.Locked, l.Head = other, other }, nil, true},
		"one chain": {nil, nil, false},
		"the change is certified": {func(l *recordv1.RecoveryLock) { l.Locked, l.Head = other, other },
			func(l *recordv1.RecoveryLock) { l.Certified = pointOf(head) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			locks := []*recordv1.Envelope{lockOf(n, 1), lockOf(n, 2), lockOf(n, 3)}
			for i, change := range []func(*recordv1.RecoveryLock){c.first, c.second} {
				if change != nil {
					locks[i] = lockOf(n, 1+i, change)
				}
			}
			checkDraft(t, n, c.refused, locks...)
		})
	}
	t.Run("held but not cosigned", func(t *testing.T) {
		checkDraft(t, n, true, lockOf(n, 2), lockOf(n, 3, func(l *recordv1.RecoveryLock) { l.Locked, l.Head = nil, other }))
	})
}

func checkDraft(t *testing.T, n *statetest.Network, refused bool, locks ...*recordv1.Envelope) {
	t.Helper()
	var envelopes []*envelope.Envelope
	for _, l := range locks {
		envelopes = append(envelopes, record.ToEnvelope(l))
	}
	_, err := state.PlanRecovery(n.Store, n.Store.Head(), envelopes, state.Options{})
	if (err != nil) != refused || refused && !strings.Contains(err.Error(), "may have been certified") {
		t.Errorf("the draft gives %v, want a refusal: %v", err, refused)
	}
	// Released builds accept these recoveries, so the transition must too.
	if o, _ := tryRecovery(n, signRecovery(n, recoveryOf(n, 4, locks...))); !o.Accepted {
		t.Errorf("the transition refuses the recovery: %s", o.Detail)
	}
}
