package blocks_test

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
	"github.com/lacre-metrology/lacre/core/receipt/receipttest"
	"github.com/lacre-metrology/lacre/core/record"
	"github.com/lacre-metrology/lacre/core/state"
	"github.com/lacre-metrology/lacre/core/state/statetest"
	"github.com/lacre-metrology/lacre/core/tlog"
	ledgerv1 "github.com/lacre-metrology/lacre/gen/lacre/ledger/v1"
	"github.com/lacre-metrology/lacre/internal/reading/blocks"
	"github.com/lacre-metrology/lacre/internal/reading/blocks/blockstest"
)

// aged returns a ledger with a block of two measurements every 10 s. Every tenth block registers a meter instead.
func aged(t testing.TB, count int) (*blockstest.Replica, *blocks.Ledger) {
	t.Helper()
	n := statetest.New(t, statetest.Options{})
	n.Approve()
	m := n.Register("m")
	for i := len(n.Store.Blocks); i < count; i++ {
		if i%3 > 0 { // some neighbours have the same time
			n.NowUnix += 10
		}
		if i%10 == 0 {
			n.Register(fmt.Sprintf("m-%d", i))
		} else {
			n.AcceptCaptures(m.Capture(), m.Capture())
		}
	}
	r := &blockstest.Replica{Network: n, Every: 4}
	l, err := blocks.Open(t.Context(), r, (&receipttest.Network{Network: n}).Trust())
	if err != nil {
		t.Fatal(err)
	}
	return r, l
}

func collect(t *testing.T, l *blocks.Ledger, from, until uint64, view ledgerv1.StreamView) (refs []state.BlockRef,
	err error) {
	for b, err := range l.Read(t.Context(), from, until, view) {
		if err != nil {
			return refs, err
		}
		refs = append(refs, b.BlockRef)
	}
	return refs, nil
}

func TestReadCostsItsBlocksAndOneHeader(t *testing.T) {
	r, l := aged(t, 40)
	all := r.Network.Store.Blocks
	if l.Head != all[39] {
		t.Fatalf("the head is %+v, want %+v", l.Head, all[39])
	}
	for _, r.IgnoresLimit = range []bool{false, true} {
		for _, view := range []ledgerv1.StreamView{blocks.Statements, blocks.Records} {
			for from := range uint64(42) {
				r.Sent.Store(0)
				want := all[min(from, 40):min(from+3, 40)]
				got, err := collect(t, l, from, from+3, view)
				if err != nil || !slices.Equal(got, want) || r.Sent.Load() > int64(len(want))+1 {
					t.Fatalf("%v from %d: %d blocks for %d sent (%v)", view, from, len(got), r.Sent.Load(), err)
				}
			}
		}
	}
}

func TestRecordIsProvenUnderEveryHead(t *testing.T) {
	r, _ := aged(t, 20)
	store := r.Network.Store
	nodes := store.Nodes()
	for _, head := range store.Blocks {
		for index := range head.Size {
			_, path, err := blocks.At(r, head).Record(t.Context(), index)
			if want, _ := tlog.InclusionProof(nodes, index, head.Size); err != nil || !slices.Equal(path, want) {
				t.Fatalf("record %d of %d: %v", index, head.Size, err)
			}
		}
	}
}

func TestRootAtIsProvenForEverySize(t *testing.T) {
	r, _ := aged(t, 20)
	store := r.Network.Store
	var leaves []digest.Digest
	for _, leaf := range store.Leaves {
		leaves = append(leaves, tlog.LeafHash(leaf))
	}
	for _, head := range store.Blocks {
		for size := range head.Size + 2 {
			root, _, err := blocks.At(r, head).RootAt(t.Context(), size)
			if exists := size > 0 && size <= head.Size; exists != (err == nil) || exists && root != tlog.RootOf(leaves[:size]) {
				t.Fatalf("%d of %d records: root %s, %v", size, head.Size, root.Short(), err)
			}
		}
		head.Root[0]++
		if _, _, err := blocks.At(r, head).RootAt(t.Context(), 3); !errors.Is(err, blocks.ErrRefuted) {
			t.Fatalf("another tree of %d records: %v", head.Size, err)
		}
	}
}

