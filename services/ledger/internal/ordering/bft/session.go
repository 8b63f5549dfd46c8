package bft

import (
	"context"
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyperledger-labs/SmartBFT/pkg/consensus"
	"github.com/hyperledger-labs/SmartBFT/pkg/types"
	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"
	"google.golang.org/protobuf/proto"
)

// tick is the resolution of the library's timers. The shortest interval that they measure is the 100 ms between
// heartbeats, and every tick wakes an idle replica.
const tick = 50 * time.Millisecond

// session is one run of the library. When the library deadlocks, panics or falls behind, a new session starts from the
// log. An ended session has no further effect, because its callbacks end the calling goroutine.
type session struct {
	engine    *Engine
	members   *members
	at        time.Time     // when it started
	roundTrip time.Duration // round-trip time when the session started
	timing    Timing        // timeouts for that round-trip time, before they grow
	outboxes  map[uint64]*outbox
	replaced  chan struct{} // closed when another session has begun
	ctx       context.Context
	end       context.CancelFunc
	consensus *consensus.Consensus
	gate      *gate
	views     *views // shared with the other sessions of these members
	pacemaker pacemaker
	claims    claims
	progress  progress
	proposed  atomic.Pointer[proposed] // the leader's proposal that awaits the first votes
	ready     chan struct{}            // closed when the library has started
	broken    chan string              // receives the reason for replacing the session
	kept      [][]byte                 // the log records that the library starts with
	recalled  sync.Once
	delivered atomic.Uint64      // the last decision that the library knows
	hasSigned context.Context    // done when the library has signed view data, or the session has ended
	signed    context.CancelFunc // marks hasSigned as done
}

// newSession prepares a session from the log.
func (e *Engine) newSession() (*session, error) {
	e.order.applying.Lock() // the previous session may still be applying a decision
	defer e.order.applying.Unlock()
	present := e.order.members.Load()
	s := &session{engine: e, members: present, at: time.Now(), outboxes: e.peers.connect(e.ctx, present),
		replaced: make(chan struct{}), ready: make(chan struct{}), broken: make(chan string, 1)}
	s.ctx, s.end = context.WithCancel(e.ctx)
	s.hasSigned, s.signed = context.WithCancel(s.ctx)
	s.delivered.Store(e.order.decided.Load())
	s.views = new(views)
	if before := e.sessions.present.Load(); before != nil && before.members == present {
		s.views = before.views
	}
	s.roundTrip = e.config.RoundTrip()
	s.timing = e.config.Timing.at(s.roundTrip)
	kept, err := e.order.log.begin(s)
	if err != nil {
		return nil, err
	}
	last := e.order.latest(present)
	metadata := new(protos.ViewMetadata)
	if err := proto.Unmarshal(last.Proposal.Metadata, metadata); err != nil {
		return nil, err
	}
	if s.kept, err = s.views.resume(kept, metadata); err != nil {
		return nil, err
	}
	s.claims.first = s.timing.Heartbeat
	s.claims.begun(metadata.GetViewId())
	scheduler, changer := time.NewTicker(tick), time.NewTicker(tick)
	context.AfterFunc(s.ctx, func() { scheduler.Stop(); changer.Stop() })
	s.consensus = &consensus.Consensus{
		Config: s.timing.library(e.number, len(present.numbers)), Application: s, Assembler: s, WAL: s,
		WALInitialContent: s.kept, Comm: s, Signer: s, Verifier: s, RequestInspector: s, Synchronizer: s,
		Logger: logger{e.config.Log, s.breaks, e.seams.line}, Metadata: metadata, LastProposal: last.Proposal,
		LastSignatures: last.Signatures, Scheduler: scheduler.C, ViewChangerTicker: changer.C,
	}
	s.gate = newGate(s.hand, func(number uint64, what byte, message, signature []byte) error {
		return e.signing.verify(present, number, what, message, signature)
	}, present.quorum, func(seq uint64) bool { return present.since+seq > e.order.decided.Load() })
	if s.roundTrip > local {
		s.gate.offers = append(slices.Clone(offers), 2*s.roundTrip) // an earlier message may need a retransmission
	}
	return s, nil
}

