package raft

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// Large entries are removed long before there are TrailingLogs of them. A replica that missed them catches up from a
// pointer, and every replica restarts from its shortened log.
func TestLogIsBoundedInBytes(t *testing.T) { simulate(t, testLogIsBoundedInBytes) }

func testLogIsBoundedInBytes(t *testing.T) {
	const limit, entryBytes, entries = 1 << 20, 50_000, 80
	ids := []string{"a", "b", "c"}
	c := newCluster(t, func(config *Config) { config.LogBytes = limit }, ids...)
	for _, n := range c.nodes { // Bootstrap alone would begin with a segment of the default size
		if err := os.RemoveAll(n.dir); err != nil {
			t.Fatal(err)
		}
		log, _, err := openStores(n.dir, testLogger(n.id), limit/logSegments)
		if err != nil {
			t.Fatal(err)
		}
		if err := log.Close(); err != nil {
			t.Fatal(err)
		}
		if err := Bootstrap(n.dir, ids, testLogger(n.id)); err != nil {
			t.Fatal(err)
		}
	}
	c.start(ids...)
	c.same(c.propose("first", ids...).Index, ids...)
	late := c.nodes[ids[(slices.Index(ids, c.leader(ids...).id)+1)%3]]
	rest := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == late.id })
	c.kill(late.id)
	for i := range entries {
		c.propose(fmt.Sprint(strings.Repeat("x", entryBytes), i), rest...)
	}
	for _, id := range rest {
		log := c.nodes[id].engine.log
		testwait.Until(t, "the log of "+id+" is shortened", func() error {
			size := logBytes(log.dir)
			return testwait.Want(size <= limit+limit/logSegments+entryBytes, "it has %d bytes, want about %d", size,
				limit)
		})
		if kept := logBytes(log.dir); kept < limit/2 {
			t.Errorf("the log of %s has only %d bytes, want about %d", id, kept, limit)
		}
	}
	c.start(late.id)
	c.same(c.propose("last", ids...).Index, ids...)
	if late.state.restores == 0 {
		t.Error("the late replica did not restore a pointer")
	}
	for _, id := range ids {
		c.kill(id)
	}
	c.start(ids...)
	c.same(c.propose("again", ids...).Index, ids...)
}

// logBytes returns the size of the segments in dir.
func logBytes(dir string) (bytes int64) {
	files, _ := filepath.Glob(filepath.Join(dir, segmentPattern))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}
