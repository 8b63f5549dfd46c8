//go:build unix

package ledger

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/core/reason"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/internal/testing/testtier"
)

// replaceByCopy puts a copy in the place of a file.
func replaceByCopy(path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".copy", content, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".copy", path)
}

func TestAnIdleReplicaStopsWhenItsFilesAreLost(t *testing.T) {
	testtier.Integration(t)
	orderingLog := "raft/log/*.wal"
	if *overBFT {
		orderingLog = "raft/votes"
	}
	moveAway := func(path string) error { return os.Rename(path, path+".moved") }
	for name, loss := range map[string]struct {
		pattern string
		lose    func(path string) error
	}{
		"database deleted":           {"store/store.db", os.Remove},
		"database replaced":          {"store/store.db", replaceByCopy},
		"segments deleted":           {"store/segments/*.seg", os.Remove},
		"ordering log deleted":       {orderingLog, os.Remove},
		"ordering log replaced":      {orderingLog, replaceByCopy},
		"ordering directory deleted": {"raft", os.RemoveAll},
		"data directory moved":       {".", moveAway},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c, m := running(t)
				c.same(four...)
				id := c.leader(four...)
				dataDir := c.nodes[id].config.DataDir
				paths, err := filepath.Glob(filepath.Join(dataDir, loss.pattern))
				c.must(err)
				c.must(loss.lose(paths[0]))

				if err := c.ends(id); reason.Of(err) != reason.DataLoss || !strings.Contains(err.Error(), paths[0]) {
					t.Fatalf("it ends with %v, want %s and %s", err, reason.DataLoss, paths[0])
				}
				if paths[0] != dataDir {
					c.refusesToStart(id, "while the replica was running")
				}
				rest := slices.DeleteFunc(slices.Clone(four), func(other string) bool { return other == id })
				c.measure(c.leader(rest...), m, 1)
			})
		})
	}
}

func TestAnIdleReplicaStopsWhenAFullSegmentIsLost(t *testing.T) {
	testtier.Integration(t)
	simulate(t, func(t *testing.T) {
		c, id := newCluster(t, statetest.Options{}), four[0]
		c.nodes[id].config.SegmentBytes = segmentBytes
		c.start(four...)
		via := c.leader(four...)
		c.approve(via)
		m := c.register(via, "meter-1")
		for c.store(id).Packed() == 0 {
			c.measure(via, m, 20)
		}
		c.same(four...)
		path := filepath.Join(c.nodes[id].config.StoreDir(), "segments", "0000000001.raw")
		c.must(os.Remove(path))
		if err := c.ends(id); reason.Of(err) != reason.DataLoss || !strings.Contains(err.Error(), path) {
			t.Fatalf("it ends with %v, want %s and %s", err, reason.DataLoss, path)
		}
	})
}
