package bft

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
	"github.com/lacre-metrology/lacre/services/ledger/internal/ordering/link"
)

// message returns the library's message in a parcel, or an empty message.
func message(parcel []part) *protos.Message {
	for _, p := range parcel {
		if m := new(protos.Message); p.kind == partMessage && proto.Unmarshal(p.content[8:], m) == nil {
			return m
		}
	}
	return new(protos.Message)
}

// kept returns a parcel without the parts of one kind.
func kept(parcel []part, without byte) (rest []part) {
	for _, p := range parcel {
		if p.kind != without {
			rest = append(rest, p)
		}
	}
	return rest
}

func TestTheOthersGoOnWithoutTheLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "before")
	leader := c.leader(c.ids...)
	c.stop(leader)
	rest := c.others(leader)
	c.submit(rest[0], "after")
	c.same("after", rest...)
	c.start(leader)
	c.same("after", c.ids...)
}

func TestALeaderThatOrdersNothingFalls(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	var liar atomic.Value
	liar.Store("")
	for _, n := range c.nodes {
		n.seams.sending = func(_ *Engine, _ string, parcel []part) []part {
			if liar.Load() == n.id && message(parcel).GetPrePrepare() != nil {
				return nil
			}
			return parcel
		}
	}
	c.start(c.ids...)
	c.submit("a", "before")
	leader := c.leader(c.ids...)
	liar.Store(leader)
	honest := c.others(leader)
	c.submit(honest[0], "after")
	c.same("after", honest...)
}

// The library deadlocks if its view is aborted just as it decides.
func TestALibraryThatStandsStillIsStartedAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	var mu sync.Mutex
	late := "" // the node whose commits are delayed
	var withheld []func()
	deciding, once := make(chan struct{}), sync.Once{}
	for _, n := range c.nodes {
		n.seams.sending = func(e *Engine, to string, parcel []part) []part {
			mu.Lock()
			defer mu.Unlock()
			if to == late && message(parcel).GetCommit() != nil {
				withheld = append(withheld, func() { e.sessions.present.Load().outboxes[numberOf(to)].put(parcel...) })
				return nil
			}
			return parcel
		}
		n.seams.line = func(line string) {
			mu.Lock()
			defer mu.Unlock()
			if n.id == late && strings.HasPrefix(line, "Deciding on seq") {
				once.Do(func() { close(deciding) })
			}
		}
		n.seams.syncing = func() {
			mu.Lock()
			cross := n.id == late && withheld != nil
			if cross {
				for _, send := range withheld {
					send()
				}
				withheld = nil
			}
			mu.Unlock()
			if cross {
				<-deciding // the decision now waits for this goroutine
			}
		}
	}
	c.start(c.ids...)
	c.submit("a", "before")
	c.same("before", c.ids...)
	leader := c.leader(c.ids...)
	follower := c.others(leader)[0]
	mu.Lock()
	late = follower
	mu.Unlock()
	c.submit(leader, "crossed")
	testwait.Until(t, "the library restarts", func() error {
		n := c.nodes[follower]
		return testwait.Want(n.engine.sessions.restarts.Load() > 0, "%s is in its first session, at index %d",
			follower, n.state.AppliedIndex())
	})
	mu.Lock()
	late = ""
	mu.Unlock()
	c.submit(follower, "after")
	c.same("after", c.ids...)
}

// A panic of the library stops neither the process nor the replica's voting.
func TestAPanicOfTheLibraryStartsItAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "before")
	testwait.Until(t, "the library runs", c.nodes["b"].engine.running)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.nodes["b"].engine.sessions.present.Load().consensus.Logger.Panicf("as the library does")
	}()
	<-ended
	testwait.Until(t, "the library restarts", func() error {
		return testwait.Want(c.nodes["b"].engine.sessions.restarts.Load() > 0, "b is in its first session")
	})
	c.submit("b", "after")
	c.same("after", c.ids...)
}

// A peer that is asked first and never answers must not keep a replica from catching up.
func TestASilentReplicaHoldsNobodyUp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "before")
	c.until("d", "before")
	c.stop("d")
	for i := range 5 {
		c.submit("b", fmt.Sprintf("missed %d", i))
	}
	c.stop("a")
	config := c.nodes["a"].config.Links
	config.Listener = c.network.Listen(t, "a")
	silent := link.New(config, func(_ string, conn net.Conn) { <-t.Context().Done(); _ = conn.Close() })
	silent.Serve()
	t.Cleanup(silent.Close)
	c.start("d")
	c.submit("b", "after") // needs the votes of all three
	c.same("after", "b", "c", "d")
}

