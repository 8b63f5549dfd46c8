package client

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/receipt"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/platform/identity"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

func TestEveryCursorResumesInLedgerOrder(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		c := w.capture("a", 7)
		w.certify(c[4], c[5])
		w.certify(c[0], c[2], c[3])
		w.publish()
		client := w.open()
		f := follow(w, client, "")
		order := []uint64{5, 6, 1, 3, 4, 7, 2}
		var cursors []Cursor
		for i, counter := range order {
			if i == 5 { // a gap is filled while the program follows
				w.certify(c[6])
				w.certify(c[1])
				w.publish()
			}
			m := f.want(counter)
			if m.Assessment.Outcome != receipt.OutcomeUnchallenged || len(m.Measured) == 0 {
				w.Errorf("counter %d is %q with values %v", counter, m.Assessment.Headline, m.Measured)
			}
			cursors = append(cursors, m.Cursor)
		}

		w.certify(w.capture("a", 1)...)
		w.publish()
		for i, cursor := range cursors {
			follow(w, client, cursor).want(slices.Concat(order[i+1:], []uint64{8})...)
		}
	})
}

func TestFollowingSelectsItsMeters(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{0, 4} { // with and without a register
		w := newWorld(t, statetest.Options{RecordVersion: version})
		w.certify(w.capture("b", 2)...)
		w.certify(w.capture("a", 1)...)
		w.publish()
		if m := followOne(w, w.open(), "").want(1); m.Meter != "a" {
			t.Errorf("Follow delivered meter %s", m.Meter)
		}
		if m := followAll(w, w.open(), "").want(1, 2, 1); m.Meter != "a" {
			t.Errorf("FollowAll ended with meter %s", m.Meter)
		}
	}
}

func TestFollowingOutlastsStoppedAndLaggingReplicas(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		last := w.replicas[3]
		w.certify(w.capture("a", 2)...)
		w.publish(w.replicas[:3]...)
		f := follow(w, w.open(), "")
		cursor := f.want(1, 2).Cursor
		for _, r := range w.replicas[:3] {
			r.stop()
		}

		// The only replica is behind the cursor for longer than the timeout of other calls.
		resumed := w.open()
		resumed.config.Timeout = 1
		w.certify(w.capture("a", 1)...)
		polls := last.polls.Load()
		go func() {
			testwait.Until(w, "the client has retried", func() error {
				return testwait.Want(last.polls.Load() > polls+3, "it has not")
			})
			w.publish(last)
		}()
		follow(w, resumed, cursor).want(3)
		f.want(3)
	})
}

func TestC8_ADroppedCursorIsAnError(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		w.certify(w.capture("a", 1)...)
		recoverLedger := w.backUp()
		w.certify(w.capture("a", 2)...)
		w.publish()
		running := follow(w, w.open(), "")
		kept := running.want(1)
		dropped := running.want(2, 3)

		recoverLedger()
		check := func(f following) {
			w.Helper()
			e, ok := errors.AsType[*DroppedError](f.fails(reason.UnknownBlock))
			if !ok || e.From != kept.Index+2 { // after the header of its block
				w.Errorf("got %v, want the records after %d to be dropped", e, kept.Index)
			}
		}
		w.publish(w.replicas[1:]...) // one replica stays on the dropped blocks
		check(running)
		check(follow(w, w.open(), dropped.Cursor))

		w.certify(w.capture("a", 9)...) // the new history grows past the cursor
		w.publish(w.replicas[1:]...)
		check(follow(w, w.open(), dropped.Cursor))
		if m := follow(w, w.open(), kept.Cursor).want(2, 3); m.Index == dropped.Index {
			w.Error("the client resumed on the dropped blocks")
		}
	})
}