func TestSearchReadsALogarithmOfTheHeaders(t *testing.T) {
	r, l := aged(t, 64)
	all := r.Network.Store.Blocks
	for _, ref := range all {
		for _, at := range []int64{ref.BlockTimeUnixNano, ref.BlockTimeUnixNano + 1} {
			r.Sent.Store(0)
			want := sort.Search(len(all), func(i int) bool { return all[i].BlockTimeUnixNano >= at })
			if got, err := l.Search(t.Context(), at); err != nil || got != uint64(want) || r.Sent.Load() > 7 {
				t.Fatalf("block %d for %d sent (%v), want block %d", got, r.Sent.Load(), err, want)
			}
		}
	}
}

func TestSearchIsNotMisled(t *testing.T) {
	r, l := aged(t, 32)
	for _, shown := range []uint64{3, 30} { // in place of block 15, where the search begins
		r.Serve = func(b *blocks.Served, view ledgerv1.StreamView) []*blocks.Served {
			if b.GetHeight() == 15 {
				header := r.Block(shown, view).GetLeaves()
				forged, _ := record.Parse(header[len(header)-1].GetRecord())
				honest, _ := record.Parse(b.Leaves[len(b.Leaves)-1].GetRecord())
				honest.GetBlockHeader().BlockTimeUnixNano = forged.GetBlockHeader().GetBlockTimeUnixNano()
				leaf, _ := record.Encode(honest)
				b.Leaves[len(b.Leaves)-1].Content = &ledgerv1.Leaf_Record{Record: leaf}
			}
			return []*blocks.Served{b}
		}
		at := r.Network.Store.Blocks[map[uint64]int{3: 8, 30: 22}[shown]].BlockTimeUnixNano
		if got, err := l.Search(t.Context(), at); !errors.Is(err, blocks.ErrRefuted) {
			t.Errorf("with the time of block %d: block %d (%v)", shown, got, err)
		}
	}
}

func TestReadYieldsNothingThatIsNotCertified(t *testing.T) {
	r, l := aged(t, 30)
	for name := range blockstest.Lies {
		for view, height := range map[ledgerv1.StreamView]uint64{blocks.Records: 21, blocks.Statements: 20} {
			r.Lie(name, height, view)
			if got, err := collect(t, l, 18, 25, view); !errors.Is(err, blocks.ErrRefuted) || len(got) > 0 {
				t.Errorf("%s in %v: %d blocks (%v)", name, view, len(got), err)
			}
		}
	}
	r.Serve = func(b *blocks.Served, view ledgerv1.StreamView) []*blocks.Served {
		if other, ok := map[uint64]uint64{21: 22, 22: 21}[b.GetHeight()]; ok {
			b.Leaves = r.Block(other, view).GetLeaves()
		}
		return []*blocks.Served{b}
	}
	if got, err := collect(t, l, 18, 25, blocks.Records); !errors.Is(err, blocks.ErrRefuted) || len(got) > 0 {
		t.Errorf("blocks are reordered: %d blocks (%v)", len(got), err)
	}
	r.Lie("a block is withheld", 24, blocks.Records)
	if got, err := collect(t, l, 18, 25, blocks.Records); err == nil || len(got) > 0 {
		t.Errorf("the last block is withheld: %d blocks (%v)", len(got), err)
	}
	stranger := &receipttest.Network{Network: statetest.New(t, statetest.Options{Organisations: 7})}
	if _, err := blocks.Open(t.Context(), r, stranger.Trust()); !errors.Is(err, blocks.ErrUntrusted) {
		t.Errorf("another network's trust bundle: %v", err)
	}
}

