package follower

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/benchtest"
	"github.com/lacre-metrology/lacre/core/signature"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/platform/ledgertest"
)

// mixed is a ledger whose newest block has statements between its measurements.
func mixed(t *testing.T) *ledgertest.Ledger {
	t.Helper()
	l := populatedUnder(t, replayedVersion)
	l.Do(func(n *statetest.Network) {
		m := n.Register("meter-02")
		n.AcceptCaptures(m.Capture(), m.Capture(), m.Capture(), m.Capture(), m.Capture())
		b := n.Begin()
		submit := func(records, raw [][]byte) {
			outcomes, err := b.Submit(statetest.Parse(records, raw))
			if err != nil || !outcomes[0].Accepted {
				t.Fatal(outcomes, err)
			}
		}
		for _, name := range []string{"meter-03", "meter-04"} {
			batch := n.Batch(m.Capture(), m.Capture(), m.Capture(), m.Capture(), m.Capture(), m.Capture())
			submit(batch.Records(), batch.Raw)
			submit([][]byte{n.Sign(n.MeterRegistration(name, statetest.Key(name)), statetest.Body())}, nil)
		}
		n.Apply(b)
	})
	return l
}

// What a follower knows is the same to the byte, whether it is sent hashes or subtrees,
// and whichever it was sent before.
func TestSubtreesAndHashesLeadToTheSameState(t *testing.T) {
	l := mixed(t)
	var want []byte
	for _, c := range []struct {
		name  string
		block func(height uint64) *ledgerv1.StreamBlocksResponse
	}{
		{"hashes", l.Block},
		{"subtrees", l.Folded},
		{"by turns", func(height uint64) *ledgerv1.StreamBlocksResponse {
			if height%2 == 0 {
				return l.Block(height)
			}
			return l.Folded(height)
		}},
	} {
		chain := newChain(networkID(l), signature.Direct{})
		for height := range l.Height() + 1 {
			if _, err := chain.add(c.block(height)); err != nil {
				t.Fatalf("%s: %v", c.name, err)
			}
		}
		got := encode(chain.networkID, chain.certified, chain.tree)
		if want == nil {
			want = got
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%s lead to another state", c.name)
		}
	}
	if hashes, subtrees := len(l.Block(l.Height()).Leaves), len(l.Folded(l.Height()).Leaves); subtrees >= hashes {
		t.Errorf("%d hashes became %d subtrees", hashes, subtrees)
	}
}

// A request allows subtrees, but does not require them.
func TestFollowsReplicasWithAndWithoutSubtrees(t *testing.T) {
	l := mixed(t)
	for _, without := range []bool{false, true} {
		var subtrees atomic.Bool
		f := open(t, l, l.Serve(t, "replica", func(r *ledgertest.Replica) {
			r.NoSubtrees = without
			r.OnBlock = func(b *ledgerv1.StreamBlocksResponse) error {
				if b.Leaves[0].GetSubtree() != nil {
					subtrees.Store(true)
				}
				return nil
			}
		}))
		stop := start(t, f.Run)
		mustSee(t, f, l)
		stop()
		if subtrees.Load() == without {
			t.Errorf("without subtrees %v, sent subtrees %v", without, subtrees.Load())
		}
	}
}

func TestS6_LyingSubtreesAreRefused(t *testing.T) {
	l := mixed(t)
	last := l.Height()
	for _, c := range []struct {
		name string
		lie  func(b *ledgerv1.StreamBlocksResponse)
		want string
	}{
		{"another hash", func(b *ledgerv1.StreamBlocksResponse) { b.Leaves[0].GetSubtree().Hash[7] ^= 1 },
			"certificate has size"},
		{"a short hash", func(b *ledgerv1.StreamBlocksResponse) { b.Leaves[0].GetSubtree().Hash = []byte{1} },
			"leaf 0 of block"},
		{"nothing", func(b *ledgerv1.StreamBlocksResponse) { b.Leaves[0].GetSubtree().Reset() }, "leaf 0 of block"},
		{"too many leaves", func(b *ledgerv1.StreamBlocksResponse) { b.Leaves[0].GetSubtree().Level = 5 },
			"the header counts 16 records"},
		{"2^32 leaves, which are 0 in 32 bits",
			func(b *ledgerv1.StreamBlocksResponse) { b.Leaves[0].GetSubtree().Level = 32 }, "the header counts 16 records"},
		{"2^64 leaves, which are 0 in 64 bits",
			func(b *ledgerv1.StreamBlocksResponse) { b.Leaves[0].GetSubtree().Level = 64 }, "the header counts 16 records"},
		{"one left out", func(b *ledgerv1.StreamBlocksResponse) { b.Leaves = b.Leaves[1:] }, "record_count"},
		{"in another place", func(b *ledgerv1.StreamBlocksResponse) {
			for i, leaf := range b.Leaves {
				if next := b.Leaves[i+1]; leaf.GetSubtree().GetLevel() != next.GetSubtree().GetLevel() &&
					next.GetSubtree() != nil {
					b.Leaves[i], b.Leaves[i+1] = next, leaf
					return
				}
			}
		}, "no subtree of level"},
		{"a statement is hidden", func(b *ledgerv1.StreamBlocksResponse) {
			s := statement(b)
			hash := tlog.LeafHash(s.GetRecord())
			s.Content = &ledgerv1.Leaf_Subtree{Subtree: &ledgerv1.Subtree{Hash: hash[:]}}
		}, "admin"},
	} {
		chain := newChain(networkID(l), signature.Direct{})
		for height := range last {
			if _, err := chain.add(l.Folded(height)); err != nil {
				t.Fatal(err)
			}
		}
		block := l.Folded(last)
		c.lie(block)
		if _, err := chain.add(block); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
		if got := chain.certified.head.Height; got != last-1 {
			t.Errorf("%s: certified up to %d, want %d", c.name, got, last-1)
		}
	}
}

// BenchmarkBlock is what a follower does for a block of 512 measurements, without its
// certificate.
func BenchmarkBlock(b *testing.B) {
	const measurements = 512
	l := ledgertest.New(b, statetest.Options{RecordVersion: replayedVersion})
	l.Do(func(n *statetest.Network) {
		n.Approve()
		m := n.Register("meter-01")
		captures := make([]*statetest.Capture, measurements)
		for i := range captures {
			captures[i] = m.Capture()
		}
		n.AcceptCaptures(captures...)
	})
	for name, block := range map[string]func(uint64) *ledgerv1.StreamBlocksResponse{"hashes": l.Block,
		"subtrees": l.Folded} {
		b.Run("sent="+name, func(b *testing.B) {
			chain := newChain(networkID(l), signature.NewCache(cacheSize))
			for height := range l.Height() {
				if _, err := chain.add(l.Block(height)); err != nil {
					b.Fatal(err)
				}
			}
			last := block(l.Height())
			last.Certificate = nil
			sent, err := proto.Marshal(last)
			if err != nil {
				b.Fatal(err)
			}
			benchtest.Loop(b, measurements, func() {
				received := new(ledgerv1.StreamBlocksResponse)
				if err := proto.Unmarshal(sent, received); err != nil {
					b.Fatal(err)
				}
				if _, err := chain.add(received); err != nil {
					b.Fatal(err)
				}
				chain.forget()
			})
			b.ReportMetric(float64(len(sent))/measurements, "bytes/measurement")
		})
	}
}
