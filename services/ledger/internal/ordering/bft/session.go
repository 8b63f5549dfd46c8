package bft

import (
	"context"
	"math"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hyperledger-labs/SmartBFT/pkg/consensus"
	"github.com/hyperledger-labs/SmartBFT/pkg/types"
	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"
	"google.golang.org/protobuf/proto"
)

const (
	// tick is how often the library looks at its clocks. The shortest time that it measures with them is the 100 ms
	// between heartbeats, and every tick wakes an idle replica.
	tick = 50 * time.Millisecond
	// ticksBehind is how long a follower may be one decision behind before it fetches that decision.
	ticksBehind = 5
)

// session is one life of the library's engine. The library can stand still or panic
// where the network was unlucky; then another session begins where the log ends. What
// an earlier one still does has no effect: whatever it calls ends its goroutine.
type session struct {
	engine    *Engine
	members   *members
	at        time.Time // when it began
	outboxes  map[uint64]*outbox
	replaced  chan struct{} // closed when another session has begun
	ctx       context.Context
	end       context.CancelFunc
	consensus *consensus.Consensus
	gate      *gate
	claims    claims
	progress  progress
	ready     chan struct{} // closed when the library has started
	broken    chan string   // why another session must begin
	kept      [][]byte      // what the library finds in its log
	recalled  sync.Once
}

// newSession begins another life of the library.
func (e *Engine) newSession() (*session, error) {
	e.order.applying.Lock() // an earlier session may be in the midst of a decision
	defer e.order.applying.Unlock()
	present := e.order.members.Load()
	s := &session{engine: e, members: present, at: time.Now(), outboxes: e.peers.connect(e.ctx, present),
		replaced: make(chan struct{}), ready: make(chan struct{}), broken: make(chan string, 1)}
	s.ctx, s.end = context.WithCancel(e.ctx)
	kept, err := e.order.log.begin(s)
	if err != nil {
		return nil, err
	}
	last := e.order.latest(present)
	metadata := new(protos.ViewMetadata)
	if err := proto.Unmarshal(last.Proposal.Metadata, metadata); err != nil {
		return nil, err
	}
	if kept, err = stillOpen(kept, metadata.GetLatestSequence()); err != nil {
		return nil, err
	}
	s.kept = kept
	s.claims.first = e.config.Timing.Heartbeat
	s.claims.begun(metadata.GetViewId())
	for _, b := range kept {
		s.claims.saved(b)
	}
	scheduler, views := time.NewTicker(tick), time.NewTicker(tick)
	context.AfterFunc(s.ctx, func() { scheduler.Stop(); views.Stop() })
	s.consensus = &consensus.Consensus{
		Config: e.config.Timing.library(e.number, len(present.numbers)), Application: s, Assembler: s, WAL: s,
		WALInitialContent: kept, Comm: s, Signer: s, Verifier: s, RequestInspector: s, Synchronizer: s,
		Logger: logger{e.config.Log, s.breaks, e.seams.line}, Metadata: metadata, LastProposal: last.Proposal,
		LastSignatures: last.Signatures, Scheduler: scheduler.C, ViewChangerTicker: views.C,
	}
	s.gate = newGate(s.hand, func(number uint64, what byte, message, signature []byte) error {
		return e.signing.verify(present, number, what, message, signature)
	}, present.quorum, func(seq uint64) bool { return present.since+seq > e.order.decided.Load() })
	return s, nil
}

// stillOpen leaves out votes for what is decided: the library would take a proposal up
// again that it logged last, at a later place.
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

// recall keeps the library from forgetting what it had prepared when it was stopped in
// the midst of a view change: the others would hear that nothing was, and could decide
// something else. The library looks twice at the last entry of its log, first for a view
// change to go on with, then for a proposal in flight. In between it asks for the
// verification sequence, and the view changes move to the front.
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

// start starts the library, on a goroutine that it may end.
func (s *session) start() {
	go func() {
		if err := s.consensus.Start(); err != nil {
			s.breaks(err.Error())
			return
		}
		close(s.ready)
		if s.ctx.Err() != nil {
			s.consensus.Stop() // stop came before it could
			return
		}
		s.engine.resubmit(s)
	}()
}

// breaks asks for another session.
func (s *session) breaks(why string) {
	select {
	case s.broken <- why:
	default:
	}
}

// stop ends this life. It does not wait: the library may be stuck, which is why.
func (s *session) stop() {
	s.end()
	go func() {
		select {
		case <-s.ready:
			s.consensus.Stop()
		default:
		}
	}()
}

// alive ends the goroutine of an engine whose session is over.
func (s *session) alive() {
	if s.ctx.Err() != nil {
		runtime.Goexit()
	}
}

// repeat sends again what this replica has said on the open place. The library says it
// once, and counts on the next complaint if it was lost; without requests nobody complains.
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
	for number := range s.outboxes {
		for _, m := range said {
			s.SendConsensus(number, m)
		}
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

// take is given every message of the other replicas.
func (s *session) take(from uint64, m *protos.Message) {
	select {
	case <-s.ready: // before that the library panics
	case <-s.ctx.Done():
		return
	}
	if !s.claims.counts(from, m, time.Now()) {
		return
	}
	if err := s.gate.take(from, m); err != nil {
		s.engine.config.Log.Warn("ordering: a message was refused", "peer", s.members.ids[from], "error", err)
	}
}

// hand gives a message to the library, on a goroutine that it may end.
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

// leader is who orders in the library's present view; 0 when it does not run.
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
	c.RequestBatchMaxCount, c.RequestBatchMaxBytes, c.RequestMaxBytes = 1, requestBytes, requestBytes
	c.RequestBatchMaxInterval = 20 * time.Millisecond
	c.RequestPoolSize = uint64(maxOwn + n*maxOfPeer + 1)
	c.RequestForwardTimeout, c.RequestComplainTimeout = t.Forward, t.Complain
	c.ViewChangeResendInterval, c.ViewChangeTimeout = t.Forward, t.ViewChange
	c.LeaderHeartbeatTimeout, c.LeaderHeartbeatCount = t.Heartbeat, 10
	c.NumOfTicksBehindBeforeSyncing = ticksBehind
	c.CollectTimeout = t.Collect
	c.LeaderRotation, c.DecisionsPerLeader = false, 0
	return c
}
