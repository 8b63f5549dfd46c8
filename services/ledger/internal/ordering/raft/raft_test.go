package raft

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	hraft "github.com/hashicorp/raft"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering"
)

func TestEntriesApplyEquallyOnAllReplicas(t *testing.T) {
	simulate(t, testEntriesApplyEquallyOnAllReplicas)
}

func testEntriesApplyEquallyOnAllReplicas(t *testing.T) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, func(config *Config) { // the leader must keep its lease while a busy machine sends 3 MiB
		config.Timing.Heartbeat, config.Timing.Election = 3*time.Second, 3*time.Second
		config.Timing.LeaderLease = 3 * time.Second
	}, ids...)
	c.start(ids...)
	ctx := testContext(t)
	leader := c.leader(ids...)

	var proposals []ordering.Proposal
	for i := range 40 {
		proposals = append(proposals, leader.engine.Submit(ctx, fmt.Appendf(nil, "entry %d", i)))
	}
	proposals = append(proposals, leader.engine.Submit(ctx, make([]byte, 3<<20)))
	last := uint64(0)
	for i, p := range proposals {
		applied, err := p.Wait(ctx)
		if err != nil {
			t.Fatalf("proposal %d: %v", i, err)
		}
		if applied.Index <= last {
			t.Fatalf("proposal %d has index %d, the one before %d", i, applied.Index, last)
		}
		if want := fmt.Sprintf("entry %d", i); i < 40 && applied.Response != want {
			t.Fatalf("proposal %d has response %q, want %q", i, applied.Response, want)
		}
		if got := leader.state.AppliedIndex(); got < applied.Index {
			t.Fatalf("entry %d is answered, applied are %d", applied.Index, got)
		}
		last = applied.Index
	}
	c.same(last, ids...)

	follower := c.nodes[ids[(slices.Index(ids, leader.id)+1)%3]]
	_, err := follower.engine.Submit(ctx, []byte("x")).Wait(ctx)
	var notLeader *ordering.NotLeaderError
	if !errors.As(err, &notLeader) || notLeader.Leader != leader.id || !errors.Is(err, ordering.ErrNotLeader) {
		t.Fatalf("a follower answers %v, want a hint to %s", err, leader.id)
	}
}

func TestNothingIsLostWhenTheLeaderDies(t *testing.T) {
	t.Parallel()
	ids := []string{"a", "b", "c"}
	c := newCluster(t, nil, ids...)
	c.start(ids...)
	var kept []string
	for i := range 10 {
		kept = append(kept, fmt.Sprintf("before %d", i))
		c.propose(kept[i], ids...)
	}
	dead := c.leader(ids...)
	c.kill(dead.id)
	rest := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == dead.id })
	kept = append(kept, "after")
	last := c.propose("after", rest...)

	if _, err := dead.engine.Submit(testContext(t), []byte("x")).Wait(testContext(t)); !errors.Is(err,
		ordering.ErrNotLeader) {
		t.Fatalf("a closed engine answers %v, want ErrNotLeader", err)
	}
	c.start(dead.id)
	c.same(last.Index, ids...)
	if got := dead.state.texts(); !slices.Equal(got, kept) {
		t.Fatalf("applied %q, want %q", got, kept)
	}
}

func TestAProposalsFateIsUnknownWhenTheLeadIsLost(t *testing.T) {
	simulate(t, testAProposalsFateIsUnknownWhenTheLeadIsLost)
}

func testAProposalsFateIsUnknownWhenTheLeadIsLost(t *testing.T) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, nil, ids...)
	c.start(ids...)
	leader := c.leader(ids...)
	c.network.Isolate(leader.id)
	_, err := leader.engine.Submit(testContext(t), []byte("lost")).Wait(testContext(t))
	if !errors.Is(err, ordering.ErrLost) {
		t.Fatalf("an isolated leader answers %v, want ErrLost", err)
	}
	rest := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == leader.id })
	c.propose("kept", rest...)
	c.network.Isolate()
	last := c.propose("healed", ids...)
	c.same(last.Index, ids...)
	if got, want := leader.state.texts(), []string{"kept", "healed"}; !slices.Equal(got, want) {
		t.Fatalf("applied %q, want %q", got, want)
	}
}

