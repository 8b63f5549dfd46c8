package bft

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyperledger-labs/SmartBFT/pkg/types"
	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/internal/testing/testwait"
)

// altered returns a parcel with its library message replaced by m.
func altered(parcel []part, m *protos.Message) (other []part) {
	content, _ := proto.Marshal(m)
	for _, p := range parcel {
		if p.kind == partMessage {
			p.content = append(p.content[:8:8], content...)
		}
		other = append(other, p)
	}
	return other
}

// A replica complains if a proposal that it voted for stays undecided, even if it has no pending requests. The leader
// may have sent each replica a different proposal.
func TestALeaderThatGivesEachAnotherProposalFalls(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	var liar atomic.Value
	liar.Store("")
	for _, n := range c.nodes {
		n.seams.sending = func(_ *Engine, to string, parcel []part) []part {
			m := message(parcel)
			if p := m.GetPrePrepare().GetProposal(); liar.Load() == n.id && p != nil {
				r := request{0: to[0]}
				p.Payload = r[:] // an invented request
				return altered(parcel, m)
			}
			return parcel
		}
	}
	c.start(c.ids...)
	c.submit("a", "before")
	leader := c.leader(c.ids...)
	liar.Store(leader)
	c.submit(leader, "after")
	c.same("after", c.ids...)
}

// The library can keep voting while it is blocked on the previous decision.
func TestAVoteShowsNotThatADecisionWasMade(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	c.start(c.ids...)
	c.submit("a", "before")
	s := &session{engine: c.nodes["a"].engine, members: c.nodes["a"].engine.order.members.Load(), ctx: t.Context()}
	s.recalled.Do(func() {})
	s.progress.expect(0)
	proposal := types.Proposal{Payload: make([]byte, requestBytes)}
	if _, err := s.VerifyProposal(proposal); err != nil {
		t.Fatal(err)
	}
	s.VerificationSequence() // as the library does for the next proposal
	if !s.progress.stuck(time.Now().Add(time.Second)) {
		t.Error("a verified proposal counts as the decision before it")
	}
	s.VerificationSequence()
	if s.progress.stuck(time.Now().Add(time.Second)) {
		t.Error("the library counts as blocked after it has continued")
	}
}

// The library sends a request once to the leader and once to all replicas. If both are lost, no other replica would
// ever complain.
func TestARequestThatWasLostTwiceIsSentAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "a", "b", "c", "d")
	var lost atomic.Int32
	var cut atomic.Bool
	for _, n := range c.nodes {
		n.seams.sending = func(_ *Engine, _ string, parcel []part) []part {
			if rest := kept(parcel, partRequest); cut.Load() && len(rest) < len(parcel) {
				lost.Add(1)
				return nil
			}
			return parcel
		}
	}
	c.start(c.ids...)
	c.submit("a", "before")
	follower := c.others(c.leader(c.ids...))[0]
	cut.Store(true)
	c.nodes[follower].engine.Submit(t.Context(), []byte("after"))
	testwait.Until(t, "the request was lost to the leader, and then to all", func() error {
		return testwait.Want(lost.Load() >= 4, "%d messages were lost, want 4", lost.Load())
	})
	cut.Store(false)
	c.same("after", c.ids...)
}
