package bft

import (
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"time"

	"github.com/hyperledger-labs/SmartBFT/pkg/types"
	protos "github.com/hyperledger-labs/SmartBFT/smartbftprotos"
	"google.golang.org/protobuf/proto"

	"github.com/lacre-metrology/lacre/core/digest"
)

// This file implements the library's callbacks.

// Nodes implements api.Comm.
func (s *session) Nodes() []uint64 { return slices.Clone(s.members.numbers) }

// SendConsensus implements api.Comm. It sends a proposal's entries ahead of the proposal, except to the replica that
// they came from.
func (s *session) SendConsensus(to uint64, m *protos.Message) {
	s.alive()
	e := s.engine
	if state := m.GetStateTransferResponse(); state != nil {
		// A library that was restarted during a view change reports the view that it left, which may never have begun.
		state.ViewNum = min(state.GetViewNum(), s.views.load().begun)
	}
	if m.GetNewView() != nil {
		s.gate.announcing()
	}
	s.pacemaker.sending(to, m)
	content, err := proto.Marshal(m)
	if err != nil {
		s.breaks(err.Error())
		return
	}
	if p := m.GetPrepare(); p != nil && !p.GetAssist() {
		s.progress.votes(p.GetView(), p.GetSeq())
	}
	message := part{partMessage, append(binary.BigEndian.AppendUint64(nil, s.members.since), content...)}
	var parcel []part
	if m.GetPrePrepare() != nil {
		requests, _ := parsePayload(m.GetPrePrepare().GetProposal().GetPayload())
		for _, r := range requests {
			if entry, from, ok := e.order.entries.get(r.entry()); ok && from != to {
				parcel = append(parcel, part{partEntry, entry})
			}
		}
	}
	s.send(to, append(parcel, message)...)
}

// SendTransaction implements api.Comm. The library calls it when a request is overdue.
func (s *session) SendTransaction(_ uint64, b []byte) {
	s.alive()
	if r, err := parseRequest(b); err == nil {
		s.spread(r)
	}
}

// AssembleProposal implements api.Assembler. The library is configured to pass a single request, because its batcher
// would wait for a full batch. The other pending requests are added here.
func (s *session) AssembleProposal(metadata []byte, requests [][]byte) types.Proposal {
	s.alive()
	return types.Proposal{Header: headerOf(s.members.since), Payload: s.engine.gather(request(requests[0])),
		Metadata: metadata}
}

// gather builds a proposal's payload from the given request and the other pending requests, oldest first.
func (e *Engine) gather(first request) []byte {
	payload := slices.Clone(first[:])
	if first.changes() {
		return payload
	}
	bytes, _ := e.order.entries.size(first.entry())
	for _, r := range e.requests.all() {
		size, here := e.order.entries.size(r.entry())
		if r == first || !here && r.entry() != digest.Zero || e.censors(r) {
			continue
		}
		if bytes += size; bytes > maxProposalBytes || len(payload) == perDecision*requestBytes {
			break
		}
		payload = append(payload, r[:]...)
	}
	return payload
}

// maxProposalBytes limits the total size of the entries in a proposal that has more than one entry.
const maxProposalBytes = 8 << 20

// Append implements api.WriteAheadLog.
func (s *session) Append(b []byte, first bool) error {
	s.alive()
	requests, err := votedFor(b)
	if err != nil {
		return err
	}
	entries, err := s.engine.order.entriesHere(requests)
	if err != nil {
		return err
	}
	if s.engine.config.Ahead != nil {
		for _, entry := range entries {
			s.engine.config.Ahead(entry.data)
		}
	}
	m := new(protos.SavedMessage)
	if err := proto.Unmarshal(b, m); err != nil {
		return err
	}
	begun := time.Now()
	if err := s.record(m, b, first, entries); err != nil {
		s.breaks(err.Error())
		s.end()          // end immediately, because the library already counts the vote as cast
		runtime.Goexit() // the library must not send a vote that is not on disk
	}
	s.noteWrite(m, begun)
	return nil
}

// record appends m, whose encoding is b, to the log. A failed write stops the engine.
func (s *session) record(m *protos.SavedMessage, b []byte, first bool, entries []named) error {
	before := s.views.load().current()
	err := s.views.record(m, func() error { return s.engine.order.log.vote(s, b, first, entries) })
	if err != nil && !errors.Is(err, errNotOwner) && !errors.Is(err, errVoteForbidden) {
		return s.engine.fail(err)
	}
	after := s.views.load()
	if after.current() > before {
		s.engine.backoff.left()
	}
	s.claims.begun(after.begun)
	return err
}

// Sign implements api.Signer. The library calls it only for view data.
func (s *session) Sign(viewData []byte) []byte {
	s.alive()
	s.gate.signing(viewData)
	s.signed()
	return s.engine.signing.signs(s.members, forViewData, viewData)
}

