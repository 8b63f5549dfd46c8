package service

// This file tests the mirror against bad sources. TestB6_NothingIsStoredFromRetiredKeys has a ledger under replaced
// keys, and recovery_test.go has a database from before a recovery.

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	"github.com/lacre-metrology/lacre/core/trust"
	"github.com/lacre-metrology/lacre/core/wire"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	recordv1 "github.com/lacre-metrology/lacre/gen/lacre/record/v1"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/follower"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
	"github.com/lacre-metrology/lacre/services/mirror/internal/dbtest"
)

// askFirst starts a replica of another ledger, and makes it the first that the mirror asks.
func (w *world) askFirst(l *ledgertest.Ledger) {
	r := l.Serve(w.tb, "other")
	w.config.Ledger.Replicas = slices.Insert(w.config.Ledger.Replicas, 0,
		follower.Endpoint{Address: r.Address, SPKI: r.SPKI})
}

// untilTomorrow makes a ledger's certificates recent for the rest of the test.
func untilTomorrow(n *statetest.Network) { n.NowUnix = time.Now().Add(24 * time.Hour).Unix() }

func (r *running) becomesReady() {
	r.w.tb.Helper()
	testwait.Until(r.w.tb, "the mirror is ready", func() error {
		why := r.why()
		return r.want(len(why) == 0, "it reports %q", why)
	})
}

func TestWithoutAQuorumAMirrorKeepsItsRowsAndIsNotReady(t *testing.T) {
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.register("km 41", "a")
	w.pass(1, 90, "a")
	var last int64
	w.Do(func(n *statetest.Network) { last = n.Store.Head().BlockTimeUnixNano })
	m := w.start().sync()
	m.says("has not heard from a quorum")
	w.db.Want("SELECT outcome FROM measurements", "unchallenged")
	w.db.Want("SELECT as_of_ns FROM mirror", fmt.Sprint(last))

	w.Do(untilTomorrow) // an idle ledger has no new block, but renews its certificate
	m.becomesReady()
}

func TestAMirrorIsNotReadyOnTheStateOfAReplicaThatIsCutOff(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.register("km 41", "a")
	w.pass(1, 90, "a")
	w.askFirst(w.Backup(t))
	w.Do(func(n *statetest.Network) { n.NowUnix += 120 })
	w.breakSeal("a", 150)
	w.Do(untilTomorrow)
	w.start().becomesReady()
	w.db.Want("SELECT outcome FROM measurements", "contested")
}

func TestC8_AMirrorIsNotReadyOnTheStateOfAReplicaFromBeforeARecovery(t *testing.T) {
	testtier.Integration(t)
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.register("km 41", "a")
	recovered := w.Backup(t)
	w.pass(1, 90, "a")
	missed := w.Backup(t)
	missed.Do(untilTomorrow) // the replaced keys still sign
	w.askFirst(missed)
	recovered.Do(func(n *statetest.Network) { n.Recover() })
	w.Become(t, recovered)
	m := w.start()
	m.says(trust.ErrReplaced.Error())
	m.refuses("a recovery dropped block")
}

func TestAReplicaCannotWithholdARevealFromAMirror(t *testing.T) {
	t.Parallel()
	w := newWorld(t, dbtest.New(t, "sqlite"), statetest.Options{})
	w.register("km 41", "a")
	w.Do(func(n *statetest.Network) {
		capture := w.meters["a"].Capture()
		expectation := wire.MustEncode(&recordv1.CanaryExpectation{Salt: make([]byte, 32),
			Vectors: []*recordv1.CanaryVector{{MeterId: "a", Counter: capture.Sample.Counter,
				RawDigest: capture.Sample.RawDigest.Bytes(), Result: statetest.Result(0, 1)}}})
		subject := record.SubjectCanary("c-1")
		n.Accept(n.Sign(&recordv1.CanaryCommitment{Header: n.Header(subject), CanaryId: "c-1", NotifiedBody: "nb",
			Commitment: state.CanaryCommitment(expectation).Bytes()}, statetest.Body()))
		n.AcceptCaptures(capture)
		n.Accept(n.Sign(&recordv1.CanaryReveal{Header: n.Header(subject), CanaryId: "c-1", NotifiedBody: "nb",
			Expectation: expectation, Verdicts: []recordv1.CanaryVerdict{recordv1.CanaryVerdict_CANARY_VERDICT_MISMATCH}},
			statetest.Body()))
	})
	w.serve("hiding", func(r *ledgertest.Replica) { r.OnBlock = hideReveals })
	w.start().sync()
	w.db.Want("SELECT outcome FROM measurements", "canary")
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