// stillOpen returns the records of the log without the votes for decided sequences.
func stillOpen(kept [][]byte, decided uint64) (open [][]byte, err error) {
	for _, b := range kept {
		m := new(protos.SavedMessage)
		if err := proto.Unmarshal(b, m); err != nil {
			return nil, err
		}
		seq := uint64(math.MaxUint64)
		switch {
		case m.GetProposedRecord() != nil:
			seq = m.GetProposedRecord().GetPrePrepare().GetSeq()
		case m.GetCommit() != nil:
			seq = m.GetCommit().GetCommit().GetSeq()
		}
		if seq > decided {
			open = append(open, b)
		}
	}
	return open, nil
}

// recall keeps the library from forgetting its prepared proposal when it restarts during a view change. It would
// otherwise report that nothing was prepared, and the others could decide a different proposal. At startup the library
// reads the last log record twice: first for a view change to resume, and then for a proposal in flight. In between it
// asks for the verification sequence, and recall moves the view changes to the front of the log records.
func (s *session) recall() {
	last := len(s.kept)
	for last > 0 && isViewChange(s.kept[last-1]) {
		last--
	}
	copy(s.kept, slices.Concat(s.kept[last:], s.kept[:last]))
}

func isViewChange(b []byte) bool {
	m := new(protos.SavedMessage)
	return proto.Unmarshal(b, m) == nil && m.GetViewChange() != nil
}

// start starts the library on a new goroutine, because a callback may end that goroutine.
func (s *session) start() {
	changing := s.views.load().changing()
	go func() {
		if err := s.consensus.Start(); err != nil {
			s.breaks(err.Error())
			return
		}
		context.AfterFunc(s.ctx, s.consensus.Stop) // on a separate goroutine, because the library may be deadlocked
		if changing {
			<-s.hasSigned.Done() // until then the library runs the view that this replica has left
		}
		close(s.ready)
		s.alive()
		s.engine.resubmit(s)
		s.repeat()
		s.redeliver()
	}()
}

// breaks asks the supervisor to replace the session.
func (s *session) breaks(why string) {
	select {
	case s.broken <- why:
	default:
	}
}

// alive ends the calling goroutine if the session has ended.
func (s *session) alive() {
	if s.ctx.Err() != nil {
		runtime.Goexit()
	}
}

// repeat resends this replica's votes for the undecided sequence. The library sends each vote once and relies on a
// complaint if it is lost, but without pending requests no replica complains.
func (s *session) repeat() {
	kept, err := s.engine.order.log.open(s)
	if err == nil {
		kept, err = stillOpen(kept, s.engine.order.decided.Load()-s.members.since)
	}
	if err != nil || len(kept) == 0 {
		return
	}
	var said []*protos.Message
	for _, b := range kept {
		m := new(protos.SavedMessage)
		if proto.Unmarshal(b, m) != nil {
			return
		}
		if proposed := m.GetProposedRecord(); proposed != nil {
			if s.leader() == s.engine.number {
				said = append(said, &protos.Message{Content: &protos.Message_PrePrepare{PrePrepare: proposed.GetPrePrepare()}})
			}
			said = append(said, &protos.Message{Content: &protos.Message_Prepare{Prepare: proposed.GetPrepare()}})
		}
		if commit := m.GetCommit(); commit != nil {
			said = append(said, commit)
		}
		if m.GetViewChange() != nil || m.GetNewView() != nil {
			said = nil // that view has ended
		}
	}
	for _, m := range said {
		s.broadcast(m)
	}
}

func (s *session) broadcast(m *protos.Message) {
	for number := range s.outboxes {
		s.SendConsensus(number, m)
	}
}

func (s *session) send(to uint64, parcel ...part) {
	if s.engine.seams.sending != nil {
		parcel = s.engine.seams.sending(s.engine, s.members.ids[to], parcel)
	}
	if len(parcel) > 0 {
		s.outboxes[to].put(parcel...)
	}
}