// SignProposal implements api.Signer. It signs this replica's commit vote.
func (s *session) SignProposal(p types.Proposal, _ []byte) *types.Signature {
	s.alive()
	if now := s.views.load(); now.changing() {
		s.pacemaker.inFlight.Store(now.promised)
	}
	s.notePrepared()
	return &types.Signature{ID: s.engine.number, Value: s.engine.signing.signs(s.members, forVote, []byte(p.Digest()))}
}

// VerifyProposal implements api.Verifier. It rejects a proposal if one of its entries cannot be fetched, because a
// replica that votes for an entry must be able to serve it. It never rejects a proposal for an entry's content (rule
// C5), because the entry may come from any replica and the leader is not responsible for it.
func (s *session) VerifyProposal(p types.Proposal) ([]types.RequestInfo, error) {
	s.alive()
	requests, err := parsePayload(p.Payload)
	if err != nil {
		return nil, err
	}
	if since, err := parseHeader(p.Header); err != nil || since != s.members.since {
		return nil, errors.New("proposal belongs to a different membership")
	}
	looking, cancel := context.WithTimeout(s.ctx, s.engine.config.timing().Fetch)
	defer cancel()
	if requests[0].changes() {
		err = s.agree(looking, requests[0])
	} else {
		_, err = s.engine.order.entriesOf(looking, requests)
	}
	s.progress.verified.Store(err == nil)
	return infos(requests), err
}

// infos returns the library's identifiers for requests.
func infos(requests []request) (list []types.RequestInfo) {
	for _, r := range requests {
		list = append(list, r.info())
	}
	return list
}

// VerifyRequest implements api.Verifier.
func (s *session) VerifyRequest(b []byte) (types.RequestInfo, error) {
	r, err := parseRequest(b)
	return r.info(), err
}

// VerifyConsenterSig implements api.Verifier.
func (s *session) VerifyConsenterSig(signature types.Signature, p types.Proposal) ([]byte, error) {
	return nil, s.engine.signing.voted(s.members, signature, p)
}

// VerifySignature implements api.Verifier, for view data.
func (s *session) VerifySignature(signature types.Signature) error {
	return s.engine.signing.verify(s.members, signature.ID, forViewData, signature.Msg, signature.Value)
}

// VerificationSequence implements api.Verifier.
func (s *session) VerificationSequence() uint64 {
	s.recalled.Do(s.recall)
	s.progress.asked()
	return 0
}

// RequestsFromProposal implements api.Verifier.
func (s *session) RequestsFromProposal(p types.Proposal) []types.RequestInfo {
	requests, _ := parsePayload(p.Payload)
	return infos(requests)
}

// AuxiliaryData implements api.Verifier.
func (s *session) AuxiliaryData([]byte) []byte { return nil }

// RequestID implements api.RequestInspector.
func (s *session) RequestID(b []byte) types.RequestInfo { return types.RequestInfo{ID: string(b)} }

// Deliver implements api.Application.
func (s *session) Deliver(p types.Proposal, signatures []types.Signature) types.Reconfig {
	s.alive()
	waitingSince := s.waitingSince(time.Now())
	d, err := newDecision(p, signatures)
	if err == nil {
		err = s.engine.order.decide(s.ctx, s.members, d)
	}
	if err != nil {
		s.breaks(err.Error())
		runtime.Goexit()
	}
	s.delivered.Store(d.seq)
	s.engine.backoff.decided(time.Since(waitingSince), s.timing.Forward+s.timing.Complain)
	// The library skips this for a proposal that it resumed from the log, and would then complain about those requests.
	for _, r := range d.requests {
		_ = s.consensus.Pool.RemoveRequest(r.info())
	}
	s.alive() // a change of members ends the session
	s.progress.expect(s.engine.config.timing().Stuck)
	return types.Reconfig{}
}

// Sync implements api.Synchronizer. The library's controller waits for it. If there are new decisions, Sync ends the
// session. Otherwise the library would abort its view, and deadlock if that view had just decided (SmartBFT PR 681).
func (s *session) Sync() types.SyncResponse {
	s.alive()
	s.progress.verified.Store(false)
	if s.engine.seams.syncing != nil {
		s.engine.seams.syncing()
	}
	looking, cancel := context.WithTimeout(s.ctx, s.engine.config.timing().Fetch)
	defer cancel()
	s.engine.catchUp.decisions(looking)
	s.alive()
	last := s.engine.order.latest(s.members)
	if last.seq > s.delivered.Load() {
		s.breaks(whyCaughtUp)
		runtime.Goexit()
	}
	s.progress.expect(s.timeouts().Stuck + s.timing.Collect) // the library may log a new view first
	return types.SyncResponse{Latest: last.Decision, Reconfig: types.ReconfigSync{
		CurrentNodes: s.Nodes(), CurrentConfig: s.consensus.Config}}
}