// Who is past a barrier has applied all before it, and led the others meanwhile.
// The library never answers the calls that are in its queues when it shuts down. The bubble fails this test if a
// goroutine still waits for one of them.
func TestCloseEndsQueuedCalls(t *testing.T) { simulate(t, testCloseEndsQueuedCalls) }

func testCloseEndsQueuedCalls(t *testing.T) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, nil, ids...)
	gates := make(map[string]*gate)
	for _, id := range ids {
		gates[id] = gated(c.nodes[id])
	}
	c.start(ids...)
	c.propose("first", ids...)
	leader := c.leader(ids...)
	ctx, engine := testContext(t), leader.engine

	h := gates[leader.id].hold(t)
	engine.Submit(ctx, []byte("blocks the main goroutine"))
	select {
	case <-h.entered:
	case <-ctx.Done():
		t.Fatal("the leader does not write its log")
	}
	queued := engine.Submit(ctx, []byte("queued"))
	abandoned, cancel := context.WithCancel(ctx)
	cancel()
	for _, call := range []func(context.Context) error{engine.Barrier, engine.TransferLeadership} {
		if err := call(abandoned); !errors.Is(err, context.Canceled) {
			t.Errorf("abandoned call: %v, want context.Canceled", err)
		}
	}
	go func() { _ = engine.Close() }() // it waits for the write; kill checks its result
	testwait.Until(t, "the library shuts down", func() error {
		return testwait.Want(engine.raft.State() == hraft.Shutdown, "it is %s", engine.raft.State())
	})
	h.open()
	c.kill(leader.id)
	if _, err := queued.Wait(ctx); !errors.Is(err, ordering.ErrLost) {
		t.Errorf("queued proposal: %v, want ErrLost", err)
	}
}

func TestBarrier(t *testing.T) { simulate(t, testBarrier) }

func testBarrier(t *testing.T) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, nil, ids...)
	c.start(ids...)
	leader := c.leader(ids...)
	p := leader.engine.Submit(testContext(t), []byte("x"))
	if err := leader.engine.Barrier(testContext(t)); err != nil {
		t.Fatal(err)
	}
	if got := leader.state.texts(); !slices.Equal(got, []string{"x"}) {
		t.Fatalf("behind the barrier %q is applied", got)
	}
	if _, err := p.Wait(testContext(t)); err != nil {
		t.Fatal(err)
	}
	for _, id := range ids {
		if n := c.nodes[id]; n != leader && !errors.Is(n.engine.Barrier(testContext(t)), ordering.ErrNotLeader) {
			t.Errorf("%s leads nobody and passes the barrier", id)
		}
	}
	leader.engine.machine.failed.Store(true) // as after a commit that failed, until the engine stops
	if err := leader.engine.Barrier(testContext(t)); !errors.Is(err, ordering.ErrLost) {
		t.Errorf("a leader that applies nothing more gets %v at the barrier, want ErrLost", err)
	}
	leader.engine.machine.failed.Store(false)
	c.network.Isolate(leader.id)
	if err := leader.engine.Barrier(testContext(t)); err == nil {
		t.Error("a leader that reaches nobody passes the barrier")
	}
}

func TestRunHandsTheLeadOver(t *testing.T) { simulate(t, testRunHandsTheLeadOver) }