// ahead returns a ledger that runs as far ahead of its certificates as the protocol allows, twice.
func ahead(t *testing.T) *statetest.Network {
	n := statetest.New(t, statetest.Options{})
	for _, limit := range []uint32{blocks.MaxUncertified + 1, blocks.MaxUncertified} {
		config := proto.CloneOf(n.Config)
		config.Header, config.Limits.MaxUncertifiedBlocks = n.Header(record.SubjectNetwork), limit
		leaf := n.Sign(config, statetest.Root("org-00"), statetest.Root("org-01"), statetest.Root("org-02"))
		if o := n.Submit([][]byte{leaf}, nil)[0]; o.Accepted != (limit == blocks.MaxUncertified) {
			t.Fatalf("a limit of %d: %+v", limit, o)
		}
	}
	for range 2 {
		n.Apply(n.Begin())
		for range blocks.MaxUncertified - 1 {
			b, err := state.BeginEmpty(n.Store, n.Store.Head(), state.Options{})
			if err != nil {
				t.Fatal(err)
			}
			n.Apply(b)
		}
	}
	n.Apply(n.Begin())
	return n
}

func TestHoldingIsBoundedByTheProtocol(t *testing.T) {
	r := &blockstest.Replica{Network: ahead(t), Every: 1 << 20}
	head := r.Network.Store.Head()
	next := uint64(0)
	served := blocks.Stream(t.Context(), r, &ledgerv1.StreamBlocksRequest{View: blocks.Records})
	for run, err := range blocks.Runs(served) {
		if err != nil {
			t.Fatal(err)
		}
		last := run[len(run)-1]
		c, err := tlog.ParseCertificate(last.GetCertificate())
		if err != nil || c.Checkpoint.Root != r.Network.Store.Blocks[last.GetHeight()].Root ||
			run[0].GetHeight() != next || r.Sent.Load()-int64(next) > blocks.MaxUncertified+1 {
			t.Fatalf("blocks %d to %d after %d sent (%v)", run[0].GetHeight(), last.GetHeight(), r.Sent.Load(), err)
		}
		next += uint64(len(run))
	}
	if next != head.Height+1 {
		t.Errorf("the runs end before block %d, want %d", next, head.Height+1)
	}

	r.Sent.Store(0)
	for b, err := range blocks.At(r, head).Read(t.Context(), 0, head.Height+1, blocks.Records) {
		if err != nil || r.Sent.Load()-int64(b.Height) > blocks.MaxUncertified {
			t.Fatalf("%d blocks were sent (%v)", r.Sent.Load(), err)
		}
	}

	sent := 0
	endless := func(yield func(*blocks.Served, error) bool) {
		for sent++; yield(r.Block(5, blocks.Records), nil); sent++ {
		}
	}
	for _, err := range blocks.Runs(endless) {
		if !errors.Is(err, blocks.ErrRefuted) || sent != blocks.MaxUncertified+1 {
			t.Fatalf("after %d blocks without a certificate: %v", sent, err)
		}
	}

	var held blocks.Held[uint64]
	for height := range uint64(blocks.MaxUncertified + 3) {
		got := held.Add(height, height)
		if height <= blocks.MaxUncertified && len(got) > 0 ||
			height > blocks.MaxUncertified && !slices.Equal(got, []uint64{height - blocks.MaxUncertified - 1}) {
			t.Fatalf("block %d releases %v", height, got)
		}
	}
	if got := held.Release(4); !slices.Equal(got, []uint64{2, 3, 4}) {
		t.Errorf("a certificate of block 4 releases %v", got)
	}
}

// FuzzRead serves arbitrary bytes as one block: Read must yield the certified block or nothing.
func FuzzRead(f *testing.F) {
	r, l := aged(f, 12)
	for _, view := range []ledgerv1.StreamView{blocks.Statements, blocks.Records} {
		for _, height := range []uint64{9, 10} {
			seed, _ := proto.Marshal(r.Block(height, view))
			f.Add(seed)
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		forged := new(blocks.Served)
		if proto.Unmarshal(data, forged) != nil {
			return
		}
		r.Serve = func(b *blocks.Served, _ ledgerv1.StreamView) []*blocks.Served {
			if b.GetHeight() == 10 {
				b = forged
			}
			return []*blocks.Served{b}
		}
		got, err := collect(t, l, 10, 11, blocks.Statements)
		if err == nil && !slices.Equal(got, r.Network.Store.Blocks[10:11]) {
			t.Errorf("yielded %+v", got)
		}
	})
}
