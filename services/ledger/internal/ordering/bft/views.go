package bft

import (
	"errors"
	"math"
	"sync"
	"time"

	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"
	"google.golang.org/protobuf/proto"
)

// views tracks which view this replica is in and what it has voted for, across the sessions of one membership. It is
// derived from the log and the last decision. The library derives less from the log: it reads only the last record,
// and so forgets a new view once the first proposal of that view is logged (consensus.go, setViewAndSeq).
type views struct {
	inbox inbox

	writing sync.Mutex // held from checking a record until it is logged and noted

	mu    sync.Mutex
	state viewState
}

type viewState struct {
	begun      uint64 // the highest view that has begun here
	promised   uint64 // the highest view for which view data is signed; votes in earlier views are forbidden
	promisedAt time.Time
	voted      *protos.PrePrepare // the last proposal that was logged; nil if there is none
}

func (v viewState) current() uint64 { return max(v.begun, v.promised) }

// changing reports whether this replica has left one view and not yet begun the next.
func (v viewState) changing() bool { return v.promised > v.begun }

func (v *views) load() viewState {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.state
}

// note updates the state with a record of the log.
func (v *views) note(m *protos.SavedMessage) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if p := m.GetProposedRecord().GetPrePrepare(); p != nil {
		v.state.voted = p
	}
	v.state.begun = max(v.state.begun, m.GetNewView().GetViewId(), v.state.voted.GetView())
	// The library logs the view that it leaves, in spite of the field's name.
	if left := m.GetViewChange(); left != nil && left.GetNextView() >= v.state.promised {
		v.state.promised, v.state.promisedAt = left.GetNextView()+1, time.Now()
	}
}

var errVoteForbidden = errors.New("it tried to vote twice at one sequence, or in a view that it has left")

// record calls the callback for a record of the log, unless the record is a forbidden vote. The library attempts such
// votes because it reopens an aborted view after a sync, without its earlier votes (controller.go, changeView).
func (v *views) record(m *protos.SavedMessage, write func() error) error {
	v.writing.Lock()
	defer v.writing.Unlock()
	now := v.load()
	if p := m.GetProposedRecord().GetPrePrepare(); p != nil {
		again := now.voted != nil && p.GetView() == now.voted.GetView() && p.GetSeq() <= now.voted.GetSeq()
		if again || p.GetView() < now.current() {
			return errVoteForbidden
		}
	}
	if c := m.GetCommit().GetCommit(); c != nil && c.GetView() < now.current() {
		return errVoteForbidden
	}
	if err := write(); err != nil {
		return err
	}
	v.note(m)
	return nil
}

// resume reads the log and returns the records that a new session starts with: the votes for an undecided proposal,
// and then a pending view change. last is the metadata of the last decision; resume advances it to the current view.
func (v *views) resume(logged [][]byte, last *protos.ViewMetadata) (kept [][]byte, err error) {
	v.note(viewBegun(last.GetViewId(), last.GetLatestSequence()))
	for _, b := range logged {
		m := new(protos.SavedMessage)
		if err := proto.Unmarshal(b, m); err != nil {
			return nil, err
		}
		v.note(m)
		if m.GetProposedRecord() != nil || m.GetCommit() != nil {
			kept = append(kept, b)
		}
	}
	now := v.load()
	if now.voted.GetView() < now.begun || now.voted.GetSeq() <= last.GetLatestSequence() {
		kept = nil // the library would resume that proposal in the wrong view or at the wrong sequence
	}
	if now.begun > last.GetViewId() {
		last.ViewId, last.DecisionsInView = now.begun, math.MaxUint64 // the library adds one, which gives zero
	}
	if !now.changing() {
		return kept, nil
	}
	b, err := proto.Marshal(viewPromised(now.promised))
	return append(kept, b), err
}

// viewBegun returns the record of a view that begins after the decision at seq.
func viewBegun(view, seq uint64) *protos.SavedMessage {
	return &protos.SavedMessage{Content: &protos.SavedMessage_NewView{
		NewView: &protos.ViewMetadata{ViewId: view, LatestSequence: seq}}}
}

// viewPromised returns the record that makes a starting library send its view data for a view.
func viewPromised(view uint64) *protos.SavedMessage {
	return &protos.SavedMessage{Content: &protos.SavedMessage_ViewChange{
		ViewChange: &protos.ViewChange{NextView: view - 1}}}
}