func testRunHandsTheLeadOver(t *testing.T) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, nil, ids...)
	handed := make(chan string, 100)
	for _, id := range ids {
		c.nodes[id].seams.arrived = func(peer string, rpc hraft.RPC) error {
			if _, ok := rpc.Command.(*hraft.TimeoutNowRequest); ok {
				handed <- peer
			}
			return nil
		}
	}
	c.start(ids...)
	c.propose("x", ids...)
	old := c.leader(ids...)
	old.stop()
	if err := old.end(t); err != nil {
		t.Fatalf("Run: %v", err)
	}
	select {
	case from := <-handed:
		if from != old.id {
			t.Fatalf("%s handed over, want %s", from, old.id)
		}
	default:
		t.Fatal("the leader stopped without handing over")
	}
	c.propose("y", slices.DeleteFunc(ids, func(id string) bool { return id == old.id })...)
}

func TestTransferLeadership(t *testing.T) { simulate(t, testTransferLeadership) }

func testTransferLeadership(t *testing.T) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, nil, ids...)
	c.start(ids...)
	c.propose("x", ids...)
	old := c.leader(ids...)
	if err := old.engine.TransferLeadership(testContext(t)); err != nil {
		t.Fatal(err)
	}
	if old.engine.IsLeader() {
		t.Fatal("it still leads")
	}
	if now := c.leader(ids...); now == old {
		t.Fatalf("%s leads again", now.id)
	}
	if err := old.engine.TransferLeadership(testContext(t)); err != nil {
		t.Fatalf("a follower's hand-over: %v", err)
	}
}

func TestRestartSkipsAppliedEntries(t *testing.T) { simulate(t, testRestartSkipsAppliedEntries) }

func testRestartSkipsAppliedEntries(t *testing.T) {
	c := newCluster(t, nil, "a")
	var want []string
	for life := range 3 {
		c.start("a")
		for i := range 5 {
			want = append(want, fmt.Sprintf("%d/%d", life, i))
			c.propose(want[len(want)-1], "a")
		}
		n := c.nodes["a"]
		n.stop()
		if err := n.end(t); err != nil {
			t.Fatal(err)
		}
	}
	// memory refuses an entry that comes twice, so it is enough to compare.
	if got := c.nodes["a"].state.texts(); !slices.Equal(got, want) {
		t.Fatalf("applied %q, want %q", got, want)
	}
}

func TestBootstrapIsExplicitAndOnce(t *testing.T) { simulate(t, testBootstrapIsExplicitAndOnce) }

func testBootstrapIsExplicitAndOnce(t *testing.T) {
	c := newCluster(t, nil, "a")
	n := c.nodes["a"]
	if err := Bootstrap(n.dir, []string{"a"}, testLogger("a")); !errors.Is(err, ordering.ErrNotEmpty) {
		t.Fatalf("second bootstrap: %v, want ErrNotEmpty", err)
	}
	if err := Bootstrap(filepath.Join(t.TempDir(), "x"), nil, testLogger("x")); err == nil {
		t.Fatal("bootstrap without members succeeded")
	}
	joiner := c.prepare("j")
	c.start("j")
	if members := joiner.engine.Members(); len(members) != 0 {
		t.Fatalf("an empty directory has members %v", members)
	}
}

func TestConfigReportsAllErrorsAtOnce(t *testing.T) {
	_, err := Open(testContext(t), Config{})
	for _, field := range []string{"NodeID", "Dir", "Listener", "Applier", "Resolve", "Fatal", "ServerConfig",
		"ClientConfig", "PeerID"} {
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("error %v does not name %s", err, field)
		}
	}
}

func TestSetMembers(t *testing.T) { simulate(t, testSetMembers) }