// position returns how far the library has progressed.
func (s *session) position() position {
	state := s.views.load()
	return position{viewState: state, session: s, next: s.delivered.Load() - s.members.since + 1,
		inFlight: state.changing() && s.pacemaker.inFlight.Load() == state.promised}
}

// take handles a message of another replica. If the session has ended, the inbox keeps the message for the next one.
func (s *session) take(from uint64, m *protos.Message) {
	if !s.members.include(from) {
		return
	}
	select {
	case <-s.ready: // the library panics on a message that arrives earlier
	case <-s.ctx.Done():
	}
	at, now := s.position(), time.Now()
	if view, ok := showsLife(m); ok && view == at.begun && from == s.leader() {
		s.pacemaker.leaderHeard.Store(&now)
	}
	if next := m.GetViewChange().GetNextView(); next == at.begun+1 && from == s.leader() {
		s.pacemaker.resigned.Store(next)
	}
	if s.views.inbox.add(from, m, at) && s.ctx.Err() == nil && s.claims.counts(from, m, now) {
		s.pass(from, m)
	}
}

// showsLife returns the view of a heartbeat or vote.
func showsLife(m *protos.Message) (view uint64, ok bool) {
	if beat := m.GetHeartBeat(); beat != nil {
		return beat.GetView(), true
	}
	view, _, ok = vote(m)
	return view, ok
}

// redeliver passes on the messages in the inbox that have become due. It does not block.
func (s *session) redeliver() {
	if s.leader() == 0 {
		return // the library is not running
	}
	if due := s.views.inbox.due(s.position()); len(due) > 0 {
		go func() {
			for _, l := range due {
				s.pass(l.from, l.message)
			}
		}()
	}
}

// pass gives a message to the gate.
func (s *session) pass(from uint64, m *protos.Message) {
	if err := s.gate.take(from, m); err != nil {
		s.engine.config.Log.Warn("ordering: a message was refused", "peer", s.members.ids[from], "error", err)
	}
}

// hand passes a message to the library on a new goroutine, because a callback may end that goroutine.
func (s *session) hand(from uint64, m *protos.Message) {
	if s.ctx.Err() != nil {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.consensus.HandleMessage(from, m)
	}()
	select {
	case <-done:
	case <-s.ctx.Done():
	}
}

// leader returns the leader of the library's current view, or 0 if the library is not running.
func (s *session) leader() uint64 {
	select {
	case <-s.ready:
		return s.consensus.GetLeaderID()
	default:
		return 0
	}
}

func (t Timing) library(self uint64, n int) types.Configuration {
	c := types.DefaultConfig
	c.SelfID = self
	c.RequestBatchMaxCount = 1
	c.RequestBatchMaxBytes = requestBytes
	c.RequestMaxBytes = requestBytes
	c.RequestBatchMaxInterval = 20 * time.Millisecond
	c.RequestPoolSize = uint64(maxOwn + n*maxOfPeer + 1)
	// The pacemaker complains about the leader and times view changes, so the library's timeouts are the longest ones.
	c.RequestForwardTimeout, c.RequestComplainTimeout = t.Forward, max(t.Complain, maxTimeout)
	c.ViewChangeResendInterval, c.ViewChangeTimeout = t.Forward, never
	c.LeaderHeartbeatTimeout = max(t.Heartbeat, maxTimeout)
	c.LeaderHeartbeatCount = uint64(c.LeaderHeartbeatTimeout / (t.Heartbeat / 10))
	// Join a view change after F+1 complaints, so that all replicas follow one that has left its view.
	c.SpeedUpViewChange = true
	c.NumOfTicksBehindBeforeSyncing = uint64(max(1, t.Forward/tick)) // a follower then fetches the missing decision
	c.CollectTimeout = t.Collect
	c.LeaderRotation, c.DecisionsPerLeader = false, 0
	return c
}