// A request that was ordered while its replica was behind leaves the pool.
func TestWhatWasOrderedMeanwhileIsNotComplainedAbout(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	var deaf atomic.Value
	deaf.Store("")
	for _, n := range c.nodes {
		n.seams.sending = func(e *Engine, to string, parcel []part) []part {
			if to == deaf.Load() {
				return kept(parcel, partMessage)
			}
			return parcel
		}
	}
	c.start(c.ids...)
	c.submit("a", "before")
	c.same("before", c.ids...)
	follower := c.others(c.leader(c.ids...))[0]
	deaf.Store(follower)
	proposal := c.nodes[follower].engine.Submit(t.Context(), []byte("meanwhile"))
	for _, id := range c.others(follower) {
		c.until(id, "meanwhile")
	}
	deaf.Store("")
	c.until(follower, "meanwhile")
	<-proposal.Done()
	e := c.nodes[follower].engine
	testwait.Until(t, "the pool is empty", func() error { return cmp.Or(e.accepting(), e.pooled(nil, 0)) })
}

// One complaint has no effect. A leader that censors a replica's requests is replaced only if the other replicas wait
// for those requests too.
func TestALeaderThatPassesOneReplicaOverFalls(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	var censor atomic.Value
	censor.Store("")
	for _, n := range c.nodes {
		n.seams.sending = func(e *Engine, to string, parcel []part) []part {
			if to == censor.Load() {
				return kept(parcel, partRequest)
			}
			return parcel
		}
	}
	c.start(c.ids...)
	c.submit("a", "before")
	leader := c.leader(c.ids...)
	censor.Store(leader)
	c.submit(c.others(leader)[0], "passed over")
	if now := c.leader(c.ids...); now == leader {
		t.Errorf("%s still leads", now)
	}
	c.same("passed over", c.ids...)
}

// An honest replica may vote for two entries at one sequence, so a vote must not be valid as any other signature of
// the same key.
func TestAVoteIsNoOtherSignature(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start("a")
	n := c.nodes["a"]
	text := []byte("lacre.example/log\n7\nroot\n")
	among := n.engine.order.members.Load()
	vote := n.engine.signing.signs(among, forVote, text)
	if ed25519.Verify(n.key.Public().(ed25519.PublicKey), text, vote) {
		t.Error("a vote is a signature of the text that was voted for")
	}
	if n.engine.signing.verify(among, n.engine.number, forVote, text, vote) != nil {
		t.Error("a vote does not verify")
	}
	if n.engine.signing.verify(among, n.engine.number, forViewData, text, vote) == nil {
		t.Error("a vote is view data as well")
	}
	n.engine.signing.network[0] ^= 1
	if n.engine.signing.verify(among, n.engine.number, forVote, text, vote) == nil {
		t.Error("a vote counts in another network")
	}
}

// A replica whose disk was rolled back could vote a second time (rule C7).
func TestC7_AReplicaWithAnOldDiskVotesForNothingThatItMayHaveVotedFor(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	d := c.nodes["d"]
	var silent, early atomic.Bool
	silent.Store(true)
	d.seams.sending = func(e *Engine, _ string, parcel []part) []part {
		if silent.Load() {
			early.Store(true)
		}
		return parcel
	}
	d.config.Silent = silent.Load
	c.start(c.ids...)
	for i := range 8 {
		c.submit("a", fmt.Sprintf("entry %d", i))
	}
	c.until("d", "entry 7")
	silent.Store(false)
	c.stop("a")
	c.submit("b", "after") // needs its vote
	c.same("after", "b", "c", "d")
	if early.Load() {
		t.Error("the replica sent a message while it was forbidden to vote")
	}
}

// A replica fetches a missing entry, because a quorum may need its vote.
func TestMissingBytesAreFetched(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start("a", "b", "c")
	c.submit("a", "before")
	leader := c.leader("a", "b", "c")
	poor := c.others(leader, "d")[0]
	c.stop("a", "b", "c")
	for _, n := range c.nodes {
		n.seams.sending = func(e *Engine, to string, parcel []part) []part {
			if to == poor {
				return kept(parcel, partEntry)
			}
			return parcel
		}
	}
	c.start("a", "b", "c")
	c.submit(c.others(poor, "d")[0], "aside")
	c.same("aside", "a", "b", "c")
}

func TestABarrierComesAfterWhatWasOrdered(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "ordered")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := c.nodes["c"].engine.Barrier(ctx); err != nil {
		t.Fatal(err)
	}
	if entries, _ := c.nodes["c"].state.all(); len(entries) != 1 {
		t.Errorf("after the barrier %d entries are applied, want 1", len(entries))
	}
}

// complain makes replicas complain about the present leader. A replica that has begun the next view by its turn
// ignores the complaint.
func (c *cluster) complain(ids ...string) {
	var view uint64
	for _, id := range ids {
		view = max(view, c.nodes[id].engine.sessions.present.Load().views.load().begun)
	}
	for _, id := range ids {
		c.nodes[id].engine.sessions.present.Load().consensus.Complain(view, true)
	}
}

func TestALeaderFallsWhenAQuorumComplains(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "before")
	leader := c.leader(c.ids...)
	c.complain(c.others(leader)...)
	c.successor(leader, c.ids...)
	c.submit(leader, "after")
	c.same("after", c.ids...)
}