func testSetMembers(t *testing.T) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, nil, ids...)
	c.start(ids...)
	for i := range 20 { // more than one message's worth to catch up with
		c.propose(fmt.Sprintf("old %d", i), ids...)
	}
	c.prepare("d")
	c.start("d")
	ctx := testContext(t)
	members := func(ids ...string) (m []Member) {
		for _, id := range ids {
			m = append(m, Member{ID: id, Voter: true})
		}
		return m
	}
	set := func(wanted []Member, among ...string) {
		t.Helper()
		testwait.Until(t, "the members are set", func() error {
			err := c.leader(among...).engine.SetMembers(ctx, wanted)
			if errors.Is(err, ordering.ErrNotLeader) && ctx.Err() == nil {
				return err
			}
			return testwait.Final(err)
		})
	}
	set(members("a", "b", "c", "d"), ids...)
	all := []string{"a", "b", "c", "d"}
	last := c.propose("with d", all...)
	c.same(last.Index, all...)
	if got := c.leader(all...).engine.Members(); !slices.Equal(got, members(all...)) {
		t.Fatalf("members %v, want four voters", got)
	}

	// The leader itself goes: it hands over, and the next one removes it.
	gone := c.leader(all...).id
	rest := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return id == gone })
	set(members(rest...), all...)
	c.kill(gone)
	last = c.propose("without "+gone, rest...)
	c.same(last.Index, rest...)
	if got := c.leader(rest...).engine.Members(); !slices.Equal(got, members(rest...)) {
		t.Fatalf("members %v, want %v", got, rest)
	}
}

func TestALostNonvoterHoldsNoOtherMemberUp(t *testing.T) {
	simulate(t, testALostNonvoterHoldsNoOtherMemberUp)
}

// Node d is lost before its promotion, so no call can finish. Each must still do what it can for the others.
func testALostNonvoterHoldsNoOtherMemberUp(t *testing.T) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, nil, ids...)
	c.start(ids...)
	c.propose("first", ids...)
	for _, id := range []string{"d", "e", "f"} {
		c.prepare(id)
	}
	c.start("e", "f")
	testwait.Until(t, "e follows and f votes", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		leader := c.leader(ids...).engine
		err := leader.SetMembers(ctx, membersIn("a b c d e- f"))
		got := leader.Members()
		return testwait.Want(slices.Equal(got, membersIn("a b c d- e- f")), "the members are %v: %v", got, err)
	})
}

func TestNextChange(t *testing.T) {
	for _, c := range []struct {
		present, wanted string
		want            change
	}{
		{"a b c", "a b c", change{noChange, ""}},
		{"a b c", "a b c d", change{addNonvoter, "d"}},
		{"a b c", "a b c d-", change{addNonvoter, "d"}},
		{"a b c d-", "a b c d-", change{noChange, ""}},
		{"a b c d-", "a b c", change{remove, "d"}},
		{"a b c d", "a b c d-", change{remove, "d"}},
		{"a b c", "b c a-", change{handOver, "a"}},
		{"a b c d-", "a b c d", change{promote, "d"}},
		{"a b c d-", "a b c d e-", change{addNonvoter, "e"}},
		{"a b c", "b c d", change{addNonvoter, "d"}},
		{"a b c d-", "b c d", change{promote, "d"}},
		{"a b c d", "b c d", change{handOver, "a"}},
		{"a b c d", "a b c", change{remove, "d"}},
		{"a b c d", "b c", change{remove, "d"}},
		{"a b c d-", "a b c", change{remove, "d"}},
		{"a", "b", change{addNonvoter, "b"}},
	} {
		if got := nextChange(membersIn(c.present), membersIn(c.wanted), "a"); got != c.want {
			t.Errorf("from %q to %q: %v, want %v", c.present, c.wanted, got, c.want)
		}
	}
}

func TestSnapshotIsAPointer(t *testing.T) { simulate(t, testSnapshotIsAPointer) }

