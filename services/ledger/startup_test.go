package ledger

import (
	"os"
	"testing"

	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
	"github.com/lacre-metrology/lacre/services/ledger/internal/certify"
	"github.com/lacre-metrology/lacre/services/ledger/internal/fsm"
	"github.com/lacre-metrology/lacre/services/ledger/internal/storage"
)

func TestC7_FromWhichHeightAReplicaSigns(t *testing.T) {
	head := fsm.Head{Block: state.BlockRef{Height: 40}, MaxUncertified: 16}
	for name, c := range map[string]struct {
		applied, seen, lock, promised, want uint64
	}{
		"an intact disk": {50, 40, 40, 0, 0},
		"a new replica":  {50, 0, 0, 0, 0},
		"an old disk":    {50, 45, 40, 0, 67},
		"an old disk, and the others are not further": {30, 41, 40, 0, 58},
		"a promise, and nobody remembers why":         {60, 0, 40, 67, 67},
		"a promise that covers what they saw":         {60, 45, 40, 67, 67},
		"an old disk again, from before the end":      {90, 80, 40, 67, 107},
		"a promise that was kept, and signed since":   {90, 80, 80, 67, 67},
		"restored, and nobody remembers":              {50, 0, 40, storage.QuietUntilHeard, 67},
		"restored, and they remember":                 {50, 45, 40, storage.QuietUntilHeard, 67},
	} {
		if got := (positions{applied: c.applied, seen: c.seen}).signFrom(c.lock, c.promised, head); got != c.want {
			t.Errorf("%s: signs from %d, want %d", name, got, c.want)
		}
	}
}

// A disk is rolled back while all others restart: they tell it all the same. Then all
// restart again and have forgotten: it keeps its promise, and no longer than it must.
func TestC7_ThePromiseOutlivesEverybodysRestart(t *testing.T) {
	testtier.Integration(t)
	simulate(t, testC7_ThePromiseOutlivesEverybodysRestart)
}

func testC7_ThePromiseOutlivesEverybodysRestart(t *testing.T) {
	c, m := running(t)
	c.same(four...)
	old := c.follower(four...)
	n, backup := c.nodes[old], t.TempDir()+"/backup"
	c.halt(old)
	copyDir(t, n.config.DataDir, backup)
	c.start(old)
	for range 2 {
		c.measure(c.leader(four...), m, 1)
	}
	c.same(four...)
	signed, name := c.mirror.Store.Head().Height, state.CosignerName(c.trust().Origin(), old)
	for _, id := range four {
		c.until("the others have its cosignature",
			func() bool { return c.nodes[id].service.ledger.collector.Seen(name) == signed })
	}
	c.halt(four...)
	copyDir(t, backup, n.config.DataDir)
	c.start(four...)
	promised, lock := c.promised(old), n.service.ledger.store.Lock().Height
	if bound := signed + uint64(c.mirror.Config.Limits.MaxUncertifiedBlocks); promised <= bound {
		t.Errorf("it promises silence below block %d, and may have signed up to %d", promised, bound)
	}
	c.measure(c.leader(four...), m, 1)
	c.same(four...)

	c.halt(four...)
	for _, id := range four {
		if err := os.Remove(certify.SeenFile(c.nodes[id].config.DataDir)); err != nil && id != old {
			t.Errorf("%s kept nothing of what it saw: %v", id, err)
		}
	}
	c.start(four...)
	c.until("it signs again", func() bool { return n.service.ledger.store.Lock().Height > lock })
	if again := n.service.ledger.store.Lock().Height; again != promised {
		t.Errorf("it signs block %d, its promise was up to %d", again, promised)
	}
	c.until("the promise ends", func() bool { return n.service.ledger.store.Quiet() == 0 })
}
