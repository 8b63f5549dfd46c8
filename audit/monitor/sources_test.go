package monitor_test

// This file tests the monitor against bad sources. TestReplicasThatFallBehind and TestOneReplicaHidesNothing have the
// replicas that are only old or behind.

import (
	"errors"
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/audit/monitor"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// askFirst puts a replica of another ledger at the head of the monitor's list, and returns its subject in findings.
func (w *watched) askFirst(l *ledgertest.Ledger, configure ...func(*ledgertest.Replica)) string {
	replica := client(w.t, l.Serve(w.t, "replica-01", configure...))
	w.options.Replicas = slices.Insert(w.options.Replicas, 0, replica)
	return "replica/" + replica.Name
}

func closed(r *ledgertest.Replica) { r.Closed = true }

// A monitor that may not read measurements has to ask a replica when the meters last measured.
func TestACutOffReplicaDoesNotMakeAMeterSilent(t *testing.T) {
	w := watch(t, one(closed)(t))
	var m *statetest.Meter
	w.ledger.Do(func(n *statetest.Network) { m = n.Register("m-1") })
	w.look()
	cutOff := w.askFirst(w.ledger.Backup(t), closed)
	w.ledger.Do(func(n *statetest.Network) {
		n.NowUnix += 3600
		n.AcceptCaptures(m.Capture())
	})
	if got, want := w.look(), []string{"begins STALE_CHECKPOINT " + cutOff}; !slices.Equal(got, want) {
		t.Errorf("told %q, want %q", got, want)
	}
}

func TestB6_ALedgerUnderReplacedKeysIsNotAllClear(t *testing.T) {
	w := watch(t, one()(t))
	w.ledger.Do(func(n *statetest.Network) { w.options.Trust = n.RetiredTrust() })
	w.restart(nil)
	found, err := w.Look(t.Context())
	if !errors.Is(err, trust.ErrReplaced) {
		t.Errorf("got %v, want an error for replaced keys", err)
	}
	want := []string{"begins STALE_CHECKPOINT replica/" + w.options.Replicas[0].Name}
	if got := words(found); !slices.Equal(got, want) {
		t.Errorf("told %q, want %q", got, want)
	}
}

// The replica that missed the recovery comes first, has the longer ledger, and matches the monitor's trust bundle.
func TestC8_AReplicaFromBeforeARecoveryIsReported(t *testing.T) {
	w := watch(t, one()(t))
	dropped := w.ledger.Backup(t)
	dropped.Do(func(n *statetest.Network) {
		for _, id := range []string{"dropped-1", "dropped-2", "dropped-3"} {
			n.Register(id)
		}
	})
	missed := w.askFirst(dropped)
	w.ledger.Do(func(n *statetest.Network) { n.Recover() })
	want := []string{"happened BAD_CERTIFICATE " + missed, "happened CONFIGURATION network"}
	if got := w.look(); !slices.Equal(got, want) {
		t.Errorf("told %q, want %q", got, want)
	}
}

// The replaced root keys sign a recovery that drops their replacement. The monitor restarts with its old trust bundle.
func TestC8_OneForkedReplicaDoesNotDivertAMonitor(t *testing.T) {
	w := watch(t, one()(t))
	forked := w.ledger.Backup(t)
	forked.Do(func(n *statetest.Network) { n.Recover() })
	w.ledger.Do((*statetest.Network).ReplaceRootKeys)
	w.look()
	liar := w.askFirst(forked)
	w.ledger.Do(func(n *statetest.Network) { n.Register("m-1") })
	want := []string{"happened BAD_CERTIFICATE " + liar, "happened METER meter/m-1", "happened TWO_ROOTS " + liar}
	if got := w.look(); !slices.Equal(got, want) {
		t.Errorf("told %q, want %q", got, want)
	}
}

func TestAReplicaCannotWithholdARevealFromAMonitor(t *testing.T) {
	w := watch(t, one(closed)(t))
	w.askFirst(w.ledger, closed, func(r *ledgertest.Replica) { r.OnBlock = hideReveals })
	expectation := wire.MustEncode(&recordv1.CanaryExpectation{Salt: make([]byte, 32), Vectors: []*recordv1.CanaryVector{
		{MeterId: "m-1", Counter: 99, RawDigest: make([]byte, 32), Result: statetest.Result(0, 1, 2, 3)}}})
	w.ledger.Do(func(n *statetest.Network) {
		n.Register("m-1")
		subject := record.SubjectCanary("c-1")
		n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(subject), CanaryId: "c-1", NotifiedBody: "nb",
			Commitment: state.CanaryCommitment(expectation).Bytes()}, statetest.Body()))
		n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(subject), CanaryId: "c-1", NotifiedBody: "nb",
			Expectation: expectation, Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MISSING}},
			statetest.Body()))
	})
	if got := w.look(); !slices.Contains(got, "happened "+string(monitor.CanaryDiffers)+" canary/c-1") {
		t.Errorf("told %q, want the reveal", got)
	}
}

// hideReveals replaces each reveal in a block by its hash.
func hideReveals(b *ledgerv1.StreamBlocksResponse) error {
	for _, leaf := range b.GetLeaves() {
		r, err := record.Parse(leaf.GetRecord())
		if err == nil && r.GetStatement().GetPayloadType() == record.TypeCanaryReveal {
			leaf.Content = &ledgerv1.Leaf_Hash{Hash: tlog.LeafHash(leaf.GetRecord()).Bytes()}
		}
	}
	return nil
}