func TestC8_ARecoveryAfterTheCursorLosesNothing(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		w.certify(w.capture("a", 1)...)
		recoverLedger := w.backUp()
		for _, id := range []string{"c", "d", "e", "f"} {
			w.do(func(n *statetest.Network) { n.Register(id) })
		}
		w.publish()
		f := follow(w, w.open(), "")
		f.want(1)

		recoverLedger()
		w.certify(w.capture("a", 1)...)
		go func() { // the client first reads the blocks that the recovery drops
			testwait.Until(w, "the next round", func() error {
				return testwait.Want(w.replicas[1].polls.Load() > 0, "it has not begun")
			})
			w.publish()
		}()
		f.want(2)
	})
}

func TestC8_ARecoveryThatDropsTheCursorsConfiguration(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		recoverLedger := w.backUp()
		w.do(func(n *statetest.Network) { n.GiveEvidenceKey(statetest.OrganisationID(0)) })
		w.certify(w.capture("a", 1)...)
		w.publish()
		running := follow(w, w.open(), "")
		cursor := running.want(1).Cursor

		recoverLedger()
		w.publish()
		running.fails("") // replaced root keys could have signed such a recovery
		follow(w, w.open(), cursor).fails(reason.UnknownBlock)
	})
}

func TestC8_ARecoveryThatIsDatedBeforeTheDroppedConfiguration(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		backup := w.ledger.Backup(w)
		w.do(func(n *statetest.Network) {
			n.NowUnix += 10
			n.GiveEvidenceKey(statetest.OrganisationID(0))
		})
		w.certify(w.capture("a", 1)...)
		w.publish()
		cursor := follow(w, w.open(), "").want(1).Cursor

		w.ledger = backup
		w.do(func(n *statetest.Network) { n.Recover() })
		w.publish()
		follow(w, w.open(), cursor).fails(reason.UnknownBlock)
	})
}

func TestACursorOfAnotherCertifiedHistoryIsAnError(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		fork := w.ledger.Backup(w)
		c := w.capture("a", 2)
		w.certify(c[0])
		w.publish()
		cursor := follow(w, w.open(), "").want(1).Cursor
		w.ledger = fork
		w.certify(c[1])
		w.publish()
		follow(w, w.open(), cursor).fails(reason.UnknownBlock)
	})
}

func TestFollowAllRefusesABlockWithoutAMeasurement(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	w.certify(w.capture("a", 2)...)
	w.publish()
	for _, r := range w.replicas[:3] {
		r.dropsLeaf.Store(true)
	}
	followAll(w, w.open(), "").want(1, 2)
	w.replicas[3].dropsLeaf.Store(true)
	followAll(w, w.open(), "").fails("")
}

func TestFollowDeliversAHiddenMeasurementLate(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	w.certify(w.capture("a", 3)...)
	w.publish()
	w.replicas[0].hidden.Store(2)
	f := followOne(w, w.open(), "")
	cursor := f.want(1, 3).Cursor
	f.want(2)
	followOne(w, w.open(), cursor).want(2)
}

func TestAnOldBundleCannotHideAnObjection(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		c := w.capture("a", 2)
		w.certify(c[0])
		w.publish()
		f := follow(w, w.open(), "")
		f.want(1)

		w.certify(c[1])
		old := w.ledger.Backup(w)
		w.do(func(n *statetest.Network) { n.Accept(n.Sign(n.BrokenSeal("a", 1), statetest.Body())) })
		for _, r := range w.replicas[:3] {
			r.bundles.Store(old)
		}
		w.publish()
		if a := f.want(2).Assessment; a.Outcome != receipt.OutcomeContested {
			w.Errorf("the outcome is %s, want contested", a.Outcome)
		}
	})
}

