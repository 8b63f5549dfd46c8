package client

import (
	"slices"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state/statetest"
)

// eachSelection runs a test for meter "a" and for all meters.
func eachSelection(t *testing.T, test func(w *world, meter string, follow followFunc)) {
	t.Parallel()
	for meter, follow := range map[string]followFunc{"a": followOne, AllMeters: followAll} {
		t.Run(meter, func(t *testing.T) {
			t.Parallel()
			test(newWorld(t, statetest.Options{}), meter, follow)
		})
	}
}

// catchUp checks the counters that CatchUp yields before it ends, and returns the last cursor.
func (w *world) catchUp(c *Client, meter string, cursor Cursor, want ...uint64) Cursor {
	w.Helper()
	var got []uint64
	for m, err := range c.CatchUp(w.patience(), meter, cursor) {
		w.must(err)
		got = append(got, m.Counter)
		cursor = m.Cursor
	}
	if !slices.Equal(got, want) {
		w.Errorf("got counters %v, want %v", got, want)
	}
	return cursor
}

func TestCatchUpEnds(t *testing.T) {
	eachSelection(t, func(w *world, meter string, follow followFunc) {
		c := w.open()
		w.catchUp(c, meter, "")
		w.certify(w.capture("a", 2)...)
		w.publish()
		cursor := w.catchUp(c, meter, "", 1, 2)
		w.catchUp(c, meter, cursor)

		w.certify(w.capture("a", 1)...)
		w.publish()
		w.catchUp(c, meter, cursor, 3)
		follow(w, c, cursor).want(3)
	})
}

func TestNoReplicaCanEndCatchUpEarly(t *testing.T) {
	eachSelection(t, func(w *world, meter string, _ followFunc) {
		w.certify(w.capture("a", 1)...)
		w.certify(w.capture("a", 1)...)
		w.publish()
		w.replicas[0].hidden.Store(2)
		w.replicas[0].dropsLeaf.Store(true)
		w.catchUp(w.open(), meter, "", 1, 2)
	})
}

func TestCatchUpFailsWithoutAReplica(t *testing.T) {
	eachSelection(t, func(w *world, meter string, _ followFunc) {
		w.config.MaxAge = 0
		c := w.open()
		c.config.Timeout = 1
		w.pull(c.CatchUp(w.patience(), meter, "")).fails(reason.NotReady)
		w.pull(c.CatchUp(w.patience(), "", "")).fails(reason.Malformed)
	})
}

func TestNowSkipsOnlyWhatIsCertified(t *testing.T) {
	eachSelection(t, func(w *world, meter string, follow followFunc) {
		c := w.open()
		empty, err := c.Now(w.Context(), meter)
		w.must(err)
		captures := w.capture("a", 4)
		w.certify(captures[0], captures[2])
		w.publish()
		w.replicas[0].extraCounters.Store(5)
		now, err := c.Now(w.Context(), meter)
		w.must(err)
		w.catchUp(c, meter, now)

		w.certify(captures[3])
		w.certify(captures[1])
		w.publish()
		follow(w, c, now).want(4, 2)
		w.catchUp(c, meter, empty, 1, 3, 4, 2)
	})
}

func TestC8_ARecoveryCanDropTheBlockOfNow(t *testing.T) {
	eachSelection(t, func(w *world, meter string, follow followFunc) {
		c := w.open()
		kept, err := c.Now(w.Context(), meter)
		w.must(err)
		recoverLedger := w.backUp()
		w.certify(w.capture("a", 1)...)
		w.publish()
		dropped, err := c.Now(w.Context(), meter)
		w.must(err)

		recoverLedger()
		w.certify(w.capture("a", 1)...)
		w.publish()
		follow(w, c, dropped).fails(reason.UnknownBlock)
		w.catchUp(c, meter, kept, 1)
	})
}