func testSnapshotIsAPointer(t *testing.T) {
	ids := []string{"a", "b", "c"}
	c := newCluster(t, func(config *Config) {
		config.TrailingLogs = NoTrailingLogs
		config.SnapshotThreshold = 1 << 40 // only when told
	}, ids...)
	c.start(ids...)
	c.propose("first", ids...)
	leader := c.leader(ids...)
	late := c.nodes[ids[(slices.Index(ids, leader.id)+1)%3]]
	rest := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == late.id })
	late.state.wait(t, leader.state.AppliedIndex())
	c.kill(late.id)
	big := strings.Repeat("x", 100_000)
	for i := range 10 {
		c.propose(fmt.Sprint(big, i), rest...)
	}
	for _, id := range rest {
		c.nodes[id].state.wait(t, leader.state.AppliedIndex())
		if err := c.nodes[id].engine.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		metas, err := c.nodes[id].engine.machine.store.List()
		if err != nil || len(metas) != 1 || metas[0].Size > 200 {
			t.Fatalf("snapshots %v (%v), want one of a few bytes", metas, err)
		}
	}
	c.start(late.id)
	last := c.propose("last", ids...)
	c.same(last.Index, ids...)
	if late.state.restores != 1 {
		t.Fatalf("%d restorations, want 1", late.state.restores)
	}

	// It restarts from the pointer that it received.
	c.kill(late.id)
	c.start(late.id)
	last = c.propose("again", ids...)
	c.same(last.Index, ids...)
	if late.state.restores != 1 {
		t.Fatalf("%d restorations after a restart, want 1", late.state.restores)
	}
}

// BenchmarkPropose is the latency of one small proposal after another, and of
// four at a time, over three replicas.
func BenchmarkPropose(b *testing.B) {
	for _, window := range []int{1, 4} {
		b.Run(fmt.Sprintf("in-flight=%d", window), func(b *testing.B) {
			ids := []string{"a", "b", "c"}
			c := newCluster(b, nil, ids...)
			c.start(ids...)
			leader := c.leader(ids...)
			entry := make([]byte, 64<<10)
			var flight []ordering.Proposal
			for b.Loop() {
				if len(flight) == window {
					if _, err := flight[0].Wait(b.Context()); err != nil {
						b.Fatal(err)
					}
					flight = flight[1:]
				}
				flight = append(flight, leader.engine.Submit(b.Context(), entry))
			}
		})
	}
}

// toldOf is an Applier that knows what Config.Ahead was told.
type toldOf struct {
	ordering.Applier
	mu   sync.Mutex
	told map[*byte]bool
	news int // entries that it was not told of
}

func (a *toldOf) ahead(data []byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.told[unsafe.SliceData(data)] = true
}

func (a *toldOf) ApplyBatch(entries []ordering.Entry) ([]any, error) {
	a.mu.Lock()
	for _, e := range entries {
		if !a.told[unsafe.SliceData(e.Data)] {
			a.news++
		}
	}
	a.mu.Unlock()
	return a.Applier.ApplyBatch(entries)
}

// Leader and followers are told of each entry before they are given the very same slice.
func TestAnEntryIsToldOfBeforeItIsApplied(t *testing.T) {
	simulate(t, testAnEntryIsToldOfBeforeItIsApplied)
}

func testAnEntryIsToldOfBeforeItIsApplied(t *testing.T) {
	ids := []string{"a", "b", "c"}
	all := make(map[string]*toldOf)
	c := newCluster(t, func(config *Config) {
		told := &toldOf{Applier: config.Applier, told: make(map[*byte]bool)}
		config.Applier, config.Ahead, all[config.NodeID] = told, told.ahead, told
	}, ids...)
	c.start(ids...)
	leader := c.leader(ids...)
	for i := range 10 {
		applied, err := leader.engine.Submit(testContext(t), fmt.Appendf(nil, "entry %d", i)).Wait(testContext(t))
		if err != nil {
			t.Fatal(err)
		}
		c.same(applied.Index, ids...) // a follower that lags by more than its cache reads entries back from disk
	}
	for id, a := range all {
		if a.mu.Lock(); a.news > 0 || len(a.told) < 10 {
			t.Errorf("%s: %d of 10 entries were not told of, %d were", id, a.news, len(a.told))
		}
		a.mu.Unlock()
	}
}
