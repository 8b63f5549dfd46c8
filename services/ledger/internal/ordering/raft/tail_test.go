package raft

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// hashicorp/raft#697. A deposed leader has entries that nobody else has, and gets a snapshot that contradicts them.
func TestAFollowerWhoseTailContradictsASnapshotCatchesUp(t *testing.T) {
	// The others order a no-op and two entries, so the tail ends before, at and after the snapshot.
	for stale := 1; stale <= 6; stale++ {
		t.Run(fmt.Sprint(stale, " stale entries"), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				ids := []string{"a", "b", "c"}
				c := newCluster(t, func(config *Config) { config.TrailingLogs = NoTrailingLogs }, ids...)
				var awaitsSnapshot atomic.Value // the node that refuses entries until a snapshot arrives
				for _, id := range ids {
					c.nodes[id].seams.arrived = func(_ string, rpc hraft.RPC) error {
						switch m := rpc.Command.(type) {
						case *hraft.InstallSnapshotRequest:
							awaitsSnapshot.Store("")
						case *hraft.AppendEntriesRequest:
							if len(m.Entries) > 0 && awaitsSnapshot.Load() == id {
								return errors.New("first the snapshot")
							}
						}
						return nil
					}
				}
				c.start(ids...)
				first := c.propose("first", ids...)
				c.same(first.Index, ids...)
				old := c.leader(ids...)
				rest := without(ids, old.id)
				c.network.Isolate(old.id)
				awaitsSnapshot.Store(old.id)
				for range stale {
					old.engine.Submit(testContext(t), []byte("stale"))
				}
				testwait.Until(t, "the stale entries are in the log", func() error {
					got := old.engine.raft.LastIndex()
					return testwait.Want(got == first.Index+uint64(stale), "it ends at %d", got)
				})
				c.propose("second", rest...)
				covered := c.propose("third", rest...)
				c.same(covered.Index, rest...)
				for _, id := range rest {
					if err := c.nodes[id].engine.raft.Snapshot().Error(); err != nil {
						t.Fatal(err)
					}
				}
				c.network.Isolate()
				c.same(covered.Index, ids...)
				c.same(c.propose("fourth", ids...).Index, ids...)
				c.same(c.propose("fifth", ids...).Index, ids...)
			})
		})
	}
}