func TestFollowAllAppliesTheTableOfEachCapture(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	for version := range 2 {
		w.do(func(n *statetest.Network) {
			n.Accept(n.Sign(n.Table("br"), statetest.Body()))
			n.NowUnix += 600
			if version == 0 {
				w.meters["c"] = n.Register("c")
				parameters := n.Parameters("c", (n.NowUnix+300)*statetest.Second)
				parameters.NationalTable = "br"
				n.Accept(n.Sign(parameters, statetest.Body()))
				n.NowUnix += 600
			}
		})
		w.do(func(n *statetest.Network) { n.Register(fmt.Sprint("other-", version)) }) // advances the ledger's time
		w.certify(w.capture("c", 1)...)
	}
	w.publish()
	f := followAll(w, w.open(), "")
	for version := uint32(1); version <= 2; version++ {
		if c := f.want(uint64(version)).Considered; c.Table == nil || c.Table.Version != version {
			t.Errorf("got table %+v, want version %d", c.Table, version)
		}
	}
}

func TestAReplicaCannotHideThatAMeasurementIsATest(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		c := w.capture("a", 2)
		w.certify(c[0])
		w.do(func(n *statetest.Network) { recordCanary(n, "test", c[1]) })
		w.publish() // these replicas do not mention the test in GetMeter
		if a := follow(w, w.open(), "").want(1, 2).Assessment; a.Outcome != receipt.OutcomeCanary {
			w.Errorf("the outcome is %s, want canary", a.Outcome)
		}
	})
}

func TestOnlyEnoughRefusalsEndFollowing(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		w.certify(w.capture("a", 1)...)
		w.publish()
		w.replicas[0].denies.Store(true)
		follow(w, w.open(), "").want(1)

		for _, r := range w.replicas {
			r.denies.Store(true)
		}
		w.replicas[0].stop()
		w.config.Timeout = 2 * testwait.Patience // the error must not wait for it
		follow(w, w.open(), "").fails(reason.PermissionDenied)
	})
}

func TestACursorIsBoundToItsNetworkAndSelection(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	w.certify(w.capture("a", 1)...)
	w.publish()
	c := w.open()
	one := followOne(w, c, "").want(1).Cursor
	all := followAll(w, c, "").want(1).Cursor

	followAll(w, c, one).fails(reason.Malformed)
	followOne(w, c, all).fails(reason.Malformed)
	w.pull(c.Follow(t.Context(), "b", one)).fails(reason.Malformed)
	w.pull(c.Follow(t.Context(), "", "")).fails(reason.Malformed)
	followOne(w, c, "1501").fails(reason.Malformed)
	other := newWorld(t, statetest.Options{Organisations: 5})
	followAll(other, other.open(), all).fails(reason.WrongNetwork)

	for i := range len(one) {
		damaged := []byte(one)
		damaged[i] ^= 1
		if _, err := Cursor(damaged).decode(); err == nil {
			t.Errorf("damage to byte %d is not noticed", i)
		}
	}
}

func TestCloseEndsFollowing(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		w.certify(w.capture("a", 1)...)
		w.publish()
		c := w.open()
		f := follow(w, c, "")
		f.want(1)
		c.Close()
		if err := f.fails(""); !errors.Is(err, errClosed) {
			w.Errorf("got %v, want %v", err, errClosed)
		}
	})
}

func TestOnlyTheLedgerReplacesAPinnedKey(t *testing.T) {
	t.Parallel()
	w := newWorld(t, statetest.Options{})
	var node statetest.Node
	w.do(func(n *statetest.Network) { node = n.Replicas[0].Node })
	w.ledger.TLS(t, node)
	w.certify(w.capture("a", 1)...)
	pinned := w.replicas[0].node.SPKI

	w.config.Replicas = []Node{{Address: w.serve("renewed").node.Address, SPKI: pinned}}
	_, err := Open(t.Context(), w.config)
	checkError(t, err, "")

	key, err := identity.NewNode(ledgertest.TLSKey("renewed"))
	w.must(err)
	w.do(func(n *statetest.Network) {
		registration := n.Registration(node, 0, [32]byte{})
		registration.Header = n.Header(record.SubjectNode(node.ID))
		spki := key.SPKI()
		registration.TlsSpki = spki[:]
		n.Accept(n.Sign(registration, statetest.Root(node.Organisation), node.Key))
	})
	w.config.Replicas[0].Address = w.serve("renewed").node.Address
	followAll(w, w.open(), "").want(1)
}

