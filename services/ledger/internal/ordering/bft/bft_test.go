package bft

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

// BenchmarkOrder keeps four entries of 512 KiB in flight, as the ledger does under load.
func BenchmarkOrder(b *testing.B) {
	c := newCluster(b, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "first")
	leader := c.nodes[c.leader(c.ids...)].engine
	var way [4]ordering.Proposal
	b.SetBytes(512 << 10)
	for i := 0; b.Loop(); i++ {
		entry := make([]byte, 512<<10)
		binary.BigEndian.PutUint64(entry, uint64(i))
		if before := way[i%len(way)]; before != nil {
			if _, err := before.Wait(b.Context()); err != nil {
				b.Fatal(err)
			}
		}
		way[i%len(way)] = leader.Submit(b.Context(), entry)
	}
}

func TestAllReplicasApplyTheSame(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	last := ""
	for i := range 40 {
		last = fmt.Sprintf("entry %d", i)
		if applied := c.submit(c.ids[i%4], last); applied.Response != last || applied.Index == 0 {
			t.Fatalf("applied %+v, want the response to %q", applied, last)
		}
	}
	c.same(last, c.ids...)
}

// BenchmarkOne submits small entries one at a time, as a single meter does on an idle network.
func BenchmarkOne(b *testing.B) {
	c := newCluster(b, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "first")
	leader := c.leader(c.ids...)
	for i := 0; b.Loop(); i++ {
		c.submit(leader, fmt.Sprintf("entry %d", i))
	}
}
