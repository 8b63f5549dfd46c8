package bft

import (
	"errors"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// restoring is an Applier that cannot name its state.
type restoring struct{ *state }

func (restoring) Pointer() ([]byte, error) { return nil, errors.New("entries are being replayed") }

// C8: the only member could record no first landmark, and later applies its log again. A new replica needs that
// landmark, because an idle network never reaches the next one.
func TestC8_AReplayRecordsTheMissingFirstLandmark(t *testing.T) {
	testtier.Integration(t)
	c := newCluster(t, "a")
	c.add("new")
	a := c.nodes["a"]
	a.config.Applier = restoring{&state{changed: make(chan struct{}), cluster: c}}
	c.start("a")
	c.submit("a", "skipped")
	c.stop("a")

	a.config.Applier = a.state
	c.start("a", "new")
	c.same("skipped", "a", "new")
	if first, err := parseLandmark(a.engine.order.log.landmarks()[0]); err != nil || first.seq != 0 {
		t.Errorf("the first landmark is at decision %d (%v), want 0, where other members have theirs", first.seq, err)
	}
}

// C8: the only member could record no first landmark, and keeps what it has applied. It names its present state.
func TestC8_ALogWithoutLandmarksGetsOneAtTheStart(t *testing.T) {
	testtier.Integration(t)
	c := newCluster(t, "a")
	c.add("new")
	a := c.nodes["a"]
	a.config.Applier = restoring{a.state}
	c.start("a")
	c.submit("a", "applied")
	c.stop("a")

	a.config.Applier = a.state
	c.start("a", "new")
	c.same("applied", "a", "new")
}