func TestAnAssessmentIsAsOfTheBlockThatWasRead(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		w.certify(w.capture("a", 1)...)
		w.publish()
		c := w.open()
		f := follow(w, c, "")
		first := f.want(1)
		known := first.Lives.KnownUnixNano

		w.do(func(n *statetest.Network) { n.NowUnix += 2 * 24 * 3600 })
		w.certify(w.capture("a", 1)...)
		w.publish()
		got := f.want(2).Assessment
		want := followOne(w, c, "").want(1, 2).Assessment
		if got.AsOf != want.AsOf || got.Headline != want.Headline || got.AsOf == first.Assessment.AsOf {
			w.Errorf("got %q (%s), want %q (%s)", got.Headline, got.AsOf, want.Headline, want.AsOf)
		}
		if first.Lives.KnownUnixNano != known {
			w.Error("a delivered measurement has changed")
		}
	})
}

func TestAFailedReadOfTheStatementsHidesNone(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		c := w.capture("a", 2)
		w.certify(c[0])
		w.publish()
		f := follow(w, w.open(), "")
		f.want(1)

		w.do(func(n *statetest.Network) {
			recordCanary(n, "test", c[1])
			n.Accept(n.Sign(n.Table("br"), statetest.Body()))
		})
		for _, r := range w.replicas[1:] {
			r.noRegister.Store(true)
		}
		w.publish()
		if a := f.want(2).Assessment; a.Outcome != receipt.OutcomeCanary {
			w.Errorf("the outcome is %s, want canary", a.Outcome)
		}
	})
}

func TestFollowingWaitsForARecentReplica(t *testing.T) {
	bothWays(t, func(w *world, follow followFunc) {
		w.config.MaxAge = 0
		w.certify(w.capture("a", 1)...)
		w.publish()
		c := w.open()
		c.config.Timeout = 1
		w.do(func(n *statetest.Network) {
			n.Accept(n.Sign(n.BrokenSeal("a", 1), statetest.Body()))
		})
		last := w.replicas[3]
		polls := last.polls.Load()
		go func() {
			testwait.Until(w, "the client has retried", func() error {
				return testwait.Want(last.polls.Load() > polls+3, "it has not")
			})
			w.do(func(n *statetest.Network) { n.NowUnix = time.Now().Unix() })
			w.publish(last)
		}()
		if a := follow(w, c, "").want(1).Assessment; a.Outcome != receipt.OutcomeContested {
			w.Errorf("the outcome is %s, want contested", a.Outcome)
		}
	})
}

func TestASlowCallerGetsRecentAssessments(t *testing.T) {
	t.Parallel()
	for _, read := range []func(*Client) iter.Seq2[*Measurement, error]{
		func(c *Client) iter.Seq2[*Measurement, error] { return c.FollowAll(t.Context(), "") },
		func(c *Client) iter.Seq2[*Measurement, error] { return c.Follow(t.Context(), "a", "") },
		func(c *Client) iter.Seq2[*Measurement, error] {
			return c.Measurements(t.Context(), "a", time.Time{}, time.Time{})
		},
	} {
		w := newWorld(t, statetest.Options{})
		w.certify(w.capture("a", 2)...)
		w.publish()
		c := w.open()
		f := w.pull(read(c))
		f.want(1)

		w.do(func(n *statetest.Network) { n.Accept(n.Sign(n.BrokenSeal("a", 1), statetest.Body())) })
		w.do(func(n *statetest.Network) { n.NowUnix = time.Now().Unix() })
		w.publish()
		c.config.MaxAge = time.Hour // the view of the first measurement is now too old
		if a := f.want(2).Assessment; a.Outcome != receipt.OutcomeContested {
			t.Errorf("the outcome is %s, want contested", a.Outcome)
		}
	}
}
